//! An origin made of a closure over a socket, and bodies. The tests of `gateway` include this file.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::SEC_WEBSOCKET_KEY;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use ports::{Body, BodyError, BodyStream, Chunk};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;

pub(super) const LONG: Duration = Duration::from_secs(20);

pub(super) fn chunks(parts: &[&'static str]) -> Vec<Result<Chunk, BodyError>> {
    parts.iter().map(|part| Ok(Chunk::Data(Bytes::from_static(part.as_bytes())))).collect()
}

/// The parts, then an error.
pub(super) fn broken_stream(parts: &[&'static str]) -> BodyStream {
    let mut chunks = chunks(parts);
    chunks.push(Err(BodyError::Broken("on purpose".into())));
    // A sender writes its buffer when it has to wait, so the peer gets the parts.
    stream::iter(chunks)
        .then(|chunk| async move {
            tokio::task::yield_now().await;
            chunk
        })
        .boxed()
}

/// An endless stream of chunks, counted as they are read.
pub(super) fn endless(taken: &Arc<AtomicUsize>) -> BodyStream {
    let taken = Arc::clone(taken);
    let chunk = Bytes::from(vec![7; 64 * 1024]);
    stream::repeat_with(move || {
        taken.fetch_add(chunk.len(), SeqCst);
        Ok(Chunk::Data(chunk.clone()))
    })
    .boxed()
}

pub(super) async fn read_all(body: Body) -> (String, Option<HeaderMap>, Option<BodyError>) {
    let (mut content, mut trailers) = (Vec::new(), None);
    let mut stream = body.into_stream();
    while let Some(chunk) = timeout(LONG, stream.next()).await.unwrap() {
        match chunk {
            Ok(Chunk::Data(data)) => content.extend_from_slice(&data),
            Ok(Chunk::Trailers(fields)) => trailers = Some(fields),
            Err(error) => {
                return (String::from_utf8(content).unwrap(), trailers, Some(error));
            }
        }
    }
    (String::from_utf8(content).unwrap(), trailers, None)
}

/// Reads until the text ends with `end` or the connection ends.
pub(super) async fn read_until(stream: &mut (impl AsyncRead + Unpin), end: &str) -> String {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        match timeout(LONG, stream.read_u8()).await.unwrap() {
            Ok(byte) => bytes.push(byte),
            Err(_) => break,
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// An origin made of a closure, which gets each connection with its number.
pub(super) struct Stage {
    pub(super) origin: model::Origin,
    pub(super) connections: Arc<AtomicUsize>,
    pub(super) playing: JoinHandle<()>,
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.playing.abort();
    }
}

pub(super) async fn stage<F, A>(play: F) -> Stage
where
    F: Fn(usize, TcpStream) -> A + Send + 'static,
    A: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = model::Origin {
        connection_timeout_seconds: 1,
        response_timeout_seconds: 1,
        connections_max: 8,
        ..model::Origin::at(&format!("http://{}", listener.local_addr().unwrap())).unwrap()
    };
    let connections = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&connections);
    let playing = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(play(counted.fetch_add(1, SeqCst), stream));
        }
    });
    Stage { origin, connections, playing }
}

pub(super) fn to_origin(method: Method, target: &str, body: Body) -> ports::OriginRequest {
    ports::OriginRequest {
        tls: false,
        method,
        host: model::Authority::parse("shop.example").unwrap(),
        forwarded_host: None,
        target: target.into(),
        headers: HeaderMap::new().into(),
        body,
        websocket: None,
        interim: None,
        party: model::Party::NOBODY,
        site: None,
        connection: None,
    }
}

/// Reads the handshake of a node, and answers it as a server must, with `more` directly behind.
pub(super) async fn accept_websocket(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    more: &str,
) {
    let asked = read_until(stream, "\r\n\r\n").await;
    let field = |name: &HeaderName| {
        let line = asked.lines().find_map(|line| line.strip_prefix(name.as_str())).unwrap();
        line.trim_start_matches(": ").to_owned()
    };
    let mut headers = HeaderMap::new();
    headers.insert(SEC_WEBSOCKET_KEY, HeaderValue::try_from(field(&SEC_WEBSOCKET_KEY)).unwrap());
    let accept = http_core::websocket::accept(headers[SEC_WEBSOCKET_KEY].as_bytes());
    let accept = accept.to_str().unwrap();
    let answer = format!(
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Accept: {accept}\r\nSec-WebSocket-Protocol: chat\r\n\r\n{more}"
    );
    stream.write_all(answer.as_bytes()).await.unwrap();
}
