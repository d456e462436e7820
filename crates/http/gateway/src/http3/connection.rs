//! The task of one connection: it accepts requests, listens to what the viewer says about the
//! connection, and closes it when it is idle or the node stops.
//!
//! A request is begun in this task. Most are answered there and then, from the cache; one that has
//! to wait gets a task of its own. When the connection is to end, we send GOAWAY and finish the
//! requests under way (RFC 9114 §5.2).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::limits::streams::FIELD_SECTION_BYTES_MAX;
use quinn::{ConnectionError, RecvStream, SendStream};
use tokio::time;

use crate::http3::code::Code;
use crate::http3::control::{self, Opened};
use crate::http3::exchange;
use crate::http3::input::put_number;
use crate::http3::link::Link;
use crate::places::Place;

/// Round trips that a viewer gets to read the last bytes before the connection is closed.
const FAREWELL_ROUND_TRIPS: u32 = 3;

/// The index of the highest request stream. GOAWAY with it only stops new requests (RFC 9114 §5.2).
const LAST_STREAM: u64 = (1 << 60) - 1;
/// How long requests are still accepted after that GOAWAY.
const LEAVE_NOTICE: Duration = Duration::from_millis(500);

/// Serves a connection after its handshake, until it ends or is closed.
pub(crate) async fn serve(link: Arc<Link>, place: &Place) {
    let _close = CloseOnDrop(&link);
    match run(&link, place).await {
        Ok(()) => {}
        Err(Ended::Broken(code)) => link.fail(code),
        Err(Ended::Gone(error)) => {
            tracing::debug!(viewer = %link.caller, %error, "connection ended");
        }
    }
}

/// Closes the connection when its task is aborted: the tasks of its requests would keep it open.
struct CloseOnDrop<'a>(&'a Link);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        if self.0.quic.close_reason().is_none() {
            self.0.quic.close(Code::NoError.into(), b"");
        }
    }
}

/// Why a connection ends early.
enum Ended {
    /// The viewer broke the protocol.
    Broken(Code),
    /// It is gone.
    Gone(ConnectionError),
}

async fn run(link: &Arc<Link>, place: &Place) -> Result<(), Ended> {
    *link.control.lock().await = Some(open_control(link).await.map_err(Ended::Gone)?);
    let opened = Opened::default();
    let mut hearing = FuturesUnordered::<BoxFuture<'_, Result<(), Code>>>::new();
    let idle = link.terms.limits.idle;
    let mut look = Box::pin(time::sleep(idle));
    let mut stopping = pin!(link.terms.shutdown.token().cancelled_owned());
    let (mut next, mut is_leaving) = (0, false);
    loop {
        tokio::select! {
            biased;
            asked = link.quic.accept_bi() => {
                let (stream, body) = asked.map_err(Ended::Gone)?;
                next = next.max(stream.id().index() + 1);
                answer(link, place, stream, body);
            }
            Some(heard) = hearing.next() => heard.map_err(Ended::Broken)?,
            stream = link.quic.accept_uni() => {
                let stream = stream.map_err(Ended::Gone)?;
                hearing.push(control::read(link, &opened, stream).boxed());
            }
            () = &mut stopping, if !is_leaving => {
                if link.terms.shutdown.all.is_cancelled() {
                    break;
                }
                // The node goes on serving, so requests that are on their way are not rejected.
                go_away(link, LAST_STREAM).await;
                is_leaving = true;
                look.as_mut().reset(time::Instant::now() + LEAVE_NOTICE);
            }
            () = &mut look => match place.idle_for() {
                _ if is_leaving => break,
                Some(rested) if rested >= idle => break,
                rested => {
                    let rested = rested.unwrap_or_default();
                    look.as_mut().reset(time::Instant::now() + (idle - rested));
                }
            },
        }
    }
    go_away(link, next).await;
    finish(link, &mut hearing).await
}

/// Begins our control stream with our settings (RFC 9114 §6.2.1).
async fn open_control(link: &Link) -> Result<SendStream, ConnectionError> {
    let mut control = link.quic.open_uni().await?;
    let _ = control.set_priority(i32::MAX);
    let mut settings = BytesMut::new();
    // SETTINGS_MAX_FIELD_SECTION_SIZE. The other limits that matter are 0 by default.
    put_number(&mut settings, 0x6);
    put_number(&mut settings, FIELD_SECTION_BYTES_MAX as u64);
    // SETTINGS_ENABLE_CONNECT_PROTOCOL (RFC 9220 §3), for WebSockets.
    put_number(&mut settings, 0x8);
    put_number(&mut settings, 1);
    let mut out = BytesMut::from(&[0x0, 0x4, settings.len() as u8][..]);
    out.put(settings);
    // An error means that the connection is gone, which is noticed soon.
    let _ = control.write_chunk(out.freeze()).await;
    Ok(control)
}

/// Answers a request, at once if that is possible. QUIC's limit of streams bounds their number.
fn answer(link: &Arc<Link>, place: &Place, stream: SendStream, body: RecvStream) {
    // None if the connection was just closed to make room for another.
    let Some(busy) = place.busy() else { return };
    let running = (link.exchanges.token(), busy);
    let mut exchange = Box::pin(exchange::run(Arc::clone(link), (stream, body), running));
    if exchange.as_mut().now_or_never().is_none() {
        link.terms.tasks.execute(exchange);
    }
}

/// Tells the viewer that requests from the stream `next` on will not be answered.
async fn go_away(link: &Link, next: u64) {
    let mut id = BytesMut::new();
    put_number(&mut id, next * 4);
    let out = [Bytes::copy_from_slice(&[0x7, id.len() as u8]), id.freeze()];
    if let Some(control) = &mut *link.control.lock().await {
        let _ = control.write_all_chunks(&mut out.into_iter().collect::<Vec<_>>()).await;
    }
    // The write may have replaced the waker that `Link::is_full` has left.
    link.scheduler.wake_first();
}

/// Finishes the requests under way, and turns away new ones.
async fn finish(
    link: &Link,
    hearing: &mut FuturesUnordered<BoxFuture<'_, Result<(), Code>>>,
) -> Result<(), Ended> {
    link.exchanges.close();
    let mut over = Box::pin(async {
        link.exchanges.wait().await;
        time::sleep(link.quic.rtt() * FAREWELL_ROUND_TRIPS).await;
    });
    loop {
        tokio::select! {
            biased;
            () = &mut over => return Ok(()),
            asked = link.quic.accept_bi() => {
                let (mut stream, mut body) = asked.map_err(Ended::Gone)?;
                // Neither fails unless the viewer has already cancelled the request.
                let _ = stream.reset(Code::RequestRejected.into());
                let _ = body.stop(Code::RequestRejected.into());
            }
            Some(heard) = hearing.next() => heard.map_err(Ended::Broken)?,
        }
    }
}
