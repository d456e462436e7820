//! A scripted origin: it has a reply for each target, which may depend on the request.
//!
//! A reply may wait at gates, before its head or anywhere in its body, break off, or never arrive.
//! Every request is recorded with the node that sent it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use futures_util::future::{BoxFuture, poll_fn};
use futures_util::{FutureExt, StreamExt, stream};
use http::header::{CONTENT_LENGTH, ETAG, IF_NONE_MATCH};
use http::{HeaderMap, Method, StatusCode};
use model::limits::origins::WHOLE_BODY_BYTES_MAX;
use model::{NodeName, Origin};
use parking_lot::Mutex;
use ports::{Body, BodyError, Chunk, OriginAnswer, OriginError, OriginRequest};

use crate::viewer::fields;

/// The origin's replies by target, and the requests that it got.
#[derive(Default)]
pub struct Script {
    routes: Mutex<BTreeMap<String, Route>>,
    seen: Mutex<Vec<Seen>>,
    sent_bytes: Mutex<u64>,
}

type Route = Arc<dyn Fn(&Seen) -> Reply + Send + Sync>;

/// A request that reached the origin.
#[derive(Clone)]
pub struct Seen {
    /// The node that sent it.
    pub from: String,
    /// The id of the origin that it was sent to.
    pub to: String,
    /// The `domain_name` of that origin.
    pub server: String,
    /// The method.
    pub method: Method,
    /// `Host`, and `X-Forwarded-Host` if there is one.
    pub hosts: Vec<String>,
    /// Path and query.
    pub target: String,
    /// The header fields.
    pub headers: HeaderMap,
    /// How many requests came before it.
    pub earlier: usize,
    /// The content of the body, or what came through the WebSocket.
    pub body: Vec<u8>,
    /// The trailer fields after the body.
    pub trailers: Option<HeaderMap>,
}

impl Script {
    /// Answers `target` with `reply` from now on.
    pub fn on(&self, target: &str, reply: Reply) {
        self.by(target, move |_| reply.clone());
    }

    /// Answers `target` with what `route` returns for the request from now on.
    pub fn by(&self, target: &str, route: impl Fn(&Seen) -> Reply + Send + Sync + 'static) {
        self.routes.lock().insert(target.into(), Arc::new(route));
    }

    /// The same for all targets that have no reply of their own.
    pub fn otherwise(&self, route: impl Fn(&Seen) -> Reply + Send + Sync + 'static) {
        self.by("", route);
    }

    /// All requests so far.
    pub fn seen(&self) -> Vec<Seen> {
        self.seen.lock().clone()
    }

    /// The number of requests so far.
    pub fn count(&self) -> usize {
        self.seen.lock().len()
    }

    /// The names of the nodes that sent requests.
    pub fn askers(&self) -> Vec<String> {
        self.seen().into_iter().map(|seen| seen.from).collect()
    }

    /// How many bytes of bodies were taken from the origin so far.
    pub fn sent_bytes(&self) -> u64 {
        *self.sent_bytes.lock()
    }

    /// The port by which the node `name` reaches the origin.
    pub fn reached_from(self: &Arc<Self>, name: &NodeName) -> Arc<dyn ports::Origins> {
        Arc::new(Reach { script: self.clone(), from: name.to_string() })
    }

    fn note(&self, mut seen: Seen) -> Reply {
        let mut all = self.seen.lock();
        seen.earlier = all.len();
        all.push(seen.clone());
        drop(all);
        let routes = self.routes.lock();
        let route = routes.get(&seen.target).or(routes.get("")).cloned();
        drop(routes);
        route.unwrap_or_else(|| panic!("nobody wrote what {} answers", seen.target))(&seen)
    }
}

struct Reach {
    script: Arc<Script>,
    from: String,
}

impl ports::Origins for Reach {
    fn fetch(
        &self,
        origin: &Origin,
        request: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        let (script, from, to) = (self.script.clone(), self.from.clone(), origin.id.clone());
        let server = origin.domain_name.clone();
        async move {
            let body = match request.websocket {
                Some(stream) => Body::Stream { stream, bytes: None },
                None => request.body,
            };
            let (body, trailers) = drain(body).await;
            let OriginRequest { method, host, target, headers, interim, .. } = request;
            let hosts = [Some(host), request.forwarded_host].into_iter().flatten();
            let hosts = hosts.map(String::from).collect();
            let earlier = 0;
            let headers = headers.into_map();
            let seen =
                Seen { from, to, server, method, hosts, target, headers, earlier, body, trailers };
            let reply = script.note(seen);
            for (hint, interim) in reply.hint.iter().zip(&interim) {
                interim(StatusCode::EARLY_HINTS, hint.clone());
            }
            if let Some(gate) = &reply.head {
                gate.passed().await;
            }
            let status = reply.verdict?;
            let body = body_of(script, reply.parts, reply.bytes);
            Ok(OriginAnswer { status, headers: reply.headers, body })
        }
        .boxed()
    }
}

async fn drain(body: Body) -> (Vec<u8>, Option<HeaderMap>) {
    let (mut content, mut trailers) = (Vec::new(), None);
    let mut stream = body.into_stream();
    while let Some(chunk) = stream.next().await {
        match chunk.unwrap() {
            Chunk::Data(data) => content.extend_from_slice(&data),
            Chunk::Trailers(fields) => trailers = Some(fields),
        }
    }
    (content, trailers)
}

