//! Fetches the next numbered media segment before a viewer asks for it.
//!
//! That happens after a miss, and after the first hit on a prefetched segment, so an edge stays one
//! segment ahead of a player. It counts against the limits of that viewer's address.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt};
use http::header::{CACHE_CONTROL, PRAGMA, RANGE};
use http::{HeaderValue, Method};
use model::Tier;
use model::limits::origins::{PREFETCH_BYTES_MAX, PREFETCH_MEMORY};
use policy::prefetch::{self, PREFETCH};
use ports::body::Cut;
use ports::{Account, Chunk};
use serve::World;
use serve::cache_request::CacheRequest;
use serve::fetch::uncacheable;
use serve::obtain::obtain;
use serve::representation::Representation;
use serve::slice::assemble;

/// Goes on if the hit for `request` is the first on a prefetched segment.
pub(crate) fn after_hit(world: &Arc<World>, request: &CacheRequest, hit: &Representation) {
    let mut shard = world.fills.shard(&request.key);
    if shard.prefetched.has(&request.key, world.host.now()) {
        shard.prefetched.clear(&request.key);
        drop(shard);
        after_shared(world, request, hit);
    }
}

/// Prefetches the segment after the shared `segment`, with no more credentials than that may have.
pub(crate) fn after_shared(world: &Arc<World>, request: &CacheRequest, segment: &Representation) {
    next(world, &request.clone().without_credentials_for(segment.head()));
}

/// Prefetches the segment after that of `request`, unless that was done a short while ago.
pub(crate) fn next(world: &Arc<World>, request: &CacheRequest) {
    let Some(next) = request_after(request) else { return };
    if [request, &next].iter().any(|it| uncacheable::is_known(world, it, it.key)) {
        return;
    }
    let (mut shard, now) = (world.fills.shard(&next.key), world.host.now());
    if shard.prefetched.has(&next.key, now) {
        return;
    }
    shard.prefetched.set(next.key, (), now.plus(PREFETCH_MEMORY));
    drop(shard);
    world.host.spawn(load(world.clone(), next).boxed());
}

/// Players that seek in one large file do not want another.
fn request_after(request: &CacheRequest) -> Option<Box<CacheRequest>> {
    let is_whole = request.headers.get(RANGE).is_none_or(|range| range == "bytes=0-");
    let is_wanted = is_whole && request.asked == Method::GET;
    let path = prefetch::next(&request.resolved.asked.path).filter(|_| is_wanted)?;
    let resolved = request.resolved.beside(path)?;
    let mut headers = request.upward_headers();
    [CACHE_CONTROL, PRAGMA].iter().for_each(|name| drop(headers.remove(name)));
    headers.insert(PREFETCH, HeaderValue::from_static("1"));
    resolved.bypass(&headers).is_none().then(|| {
        Box::new(CacheRequest {
            key: resolved.key(&headers),
            resolved,
            headers: Arc::new(headers),
            may_pass: false,
            interim: None,
            slice: None,
            ..request.clone()
        })
    })
}

/// Reads the response to its end, as a viewer would, so that every tier stores it.
async fn load(world: Arc<World>, request: Box<CacheRequest>) {
    let mut account = Account::open(world.host.now(), Tier::Edge, Method::GET);
    let Ok(representation) = obtain(&world, &request, &mut account).await else { return };
    let is_small = representation.body_bytes().unwrap_or_default() <= PREFETCH_BYTES_MAX;
    if account.is_hit() || !representation.is_shared() || !is_small {
        return;
    }
    let (body, _permit) = assemble::body(&world, &request, representation, Cut::Whole);
    let (mut body, mut bytes) = (body.into_stream(), 0);
    while bytes <= PREFETCH_BYTES_MAX
        && let Some(Ok(Chunk::Data(data))) = body.next().await
    {
        bytes += data.len() as u64;
    }
}
