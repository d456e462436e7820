//! Finds out how often content changes, and so for how long it could be kept.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::trace::Request;

/// Content is kept for this share of the time between two changes, so that few viewers get it old.
const SHARE: u32 = 8;
/// Repeated fetches without which nothing is concluded.
const REPEATS_MIN: u32 = 30;
/// Changes of one URL without which it is not judged alone.
const CHANGES_MIN: u32 = 6;
/// Lifetimes that are advised, in seconds.
const ROUND: [u64; 13] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200];

/// How steady content is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steadiness {
    /// It changed as often as this at most.
    ChangesEvery(Duration),
    /// It did not change in this time.
    SameFor(Duration),
}

/// The fetches of one key, by the time at which the origin answered.
struct Run {
    first: u64,
    last: u64,
    content: u64,
    repeats: u32,
    /// When another content was seen first, and last.
    changed: Option<(u64, u64)>,
    changes: u32,
}

impl Run {
    fn add(&mut self, at: u64, content: u64) {
        // Two edges can have got the same response from the tier above.
        if at <= self.last {
            return;
        }
        (self.last, self.repeats) = (at, self.repeats + 1);
        if content != self.content {
            self.content = content;
            self.changes += 1;
            self.changed = Some((self.changed.map_or(at, |(first, _)| first), at));
        }
    }

    fn span(&self) -> Duration {
        Duration::from_millis(self.last - self.first)
    }

    /// The mean time between two changes, if there were enough.
    fn between_changes(&self) -> Option<Duration> {
        let (first, last) = self.changed.filter(|_| self.changes >= CHANGES_MIN)?;
        Some(Duration::from_millis(last - first) / (self.changes - 1))
    }
}

/// How steady the content of `fetches` is, and for how long it could be kept.
pub(crate) fn steadiness(
    fetches: &[&Request],
    key: impl Fn(&Request) -> u64,
) -> Option<(Steadiness, Duration)> {
    let mut runs = BTreeMap::<u64, Run>::new();
    for fetch in fetches {
        let Some((at, content)) = fetch.fetched() else { continue };
        let new = || Run { first: at, last: at, content, repeats: 0, changed: None, changes: 0 };
        runs.entry(key(fetch)).or_insert_with(new).add(at, content);
    }
    let sum = |of: fn(&Run) -> u32| runs.values().map(of).sum::<u32>();
    if sum(|run| run.repeats) < REPEATS_MIN {
        return None;
    }
    // Most are seen too rarely to tell how often each changes, but not to tell it of all together.
    let each = runs.values().filter_map(Run::between_changes).min();
    let all = runs.values().map(Run::span).sum::<Duration>().checked_div(sum(|run| run.changes));
    let steadiness = match each.into_iter().chain(all).min() {
        Some(every) => Steadiness::ChangesEvery(every),
        None => Steadiness::SameFor(runs.values().map(Run::span).max()?),
    };
    let (Steadiness::ChangesEvery(time) | Steadiness::SameFor(time)) = steadiness;
    let kept = ROUND.iter().rev().find(|seconds| **seconds <= (time / SHARE).as_secs())?;
    Some((steadiness, Duration::from_secs(*kept)))
}
