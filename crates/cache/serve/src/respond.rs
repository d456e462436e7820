//! Respond: turns a representation into a response to a viewer or to a peer.
//!
//! Only this module evaluates conditions and ranges, against the response that would be sent.
//! `Cache-Status` says in every response what each tier did (RFC 9211), in addition to `Age`, `Via`
//! and CloudFront's `X-Cache`.

pub(crate) mod guard;
mod steps;
mod prepared;
mod evaluated;
mod steady;
pub(crate) mod partial;
pub mod passed;
mod peer;
pub mod encode;
mod canary;

use std::sync::Arc;

use caching::{Coding, Encoding};
use http::{HeaderMap, Method, StatusCode};
use model::Distribution;
use ports::body::Cut;
use ports::{Account, Body};

use crate::cache_request::CacheRequest;
use crate::delivery::Delivery;
use crate::delivery::recall::Recall;
use crate::message::{Headers, Response};
use crate::representation::Representation;
use crate::respond::steady::Steady;
use crate::slice::assemble;
use crate::world::World;

pub(crate) use peer::to_peer;

/// The response to a viewer, by the list in `steps`.
pub fn to_viewer(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    needs_map: bool,
    account: &mut Account,
) -> Response {
    canary::offer(world, request, &representation);
    let patch = || steps::patch(world, request, &representation, account);
    let Some((status, head)) = (if needs_map { None } else { patch() }) else {
        return steps::evaluate(world, request, representation, account);
    };
    let (body, recall) = match status == StatusCode::OK && request.method != Method::HEAD {
        true => guarded(world, request, representation, Cut::Whole),
        false => (Body::Empty, Recall::default()),
    };
    Response { status, headers: Headers::Patched(head), body, delivery: Delivery::of(recall) }
}

/// The coding in which the body is sent, if it is compressed here. Sets the header fields for it.
fn negotiated(encoding: Option<Encoding>, headers: &mut HeaderMap) -> Option<Coding> {
    let coding = match encoding {
        None | Some(Encoding::Never(_)) => return None,
        Some(Encoding::Plain) => None,
        Some(Encoding::As(coding)) => Some(coding),
    };
    caching::add_vary(headers);
    if let Some(coding) = coding {
        caching::encode_fields(headers, coding);
    }
    coding
}

/// The part of the body that the viewer gets. It is stopped when a purge covers it.
fn guarded(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    cut: Cut,
) -> (Body, Recall) {
    let (tags, version) = (representation.tags().clone(), representation.version());
    let steady = Steady::of(&representation, &cut);
    let (body, permit) = assemble::body(world, request, representation, cut);
    let body = match steady {
        Some(steady) => steady.hold(world, request, body),
        None => body,
    };
    guard::guard(world, request, (&tags, version), permit, body)
}

/// Removes the tag fields, which are only for the CDN, unless the distribution exposes them.
pub fn hide_tags(distribution: &Distribution, headers: &mut HeaderMap) {
    if !distribution.purging.expose_tags && headers.keys().any(caching::is_tag_field) {
        caching::TAG_FIELDS.iter().for_each(|name| drop(headers.remove(*name)));
    }
}

/// Moves the member of a pool from the `headers` of a passed response to its `account`.
#[inline]
pub fn take_pool_member(site: &Distribution, headers: &mut HeaderMap, account: &mut Account) {
    if !site.origin_groups.is_empty() {
        account.pool_member = model::fields::stored::take_pool_member(headers);
    }
}
