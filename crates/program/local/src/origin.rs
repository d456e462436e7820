//! A test origin: each response names its version. It records all requests, and can change its
//! content, delay or hold responses, and fail.
//!
//! `/any/path?bytes=N&max-age=S&pause-ms=P` returns N bytes (default: one line), with a pause
//! before each 16 KiB. With `ranges=served` it supports ranges. With `held=head` nothing is sent
//! until [`Origin::release`]; with `held=body`, only the first 16 KiB. [`Origin::behave`] sets more
//! for a path. The version is that at the time of the request. Every body names its path and
//! version: [`Origin::body`] is the expected one, [`Origin::read`] parses it. A request with the
//! current entity tag gets a 304. A POST gets its own body back.

mod manner;
mod scene;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use caching::{ByteRange, Ranged};
use futures_util::{FutureExt, StreamExt};
use gateway::{Limits, Listener, Visit};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use parking_lot::Mutex;
use ports::Body;
use serve::{Request, Response};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

pub use manner::{Etag, Hold, Manner, Ranges};
pub use scene::Asked;

use manner::Wishes;
use scene::Scene;

/// An origin that runs until it is dropped.
pub struct Origin {
    /// The address on which it listens.
    pub address: SocketAddr,
    scene: Arc<Scene>,
    /// Stops the listener and all connections when dropped; `None` while the origin is closed.
    door: Mutex<Option<DropGuard>>,
}

/// The largest body that it sends, in bytes.
const BODY_BYTES_MAX: usize = 256 * 1024 * 1024;
const CHUNK_BYTES: usize = 16 * 1024;

impl Origin {
    /// Starts it on a free port.
    pub async fn start() -> anyhow::Result<Origin> {
        Origin::start_at(([127, 0, 0, 1], 0).into()).await
    }

    /// Starts it on this address.
    pub async fn start_at(at: SocketAddr) -> anyhow::Result<Origin> {
        let listener = Listener::bind(at)?;
        let address = listener.local_addr();
        let scene = Arc::new(Scene::default());
        let door = Mutex::new(Some(attend(listener, &scene)));
        Ok(Origin { address, scene, door })
    }

    /// Stops listening and breaks all connections, until [`Origin::open`].
    pub fn close(&self) {
        *self.door.lock() = None;
    }

    /// Listens again on the same address, with the same content.
    pub fn open(&self) -> anyhow::Result<()> {
        let mut door = self.door.lock();
        if door.is_none() {
            *door = Some(attend(Listener::bind(self.address)?, &self.scene));
        }
        Ok(())
    }

    /// The number of requests for `path`, without its query.
    pub fn requests(&self, path: &str) -> u64 {
        self.scene.count(path)
    }

    /// The number of all requests.
    pub fn all_requests(&self) -> u64 {
        self.scene.count_all()
    }

    /// The requests for `path`, without its query, in the order in which they came.
    pub fn asked(&self, path: &str) -> Vec<Asked> {
        self.scene.asked(path)
    }

    /// Changes all content. Returns the new version of paths without changes of their own.
    pub fn change(&self) -> u64 {
        self.scene.change(None)
    }

    /// The present version of paths without changes of their own.
    pub fn version(&self) -> u64 {
        self.scene.version(None)
    }

    /// Changes only `path`, and returns its new version.
    pub fn raise(&self, path: &str) -> u64 {
        self.scene.change(Some(path))
    }

    /// The present version of `path`.
    pub fn version_of(&self, path: &str) -> u64 {
        self.scene.version(Some(path))
    }

    /// Sets how later requests for `path` are answered.
    pub fn behave(&self, path: &str, manner: Manner) {
        self.scene.behave(path, manner);
    }

    /// Continues the responses for `path` that are held now. Later ones are held again.
    pub fn let_go(&self, path: &str) {
        self.scene.let_go(path);
    }

    /// Delays every response. Its version is that at the time of the request.
    pub fn delay(&self, time: Duration) {
        self.scene.set_delay(time);
    }

    /// Answers every request with this error, until it is set to `None`.
    pub fn ail(&self, error: Option<StatusCode>) {
        self.scene.set_ailment(error);
    }

    /// Stops holding responses for queries with `held`, now and later.
    pub fn release(&self) {
        self.scene.release();
    }

    /// The expected body of `bytes` bytes for `path` with `version`.
    pub fn body(path: &str, version: u64, bytes: usize) -> Vec<u8> {
        let line = line(path, version).into_bytes();
        let mut body = line.repeat(bytes.div_ceil(line.len()));
        body.truncate(bytes);
        body
    }

    /// The path and version named in a body, or in its first line.
    pub fn read(body: &[u8]) -> Option<(&str, u64)> {
        let end = body.iter().position(|byte| *byte == b'\n')?;
        let (path, version) = std::str::from_utf8(&body[..end]).ok()?.split_once(" version ")?;
        Some((path, version.parse().ok()?))
    }

    /// A distribution `name` that uses this origin for every host.
    pub fn distribution(&self, name: &str) -> serde_json::Value {
        serde_json::json!({
            "name": name,
            "aliases": ["*"],
            "origins": [{
                "id": "origin",
                "domain_name": self.address.ip().to_string(),
                "http_port": self.address.port(),
            }],
            "default_cache_behavior": { "target_origin_id": "origin" },
        })
    }
}

/// Serves until the guard is dropped.
fn attend(listener: Listener, scene: &Arc<Scene>) -> DropGuard {
    let stop = CancellationToken::new();
    let visit = Arc::new(Actor(Arc::clone(scene)));
    let serving = listener.serve(visit, Limits::default(), CancellationToken::new());
    tokio::spawn(stop.clone().run_until_cancelled_owned(serving));
    stop.drop_guard()
}

