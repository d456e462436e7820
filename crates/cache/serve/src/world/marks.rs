//! Marks: what a node remembers about some keys for a short while.

use std::collections::{BTreeMap, VecDeque};

use model::Moment;

/// Marks of one kind in one shard: 65,536 on a node, of about a hundred bytes each.
const MARKS_MAX: usize = 4_096;

/// Keys that were marked a short while ago; the oldest are dropped when there are too many.
pub(crate) struct Marks<K, V = ()> {
    marks: BTreeMap<K, (Moment, V)>,
    order: VecDeque<K>,
}

impl<K, V> Default for Marks<K, V> {
    fn default() -> Self {
        Marks { marks: BTreeMap::new(), order: VecDeque::new() }
    }
}

impl<K: Ord + Copy, V> Marks<K, V> {
    /// Whether `key` is marked at `now`.
    pub(crate) fn has(&self, key: &K, now: Moment) -> bool {
        self.get(key, now).is_some()
    }

    /// The value of the mark that `key` has at `now`.
    pub(crate) fn get(&self, key: &K, now: Moment) -> Option<&V> {
        self.marks.get(key).filter(|(until, _)| now < *until).map(|(_, value)| value)
    }

    /// Marks `key` with `value` until that time.
    pub(crate) fn set(&mut self, key: K, value: V, until: Moment) {
        if self.marks.insert(key, (until, value)).is_none() {
            self.order.push_back(key);
        }
        if self.order.len() > MARKS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.marks.remove(&oldest);
        }
    }

    /// Removes the mark of `key`.
    pub(crate) fn clear(&mut self, key: &K) {
        if let Some((until, _)) = self.marks.get_mut(key) {
            *until = Moment::START;
        }
    }
}
