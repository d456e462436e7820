//! For how long after a change of the owners a miss asks the previous ones: while that yields hits.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use model::limits::origins::STANDINGS_MAX;
use model::{DistributionName, Moment, NodeName};
use parking_lot::Mutex;
use ports::Mesh;

/// Every miss asks until there was no hit in so many, and for so long.
const MISSES_MAX: u64 = 256;
const TIME_MAX: Duration = Duration::from_secs(10 * 60);
/// Those may have been a crawler's. So one in so many still asks, until there was no hit for a day.
const SAMPLING: u64 = 8;
const SAMPLING_TIME_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// A far shield delays each miss by a round trip, so it is given up after fewer of them. One in
/// [`SAMPLING`] still asks it, until there was no hit for [`TIME_MAX`].
const FAR_MISSES_MAX: u64 = 64;
/// The same for the searches that may end in vain before its first hit. It often has nothing at all,
/// as for a new site.
const FAR_FIRST_SEARCHES_MAX: u64 = 8;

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
    /// The same for far shields, since the first request to an origin. No change begins these anew.
    far: BTreeMap<SearchKey, FarYield>,
    last_source: Option<NodeName>,
    /// Those in a row of each node, and the time of the last.
    timeouts: BTreeMap<NodeName, (u32, Moment)>,
}

struct Yield {
    hit_at: Moment,
    misses: u64,
}

struct FarYield {
    began_at: Moment,
    last: Yield,
    /// The searches that have found nothing, until one has.
    first_searches: Option<u64>,
}

impl Searches {
    /// Begins anew if `mesh` has other owners than the last one.
    pub(crate) fn observe(&self, mesh: &Arc<Mesh>, now: Moment) {
        let last = self.0.lock().mesh.replace(mesh.clone());
        if last.is_none_or(|last| !Arc::ptr_eq(&last, mesh) && digest(&last) != digest(mesh)) {
            self.restart(now);
        }
    }

    /// Begins anew, since other nodes may have had this one's keys.
    pub(crate) fn restart(&self, now: Moment) {
        let mut all = self.0.lock();
        all.changed_at = Some(now);
        all.by_origin.clear();
        all.timeouts.clear();
    }

    /// Counts a miss, and returns whether it asks.
    pub(crate) fn begin(&self, key: &SearchKey, now: Moment) -> bool {
        let Yields { changed_at, by_origin, .. } = &mut *self.0.lock();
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

    /// Counts a miss that would go to the origin, and returns whether it asks far shields too.
    pub(crate) fn begin_far(&self, key: &SearchKey, now: Moment) -> bool {
        let far = &mut self.0.lock().far;
        if far.len() >= STANDINGS_MAX && !far.contains_key(key) {
            return false;
        }
        let last = Yield { hit_at: now, misses: 0 };
        let first = FarYield { began_at: now, last, first_searches: Some(0) };
        let FarYield { last: Yield { hit_at, misses }, first_searches, .. } =
            far.entry(key.clone()).or_insert(first);
        *misses += 1;
        let time = now.since(*hit_at);
        let seems_empty = first_searches.is_some_and(|it| it >= FAR_FIRST_SEARCHES_MAX);
        match *misses <= FAR_MISSES_MAX && !seems_empty {
            true => time < SAMPLING_TIME_MAX,
            false => time < TIME_MAX && misses.is_multiple_of(SAMPLING),
        }
    }

    /// Notes a copy of this `age` at a far shield. One that it has from this node does not count.
    pub(crate) fn note_far_hit(&self, key: &SearchKey, age: Duration, now: Moment) {
        let far = &mut self.0.lock().far;
        if let Some(known) = far.get_mut(key).filter(|it| age >= now.since(it.began_at)) {
            known.last = Yield { hit_at: now, misses: 0 };
            known.first_searches = None;
        }
    }

    /// Notes that no far shield had a copy.
    pub(crate) fn note_far_miss(&self, key: &SearchKey) {
        let far = &mut self.0.lock().far;
        if let Some(searches) = far.get_mut(key).and_then(|it| it.first_searches.as_mut()) {
            *searches += 1;
        }
    }

    /// Notes a copy of this `age`. One from after the change says nothing about previous owners.
    pub(crate) fn note_hit(&self, key: &SearchKey, source: NodeName, age: Duration, now: Moment) {
        let mut all = self.0.lock();
        all.last_source = Some(source);
        if all.changed_at.is_some_and(|at| age >= now.since(at))
            && let Some(known) = all.by_origin.get_mut(key)
        {
            known.hit_at = now;
            known.misses = 0;
        }
    }

    pub(crate) fn note_answer(&self, peer: &NodeName, is_in_time: bool, now: Moment) {
        let timeouts = &mut self.0.lock().timeouts;
        let earlier = timeouts.remove(peer).map_or(0, |(count, _)| count);
        if !is_in_time {
            timeouts.insert(peer.clone(), (earlier.saturating_add(1), now));
        }
    }

    pub(crate) fn backs_off_from(&self, peer: &NodeName, now: Moment) -> bool {
        let last = self.0.lock().timeouts.get(peer).copied();
        last.is_some_and(|(count, at)| count >= TIMEOUTS_MAX && now.since(at) < BACK_OFF)
    }

    /// The node that had the last copy.
    pub(crate) fn last_source(&self) -> Option<NodeName> {
        self.0.lock().last_source.clone()
    }
}

/// A hash of all that decides about owners. Edges do not.
fn digest(Mesh { view, alive, .. }: &Mesh) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (it, is_alive) in view.members().iter().zip(alive).filter(|(it, _)| it.tiers.may_vote()) {
        let weight = (it.capacity, view.weights().sizes.get(&it.name), view.is_drained(&it.name));
        (&it.name, it.instance.0, &it.region, weight, is_alive).hash(&mut hasher);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn far_shields_that_never_had_a_copy_delay_few_misses() {
        let searches = Searches::default();
        let key = ("site".parse().unwrap(), "origin".to_owned());
        let asking = (0..64).filter(|_| searches.begin_far(&key, Moment::START));
        assert_eq!(asking.inspect(|_| searches.note_far_miss(&key)).count(), 8 + 7);
    }

    #[test]
    fn far_shields_are_asked_for_as_long_as_they_have_old_copies() {
        let searches = Searches::default();
        let key = ("site".parse().unwrap(), "origin".to_owned());
        let asking = |misses, now| (0..misses).filter(|_| searches.begin_far(&key, now)).count();
        let later = Moment::START.plus(TIME_MAX);
        assert_eq!(asking(64 + 80, Moment::START), 64 + 10);
        searches.note_far_hit(&key, TIME_MAX / 2, later);
        searches.restart(later);
        assert_eq!(asking(80, later), 0);
        searches.note_far_hit(&key, TIME_MAX, later);
        assert_eq!(asking(64, later), 64);
    }
}
