//! How much of a large object the cache has, or is about to get.

use std::sync::Arc;

use control::PurgeStatus;
use model::CacheKey;
use model::limits::RESUMED_SLICES_MIN;
use ports::{CachedResponse, Entry};

use crate::cache::gate::{Gate, Judge};
use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::route::Route;
use crate::world::World;

/// Whether `entry` under `key` is a manifest of which the request wants everything, and the cache
/// has next to nothing. The object is then fetched anew: one response arrives whole from any
/// origin, and many ranges may not.
pub(crate) fn is_barely_begun(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    entry: &Arc<Entry>,
) -> bool {
    let Entry::Manifest(_) = **entry else { return false };
    if !request.wants_body() || request.speaks_of_a_copy() || request.slice.is_some() {
        return false;
    }
    let Some(manifest) = Manifest::of(key, entry) else { return false };
    let is_missing = |number| !is_stored(world, &manifest, number);
    let last = manifest.last_slice();
    is_missing(last)
        && is_missing(last.min(RESUMED_SLICES_MIN))
        && !has_download(world, request, &manifest)
}

pub(crate) fn is_stored(world: &World, manifest: &Manifest, number: u64) -> bool {
    let key = manifest.slice_key(number);
    world.store.find(&key).is_some() || world.store.load(&key).is_some()
}

/// Whether the version of `manifest` is being downloaded. Asking does not keep that open.
pub(crate) fn has_download(world: &World, request: &CacheRequest, manifest: &Manifest) -> bool {
    world.fills.downloads.get((manifest.version(), Route::plan(world, request).rank())).is_some()
}

/// Whether a stored slice may be sent as a part of `manifest`. A date says nothing about a purge
/// that this node has missed, so then the slice needs a proof of its own (rule R14).
pub(crate) fn is_usable(judge: &Judge<'_>, manifest: &Manifest, slice: &CachedResponse) -> bool {
    if !manifest.is_dated() {
        return judge.slice(slice) != PurgeStatus::Hard;
    }
    matches!(judge.copy(slice), Gate::Serve(_) | Gate::Softened(..))
        && judge.joins(manifest, slice.object.head.as_of)
}
