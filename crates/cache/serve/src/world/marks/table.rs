//! A bounded table of values that expire.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::OnceLock;
use std::time::Duration;

use model::{CacheKey, Moment};
use parking_lot::{Mutex, MutexGuard};

const SHARDS: usize = 16;
/// Marks in one shard: 65,536 in a table, of about a hundred bytes each.
const MARKS_MAX: usize = 4_096;

/// Keys that were marked a short while ago; the oldest are dropped when there are too many. A table
/// that was never used takes no lock.
pub(crate) struct MarkTable<K, V = ()>(OnceLock<Vec<Mutex<Shard<K, V>>>>);

struct Shard<K, V> {
    marks: HashMap<K, (Moment, V)>,
    order: VecDeque<K>,
}

/// A cache key, alone or with more.
pub(crate) trait MarkKey: Eq + Hash + Copy {
    fn cache_key(&self) -> &CacheKey;
}

impl MarkKey for CacheKey {
    fn cache_key(&self) -> &CacheKey {
        self
    }
}

impl<T: Eq + Hash + Copy> MarkKey for (CacheKey, T) {
    fn cache_key(&self) -> &CacheKey {
        &self.0
    }
}

impl<K, V> Default for MarkTable<K, V> {
    fn default() -> Self {
        MarkTable(OnceLock::new())
    }
}

impl<K: MarkKey, V: Clone> MarkTable<K, V> {
    pub(crate) fn is_unused(&self) -> bool {
        self.0.get().is_none()
    }

    pub(crate) fn has(&self, key: K, now: Moment) -> bool {
        self.get(key, now).is_some()
    }

    pub(crate) fn get(&self, key: K, now: Moment) -> Option<V> {
        self.0.get()?;
        self.shard(key).get(key, now).cloned()
    }

    pub(crate) fn set(&self, key: K, value: V, now: Moment, ttl: Duration) {
        self.update(key, now, ttl, |_| Some(value));
    }

    /// Sets the mark unless there is one, and returns whether it has.
    pub(crate) fn add(&self, key: K, value: V, now: Moment, ttl: Duration) -> bool {
        self.update(key, now, ttl, |old| old.is_none().then_some(value))
    }

    /// Atomically sets the mark to what `change` returns, and returns whether that was anything.
    pub(crate) fn update(
        &self,
        key: K,
        now: Moment,
        ttl: Duration,
        change: impl FnOnce(Option<&V>) -> Option<V>,
    ) -> bool {
        let mut shard = self.shard(key);
        let Some(value) = change(shard.get(key, now)) else { return false };
        if shard.marks.insert(key, (now.plus(ttl), value)).is_none() {
            shard.order.push_back(key);
        }
        if shard.order.len() > MARKS_MAX
            && let Some(oldest) = shard.order.pop_front()
        {
            shard.marks.remove(&oldest);
        }
        true
    }

    pub(crate) fn clear(&self, key: K) {
        if !self.is_unused()
            && let Some((until, _)) = self.shard(key).marks.get_mut(&key)
        {
            *until = Moment::START;
        }
    }

    fn shard(&self, key: K) -> MutexGuard<'_, Shard<K, V>> {
        let empty = |_| Mutex::new(Shard { marks: HashMap::new(), order: VecDeque::new() });
        let shards = self.0.get_or_init(|| (0..SHARDS).map(empty).collect());
        let [.., last] = key.cache_key().as_bytes();
        shards[usize::from(*last) % SHARDS].lock()
    }
}

impl<K: MarkKey, V> Shard<K, V> {
    fn get(&self, key: K, now: Moment) -> Option<&V> {
        self.marks.get(&key).filter(|(until, _)| now < *until).map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_ends_when_it_expires_is_cleared_or_is_the_oldest_of_too_many() {
        let table = MarkTable::default();
        let key = |number: usize| (CacheKey::of(&[]), number);
        let now = Moment::START;
        let ttl = Duration::from_secs(5);
        assert!((0..MARKS_MAX).all(|number| table.add(key(number), number, now, ttl)));
        assert!(!table.add(key(0), 9, now, ttl));
        assert_eq!([now, now.plus(ttl)].map(|at| table.get(key(0), at)), [Some(0), None]);
        table.set(key(MARKS_MAX), 0, now, ttl);
        table.clear(key(1));
        assert_eq!([0, 1, 2].map(|number| table.has(key(number), now)), [false, false, true]);
    }
}
