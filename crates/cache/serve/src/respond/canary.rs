//! The canary: checks a sample of cache hits. The shield owner of the key judges by its own purges
//! and its own copy whether the hit was right.
//!
//! The response is not affected; violations are reported to operators.

use std::sync::Arc;

use bytes::Bytes;
use http::header::ETAG;
use model::NodeName;
use wire::exchange::Sample;

use crate::cache_request::CacheRequest;
use crate::representation::Representation;
use crate::route::Route;
use crate::world::World;

/// Passes a hit to the journal, if that wants a sample.
pub(crate) fn offer(world: &Arc<World>, request: &CacheRequest, representation: &Representation) {
    let Some(entry) = representation.cached() else { return };
    // The shield would compare a resized image with its original, and a target with its redirect.
    if !world.journal.wants_sample()
        || request.headers.metadata.image.is_some()
        || !request.server().is_of_site
    {
        return;
    }
    let (Some(copy), Some(owner)) = (entry.copy(), owner(world, request)) else { return };
    let object = &copy.object;
    let etag = object.head.headers.get(&ETAG);
    let sample = Sample {
        distribution: object.attributes.distribution.clone(),
        host: request.headers.authority(&object.attributes.host),
        path: object.attributes.path.clone(),
        tags: object.tags.marks().to_vec(),
        as_of: object.head.as_of,
        applied: representation.permit.judged_at(),
        etag: etag.map_or(Bytes::new(), Bytes::copy_from_slice),
    };
    world.journal.sample(owner, sample);
}

/// The shield owner of the key, if it is another node.
fn owner(world: &World, request: &CacheRequest) -> Option<NodeName> {
    Route::plan(world, request).shield()
}
