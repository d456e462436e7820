//! A viewer: sends one request, reads the response as it arrives, and may hang up.
//!
//! The test can look at what has arrived so far at any time. So it can tell a streamed response
//! from a buffered one, and a complete body from a broken one.

use std::sync::Arc;

use bytes::Bytes;
use edge::Edge;
use futures_util::future::{AbortHandle, BoxFuture, abortable};
use futures_util::{FutureExt, StreamExt};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Version};
use parking_lot::Mutex;
use ports::{Body, BodyError, BodyStream, Channel, Chunk, Handshake, Scheme};
use serve::{Headers, Request, Response};

use crate::credentials::GoodCertificate;
use crate::origin::Gate;

/// A request to send.
pub struct Ask {
    method: Method,
    host: String,
    target: String,
    headers: HeaderMap,
    body: Body,
    websocket: Option<BodyStream>,
    version: Version,
    scheme: Scheme,
    reads: Option<Gate>,
    viewer: [u8; 4],
    channel: Channel,
    handshake: Option<Arc<Handshake>>,
}

impl Ask {
    /// A GET.
    pub fn get(target: &str) -> Ask {
        Ask::with_method(Method::GET, target)
    }

    /// A HEAD.
    pub fn head(target: &str) -> Ask {
        Ask::with_method(Method::HEAD, target)
    }

    /// A request with this method.
    pub fn with_method(method: Method, target: &str) -> Ask {
        let (host, target) = ("shop.example".to_owned(), target.to_owned());
        let (headers, body, viewer) = (HeaderMap::new(), Body::Empty, [192, 0, 2, 1]);
        let (websocket, version, reads) = (None, Version::HTTP_11, None);
        let scheme = Scheme::Http;
        let channel = Channel::default();
        Ask {
            method,
            host,
            target,
            headers,
            body,
            websocket,
            version,
            scheme,
            reads,
            viewer,
            channel,
            handshake: None,
        }
    }

    /// A request for a WebSocket, through which the viewer then sends `sent`.
    pub fn websocket(version: Version, target: &str, sent: BodyStream) -> Ask {
        Ask { websocket: Some(sent), version, ..Ask::get(target) }
    }

    /// Adds header fields: `name: value`, separated by `|`.
    pub fn with(mut self, lines: &str) -> Ask {
        self.headers.extend(fields(lines));
        self
    }

    /// Sends the request to this host.
    pub fn at_host(self, host: &str) -> Ask {
        Ask { host: host.into(), ..self }
    }

    /// Sends the request from this address.
    pub fn from(self, viewer: [u8; 4]) -> Ask {
        Ask { viewer, ..self }
    }

    /// Sends the request on the connection with this number.
    pub fn on_connection(self, id: u64) -> Ask {
        Ask { channel: Channel { id: id.try_into().ok(), ..self.channel }, ..self }
    }

    /// Sends the request over HTTPS.
    pub fn over_tls(self) -> Ask {
        Ask { scheme: Scheme::Https, ..self }
    }

    /// Sends the request over HTTPS, with a client certificate.
    pub fn with_certificate(self) -> Ask {
        let host = model::Host::parse(&self.host).unwrap();
        let handshake = Handshake { host, certificate: Some(Box::new(GoodCertificate)) };
        Ask { handshake: Some(Arc::new(handshake)), ..self.over_tls() }
    }

    /// Sends the request with this version of HTTP.
    pub fn in_version(self, version: Version) -> Ask {
        Ask { version, ..self }
    }

    /// Adds a body.
    pub fn body(self, body: Body) -> Ask {
        Ask { body, ..self }
    }

    /// Reads nothing of the body before `gate` is open.
    pub fn reading_after(self, gate: &Gate) -> Ask {
        Ask { reads: Some(gate.clone()), ..self }
    }

    /// The viewer, and the task that sends its request and reads the response.
    pub fn sent_to(self, edge: Arc<Edge>) -> (Viewer, BoxFuture<'static, ()>) {
        let Ask { method, host, target, headers, body, .. } = self;
        let Ask { websocket, version, scheme, reads, viewer, channel, handshake, .. } = self;
        let viewer = model::Viewer::at(viewer.into());
        let received = Arc::new(Mutex::new(Received::default()));
        let heard = received.clone();
        let interim: ports::Interim = Arc::new(move |_, fields| heard.lock().hints.push(fields));
        let interim = Some(interim);
        let request = Request {
            version,
            method,
            scheme,
            channel,
            handshake,
            host,
            target,
            headers: headers.into(),
            body,
            websocket,
            viewer,
            interim,
        };
        let noted = received.clone();
        let (life, hang_up) = abortable(async move {
            let response = edge::handle(&edge, request).await;
            read(response, reads, &noted).await;
        });
        (Viewer { received, hang_up }, life.map(|_| ()).boxed())
    }
}

