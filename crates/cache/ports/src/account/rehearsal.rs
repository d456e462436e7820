//! What rehearsals note of a request and its response.

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use model::Viewer;
use model::rehearsal::RehearsalId;
use policy::Scheme;

use crate::account::Reading;

/// The status and headers of a response as the origin sent them, once they are known.
pub type OriginalHead = Arc<OnceLock<(StatusCode, HeaderMap)>>;

/// A copy of a request, and what its response was.
#[derive(Clone)]
pub struct Observation {
    /// The rehearsals that it concerns, and for how many requests it stands in each. That is zero
    /// if it can only be part of the forecast.
    pub weights: Vec<(RehearsalId, u32)>,
    /// The method.
    pub method: Method,
    /// HTTP or HTTPS.
    pub scheme: Scheme,
    /// The `Host`, as sent.
    pub host: String,
    /// Path and query, as sent.
    pub target: String,
    /// The end-to-end headers.
    pub headers: HeaderMap,
    /// Who sent it.
    pub viewer: Viewer,
    /// The length of its body, if that is known.
    pub body_bytes: Option<u64>,
    /// Whether it asks for a WebSocket.
    pub is_websocket: bool,
    /// The response, if it is from a cache or the origin.
    pub response: Option<ObservedResponse>,
    /// Set on the pass path only: a cache has the head as the current version has changed it.
    pub original_head: OriginalHead,
}

/// What a cache or the origin answered.
#[derive(Clone)]
pub struct ObservedResponse {
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The length of the body, if that is known.
    pub body_bytes: Option<u64>,
    /// Its age.
    pub age: Duration,
    /// The body.
    pub body: ObservedBody,
}

/// What is known of a body.
#[derive(Clone)]
pub enum ObservedBody {
    /// Nothing: it is too large.
    Unknown,
    /// All of it.
    Whole(Arc<[Bytes]>),
    /// It is hashed while it is sent.
    Read(Arc<Reading>),
}

/// Without headers, which have cookies and credentials.
impl fmt::Debug for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observation").field("host", &self.host).finish_non_exhaustive()
    }
}
