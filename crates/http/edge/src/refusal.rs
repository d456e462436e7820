//! Refusals: why this node itself responds, instead of the origin. Such responses are never cached.

mod response;
mod rule;

use http::{HeaderValue, StatusCode};
use policy::purge::PurgeError;
use policy::{Denied, NoAccess, Unencryptable};
use ports::account::Fault;
use ports::{Account, FunctionFault};
use serve::failure::{self, CacheError};
use wire::exchange::Failure;

pub(crate) use response::refuse;
pub(crate) use rule::RuleAnswer;

/// The methods that this node accepts.
pub(crate) const ALLOWED: HeaderValue =
    HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS");

/// A request that this node refuses or cannot answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    /// The `Host` field is not a valid host.
    #[error("the Host header is missing or is not a host name")]
    Host,
    /// The target is not a valid path.
    #[error("the request target is not a path of printable characters, or is too long")]
    Target,
    /// More header fields, or larger ones, than the distribution accepts.
    #[error("the headers are too many or too large for this site")]
    Headers,
    /// A longer body than the behavior accepts.
    #[error("the body of the request is too long")]
    Body,
    /// A request that the behavior does not allow.
    #[error("{}", reason(*.0))]
    Denied(Denied),
    /// The distribution has no content for viewers in this country.
    #[error("this site is not available in your country")]
    Country,
    /// A request for restricted content without a signature that allows it.
    #[error("{}", .0.terms().1)]
    NoAccess(NoAccess),
    /// A body whose fields have to be encrypted, which is impossible.
    #[error("{}", obstacle(*.0))]
    Unencryptable(Unencryptable),
    /// A method that a cache must not pass on.
    #[error("this method is not served here")]
    Method,
    /// The distribution has `enabled = false`.
    #[error("this site is disabled")]
    Disabled,
    /// The request has been through this mesh before, for the same distribution (RFC 8586).
    #[error("forwarding loop: the origin sent this request back to the CDN")]
    Loop,
    /// The viewer expects something other than `100-continue` (RFC 9110 §10.1.1).
    #[error("the only supported expectation is 100-continue")]
    Expectation,
    /// This node serves no viewers.
    #[error("this node is not an edge: viewers are served elsewhere")]
    NotAnEdge,
    /// The viewer's TLS connection was made for a host with other terms (RFC 9110 §7.4).
    #[error("this host needs a TLS connection of its own: connect again with its name")]
    Misdirected,
    /// No distribution has the host as an alias.
    #[error("no site answers for this host")]
    UnknownHost,
    /// `only-if-cached`, but the response is not in the cache (RFC 9111 §5.2.1.7).
    #[error("not in the cache, and the request asked for nothing else")]
    OnlyIfCached,
    /// The response was purged again and again while it was fetched.
    #[error("the content kept changing while it was fetched")]
    Restarted,
    /// This node cannot know whether its copies were purged, and the distribution wants no
    /// responses then (rule R23).
    #[error("this node has lost touch with the mesh and cannot tell what was purged")]
    Fenced,
    /// A purge without the distribution's token, from an address that is not trusted.
    #[error(
        "this purge has no valid token, and does not come from an address in purging.allow_from, \
         directly or through trusted proxies"
    )]
    Token,
    /// More WebSockets than this node has room for, or than one viewer address may have.
    #[error("too many WebSockets are open here, or for this address: try again later")]
    WebSockets,
    /// More event streams than one viewer address may have.
    #[error("too many event streams are open for this address: close some, or try again later")]
    Streams,
    /// The answer to a request for a WebSocket would look like one to the viewer.
    #[error("the origin did not open a WebSocket")]
    NoWebSocket,
    /// A purge that is not understood.
    #[error("{0}")]
    Purge(Box<PurgeError>),
    /// A page cannot be assembled.
    #[error("ESI: {0}")]
    Esi(Box<str>),
    /// The viewer's address is in the set `blocked`.
    #[error("your address is blocked")]
    Blocked,
    /// A rule blocks the request.
    #[error("this request is blocked")]
    BlockedByRule,
    /// A rule has made another response.
    #[error("a rule has answered")]
    Rule(Box<RuleAnswer>),
    /// The origin failed.
    #[error("{}", sentence(*.0))]
    Failed(Failure),
    /// A function of the site has no result.
    #[error("{}", defect(*.0))]
    Function(FunctionFault),
}

