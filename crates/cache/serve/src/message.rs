//! Requests from viewers and responses to them, as this crate exchanges them with the HTTP server.

use std::mem;

use std::sync::Arc;

use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::fields::{Common, Patched};
use model::rule::BandwidthLimit;
use model::{RequestHeaders, Viewer};
use policy::Scheme;
use ports::{Body, BodyStream, Channel, Handshake, Interim};

use crate::delivery::Delivery;
use crate::world::World;

/// A viewer's request as it arrived.
pub struct Request {
    /// The HTTP version of the request.
    pub version: Version,
    pub method: Method,
    /// Whether it came over HTTP or HTTPS.
    pub scheme: Scheme,
    /// The connection that it came over.
    pub channel: Channel,
    /// That of the viewer's TLS connection; none without TLS, and none if a trusted proxy made it.
    pub handshake: Option<Arc<Handshake>>,
    /// The `Host` field or authority, as sent.
    pub host: String,
    /// Path and query, as sent.
    pub target: String,
    /// All header fields, hop-by-hop ones included.
    pub headers: RequestHeaders,
    pub body: Body,
    /// What the viewer sends through the WebSocket that it asks for, if it does.
    pub websocket: Option<BodyStream>,
    /// The viewer who sent it.
    pub viewer: Viewer,
    /// Sends interim responses, if the protocol supports them.
    pub interim: Option<Interim>,
}

/// An answer to a viewer.
pub struct Response {
    /// Final status.
    pub status: StatusCode,
    /// All header fields, except those that the protocol itself adds.
    pub headers: Headers,
    /// The body. If its length is known, `Content-Length` may be sent.
    pub body: Body,
    /// Is told how much was sent, and decides whether sending may continue.
    pub delivery: Delivery,
}

impl Response {
    /// A response that no purge can stop.
    pub fn new(status: StatusCode, headers: HeaderMap, body: Body) -> Response {
        Response { status, headers: headers.into(), body, delivery: Delivery::default() }
    }

    /// Limits the speed of its body.
    pub fn throttle(&mut self, world: &Arc<World>, limit: BandwidthLimit) {
        if self.status != StatusCode::SWITCHING_PROTOCOLS {
            self.delivery.throttle(&mut self.body, world, limit);
        }
    }
}

/// The header fields of a response.
#[derive(Debug)]
pub enum Headers {
    /// Any fields.
    Map(HeaderMap),
    /// Those of a plain hit. They have a `Date`, and nothing about the connection.
    Patched(Patched),
}

impl From<HeaderMap> for Headers {
    fn from(headers: HeaderMap) -> Headers {
        Headers::Map(headers)
    }
}

impl Headers {
    /// The value of the first field called `name`. It is a copy, which does not keep the read
    /// buffer of a connection from being reused.
    pub fn get(&self, name: Common) -> Option<HeaderValue> {
        HeaderValue::from_bytes(self.value(name)?).ok()
    }

    /// The same without a copy.
    pub fn value(&self, name: Common) -> Option<&[u8]> {
        match self {
            Headers::Map(headers) => headers.get(name.as_header()).map(HeaderValue::as_bytes),
            Headers::Patched(patched) => patched.get(name),
        }
    }

    /// Sets a field that only the origin may have set before. The `value` is printable ASCII.
    pub fn replace(&mut self, name: Common, value: String) {
        match self {
            Headers::Map(headers) => {
                let value = HeaderValue::try_from(value).expect("it is printable");
                headers.insert(name.as_header(), value);
            }
            Headers::Patched(patched) => patched.replace(name, &value),
        }
    }

    /// Turns them into a map, to be changed in any way.
    pub fn unpacked(&mut self) -> &mut HeaderMap {
        if let Headers::Patched(_) = self {
            *self = mem::replace(self, HeaderMap::new().into()).into_map().into();
        }
        let Headers::Map(headers) = self else { unreachable!("they were just unpacked") };
        headers
    }

    /// The fields in a map.
    pub fn into_map(self) -> HeaderMap {
        match self {
            Headers::Map(headers) => headers,
            Headers::Patched(patched) => patched.unpack(),
        }
    }
}
