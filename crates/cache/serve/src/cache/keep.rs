//! Keep: the only module that stores content in the cache.
//!
//! Content is checked against purges again before it is stored, since one may have been applied
//! while it arrived. An error response never replaces a copy that may still be served instead of
//! it.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use http::{HeaderName, StatusCode};
use model::CacheKey;
use ports::{Demand, Entry, Ownership, Selectors};

use crate::cache::gate::Judge;
use crate::cache::lookup;
use crate::cache::ownership::Role;
use crate::cache_request::{CacheRequest, Purpose};
use crate::world::World;
use crate::world::refetches::Fetched;

/// The requests after which every disk admits an entry.
const ADMITTED_REQUESTS: usize = 3;

/// Stores `entry`, which has arrived for so many `readers`, or else only holds it for them.
pub(crate) fn fetched(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    entry: &Arc<Entry>,
    role: Role,
    readers: usize,
    is_stale: bool,
) {
    if !may_keep(world, request, entry, is_stale) {
        return world.store.lend(entry.clone());
    }
    if role == Role::BeforeOrigin && world.fills.refetches.watches(&key) {
        sample(world, request, key, entry);
    }
    world.fills.stored_bytes.fetch_add(entry.content_bytes(), Ordering::Relaxed);
    // The viewer's request follows as a hit here. Higher tiers see only this one.
    let is_prefetch = request.purpose == Purpose::Prefetch;
    let requests = readers.saturating_sub(is_prefetch.into());
    world.store.keep(
        key,
        entry.clone(),
        Demand { ownership: role.ownership_of(world, entry), requests },
    );
}

/// Stores `entry`, which comes from another cache and has passed the gate. If it `is_in_demand`, it
/// has earned its place there, and gets one on a full disk here.
pub(crate) fn moved(world: &World, key: CacheKey, entry: Arc<Entry>, is_in_demand: bool) {
    let requests = if is_in_demand { ADMITTED_REQUESTS } else { 0 };
    world.store.keep(key, entry, Demand { ownership: Ownership::Owned, requests });
}

/// The same for `request`. Returns whether that finds something new now.
pub(crate) fn moved_for(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    entry: Arc<Entry>,
) -> bool {
    let before = lookup::find(world, request);
    moved(world, key, entry, true);
    !lookup::find(world, request).is_same(&before)
}

/// Notes that other nodes rely on the stored `entry`, which may have been a duplicate in memory.
pub(crate) fn own(world: &World, key: CacheKey, entry: Arc<Entry>) {
    world.store.set_ownership(&key, Ownership::Owned);
    if world.store.load(&key).is_none() {
        moved(world, key, entry, false);
    }
}

/// Stores `entry`, which was made here and has no readers.
pub(crate) fn or_drop(world: &World, request: &CacheRequest, key: CacheKey, entry: Entry) {
    if may_keep(world, request, &entry, false) {
        made_here(world, request, key, Arc::new(entry));
    }
}

/// Stores under the key of `request` which fields select the variants of a resource.
pub(crate) fn signpost(world: &World, request: &CacheRequest, fields: Vec<HeaderName>) {
    if lookup::selectors(world, &request.key) != fields {
        let distribution = Some(request.resolved.distribution.name.clone());
        let selectors = Selectors { fields: fields.into(), distribution };
        made_here(world, request, request.key, Arc::new(Entry::Varies(selectors)));
    }
}

fn made_here(world: &World, request: &CacheRequest, key: CacheKey, entry: Arc<Entry>) {
    let role = match *entry {
        Entry::Varies(_) if request.slice.is_some() => Role::of_manifest(world, request),
        _ => Role::of_object(world, request),
    };
    world.store.keep(key, entry, Demand { ownership: role.ownership(), requests: 1 });
}

/// Notes whether a larger cache would have saved the fetch of `entry`.
fn sample(world: &World, request: &CacheRequest, key: CacheKey, entry: &Entry) {
    // With a copy at hand, it was a revalidation or a reload.
    let Some(copy) = entry.copy().filter(|_| world.store.find(&key).is_none()) else { return };
    let judge = Judge::new(world, request);
    let head = &copy.object.head;
    let fetched = Fetched {
        bytes: entry.weight(),
        as_of: head.as_of,
        fresh_until: head.received_at.plus(copy.terms.lifetime.saturating_sub(head.initial_age)),
    };
    world.fills.refetches.note(&key, fetched, world.store.capacity_bytes(), |earlier| {
        judge.now() < earlier.fresh_until && judge.is_good(earlier.as_of, &copy.object.tags)
    });
}

pub(crate) fn may_keep(
    world: &World,
    request: &CacheRequest,
    entry: &Entry,
    is_stale: bool,
) -> bool {
    let Some(copy) = entry.copy() else { return false };
    let object = &copy.object;
    let judge = Judge::new(world, request);
    !is_worse(world, request, object.head.status)
        && judge.lets_keep(object.head.as_of, &object.tags, copy.born_at, is_stale)
        && !matches!(entry, Entry::Derived(derived) if !judge.lets_use(derived))
}

/// Whether a response with `status` would replace a copy that may be served instead of it.
pub(crate) fn is_worse(world: &World, request: &CacheRequest, status: StatusCode) -> bool {
    caching::is_failure(status) && lookup::find(world, request).survives_failure(world, request)
}