impl From<PurgeError> for Refusal {
    fn from(error: PurgeError) -> Refusal {
        Refusal::Purge(Box::new(error))
    }
}

impl From<CacheError> for Refusal {
    fn from(error: CacheError) -> Refusal {
        match error {
            CacheError::Failed(failure) => Refusal::Failed(failure),
            CacheError::OnlyIfCached => Refusal::OnlyIfCached,
            CacheError::Restarted => Refusal::Restarted,
            CacheError::Streams => Refusal::Streams,
            CacheError::RateLimit(wait) => RuleAnswer::too_many("rate-limit", wait).into(),
        }
    }
}

fn reason(denied: Denied) -> &'static str {
    match denied {
        Denied::Method(_) => "this method is not allowed here",
        Denied::Redirect(_) => "ask for the same URL with https",
        Denied::HttpsOnly => "this URL is served over HTTPS only",
        Denied::LikeCloudFront => "this method is not allowed here, or not with a body",
    }
}

fn obstacle(flaw: Unencryptable) -> &'static str {
    match flaw {
        Unencryptable::ContentType => "fields are encrypted here, and not in this type of content",
        Unencryptable::Compressed => {
            "fields are encrypted here, so the body must not be compressed"
        }
        Unencryptable::Malformed => "the body is not what its Content-Type says",
        Unencryptable::Long => "fields are encrypted here, and the body is longer than 1 MiB",
        Unencryptable::LongField => "a field to encrypt is longer than 16 KiB",
        Unencryptable::ManyFields => "more than 10 fields would have to be encrypted",
        Unencryptable::Failed => "the fields could not be encrypted",
    }
}

fn defect(fault: FunctionFault) -> &'static str {
    match fault {
        FunctionFault::Failed => "a function of this site failed",
        FunctionFault::Invalid => "a function of this site returned something invalid",
        FunctionFault::Busy => "too many calls of functions wait: try again later",
    }
}

fn sentence(failure: Failure) -> &'static str {
    match failure {
        Failure::Unreachable => "the origin cannot be reached, or did not answer in HTTP",
        Failure::LargeHead => "the headers of the origin's response are too many or too large",
        Failure::ServerError => {
            "the origin has just answered this URL with an error: try again later"
        }
        Failure::Redirect => "the target of the origin's redirect refuses, or keeps redirecting",
        Failure::TimedOut => "the origin timed out",
        Failure::NotCached => "it is not cached",
        Failure::Image(_) => "the image cannot be converted",
        Failure::Duplicate => "the origin was asked for this request already",
        Failure::Misdirected => "the site names no origin",
        Failure::Overloaded => "too many requests to the origin at once",
        Failure::OverBudget => "the origin gets too many requests: try again later",
        Failure::Crowded => "too many requests to the origin at once for one address",
        Failure::Overtaken => "the content kept changing while it was fetched",
    }
}

