//! When the reads of a disk keep timing out. One stall makes all reads time out that meet it, so failures count
//! once in each second. One request looks its key up several times, so a key fails only once.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::Moment;

const COUNTED_EVERY: Duration = Duration::from_secs(1);
/// A disk keeps failing if it has so many within [`WINDOW`].
const FAILURES_MIN: usize = 3;
const WINDOW: Duration = Duration::from_secs(10);
/// How long a key is not read after it has failed.
const KEY_PAUSE: Duration = Duration::from_secs(5);

/// The recent failed reads of one disk.
#[derive(Default)]
pub(super) struct Failures {
    counted: VecDeque<Moment>,
    /// By the prints of their keys.
    by_key: BTreeMap<u64, Moment>,
}

/// What a failed read says about its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// It belongs to one that was just counted.
    Counted,
    Single,
    /// The disk keeps failing.
    Persistent,
}

impl Failures {
    pub(super) fn add(&mut self, print: u64, now: Moment) -> Failure {
        self.by_key.insert(print, now);
        if self.counted.back().is_some_and(|last| now.since(*last) < COUNTED_EVERY) {
            return Failure::Counted;
        }
        self.by_key.retain(|_, failed| now.since(*failed) < KEY_PAUSE);
        self.counted.retain(|earlier| now.since(*earlier) <= WINDOW);
        self.counted.push_back(now);
        if self.counted.len() < FAILURES_MIN { Failure::Single } else { Failure::Persistent }
    }

    /// Whether the key with this `print` has just failed.
    pub(super) fn has(&self, print: u64, now: Moment) -> bool {
        self.by_key.get(&print).is_some_and(|failed| now.since(*failed) < KEY_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::Failure::{Counted, Persistent, Single};
    use super::*;

    fn moment(milliseconds: u64) -> Moment {
        Moment::at(Duration::from_millis(milliseconds))
    }

    #[test]
    fn only_the_failed_key_is_paused() {
        let mut failures = Failures::default();
        failures.add(7, moment(0));
        let found = [(7, 4_000), (8, 0), (7, 5_000)].map(|(key, at)| failures.has(key, moment(at)));
        assert_eq!(found, [true, false, false]);
    }

    fn last_of(milliseconds: impl IntoIterator<Item = u64>) -> Option<Failure> {
        let mut failures = Failures::default();
        let mut last = None;
        for at in milliseconds {
            let failure = failures.add(at, moment(at));
            last = Some(failure).filter(|it| *it != Counted).or(last);
        }
        last
    }

    #[test]
    fn only_failures_in_several_seconds_of_ten_are_persistent() {
        assert_eq!(last_of(0..700), Some(Single), "one stall");
        assert_eq!(last_of((0..60_000).step_by(6_000)), Some(Single));
        assert_eq!(last_of(0..2_500), Some(Persistent));
        assert_eq!(last_of([0, 1_000, 2_000, 7_600]), Some(Persistent), "after the pause");
        assert_eq!(last_of([0, 1_000, 2_000, 20_000]), Some(Single));
    }
}
