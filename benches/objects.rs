//! Objects of any size, an origin that sends them, and viewers who request them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use http::Method;
use local::client::{self, Call};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const DEADLINE: Duration = Duration::from_secs(20);
const VIEWERS: usize = 16;

/// Objects of one kind.
#[derive(Clone)]
pub(crate) struct Mix {
    pub(crate) name: &'static str,
    pub(crate) objects: usize,
    pub(crate) body_bytes: usize,
    /// Fields that no list of common ones has.
    pub(crate) fields: usize,
    /// How the body comes.
    pub(crate) piece_bytes: usize,
    /// Every fifth request asks for the same things again, so that some of each mix stays.
    pub(crate) repeats: bool,
}

impl Mix {
    pub(crate) const fn of(name: &'static str, objects: usize, body_bytes: usize) -> Mix {
        Mix { name, objects, body_bytes, fields: 0, piece_bytes: usize::MAX, repeats: false }
    }

    pub(crate) fn target(&self, number: usize) -> String {
        let number = if self.repeats && number.is_multiple_of(5) { number % 1_000 } else { number };
        let piece = self.piece_bytes.min(self.body_bytes);
        format!("/{}/{}/{piece}/{number}", self.body_bytes, self.fields)
    }
}

pub(crate) async fn put(origin: SocketAddr, admin: SocketAddr) -> Result<()> {
    let distribution = serde_json::json!({
        "name": "demo",
        "aliases": ["demo.example"],
        "origins": [{
            "id": "main", "domain_name": "127.0.0.1", "http_port": origin.port(),
        }],
        "default_cache_behavior": { "target_origin_id": "main" },
    });
    let body = serde_json::to_vec(&distribution)?.into();
    let headers = &[("content-type", "application/json")];
    let at = Call::get("localhost", "/v1/distributions/demo");
    let answer = client::send(admin, Call { method: Method::PUT, headers, body, ..at }, DEADLINE);
    let answer = answer.await?;
    ensure!(answer.status.is_success(), "{}", String::from_utf8_lossy(&answer.body));
    Ok(())
}

/// Asks for all objects of a mix.
pub(crate) async fn fill(node: SocketAddr, mix: Mix) -> Result<()> {
    let all = (0..mix.objects).collect();
    ask(node, mix, all).await
}

/// Asks for the objects of a mix with these numbers.
pub(crate) async fn ask(node: SocketAddr, mix: Mix, numbers: Vec<usize>) -> Result<()> {
    let (numbers, mut viewers) = (Arc::<[usize]>::from(numbers), JoinSet::new());
    for viewer in 0..VIEWERS {
        let (mix, numbers) = (mix.clone(), numbers.clone());
        viewers.spawn(async move {
            let stream = TcpStream::connect(node).await?;
            stream.set_nodelay(true)?;
            let (mut stream, mut body) = (BufReader::new(stream), vec![0; mix.body_bytes]);
            for number in numbers.iter().skip(viewer).step_by(VIEWERS) {
                let target = mix.target(*number);
                let request = format!("GET {target} HTTP/1.1\r\nHost: demo.example\r\n\r\n");
                stream.write_all(request.as_bytes()).await?;
                let mut line = String::new();
                while line != "\r\n" {
                    line.clear();
                    ensure!(stream.read_line(&mut line).await? > 0, "the connection ended");
                }
                stream.read_exact(&mut body).await?;
                let expected = filler(&target);
                let flaws = body.iter().fold(0, |flaws, byte| flaws | byte ^ expected);
                ensure!(flaws == 0, "{target} has wrong bytes");
            }
            Ok::<_, anyhow::Error>(())
        });
    }
    while let Some(viewer) = viewers.join_next().await {
        viewer??;
    }
    Ok(())
}

/// The byte that the body of `target` consists of.
fn filler(target: &str) -> u8 {
    target.bytes().fold(0, |sum: u8, byte| sum.wrapping_mul(31).wrapping_add(byte))
}

/// An origin that sends what the target names: bytes, fields, bytes at once.
pub(crate) async fn origin() -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(serve(listener));
    Ok(address)
}

async fn serve(listener: TcpListener) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(async move { drop(answer(stream).await) });
    }
}

async fn answer(stream: TcpStream) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(stream);
    loop {
        let (mut start, mut line) = (String::new(), String::new());
        ensure!(stream.read_line(&mut start).await? > 0, "the connection ended");
        while line != "\r\n" {
            line.clear();
            ensure!(stream.read_line(&mut line).await? > 0, "the connection ended");
        }
        let words: Vec<usize> =
            start.split(['/', ' ']).filter_map(|word| word.parse().ok()).collect();
        let [bytes, fields, piece, ..] = words[..] else { return Ok(()) };
        let fields: String = (0..fields).map(|n| format!("X-Own-{n}: value {n}\r\n")).collect();
        let head = format!(
            "HTTP/1.1 200 OK\r\nServer: origin/1\r\nContent-Type: text/css; charset=utf-8\r\n\
             Cache-Control: public, max-age=31536000\r\nETag: \"5f3c1b7d-{bytes}\"\r\n\
             Last-Modified: Mon, 23 Nov 2026 06:00:00 GMT\r\n\
             {fields}Content-Length: {bytes}\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).await?;
        let body = vec![filler(start.split(' ').nth(1).unwrap_or_default()); bytes];
        for piece in body.chunks(piece) {
            stream.write_all(piece).await?;
            if piece.len() < bytes {
                tokio::task::yield_now().await;
            }
        }
    }
}