impl Refusal {
    /// The status to send.
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            Refusal::Host | Refusal::Target | Refusal::Purge(_) | Refusal::Unencryptable(_) => {
                StatusCode::BAD_REQUEST
            }
            Refusal::Token
            | Refusal::Disabled
            | Refusal::Country
            | Refusal::NoAccess(_)
            | Refusal::Blocked
            | Refusal::BlockedByRule => StatusCode::FORBIDDEN,
            Refusal::Rule(answer) => answer.status,
            Refusal::Method => StatusCode::METHOD_NOT_ALLOWED,
            Refusal::Loop => StatusCode::LOOP_DETECTED,
            Refusal::Streams => StatusCode::TOO_MANY_REQUESTS,
            Refusal::Expectation => StatusCode::EXPECTATION_FAILED,
            Refusal::Headers => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Refusal::Body => StatusCode::PAYLOAD_TOO_LARGE,
            Refusal::Denied(denied) => match denied {
                Denied::Method(_) => StatusCode::METHOD_NOT_ALLOWED,
                Denied::Redirect(status) => *status,
                Denied::HttpsOnly | Denied::LikeCloudFront => StatusCode::FORBIDDEN,
            },
            Refusal::NotAnEdge | Refusal::UnknownHost | Refusal::Misdirected => {
                StatusCode::MISDIRECTED_REQUEST
            }
            Refusal::OnlyIfCached => StatusCode::GATEWAY_TIMEOUT,
            Refusal::Restarted
            | Refusal::Fenced
            | Refusal::WebSockets
            | Refusal::Function(FunctionFault::Failed | FunctionFault::Busy) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            Refusal::NoWebSocket | Refusal::Esi(_) | Refusal::Function(FunctionFault::Invalid) => {
                StatusCode::BAD_GATEWAY
            }
            Refusal::Failed(it) => failure::status(*it),
        }
    }

    /// Notes in `account` that there is no response but this.
    pub(crate) fn record(&self, account: &mut Account) {
        account.detail = Some(self.detail());
        account.fault = self.is_error().then(|| self.fault());
    }

    /// Whether it is not a response that a rule has made on purpose.
    pub(crate) fn is_error(&self) -> bool {
        !matches!(self, Refusal::Rule(answer) if answer.is_intended())
    }

    /// Whose fault it is.
    fn fault(&self) -> Fault {
        match self {
            Refusal::Rule(answer) if answer.status.is_server_error() => Fault::Ours,
            Refusal::Host
            | Refusal::Disabled
            | Refusal::Blocked
            | Refusal::BlockedByRule
            | Refusal::Rule(_)
            | Refusal::Target
            | Refusal::Headers
            | Refusal::Body
            | Refusal::Denied(_)
            | Refusal::Country
            | Refusal::NoAccess(_)
            | Refusal::Unencryptable(_)
            | Refusal::Method
            | Refusal::Loop
            | Refusal::Expectation
            | Refusal::NotAnEdge
            | Refusal::Misdirected
            | Refusal::UnknownHost
            | Refusal::OnlyIfCached
            | Refusal::Token
            | Refusal::Purge(_)
            | Refusal::WebSockets
            | Refusal::Streams => Fault::Request,
            Refusal::Failed(it) => failure::fault(*it),
            Refusal::Restarted
            | Refusal::Fenced
            | Refusal::NoWebSocket
            | Refusal::Esi(_)
            | Refusal::Function(_) => Fault::Ours,
        }
    }

    /// One word for the `detail` of `Cache-Status` and for logs.
    pub(crate) fn detail(&self) -> &'static str {
        match self {
            Refusal::Host => "bad-host",
            Refusal::Target => "bad-target",
            Refusal::Method => "method",
            Refusal::Loop => "cdn-loop",
            Refusal::Expectation => "expectation",
            Refusal::Token => "bad-token",
            Refusal::Headers => "large-head",
            Refusal::Body => "large-body",
            Refusal::Denied(denied) => match denied {
                Denied::Method(_) | Denied::LikeCloudFront => "method",
                Denied::Redirect(_) => "to-https",
                Denied::HttpsOnly => "https-only",
            },
            Refusal::Country => "ClientGeoBlocked",
            Refusal::NoAccess(reason) => reason.terms().0,
            Refusal::Unencryptable(flaw) => match flaw {
                Unencryptable::ContentType | Unencryptable::Compressed => "RejectedByContentType",
                Unencryptable::Malformed => "MalformedInputClientError",
                Unencryptable::Long => "RequestLengthLimitClientError",
                Unencryptable::LongField => "FieldLengthLimitClientError",
                Unencryptable::ManyFields => "FieldNumberLimitClientError",
                Unencryptable::Failed => "ServerError",
            },
            Refusal::Disabled => "disabled-distribution",
            Refusal::Esi(_) => "esi",
            Refusal::Blocked => "blocked",
            Refusal::BlockedByRule => "rule-block",
            Refusal::Rule(answer) => answer.detail,
            Refusal::Purge(_) => "bad-purge",
            Refusal::WebSockets => "too-many-websockets",
            Refusal::Streams => "too-many-streams",
            Refusal::NoWebSocket => "no-websocket",
            Refusal::Function(fault) => match fault {
                FunctionFault::Failed => "FunctionExecutionError",
                FunctionFault::Invalid => "FunctionValidationError",
                FunctionFault::Busy => "FunctionThrottledError",
            },
            Refusal::NotAnEdge => "not-an-edge",
            Refusal::Misdirected => "other-tls-terms",
            Refusal::UnknownHost => "unknown-host",
            Refusal::OnlyIfCached => "only-if-cached",
            Refusal::Restarted => "purged-meanwhile",
            Refusal::Fenced => "fenced",
            Refusal::Failed(it) => failure::detail(*it),
        }
    }
}