async fn read(response: Response, reads: Option<Gate>, noted: &Mutex<Received>) {
    noted.lock().is_patched = matches!(response.headers, Headers::Patched(_));
    noted.lock().head = Some((response.status, response.headers.into_map()));
    let may_read = async || {
        if let Some(gate) = &reads {
            gate.passed().await;
        }
    };
    may_read().await;
    let mut delivery = response.delivery;
    let mut stream = response.body.into_stream();
    let mut end = Ok(());
    while let Some(chunk) = stream.next().await {
        match chunk {
            Ok(Chunk::Data(data)) => {
                delivery.sent(data.len() as u64);
                noted.lock().chunks.push(data);
                may_read().await;
            }
            Ok(Chunk::Trailers(trailers)) => noted.lock().trailers = Some(trailers),
            Err(error) => {
                delivery.failed(&error);
                end = Err(error);
                break;
            }
        }
    }
    if end.is_ok() {
        delivery.finish();
    }
    noted.lock().end = Some(end);
}

#[derive(Default)]
struct Received {
    hints: Vec<HeaderMap>,
    head: Option<(StatusCode, HeaderMap)>,
    is_patched: bool,
    chunks: Vec<Bytes>,
    trailers: Option<HeaderMap>,
    end: Option<Result<(), BodyError>>,
}

/// A viewer who waits for a response.
pub struct Viewer {
    received: Arc<Mutex<Received>>,
    hang_up: AbortHandle,
}

impl Viewer {
    /// Cancels the request. Work that was done for it alone ends with the next step.
    pub fn hang_up(&self) {
        self.hang_up.abort();
    }

    /// The fields of the interim responses that have arrived.
    pub fn hints(&self) -> Vec<HeaderMap> {
        self.received.lock().hints.clone()
    }

    /// Whether not even the head has arrived.
    pub fn waits(&self) -> bool {
        self.received.lock().head.is_none()
    }

    /// The status.
    pub fn status(&self) -> u16 {
        self.head().0.as_u16()
    }

    /// The field's lines, joined; empty if there are none.
    pub fn header(&self, name: &str) -> String {
        let (_, headers) = self.head();
        let lines: Vec<&str> =
            headers.get_all(name).iter().map(|value| value.to_str().unwrap()).collect();
        lines.join(", ")
    }

    /// Whether the head is a stored one with a patch.
    pub fn is_patched(&self) -> bool {
        self.received.lock().is_patched
    }

    /// The status and all fields.
    pub fn head(&self) -> (StatusCode, HeaderMap) {
        self.received.lock().head.clone().expect("no head has arrived")
    }

    /// The content that has arrived so far.
    pub fn so_far(&self) -> String {
        let received = self.received.lock();
        String::from_utf8(received.chunks.concat()).unwrap()
    }

    /// The number of bytes that have arrived so far.
    pub fn bytes_so_far(&self) -> u64 {
        let received = self.received.lock();
        received.chunks.iter().map(|chunk| chunk.len() as u64).sum()
    }

    /// The size of the largest chunk.
    pub fn largest_chunk(&self) -> usize {
        let received = self.received.lock();
        received.chunks.iter().map(Bytes::len).max().unwrap_or(0)
    }

    /// The trailer fields.
    pub fn trailers(&self) -> Option<HeaderMap> {
        self.received.lock().trailers.clone()
    }

    /// Whether the body has ended, and how.
    pub fn end(&self) -> Option<Result<(), BodyError>> {
        self.received.lock().end.clone()
    }

    /// Whether the body broke off.
    pub fn is_broken(&self) -> bool {
        matches!(self.end(), Some(Err(_)))
    }

    /// The content, which must be complete.
    pub fn body(&self) -> String {
        assert_eq!(self.end(), Some(Ok(())), "the body is not whole: {}", self.so_far());
        self.so_far()
    }

    /// The status and the content, which must be complete.
    pub fn answer(&self) -> (u16, String) {
        (self.status(), self.body())
    }
}

/// Parses `name: value` lines, separated by `|`.
pub fn fields(lines: &str) -> HeaderMap {
    let lines = lines.split('|').filter(|line| !line.is_empty());
    let pairs = lines.map(|line| {
        let (name, value) = line.split_once(':').expect("name: value");
        let name: HeaderName = name.trim().parse().unwrap();
        (name, HeaderValue::from_str(value.trim()).unwrap())
    });
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.append(name, value);
    }
    headers
}
