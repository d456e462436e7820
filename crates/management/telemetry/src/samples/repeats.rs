//! How often each cache key was requested in this second. That decides how many of its requests
//! one sample stands for.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use model::{CacheKey, Moment};

/// Keys that are counted at once. One that loses its slot to another starts over.
const SLOTS: usize = 4_096;
/// A sample stands for one more request each time that its key has had this many in one second.
const STEP: u64 = 2;
/// Requests for which one sample stands at most.
const WEIGHT_MAX: u64 = 128;
/// The bits of a slot that count. The others identify the key and the second.
const COUNT: u64 = 0xffff;

/// Counts requests by key and second. Threads may lose each other's counts, which only costs some
/// more samples.
pub(super) struct Repeats(Box<[AtomicU64]>);

impl Default for Repeats {
    fn default() -> Repeats {
        Repeats((0..SLOTS).map(|_| AtomicU64::new(0)).collect())
    }
}

impl Repeats {
    /// Counts a request, and returns for how many a sample of it would stand.
    pub(super) fn weight(&self, key: &CacheKey, now: Moment) -> u32 {
        let hash = key.ring_point();
        let slot = &self.0[hash as usize % SLOTS];
        let tag = (hash ^ (now.since_start().as_secs() << COUNT.count_ones())) & !COUNT;
        let seen = slot.load(Relaxed);
        let before = if seen & !COUNT == tag { seen & COUNT } else { 0 };
        // A slot that is only read stays in the caches of all CPUs.
        if before < STEP * WEIGHT_MAX {
            slot.store(tag | (before + 1), Relaxed);
        }
        (before / STEP).max(1) as u32
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(millis: u64) -> Moment {
        Moment::at(Duration::from_millis(millis))
    }

    #[test]
    fn first_requests_of_a_key_in_each_second_stand_for_themselves() {
        let repeats = Repeats::default();
        let key = CacheKey::of(&[b"/"]);
        let weights: Vec<u32> = (0..1_000).map(|millis| repeats.weight(&key, at(millis))).collect();
        assert_eq!(weights[..5], [1, 1, 1, 1, 2]);
        assert_eq!(weights[999], 128);
        let samples: f64 = weights.iter().map(|weight| 1.0 / f64::from(*weight)).sum();
        assert!(samples < 20.0, "{samples}");
        assert_eq!(repeats.weight(&CacheKey::of(&[b"/other"]), at(999)), 1);
        assert_eq!(repeats.weight(&key, at(1_000)), 1);
    }

    #[test]
    fn distinct_keys_are_all_sampled() {
        let repeats = Repeats::default();
        let weight = |n: u32| repeats.weight(&CacheKey::of(&[&n.to_le_bytes()]), at(0));
        assert!((0..100_000).map(weight).all(|weight| weight == 1));
    }
}
