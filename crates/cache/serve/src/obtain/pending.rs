//! Keeps old content from viewers of this edge while the log does not have their changes yet (rule
//! R26).
//!
//! A request that a pending change covers waits until this node has applied it: then no tier
//! answers with anything older (R2). If that takes too long, only the origin may answer. Pending
//! changes must be read before the state, since they are dropped once the state has them.

use futures_util::future::{BoxFuture, join_all};
use model::Tags;
use model::limits::CHANGES_WAIT;

use crate::cache::gate;
use crate::cache::lookup::Found;
use crate::cache_request::{CacheBypass, CacheRequest, Consistency};
use crate::fill::uncacheable;
use crate::world::World;

/// What was `found`, unless a pending change covers it.
#[cold]
pub(crate) fn unless_covered(
    world: &World,
    request: &CacheRequest,
    mut found: Found,
) -> Option<Found> {
    let tags = &found.copy()?.object.tags;
    if request.purpose.is_for_viewer() && !covering(world, request, Some(tags)).is_empty() {
        return None;
    }
    found.judge_again(world, request);
    Some(found)
}

/// Prepares a viewer's request that is not a plain hit, so that it gets nothing from before a
/// change that this node has answered.
pub async fn catch_up(world: &World, request: &mut CacheRequest) {
    if world.ledger.has_pending_changes() {
        let waits = covering(world, request, None);
        // What goes to the origin anyway has nothing to wait for.
        let skips = !waits.is_empty() && uncacheable::is_known(world, request, request.key);
        if skips || join_all(waits).await.contains(&false) {
            (request.consistency, request.bypass) = (Consistency::Changed, CacheBypass::All);
        }
    }
    // A request settles for content that reflects `since`, so that must include the changes.
    request.since = gate::since_now(world, request.consistency);
}

/// The waits for the pending changes that cover any URL of the request.
fn covering(
    world: &World,
    request: &CacheRequest,
    tags: Option<&Tags>,
) -> Vec<BoxFuture<'static, bool>> {
    let urls = [&request.resolved.stored_url].into_iter().chain(request.resolved.other_urls());
    urls.filter_map(|url| world.ledger.pending_change(url, tags, CHANGES_WAIT)).collect()
}
