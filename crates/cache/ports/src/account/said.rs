//! What only access logs tell of a request: its header fields, its connection, and what the
//! response was. It is kept only for distributions with a log, so that others pay nothing.

use std::sync::Arc;

use http::HeaderMap;
use http::header::{ACCEPT, ACCEPT_ENCODING, COOKIE, HeaderName, HeaderValue, REFERER, USER_AGENT};
use model::{Country, RealTimeLogConfig};

use crate::connection::Channel;

/// The header fields that logs tell.
pub static TOLD: [HeaderName; 6] = [
    COOKIE,
    REFERER,
    USER_AGENT,
    HeaderName::from_static("x-forwarded-for"),
    ACCEPT,
    ACCEPT_ENCODING,
];

/// The parts of a request and its response that only access logs tell.
#[derive(Clone, Debug, Default)]
pub struct Said {
    /// The request's values of [`TOLD`].
    pub fields: [Option<HeaderValue>; 6],
    /// All header fields of the request, if a real-time log asks for them.
    pub headers: HeaderMap,
    /// Bytes of the request: its header, and its body as far as that is known.
    pub bytes: u64,
    /// The connection.
    pub channel: Channel,
    /// The viewer's country, for a real-time log or one in JSON.
    pub country: Option<Country>,
    /// The real-time log that gets a record.
    pub stream: Option<Arc<RealTimeLogConfig>>,
    /// The response's `Content-Type`, `Content-Length` and `Content-Range`.
    pub response: [Option<HeaderValue>; 3],
    /// Bytes of the response's status line and headers, as HTTP/1 writes them.
    pub response_head_bytes: u64,
    /// The number of form fields that were encrypted, if the body went through that step.
    pub encrypted_fields: Option<usize>,
}
