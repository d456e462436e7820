//! The gate for an entry that moves between caches. It passes it at both ends (rule R33).

use control::PurgeStatus;
use model::Attributes;
use ports::{CachedResponse, Entry};

use crate::cache::rewritten;
use crate::world::World;

/// Whether a known purge covers `entry`, also a tentative one. No lease is needed: the entry keeps
/// its position and its proof, and passes the gate again for each request.
pub(crate) fn purge_status(world: &World, entry: &Entry) -> PurgeStatus {
    let Some(CachedResponse { object, born_at, .. }) = entry.copy() else {
        return PurgeStatus::None;
    };
    let known = world.ledger.knowledge();
    let of = |url: &Attributes| {
        let heard = known.unsettled().map(|it| it.purge_status(url, &object.tags, *born_at));
        known
            .state
            .purge_status(url, &object.tags, object.head.as_of)
            .max(heard.unwrap_or(PurgeStatus::None))
    };
    let others = entry.other_urls().iter().map(|url| of(url));
    let others = others.chain(rewritten::urls(object).map(|url| of(&url)));
    match others.fold(of(&object.attributes), PurgeStatus::max) {
        PurgeStatus::Soft if object.tags.is_kept() => PurgeStatus::Hard,
        status => status,
    }
}
