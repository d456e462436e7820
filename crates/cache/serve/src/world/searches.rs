//! For how long after a change of the owners a miss asks the previous ones: while that yields hits.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use model::limits::origins::STANDINGS_MAX;
use model::{DistributionName, Moment, NodeName};
use ports::Mesh;

use crate::world::standing::lock;

/// Every miss asks until there was no hit in so many, and for so long.
const MISSES_MAX: u64 = 256;
const TIME_MAX: Duration = Duration::from_secs(10 * 60);
/// Those may have been a crawler's. So one in so many still asks, until there was no hit for a day.
const SAMPLING: u64 = 8;
const SAMPLING_TIME_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// After so many timeouts in a row, a node is not asked for a while: every miss would wait for it.
const TIMEOUTS_MAX: u32 = 3;
const BACK_OFF: Duration = Duration::from_secs(30);

/// A site and the id of an origin. The misses of one do not end the searches of another.
pub(crate) type SearchKey = (DistributionName, String);

/// What the searches have yielded since the last change. The start of this node is one.
#[derive(Default)]
pub(crate) struct Searches(Mutex<Yields>);

#[derive(Default)]
struct Yields {
    changed_at: Option<Moment>,
    mesh: Option<Arc<Mesh>>,
    by_origin: BTreeMap<SearchKey, Yield>,
    last_source: Option<NodeName>,
    /// Those in a row of each node, and the time of the last.
    timeouts: BTreeMap<NodeName, (u32, Moment)>,
}

struct Yield {
    hit_at: Moment,
    misses: u64,
}

impl Searches {
    /// Begins anew if `mesh` has other owners than the last one.
    pub(crate) fn observe(&self, mesh: &Arc<Mesh>, now: Moment) {
        let last = lock(&self.0).mesh.replace(mesh.clone());
        if last.is_none_or(|last| !Arc::ptr_eq(&last, mesh) && digest(&last) != digest(mesh)) {
            self.restart(now);
        }
    }

    /// Begins anew, since other nodes may have had this one's keys.
    pub(crate) fn restart(&self, now: Moment) {
        let mut all = lock(&self.0);
        all.changed_at = Some(now);
        all.by_origin.clear();
        all.timeouts.clear();
    }

    /// Counts a miss, and returns whether it asks.
    pub(crate) fn begin(&self, key: &SearchKey, now: Moment) -> bool {
        let Yields { changed_at, by_origin, .. } = &mut *lock(&self.0);
        if by_origin.len() > STANDINGS_MAX {
            by_origin.pop_first();
        }
        let first = Yield { hit_at: changed_at.unwrap_or(now), misses: 0 };
        let known = by_origin.entry(key.clone()).or_insert(first);
        known.misses += 1;
        let time = now.since(known.hit_at);
        let is_wanted = known.misses < MISSES_MAX || known.misses.is_multiple_of(SAMPLING);
        time < TIME_MAX || is_wanted && time < SAMPLING_TIME_MAX
    }

    /// Notes a copy of this `age`. One from after the change says nothing about previous owners.
    pub(crate) fn note_hit(&self, key: &SearchKey, source: NodeName, age: Duration, now: Moment) {
        let mut all = lock(&self.0);
        all.last_source = Some(source);
        if all.changed_at.is_some_and(|at| age >= now.since(at))
            && let Some(known) = all.by_origin.get_mut(key)
        {
            known.hit_at = now;
            known.misses = 0;
        }
    }

    pub(crate) fn note_answer(&self, peer: &NodeName, is_in_time: bool, now: Moment) {
        let timeouts = &mut lock(&self.0).timeouts;
        let earlier = timeouts.remove(peer).map_or(0, |(count, _)| count);
        if !is_in_time {
            timeouts.insert(peer.clone(), (earlier.saturating_add(1), now));
        }
    }

    pub(crate) fn backs_off_from(&self, peer: &NodeName, now: Moment) -> bool {
        let last = lock(&self.0).timeouts.get(peer).copied();
        last.is_some_and(|(count, at)| count >= TIMEOUTS_MAX && now.since(at) < BACK_OFF)
    }

    /// The node that had the last copy.
    pub(crate) fn last_source(&self) -> Option<NodeName> {
        lock(&self.0).last_source.clone()
    }
}

/// A hash of all that decides about owners. Edges do not.
fn digest(Mesh { view, alive }: &Mesh) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (it, is_alive) in view.members().iter().zip(alive).filter(|(it, _)| it.tiers.may_vote()) {
        let weight = (it.capacity, view.weights().sizes.get(&it.name), view.is_drained(&it.name));
        (&it.name, it.instance.0, &it.region, weight, is_alive).hash(&mut hasher);
    }
    hasher.finish()
}
