//! Replays requests under changed settings, and counts what the edges' caches would have answered.
//!
//! Each node has a simulated cache of its own. The caches of the tiers above are one that keeps
//! everything: what an edge gets from there is as old as it is, so that several tiers never keep a
//! response for longer than one would. When a key is seen first, nobody knows whether the edge had
//! it already; then what really happened counts.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use model::evidence::{KeyPart, Obstacle, Outcome, Room, Sample};

use crate::change::Change;
use crate::shelf::Shelf;
use crate::trace::{Request, Trace};

/// What became of replayed requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// Those that an edge could answer from its cache.
    pub(crate) hits: f64,
    /// Whether objects had to go, since a cache was full.
    pub(crate) was_full: bool,
}

/// The settings for the requests in one area, as far as they are changed.
#[derive(Default)]
pub(crate) struct Rules {
    /// The parts of keys that are left out.
    ignored: BTreeSet<u32>,
    ignores_cookies: bool,
    least_ms: u32,
    least_unless_stated_ms: u32,
    removed: Vec<Obstacle>,
}

impl Rules {
    /// The rules for each area after `changes`.
    pub(crate) fn after(trace: &Trace, changes: &[Change]) -> BTreeMap<u32, Rules> {
        let of = |number: &u32| {
            let area = &trace.areas[number];
            let mut rules = Rules::default();
            for change in changes.iter().filter(|one| one.scope().is_some_and(|it| it.covers(area)))
            {
                rules.add(change, &trace.parts);
            }
            rules
        };
        trace.areas.keys().map(|number| (*number, of(number))).collect()
    }

    fn add(&mut self, change: &Change, known: &BTreeMap<u32, KeyPart>) {
        match change {
            Change::Ignore { parts, cookies, .. } => {
                let is_left_out = |part: &KeyPart| {
                    parts.contains(part) || *cookies && matches!(part, KeyPart::Cookie(_))
                };
                let numbers = known.iter().filter(|(_, part)| is_left_out(part));
                self.ignored.extend(numbers.map(|(number, _)| *number));
                let is_cookie = |part: &KeyPart| matches!(part, KeyPart::Cookie(_));
                self.ignores_cookies |= *cookies || parts.iter().any(is_cookie);
            }
            Change::Lifetime { time, is_stated, .. } => {
                let time = model::evidence::milliseconds(*time);
                let least = match is_stated {
                    true => &mut self.least_ms,
                    false => &mut self.least_unless_stated_ms,
                };
                *least = time.max(*least);
            }
            Change::Share { obstacle, time, .. } => {
                self.removed.push(*obstacle);
                let time = time.map(model::evidence::milliseconds).unwrap_or_default();
                self.least_ms = time.max(self.least_ms);
            }
            Change::Room { .. }
            | Change::StaleIfError { .. }
            | Change::RememberError { .. }
            | Change::Shield { .. } => {}
        }
    }

    /// The key of a request. It tells apart what the cache would.
    pub(crate) fn key(&self, seen: &Sample) -> u64 {
        let values = seen.values.iter().filter(|(part, _)| !self.ignored.contains(part));
        values.fold(seen.stem, |key, (part, value)| {
            let mixed = (key ^ u64::from(*part) << 32 ^ u64::from(*value)).wrapping_mul(MIX);
            mixed ^ mixed >> 29
        })
    }

    /// For how many milliseconds the response is fresh, and may be served stale after that. None if
    /// no cache may keep it.
    pub(crate) fn lifetime(&self, seen: &Sample) -> Option<(u64, u64)> {
        let life = seen.shelf_life;
        if life.obstacle.is_some_and(|obstacle| !self.removed.contains(&obstacle)) {
            return None;
        }
        // Without the cookie in its key, only a stated lifetime lets others have the response.
        let depends = self.ignores_cookies && seen.viewer != 0 && !life.is_stated;
        if depends && !self.removed.contains(&Obstacle::Cookie) {
            return None;
        }
        let least = match life.is_stated {
            true => self.least_ms,
            false => self.least_ms.max(self.least_unless_stated_ms),
        };
        Some((life.fresh_ms.max(least).into(), life.stale_ms.into()))
    }
}

/// By how much an edge counts a response as older than the tier above does, since it was on the way
/// (RFC 9111 §4.2.3). So a copy that expires is first replaced by one that is about to expire.
pub(crate) const ON_THE_WAY_MS: u64 = 2;

/// An odd number without a pattern (the golden ratio), which spreads bits when it is multiplied.
const MIX: u64 = 0x9e37_79b9_7f4a_7c15;

/// The bytes that a node can keep after `changes`.
fn after(room: &Room, changes: &[Change]) -> u64 {
    let times = |disk: bool| -> u64 {
        let found = changes.iter().filter_map(|change| match change {
            Change::Room { times, is_disk } if *is_disk == disk => Some(u64::from(*times)),
            _ => None,
        });
        found.product()
    };
    room.memory_bytes * times(false) + room.disk_bytes * times(true)
}

/// The simulated caches of a mesh. They keep their memory for the next replay.
#[derive(Default)]
pub(crate) struct Mesh {
    /// The cache of each node.
    shelves: Vec<Shelf>,
    /// The keys that each node was asked for.
    seen: HashSet<(usize, u64)>,
    /// When the origin made the responses that the tiers above have.
    above: HashMap<u64, u64>,
    tally: Tally,
}

impl Mesh {
    /// Replays all requests after `changes`.
    pub(crate) fn replay(&mut self, trace: &Trace, changes: &[Change]) -> Tally {
        self.shelves.resize_with(trace.rooms.len(), Shelf::default);
        for (shelf, room) in self.shelves.iter_mut().zip(&trace.rooms) {
            shelf.clear(after(room, changes));
        }
        self.seen.clear();
        self.above.clear();
        self.tally = Tally::default();
        let rules = Rules::after(trace, changes);
        for request in &trace.requests {
            if let Some(rules) = rules.get(&request.seen.area) {
                self.answer(request, rules);
            }
        }
        self.tally
    }

    fn answer(&mut self, request: &Request, rules: &Rules) {
        let Request { node, weight, bytes, seen } = request;
        let key = rules.key(seen);
        let is_new = self.seen.insert((*node, key));
        let Some((fresh, stale)) = rules.lifetime(seen) else {
            return;
        };
        let (now, really_made) = (seen.at_ms, seen.at_ms.saturating_sub(seen.age_ms.into()));
        let kept = self.shelves[*node].find(key);
        let age = kept.map(|made_at| now.saturating_sub(made_at));
        if fresh + stale > 0 {
            self.tally.hits += weight * f64::from(seen.repeated);
        }
        if age.is_some_and(|age| age < fresh) {
            self.tally.hits += weight;
            return;
        }
        let is_stale = age.is_some_and(|age| age < fresh + stale);
        let was_hit = is_new && seen.outcome == Outcome::Hit;
        if is_stale || was_hit {
            self.tally.hits += weight;
        }
        if let Outcome::Failure(_) = seen.outcome {
            return;
        }
        let above = self.above.entry(key).or_insert(really_made);
        if !was_hit && now.saturating_sub(*above) >= fresh {
            *above = now;
        }
        let made_at = if was_hit { really_made } else { above.saturating_sub(ON_THE_WAY_MS) };
        if fresh + stale > 0 {
            self.tally.was_full |= self.shelves[*node].keep(key, made_at, *bytes);
        }
    }
}
