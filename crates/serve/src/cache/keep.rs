//! Keep: the only module that stores content in the cache.
//!
//! Content is checked against purges again before it is stored, since one may have been applied
//! while it arrived. An error response never replaces a copy that may still be served instead of
//! it.

use std::sync::Arc;

use http::{HeaderName, StatusCode};
use model::CacheKey;
use ports::{Entry, Selectors};

use crate::cache::gate::Judge;
use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::world::World;

/// Stores `entry` for later requests, or else only holds it for its current readers.
pub(crate) fn or_lend(world: &World, request: &CacheRequest, key: CacheKey, entry: &Arc<Entry>) {
    match may_keep(world, request, key, entry) {
        true => world.store.keep(key, entry.clone()),
        false => world.store.lend(entry.clone()),
    }
}

/// Stores `entry`, which has no readers, for later requests, or else drops it.
pub(crate) fn or_drop(world: &World, request: &CacheRequest, key: CacheKey, entry: Entry) {
    if may_keep(world, request, key, &entry) {
        world.store.keep(key, Arc::new(entry));
    }
}

/// Stores under the key of `request` which fields select the variants of a resource.
pub(crate) fn signpost(world: &World, request: &CacheRequest, fields: Vec<HeaderName>) {
    if lookup::selectors(world, &request.key) != fields {
        let distribution = Some(request.resolved.distribution.name.clone());
        let selectors = Selectors { fields: fields.into(), distribution };
        world.store.keep(request.key, Arc::new(Entry::Varies(selectors)));
    }
}

fn may_keep(world: &World, request: &CacheRequest, key: CacheKey, entry: &Entry) -> bool {
    let Some(copy) = entry.copy() else { return false };
    let object = &copy.object;
    let is_worse = is_worse(world, request, key, object.head.status)
        || matches!(entry, Entry::Object(_)) && lookup::awaits_lease(world, request, key, object);
    let judge = Judge::new(world, request);
    !is_worse && judge.lets_keep(object.head.as_of, &object.tags, copy.born_at)
}

/// Whether a response with `status` would replace a copy that may be served instead of it.
pub(crate) fn is_worse(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    status: StatusCode,
) -> bool {
    caching::is_failure(status) && lookup::outlives_failures(world, request, key)
}