/// As from a real origin, a small body in one piece is whole.
fn body_of(script: Arc<Script>, parts: Vec<Part>, bytes: Option<u64>) -> Body {
    if let ([Part::Data(data)], Some(bytes @ ..=WHOLE_BODY_BYTES_MAX)) = (&parts[..], bytes)
        && data.len() as u64 == bytes
    {
        *script.sent_bytes.lock() += bytes;
        return Body::from_bytes(data.clone());
    }
    let parts = stream::iter(parts).filter_map(move |part| {
        let script = script.clone();
        async move {
            match part {
                Part::Data(data) => {
                    *script.sent_bytes.lock() += data.len() as u64;
                    Some(Ok(Chunk::Data(data)))
                }
                Part::Trailers(fields) => Some(Ok(Chunk::Trailers(fields))),
                Part::Break => Some(Err(BodyError::Broken("the origin hung up".into()))),
                Part::Wait(gate) => {
                    gate.passed().await;
                    None
                }
            }
        }
    });
    Body::Stream { stream: parts.boxed(), bytes }
}

/// One response of the origin.
#[derive(Clone)]
pub struct Reply {
    verdict: Result<StatusCode, OriginError>,
    headers: HeaderMap,
    parts: Vec<Part>,
    hint: Option<HeaderMap>,
    head: Option<Gate>,
    bytes: Option<u64>,
}

#[derive(Clone)]
enum Part {
    Data(Bytes),
    Trailers(HeaderMap),
    Wait(Gate),
    Break,
}

impl Reply {
    /// A 200 with these fields and this content.
    pub fn new(lines: &str, content: &str) -> Reply {
        Reply::status(200, lines, content)
    }

    /// A response with this status, these fields and this content.
    pub fn status(status: u16, lines: &str, content: &str) -> Reply {
        let verdict = Ok(StatusCode::from_u16(status).unwrap());
        let (headers, parts) = (fields(lines), vec![]);
        let reply = Reply { verdict, headers, parts, hint: None, head: None, bytes: None };
        let reply = if content.is_empty() { reply } else { reply.then(content) };
        if status == 304 { reply } else { reply.announced(content.len() as u64) }
    }

    /// No response at all.
    pub fn failure(error: OriginError) -> Reply {
        Reply { verdict: Err(error), ..Reply::new("", "") }
    }

    /// Turns the reply into a 304 if the request names its `ETag`.
    pub fn or_not_modified(self, seen: &Seen) -> Reply {
        let known = seen.headers.get(IF_NONE_MATCH);
        if known.is_none() || known != self.headers.get(ETAG) {
            return self;
        }
        let mut headers = self.headers;
        headers.remove(CONTENT_LENGTH);
        Reply { headers, ..Reply::status(304, "", "") }
    }

    /// Sends a 103 with these fields first.
    pub fn after_hint(self, lines: &str) -> Reply {
        Reply { hint: Some(fields(lines)), ..self }
    }

    /// Lets the head wait at `gate`.
    pub fn held_at(self, gate: &Gate) -> Reply {
        Reply { head: Some(gate.clone()), ..self }
    }

    /// Adds a chunk.
    pub fn then(self, content: &str) -> Reply {
        self.then_bytes(Bytes::copy_from_slice(content.as_bytes()))
    }

    /// Adds a chunk.
    pub fn then_bytes(self, content: Bytes) -> Reply {
        self.with(Part::Data(content))
    }

    /// Lets the rest wait at `gate`.
    pub fn then_wait(self, gate: &Gate) -> Reply {
        self.with(Part::Wait(gate.clone()))
    }

    /// Breaks the body off here.
    pub fn then_break(self) -> Reply {
        self.with(Part::Break)
    }

    /// Adds trailer fields.
    pub fn then_trailers(self, lines: &str) -> Reply {
        self.with(Part::Trailers(fields(lines)))
    }

    fn with(mut self, part: Part) -> Reply {
        self.parts.push(part);
        let data = |part: &Part| match part {
            Part::Data(data) => data.len() as u64,
            Part::Trailers(_) | Part::Wait(_) | Part::Break => 0,
        };
        let bytes = self.parts.iter().map(data).sum();
        self.announced(bytes)
    }

    /// Sets `Content-Length` to `bytes`, even if the body has another length.
    pub fn announced(mut self, bytes: u64) -> Reply {
        self.headers.insert(CONTENT_LENGTH, bytes.into());
        Reply { bytes: Some(bytes), ..self }
    }

    /// Removes `Content-Length`.
    pub fn unannounced(mut self) -> Reply {
        self.headers.remove(CONTENT_LENGTH);
        Reply { bytes: None, ..self }
    }
}

/// A gate that is closed until the test opens it.
#[derive(Clone, Debug, Default)]
pub struct Gate(Arc<Mutex<Latch>>);

#[derive(Debug, Default)]
struct Latch {
    is_open: bool,
    admitted: u32,
    waiting: Vec<Waker>,
}

impl Gate {
    /// Opens the gate for good.
    pub fn open(&self) {
        let mut latch = self.0.lock();
        latch.is_open = true;
        latch.waiting.drain(..).for_each(Waker::wake);
    }

    /// Lets one caller pass while the gate stays closed.
    pub fn admit_one(&self) {
        let mut latch = self.0.lock();
        latch.admitted += 1;
        latch.waiting.drain(..).for_each(Waker::wake);
    }

    /// Waits until the gate is open.
    pub async fn passed(&self) {
        poll_fn(|context| {
            let mut latch = self.0.lock();
            if latch.is_open || latch.admitted > 0 {
                latch.admitted = latch.admitted.saturating_sub(1);
                return Poll::Ready(());
            }
            latch.waiting.push(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}
