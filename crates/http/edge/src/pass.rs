//! The pass path: sends a request that no cache can answer to the origin, for its viewer alone.
//!
//! [`send`] is its only entrance. Nothing is looked up or collapsed on it, and no purge stops its
//! response.

mod body_limit;
mod change;
mod encrypt;
mod grpc;
mod if_match;
mod invalidate;
mod purge_tags;
mod read;
mod websocket;
mod write;

use std::future::ready;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::header::ALLOW;
use http::{HeaderMap, StatusCode};
use ports::{Account, Body, boxed};
use serve::cache_status;
use serve::origin::Outgoing;
use serve::{Response, World, limits};

use crate::Edge;
use crate::decision::{Lookup, PassReason};
use crate::refusal::{ALLOWED, Refusal};
use crate::request::ViewerRequest;

pub use change::Changes;
pub use purge_tags::TagPurges;
pub use websocket::WebSockets;

/// The origin's response to `request`. If there is a `lookup`, that has taken its headers.
pub(crate) fn send<'a>(
    edge: &'a Arc<Edge>,
    request: Box<ViewerRequest>,
    reason: PassReason,
    lookup: Option<&'a mut Lookup>,
    account: &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>> {
    if let Err(error) = limits::check_miss(&edge.world, request.miss_limits(), account) {
        return ready(Err(error.into())).boxed();
    }
    match Transport::of(reason) {
        Transport::WebSocket => websocket::open(edge, request, account).boxed(),
        Transport::Write => boxed(|| write::send(edge, request, account)),
        Transport::Read => boxed(move || read::send(edge, request, reason, lookup, account)),
    }
}

/// What [`send`] would send, without the body.
pub(crate) fn outgoing(world: &World, request: &mut ViewerRequest, reason: PassReason) -> Outgoing {
    match Transport::of(reason) {
        Transport::WebSocket => websocket::outgoing(request),
        Transport::Write => write::outgoing(request),
        Transport::Read => serve::pass::outgoing(&read::as_sent(world, request)),
    }
}

/// Answers an `OPTIONS` request that must not be forwarded (RFC 9110 §7.6.2).
pub(crate) fn answer_options(world: &World, account: &mut Account) -> Response {
    let mut headers = HeaderMap::new();
    headers.insert(ALLOW, ALLOWED);
    account.detail = Some("max-forwards");
    cache_status::add(world, &mut headers, account, StatusCode::NO_CONTENT);
    Response::new(StatusCode::NO_CONTENT, headers, Body::Empty)
}

/// How a request reaches the origin.
enum Transport {
    WebSocket,
    /// Once.
    Write,
    /// It may be repeated, and sent through a shield.
    Read,
}

impl Transport {
    fn of(reason: PassReason) -> Transport {
        match reason {
            PassReason::WebSocket => Transport::WebSocket,
            PassReason::Method | PassReason::Body | PassReason::ConnectionAuth => Transport::Write,
            PassReason::Bypass(_)
            | PassReason::CachingDisabled
            | PassReason::Uncacheable
            | PassReason::NotShared
            | PassReason::AsSent => Transport::Read,
        }
    }
}
