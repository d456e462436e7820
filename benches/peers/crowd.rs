//! Viewers who ask for an object only once, which wrk cannot do.

use std::cell::RefCell;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::servers::{HOST, PATIENCE, Stage};
use crate::viewers::{Seen, target};
use crate::work::Work;

/// How long the origin takes for the object of a crowd.
const ORIGIN_DELAY: Duration = Duration::from_millis(500);
/// Addresses of a crowd: a node limits what each may have in progress.
const ADDRESSES: usize = 200;

thread_local! {
    /// Viewers share the processors with the server, so they read much at once, and keep nothing.
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; 256 * 1024]);
}

/// All viewers ask for the object `number`. Their times count from the first request.
pub(crate) async fn at_once(stage: &Stage, server: SocketAddr, number: usize) -> Result<Seen> {
    stage.origin.delay(ORIGIN_DELAY);
    let (work, mut viewers) = (stage.work, Vec::new());
    for viewer in 0..work.viewers {
        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::new(127, 0, 1, 1 + (viewer % ADDRESSES) as u8), 0).into())?;
        viewers.push(socket.connect(server).await?);
    }
    // Until the server has accepted them.
    sleep(Duration::from_millis(200)).await;
    let (mut waiting, began) = (JoinSet::new(), Instant::now());
    for mut viewer in viewers {
        waiting.spawn(async move { (get(&mut viewer, work, number, began).await, viewer) });
    }
    let times = waiting.join_all().await.into_iter().map(|(time, _)| time);
    Ok(Seen::of(times.collect::<Result<_>>()?))
}

/// Each of the objects `numbers` is asked for by one of the viewers.
pub(crate) async fn each(
    server: SocketAddr,
    work: &'static Work,
    numbers: Range<usize>,
) -> Result<Seen> {
    let mut viewers = JoinSet::new();
    for viewer in 0..work.viewers {
        let numbers = numbers.clone().skip(viewer).step_by(work.viewers);
        viewers.spawn(async move {
            let (mut stream, mut times) = (TcpStream::connect(server).await?, Vec::new());
            for number in numbers {
                times.push(get(&mut stream, work, number, Instant::now()).await?);
            }
            Ok(times)
        });
    }
    Ok(Seen::of(viewers.join_all().await.into_iter().collect::<Result<Vec<_>>>()?.concat()))
}

/// Reads one object, and returns the milliseconds since `began`.
async fn get(stream: &mut TcpStream, work: &Work, number: usize, began: Instant) -> Result<f64> {
    let request = format!("GET {} HTTP/1.1\r\nHost: {HOST}\r\n\r\n", target(work, number));
    stream.write_all(request.as_bytes()).await?;
    let mut left = None;
    while left != Some(0) {
        timeout(PATIENCE, stream.readable()).await??;
        BUFFER.with_borrow_mut(|buffer| {
            let read = match stream.try_read(buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                read => &buffer[..read?],
            };
            ensure!(!read.is_empty(), "the response is not complete");
            let due = left.map_or_else(|| head_bytes(read).map(|head| head + work.body_bytes), Ok);
            left = Some(due?.checked_sub(read.len()).context("the response is too long")?);
            Ok(())
        })?;
    }
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

fn head_bytes(start: &[u8]) -> Result<usize> {
    ensure!(start.starts_with(b"HTTP/1.1 200"), "{:.300}", String::from_utf8_lossy(start));
    let end = start.windows(4).position(|bytes| bytes == b"\r\n\r\n");
    Ok(end.context("the head arrives in pieces")? + 4)
}
