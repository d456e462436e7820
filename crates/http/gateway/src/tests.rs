//! Tests over loopback, with raw sockets where the exact bytes matter.
//!
//! This file has the test doubles: a viewer that writes bytes, and a `Visit` made of a closure.
//! No test waits longer than [`LONG`].

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, stream};
use http::{HeaderMap, Method, StatusCode};
use ports::{Body, BodyError, Chunk};
use serve::{Request, Response};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};

use self::support::*;
use crate::{Limits, Listener, Settings, Visit};

mod connections;
mod exchanges;
mod frames;
mod handover;
mod header_blocks;
mod http2;
mod http3;
mod layers;
mod proxies;
mod parting;
#[path = "../../origins/src/tests/support.rs"]
mod support;
mod viewers;
mod websockets;
pub(crate) mod writes;

struct Answering<F>(F);

impl<F, A> Visit for Answering<F>
where
    F: Fn(Request) -> A + Send + Sync,
    A: Future<Output = Response> + Send + 'static,
{
    fn visit(&self, request: Request) -> edge::ResponseFuture {
        (self.0)(request).boxed().right_future()
    }

    fn tls_terms(&self, _: &model::Host) -> Option<policy::TlsTerms> {
        let http = model::HttpVersion::Http2And3;
        Some(policy::TlsTerms { http, ..policy::TlsTerms::default() })
    }
}

struct Door {
    address: SocketAddr,
    shutdown: CancellationToken,
    serving: JoinHandle<()>,
    _close: DropGuard,
}

fn open<F, A>(limits: Limits, answer: F) -> Door
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Response> + Send + 'static,
{
    open_trusting(&[], limits, answer)
}

fn open_trusting<F, A>(proxies: &[&str], limits: Limits, answer: F) -> Door
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Response> + Send + 'static,
{
    let trusted_proxies =
        proxies.iter().map(|proxy| model::Prefix::parse(proxy).unwrap()).collect();
    let listener = Listener::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let settings =
        Settings { limits, trusted_proxies, trusts_forwarded_host: true, proxy_protocol: false };
    attend(listener, settings, answer)
}

fn attend<F, A>(listener: Listener, settings: Settings, answer: F) -> Door
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Response> + Send + 'static,
{
    let (address, shutdown) = (listener.local_addr(), CancellationToken::new());
    let serving =
        tokio::spawn(listener.serve(Arc::new(Answering(answer)), settings, shutdown.clone()));
    Door { address, shutdown: shutdown.clone(), serving, _close: shutdown.drop_guard() }
}

fn ok(body: Body) -> Response {
    Response::new(StatusCode::OK, HeaderMap::new(), body)
}

fn text(content: impl Into<String>) -> Response {
    ok(Body::from_bytes(Bytes::from(content.into())))
}

/// Opens a connection and writes `bytes`.
async fn dial(address: SocketAddr, bytes: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(bytes.as_bytes()).await.unwrap();
    stream
}

/// Everything up to the end of the connection, and whether it ended cleanly.
async fn rest(stream: &mut TcpStream) -> (String, std::io::Result<usize>) {
    let mut bytes = Vec::new();
    let end = timeout(LONG, stream.read_to_end(&mut bytes)).await.unwrap();
    (String::from_utf8_lossy(&bytes).into_owned(), end)
}

/// Writes `bytes`, and reads to the end of the connection.
async fn say(address: SocketAddr, bytes: &str) -> String {
    rest(&mut dial(address, bytes).await).await.0
}

fn status(answer: &str) -> u16 {
    let line = answer.lines().next().unwrap_or_default();
    line.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or_default()
}