struct Actor(Arc<Scene>);

impl Visit for Actor {
    fn visit(&self, request: Request) -> gateway::ResponseFuture {
        act(self.0.clone(), request).boxed().right_future()
    }
}

async fn act(scene: Arc<Scene>, request: Request) -> Response {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let wishes = Wishes(query);
    let manner = wishes.over(scene.manner(path));
    let mut gate = scene.gate(path);
    let version = scene.note(path, &request.method, &request.headers, manner.age);
    tokio::time::sleep(scene.delay() + manner.delay).await;
    if let Some(status) = scene.ailment() {
        return Response::new(status, HeaderMap::new(), Body::Empty);
    }
    if let Some(sent) = request.websocket {
        // It says again what it hears, byte for byte.
        let body = Body::Stream { stream: sent, bytes: None };
        return Response::new(StatusCode::SWITCHING_PROTOCOLS, HeaderMap::new(), body);
    }
    if request.method == Method::POST {
        return Response::new(StatusCode::OK, HeaderMap::new(), request.body);
    }
    if wishes.hold() == Hold::Head {
        scene.released().await;
    }
    if manner.hold == Hold::Head {
        // Fails only if the origin is gone.
        let _ = gate.changed().await;
    }
    let line = manner.template.clone().unwrap_or_else(|| line(path, version));
    let bytes = manner.bytes.filter(|_| manner.template.is_none());
    let bytes = bytes.unwrap_or(line.len()).min(BODY_BYTES_MAX);
    let mut headers = head(&manner, version, bytes);
    let known = request.headers.get(header::IF_NONE_MATCH);
    if known.is_some() && known == headers.get(header::ETAG) {
        return Response::new(StatusCode::NOT_MODIFIED, headers, Body::Empty);
    }
    let (status, body) = match part(&request, &manner, &mut headers, bytes) {
        None => (manner.status, body(&line, bytes)),
        Some(range) => (StatusCode::PARTIAL_CONTENT, body(&line, bytes).slice(range)),
    };
    let body = paced(body, &manner, wishes.hold(), Gates { scene, gate });
    Response::new(status, headers, body)
}

/// The requested range, if ranges are supported.
fn part(
    request: &Request,
    manner: &Manner,
    headers: &mut HeaderMap,
    bytes: usize,
) -> Option<ByteRange> {
    if manner.ranges == Ranges::Ignored {
        return None;
    }
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    let (ok, length) = (StatusCode::OK, bytes as u64);
    match caching::resolve(&request.method, &request.headers, ok, headers, length) {
        Ranged::Part(range) => {
            headers.insert(header::CONTENT_RANGE, caching::content_range(range, length));
            Some(range)
        }
        Ranged::Whole | Ranged::Parts(_) | Ranged::Unsatisfiable => None,
    }
}

fn line(path: &str, version: u64) -> String {
    format!("{path} version {version}\n")
}

/// The header fields of a response.
fn head(manner: &Manner, version: u64, bytes: usize) -> HeaderMap {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let fields = [
        (header::CONTENT_TYPE, Some("text/plain".to_owned())),
        (header::CACHE_CONTROL, text(&manner.cache_control)),
        (header::ETAG, manner.etag.of(version, bytes)),
        (header::AGE, manner.age.map(|age| age.as_secs().to_string())),
        (HeaderName::from_static("surrogate-key"), text(&manner.surrogate_keys.join(" "))),
        (HeaderName::from_static("cache-tag"), text(&manner.cache_tags.join(","))),
        (
            HeaderName::from_static("surrogate-control"),
            manner.template.as_ref().map(|_| "content=\"ESI/1.0\"".to_owned()),
        ),
    ];
    let mut headers = HeaderMap::new();
    for (name, value) in fields {
        if let Some(Ok(value)) = value.map(HeaderValue::try_from) {
            headers.insert(name, value);
        }
    }
    headers
}

/// What bodies wait for.
struct Gates {
    scene: Arc<Scene>,
    gate: watch::Receiver<u64>,
}

/// The same body, with the requested pauses and holds.
fn paced(body: Body, manner: &Manner, wished: Hold, gates: Gates) -> Body {
    let (pause, held) = (manner.pause, manner.hold == Hold::Body);
    let wished = wished == Hold::Body;
    if pause.is_zero() && !held && !wished {
        return body;
    }
    let bytes = body.bytes();
    let paced = body.into_stream().enumerate().then(move |(at, chunk)| {
        let scene = gates.scene.clone();
        // A clone has seen the same value, so the gate opens for all chunks after the first.
        let mut gate = gates.gate.clone();
        async move {
            tokio::time::sleep(pause).await;
            if wished && at > 0 {
                scene.released().await;
            }
            if held && at > 0 {
                // Fails only if the origin is gone.
                let _ = gate.changed().await;
            }
            chunk
        }
    });
    Body::Stream { stream: paced.boxed(), bytes }
}

/// A body of `bytes` bytes that repeats `line`.
fn body(line: &str, bytes: usize) -> Body {
    let repeated = line.repeat(CHUNK_BYTES.div_ceil(line.len()) + 1);
    let repeated = Bytes::from(repeated);
    let mut chunks = Vec::new();
    let mut at = 0;
    while at < bytes {
        let length = CHUNK_BYTES.min(bytes - at);
        let start = at % line.len();
        chunks.push(repeated.slice(start..start + length));
        at += length;
    }
    Body::Whole { chunks: chunks.into(), bytes: bytes as u64 }
}
