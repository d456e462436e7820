//! The URLs with most hits in the last seconds, by their hashes.
//!
//! They are counted with the algorithm of Misra and Gries: if there is no counter left for a URL,
//! all counters lose the smallest. So every URL that gets more than one request in [`COUNTERS`] has one.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;

/// URLs that are counted.
const COUNTERS: usize = 256;
/// URLs that can be popular at once.
const POPULAR_MAX: usize = 16;
/// A URL is popular if it gets one hit in so many.
const ONE_IN: u32 = 100;
/// How often the popular URLs are chosen.
const ROUND: Duration = Duration::from_secs(10);
/// Requests without which none is.
const REQUESTS_MIN: u32 = 1_000;

/// The most popular URLs.
#[derive(Default)]
pub(super) struct Popular {
    /// Zero where there is none.
    chosen: [AtomicU64; POPULAR_MAX],
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    began: Duration,
    all: u32,
    of: BTreeMap<u64, u32>,
}

impl Popular {
    /// Whether the URL with this hash is one of them.
    pub(super) fn has(&self, stem: u64) -> bool {
        stem != 0 && self.chosen.iter().any(|one| one.load(Relaxed) == stem)
    }

    /// All of them.
    pub(super) fn all(&self) -> Vec<u64> {
        self.chosen.iter().map(|one| one.load(Relaxed)).filter(|stem| *stem != 0).collect()
    }

    /// Forgets them until the next choice.
    pub(super) fn clear(&self) {
        self.chosen.iter().for_each(|one| one.store(0, Relaxed));
    }

    /// Counts so many `hits`.
    pub(super) fn count(&self, stem: u64, hits: u32, now: Duration) {
        let mut counts = self.counts.lock();
        counts.all += hits;
        *counts.of.entry(stem).or_default() += hits;
        if counts.of.len() > COUNTERS {
            let least = counts.of.values().copied().min().unwrap_or(hits);
            counts.of.retain(|_, count| {
                *count -= least;
                *count > 0
            });
        }
        if now >= counts.began + ROUND {
            self.choose(&counts);
            *counts = Counts { began: now, ..Counts::default() };
        }
    }

    /// Those that are popular stay where they are, so that nobody misses one meanwhile.
    fn choose(&self, counts: &Counts) {
        let least = if counts.all < REQUESTS_MIN { u32::MAX } else { counts.all / ONE_IN };
        let mut found: Vec<_> = counts.of.iter().filter(|(_, count)| **count >= least).collect();
        found.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        found.truncate(POPULAR_MAX);
        let is_popular = |stem: u64| found.iter().any(|(one, _)| **one == stem);
        for place in self.chosen.iter().filter(|one| !is_popular(one.load(Relaxed))) {
            place.store(0, Relaxed);
        }
        for (stem, _) in found {
            let is_at = |wanted: u64| move |one: &&AtomicU64| one.load(Relaxed) == wanted;
            let place = self.chosen.iter().find(is_at(*stem));
            if let Some(place) = place.or_else(|| self.chosen.iter().find(is_at(0))) {
                place.store(*stem, Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_gets_one_request_in_a_hundred_is_popular() {
        let popular = Popular::default();
        let stem = |at: u64| match at % 50 {
            0 => 1,
            7 => 2,
            _ => 1_000 + at,
        };
        let asked = |from: u64, to: u64, second| {
            (from..to).for_each(|at| popular.count(stem(at), 1, Duration::from_secs(second)));
        };
        asked(1, 10_000, 0);
        assert!(popular.all().is_empty());
        asked(10_000, 10_001, 10);
        assert_eq!(popular.all(), [1, 2]);
        assert!(popular.has(2) && !popular.has(0) && !popular.has(1_001));
        asked(1, 100, 15);
        asked(1, 2, 20);
        assert!(popular.all().is_empty(), "too few requests");
    }
}
