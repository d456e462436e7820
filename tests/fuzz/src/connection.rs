//! Whole connections of viewers, in HTTP/1 and HTTP/2: the real tasks, which go on after an error,
//! over a stream in memory and in virtual time.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use gateway::fuzzing::{self, Event};
use gateway::{ResponseFuture, Visit};
use http::{HeaderMap, StatusCode};
use ports::{Body, BodyError, Chunk};
use serve::{Request, Response};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex, split};
use tokio::time::{sleep, timeout};

/// Longer than all timeouts of a connection together.
const TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
/// Bytes in transit in each direction: few, so that writes have to wait.
const BUFFER_BYTES: usize = 512;
const PAUSE: Duration = Duration::from_millis(10);

/// What stands in for `serve`.
#[derive(Clone, Copy, Debug)]
enum Handler {
    /// Reads the body, and then answers.
    Read,
    /// Drops the body, and answers at once.
    Ignore,
    /// Keeps the body unread for a while.
    Delay,
    /// Answers at once, with a piece for each piece of the body.
    Stream,
    /// Answers with a body that breaks off.
    Break,
}

/// How the viewer sends its bytes.
#[derive(Clone, Copy, Debug)]
struct Viewer {
    piece_bytes: usize,
    /// How long it waits before it closes its side.
    wait: Duration,
}

struct Server {
    handler: Handler,
    requests: AtomicUsize,
}

/// Sends `input` as all that a viewer sends, in several ways and to several handlers.
pub fn check(input: &[u8]) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().expect("it needs no I/O");
    let viewers = [
        Viewer { piece_bytes: usize::MAX, wait: Duration::ZERO },
        Viewer { piece_bytes: usize::MAX, wait: TIMEOUT / 2 },
        Viewer { piece_bytes: 2 + input.len() % 29, wait: 10 * PAUSE },
    ];
    let has_proxy_header = input.starts_with(b"PROXY ") || input.starts_with(b"\r\n\r\n\0");
    let is_http1 = !has_proxy_header && !input.starts_with(b"PRI * ");
    let mut events = Vec::new();
    let _ = fuzzing::http1_requests(&[Bytes::copy_from_slice(input)], &mut events);
    let valid = events.iter().filter(|event| matches!(event, Event::Request { .. })).count();
    for handler in [Handler::Read, Handler::Ignore, Handler::Delay, Handler::Stream, Handler::Break]
    {
        for viewer in viewers {
            let server = Arc::new(Server { handler, requests: AtomicUsize::new(0) });
            let output = runtime.block_on(run(input, viewer, server.clone(), has_proxy_header));
            let output = output.unwrap_or_else(|| panic!("it never ends: {handler:?} {viewer:?}"));
            if is_http1 {
                let requests = server.requests.load(Relaxed);
                assert!(requests <= valid, "a request after an error: {handler:?} {viewer:?}");
                check_responses(&String::from_utf8_lossy(&output));
            }
        }
    }
}

/// Everything that the viewer receives; `None` if the connection does not end.
async fn run(
    input: &[u8],
    viewer: Viewer,
    server: Arc<Server>,
    has_proxy_header: bool,
) -> Option<Vec<u8>> {
    let (near, far) = duplex(BUFFER_BYTES);
    let (mut reader, mut writer) = split(near);
    let send = async {
        for piece in input.chunks(viewer.piece_bytes) {
            writer.write_all(piece).await?;
            tokio::task::yield_now().await;
        }
        sleep(viewer.wait).await;
        writer.shutdown().await
    };
    let mut output = Vec::new();
    let receive = reader.read_to_end(&mut output);
    let serve = Box::pin(fuzzing::connection(far, server, has_proxy_header));
    // The viewer's writes fail once the node has closed the connection.
    let _ = timeout(TIMEOUT, async { tokio::join!(send, receive, serve) }).await.ok()?;
    Some(output)
}

/// Nothing is answered after a refusal (RFC 9112 §11.2). No handler refuses, or sends a body that
/// looks like a status line.
fn check_responses(output: &str) {
    let mut statuses = output.split("HTTP/1.1 ").skip(1);
    let is_refusal = |response: &str| response.starts_with(['4', '5']);
    if statuses.any(is_refusal) {
        let is_status = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
        assert!(!statuses.any(is_status), "a response after a refusal: {output}");
    }
}

impl Visit for Server {
    fn visit(&self, request: Request) -> ResponseFuture {
        self.requests.fetch_add(1, Relaxed);
        answer(self.handler, request).boxed().right_future()
    }
}

async fn answer(handler: Handler, request: Request) -> Response {
    let (status, upload) = match request.websocket {
        Some(upload) => (StatusCode::SWITCHING_PROTOCOLS, upload),
        None => (StatusCode::OK, request.body.into_stream()),
    };
    let content = || Bytes::from_static(b"content");
    let body = match handler {
        Handler::Read => {
            upload.count().await;
            Body::from_bytes(content())
        }
        Handler::Ignore => {
            drop(upload);
            Body::from_bytes(content())
        }
        Handler::Delay => {
            sleep(PAUSE).await;
            Body::Empty
        }
        Handler::Stream => {
            let stream = upload.map_ok(move |_| Chunk::Data(content())).boxed();
            Body::Stream { stream, bytes: None }
        }
        Handler::Break => {
            let pieces = [Ok(Chunk::Data(content())), Err(BodyError::Closed)];
            Body::Stream { stream: stream::iter(pieces).boxed(), bytes: None }
        }
    };
    Response::new(status, HeaderMap::new(), body)
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};

    use crate::tests::inputs;

    const MUTANTS: usize = 1_000;

    /// Replaces a few bytes by none, a delimiter, a random byte, or a part of another input.
    fn mutate(input: &mut Vec<u8>, inputs: &[Vec<u8>], rng: &mut StdRng) {
        let range = |bytes: &[u8], most: usize, rng: &mut StdRng| {
            let start = rng.random_range(0..=bytes.len());
            start..bytes.len().min(start + rng.random_range(0..=most))
        };
        let other = inputs.choose(rng).unwrap();
        let new = match rng.random_range(0..4) {
            0 => Vec::new(),
            1 => vec![*b"\0\r\n :;0".choose(rng).unwrap()],
            2 => vec![rng.random()],
            _ => other[range(other, 64, rng)].to_vec(),
        };
        let old = range(input, 2, rng);
        input.splice(old, new);
    }

    #[test]
    fn mutated_connections_pass() {
        let seed = std::env::var("SEED").map_or_else(|_| rand::random(), |it| it.parse().unwrap());
        let mut rng = StdRng::seed_from_u64(seed);
        let inputs: Vec<_> = inputs("connection").into_iter().map(|(_, bytes)| bytes).collect();
        for _ in 0..MUTANTS {
            let mut input = inputs.choose(&mut rng).unwrap().clone();
            for _ in 0..rng.random_range(1..=3) {
                mutate(&mut input, &inputs, &mut rng);
            }
            let has_passed = catch_unwind(|| super::check(&input)).is_ok();
            assert!(has_passed, "SEED={seed}: {}", input.escape_ascii());
        }
    }
}
