//! Decides on one edge which URLs that viewers change are logged as a path or directory (rule R27).
//!
//! Each new URL takes memory on every node. Whenever an edge has used a share of what is free, it
//! looks at the last of these URLs, and widens the narrowest prefix that many of them have, if they
//! come fast enough to fill a generation within [`CHANGES_KEPT`]. The prefix stays widened for as
//! long as they do. The whole site is never chosen here: dropping a generation costs it less.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::iter::successors;
use std::mem;
use std::time::Duration;

use model::limits::{CHANGES_KEPT, CHANGES_PREFIXES_MAX};
use model::{Host, LogPosition, Moment, Path};

use super::Prefix;

/// An edge uses one in so many free records before it looks for a prefix to widen. The share
/// shrinks with the free memory, so any number of edges leave some.
const SHARE: usize = 8;
/// The number of URLs that it looks at.
const SAMPLES_MAX: usize = 64;
/// How many of them must have a prefix for it to be widened.
const SAMPLES_MIN: usize = 8;
/// The time after which a widened prefix is checked for whether it is still needed.
const REVIEW: Duration = Duration::from_secs(60);

/// The memory for one distribution's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// Records in a full generation.
    pub capacity: usize,
    /// Records that the younger generation still takes.
    pub free: usize,
    /// Copies from before this position count as invalidated, since a generation was dropped.
    pub floor: LogPosition,
    /// The number of edges that share the memory.
    pub edges: usize,
}

impl Room {
    /// Whether so many new URLs in `time`, on every edge, fill a generation too soon.
    fn is_filled_by(&self, urls: usize, time: Duration) -> bool {
        let in_all = urls as u128 * self.edges as u128;
        urls > 0 && in_all * CHANGES_KEPT.as_millis() >= self.capacity as u128 * time.as_millis()
    }
}

/// From now on, more is invalidated than viewers changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Widening {
    /// A change of a URL with this prefix invalidates all that have it.
    Prefix(Prefix),
    /// Records were dropped, and all copies of the distribution that are older are invalidated.
    Site,
}

/// What one edge knows of the new URLs that viewers change in one distribution.
#[derive(Debug, Default)]
pub struct Widener {
    /// URLs recorded one by one since the last decision.
    added: usize,
    /// The last of them, as their longest prefixes.
    samples: VecDeque<(Moment, Option<Prefix>)>,
    widened: BTreeMap<Prefix, Usage>,
    floor: Option<LogPosition>,
}

/// The marks of the URLs under a widened prefix: since its last review, and before that.
#[derive(Debug, Default)]
struct Usage {
    reviewed_at: Moment,
    recent: BTreeSet<u64>,
    earlier: BTreeSet<u64>,
}

impl Widener {
    /// The widened prefix under which a URL with this `mark` is logged, if there is one.
    pub fn prefix_of(
        &mut self,
        (host, path, mark): (&Host, &Path, u64),
        room: &Room,
        now: Moment,
    ) -> Option<Prefix> {
        self.widened.retain(|_, usage| usage.review(room, now));
        let mut widened = self.widened.iter_mut();
        let (prefix, usage) = widened.find(|(prefix, _)| prefix.covers(host, path))?;
        // More marks than pass a late review would prove nothing more.
        if !room.is_filled_by(usage.recent.len(), REVIEW * 2) {
            usage.recent.insert(mark);
        }
        Some(prefix.clone())
    }

    /// Counts a URL that takes a new record. Returns what is widened because of it.
    pub fn count(&mut self, host: &Host, path: &Path, room: &Room, now: Moment) -> Option<Prefix> {
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back((now, Prefix::of(host, path)));
        self.added += 1;
        if self.added < (room.free / SHARE).max(SAMPLES_MIN) {
            return None;
        }
        self.added = 0;
        let samples = mem::take(&mut self.samples);
        let (prefix, urls) = busiest(samples.iter().filter_map(|(_, prefix)| prefix.as_ref()))?;
        let (first_at, _) = samples.front()?;
        room.is_filled_by(urls, now.since(*first_at)).then(|| self.widen(prefix, now))?
    }

    /// Whether a generation was dropped since the last call.
    pub fn has_floor_risen(&mut self, room: &Room) -> bool {
        self.floor.replace(room.floor).is_some_and(|before| before < room.floor)
    }

    /// Widens `prefix`. If there are too many, a directory above it replaces some of them.
    fn widen(&mut self, prefix: Prefix, now: Moment) -> Option<Prefix> {
        let is_full = self.widened.len() >= CHANGES_PREFIXES_MAX;
        let fits = |wider: &Prefix| !is_full || self.widened.keys().any(|one| wider.contains(one));
        let prefix = successors(Some(prefix), Prefix::parent).find(fits)?;
        self.widened.retain(|one, _| !prefix.contains(one));
        self.widened.insert(prefix.clone(), Usage { reviewed_at: now, ..Usage::default() });
        Some(prefix)
    }
}

impl Usage {
    /// Whether the prefix stays widened. URLs that are changed again and again do not keep it so,
    /// since each would take only one record.
    fn review(&mut self, room: &Room, now: Moment) -> bool {
        let time = now.since(self.reviewed_at);
        if time < REVIEW {
            return true;
        }
        let new = self.recent.difference(&self.earlier).count();
        (self.reviewed_at, self.earlier) = (now, mem::take(&mut self.recent));
        room.is_filled_by(new, time)
    }
}

/// Of the prefixes that enough samples have, and that contain no other such prefix, the one with
/// the most samples, and their number.
fn busiest<'a>(samples: impl Iterator<Item = &'a Prefix>) -> Option<(Prefix, usize)> {
    let mut counts: BTreeMap<Prefix, usize> = BTreeMap::new();
    for prefix in samples.flat_map(|longest| successors(Some(longest.clone()), Prefix::parent)) {
        *counts.entry(prefix).or_default() += 1;
    }
    counts.retain(|_, count| *count >= SAMPLES_MIN);
    let parents: BTreeSet<Prefix> = counts.keys().filter_map(Prefix::parent).collect();
    let narrowest = counts.into_iter().filter(|(prefix, _)| !parents.contains(prefix));
    narrowest.max_by_key(|(_, count)| *count)
}

#[cfg(test)]
mod tests;
