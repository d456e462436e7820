//! The port to origin servers.

use std::sync::Arc;

use flow::Fault;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, StatusCode};
use model::{Authority, Origin, Party};

use crate::body::{Body, BodyStream};
use crate::connection::ViewerConnection;
use crate::origin_headers::OriginHeaders;

/// Called with every interim response for the viewer (RFC 9110 §15.2).
pub type Interim = Arc<dyn Fn(StatusCode, HeaderMap) + Send + Sync>;

/// A request to an origin.
pub struct OriginRequest {
    /// The method.
    pub method: Method,
    /// Whether it is sent with TLS.
    pub tls: bool,
    /// The `Host` to send.
    pub host: Authority,
    /// The host that the viewer asked for, if the origin gets another one: `X-Forwarded-Host`.
    pub forwarded_host: Option<Authority>,
    /// Path and query.
    pub target: String,
    /// End-to-end header fields.
    pub headers: OriginHeaders,
    /// The body.
    pub body: Body,
    /// What the origin gets through the WebSocket that it is asked for, if it is. Then it answers
    /// 101, and the body of that answer is what it sends itself; or it answers otherwise.
    pub websocket: Option<BodyStream>,
    /// Receives interim responses, if anybody wants them.
    pub interim: Option<Interim>,
    /// The client that the request is counted for.
    pub party: Party,
    /// The site that it is for, once that has passed the check of its rights.
    pub site: Option<model::DistributionName>,
    /// The viewer's connection, if the request may use a connection that the origin has
    /// authenticated for it. Without it, an authenticated connection is closed after the response.
    pub connection: Option<ViewerConnection>,
}

/// An origin's response: the final head, and the body.
pub struct OriginAnswer {
    /// Final status.
    pub status: StatusCode,
    /// Header fields as received, hop-by-hop ones included.
    pub headers: HeaderMap,
    /// The body. It is whole if it is small, and has arrived with the head.
    pub body: Body,
}

/// Why an origin did not respond.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OriginError {
    /// There was no connection.
    #[error("the origin cannot be reached: {0}")]
    Unreachable(String),
    /// The connection ended before the head was complete, or the head was not HTTP.
    #[error("the origin cannot be reached: {0}")]
    Unusable(String),
    /// The head of the response was beyond the limits.
    #[error("the response headers are too large: {0}")]
    LargeHead(String),
    /// There was no connection in time.
    #[error("the connection to the origin timed out: {0}")]
    Unconnected(String),
    /// There was no TLS connection for the host that a viewer asked for, who may have made it up.
    #[error("the origin cannot be reached by this name: {0}")]
    Misnamed(String),
    /// This node lacks the key that requests to the origin are signed with.
    #[error("the request cannot be signed: {0}")]
    NoKey(String),
    /// There was no head in time.
    #[error("the origin timed out: {0}")]
    TimedOut(String),
    /// It was not asked, since other requests have just failed for this reason.
    #[error("the origin is not asked for a moment: {0}")]
    Avoided(Fault),
    /// The limit on connections or requests to this origin is reached.
    #[error("too many requests to the origin at once")]
    Overloaded,
    /// This node may send no requests to this origin, whose limit is divided among other nodes.
    #[error("this node has no share of the requests that the origin takes")]
    NotEntitled,
    /// The limit on connections to this origin for one viewer address is reached.
    #[error("too many requests to the origin at once for one address")]
    Crowded,
    /// The distribution's budget of requests is used up.
    #[error("the budget of the origin is used up")]
    OverBudget,
    /// The body of the request ended early, which is not the origin's fault.
    #[error("the body of the request broke off: {0}")]
    Unsent(String),
}

/// The origin servers.
pub trait Origins: Send + Sync {
    /// Sends `request` to `origin`, within the timeouts it names.
    fn fetch(
        &self,
        origin: &Origin,
        request: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>>;
}
