//! Fetches the next numbered media segment before a viewer asks for it.
//!
//! That happens after a miss, and after the first hit on a prefetched segment, so an edge stays one
//! segment ahead of a player. It counts against the limits of that viewer's address.

use std::sync::Arc;

use futures_util::FutureExt;
use http::Method;
use http::header::RANGE;
use model::Tier;
use policy::{Scheme, prefetch};
use ports::Account;
use serve::CacheRequest;
use serve::viewer::{self, Representation};

use crate::Edge;
use crate::decision::Decision;
use crate::request::Kind;
use crate::steps::{Context, Progress};
use crate::subrequest::{Parent, subrequest};

/// Goes on if the hit for `request` is the first on a prefetched segment.
pub(crate) fn after_hit(edge: &Arc<Edge>, request: &CacheRequest, hit: &Representation) {
    if edge.world.fills.take_prefetched(&request.key, edge.world.host.now()) {
        after_shared(edge, request, hit);
    }
}

/// Prefetches the segment after the shared `segment`, with no more credentials than that may have.
pub(crate) fn after_shared(edge: &Arc<Edge>, request: &CacheRequest, segment: &Representation) {
    next(edge, &request.clone().without_credentials_for(segment.head()));
}

/// Prefetches the segment after that of `request`, unless that was done a short while ago.
pub(crate) fn next(edge: &Arc<Edge>, request: &CacheRequest) {
    let world = &edge.world;
    let Some(mut next) = request_after(edge, request) else { return };
    if viewer::is_uncacheable(world, request) || viewer::is_uncacheable(world, &next) {
        return;
    }
    if world.fills.begin_prefetch(next.key, world.host.now()) {
        let own = world.clone();
        world.host.spawn(async move { viewer::prefetch(&own, &mut next).await }.boxed());
    }
}

/// The request for the next segment, if the steps would look that up.
fn request_after(edge: &Arc<Edge>, request: &CacheRequest) -> Option<Box<CacheRequest>> {
    // Players that seek in one large file do not want another.
    let is_whole = request.headers.get(RANGE).is_none_or(|range| range == "bytes=0-");
    // `shoal warm` names each segment itself.
    let is_wanted =
        is_whole && request.method == Method::GET && !request.headers.metadata.is_background;
    let path = prefetch::next(&request.resolved.requested_url.path).filter(|_| is_wanted)?;
    let scheme = if policy::came_with_tls(&request.headers) { Scheme::Https } else { Scheme::Http };
    let parent = Parent {
        headers: request.upward_headers(),
        consistency: request.consistency,
        ..Parent::anonymous(scheme, None, &[])
    };
    let mut next = subrequest(parent, Kind::Prefetch, request.resolved.beside(path)?);
    let mut account = Account::open(request.arrived_at, Tier::Edge, Method::GET);
    let decision =
        Context::new(edge, &mut next, &mut account, &mut Progress::default()).decide_now()?;
    let Decision::Lookup(lookup) = decision else { return None };
    let mut next = Box::new(lookup.request);
    next.party = request.party;
    next.miss_limits.clone_from(&request.miss_limits);
    next.headers.metadata.is_prefetch = true;
    Some(next)
}
