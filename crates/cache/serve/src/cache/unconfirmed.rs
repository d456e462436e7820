//! Copies that a release before 0.7 may have fetched with a viewer's credentials. The origin confirms
//! a file once for a request without them, and anything else is fetched again.

use model::Tags;
use ports::Entry;

use crate::cache_request::CacheRequest;
use crate::world::World;

/// The tags of a copy that another node has sent.
pub(crate) fn from_peer(world: &World, tags: Tags) -> Tags {
    if is_beside_older_node(world) { tags.unconfirmed() } else { tags }
}

/// Whether `entry` must be confirmed before it answers `request`.
#[inline]
pub(crate) fn needs_confirmation(world: &World, request: &CacheRequest, entry: &Entry) -> bool {
    entry.copy().is_some_and(|copy| copy.object.tags.is_unconfirmed())
        && !is_exempt(world, request, entry)
}

/// Whether that needs no body.
pub(crate) fn is_confirmable(entry: &Entry) -> bool {
    let head = entry.copy().map(|copy| &copy.object.head);
    head.is_some_and(|head| caching::confirm::is_file(head.status, &head.headers.unpack()))
}

/// A versioned file says whether it was fetched with credentials, and the origin may have lost it.
/// While an older node runs, that would confirm all that it has sent, at each hit. A peer may know
/// already that the last one is gone.
#[cold]
fn is_exempt(world: &World, request: &CacheRequest, entry: &Entry) -> bool {
    entry.is_keepable()
        || is_beside_older_node(world) && !entry.is_restored() && request.peer.is_none()
}

fn is_beside_older_node(world: &World) -> bool {
    !world.members.oldest_protocol().is_none_or(model::protocol::has::<8>)
}
