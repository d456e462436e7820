//! Some of the last requests, from which advice on settings is made.
//!
//! Either all requests for a URL are remembered, or none, so that a cache can be simulated with
//! them. Under load, half of the URLs are dropped, and again half, until the rest fits and covers
//! some time. Very popular URLs stay: without one of them, the sample would be no picture of the
//! whole. They take little room, since repeated hits are only counted. Of the requests for a key that
//! has many in one second, one is looked at for several.

mod popular;
mod repeats;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use model::evidence::{self, Area, Counts, Evidence, KeyPart, Outcome, Room, Sample};
use model::{CacheKey, Distribution, DistributionName, Moment, Path};
use parking_lot::{Mutex, MutexGuard};
use ports::Account;
use ports::account::{Clue, Target};
use xxhash_rust::xxh3::xxh3_64;

use crate::sums::{SampledRequest, Sums};
use popular::Popular;
use repeats::Repeats;

/// Requests that are remembered. With their keys, they need about 4 MB.
const SAMPLES_MAX: usize = 32_768;
/// How far back they reach, if that is possible.
const SPAN: Duration = Duration::from_secs(120);
/// One URL in 64 is always remembered.
const HALVINGS_MAX: u32 = 6;
/// The smallest part that can be asked for.
const HALVINGS_ASKED_MAX: u32 = 16;
/// Requests that are remembered in one second, which takes less than a hundredth of it.
const PER_SECOND_MAX: u32 = 2_000;
/// Names of directories, and of parts of keys.
const NAMES_MAX: usize = 1_024;
/// Parts of one key.
const PARTS_MAX: usize = 16;
const GUESSES: usize = 256;

/// Some of the last requests of a node's viewers.
#[derive(Default)]
pub struct Samples {
    room: Room,
    halvings: AtomicU32,
    popular: Popular,
    repeats: Repeats,
    inside: Mutex<Inside>,
}

#[derive(Default)]
struct Inside {
    /// All requests so far.
    requests: u32,
    /// The last second, and what was remembered in it.
    lately: (u64, u32),
    areas: Names<Area, Counts>,
    guesses: Guesses,
    parts: Names<KeyPart>,
    /// The settings under which the requests were answered.
    sites: BTreeMap<DistributionName, Arc<Distribution>>,
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// How many have left the queue.
    gone: u64,
    /// Where the request for each key of this second is, counted from the first one ever.
    latest: BTreeMap<u32, u64>,
}

/// By the hash of a directory, the number of the last area with it, which takes long to work out.
struct Guesses([u32; GUESSES]);

impl Default for Guesses {
    fn default() -> Guesses {
        Guesses([0; GUESSES])
    }
}

/// Names with their numbers, when each was last used, and what else is known of it.
struct Names<T, K = ()>(BTreeMap<u32, (T, u64, K)>);

impl<T, K> Default for Names<T, K> {
    fn default() -> Self {
        Names(BTreeMap::new())
    }
}

impl<T: Clone, K: Default> Names<T, K> {
    /// What is known of the name with this number. If there are too many names, the half that was
    /// not used lately is forgotten.
    fn of(&mut self, number: u32, now: u64, name: impl FnOnce() -> T) -> &mut K {
        if self.0.len() >= NAMES_MAX && !self.0.contains_key(&number) {
            let mut times: Vec<u64> = self.0.values().map(|(_, used, _)| *used).collect();
            let (_, median, _) = times.select_nth_unstable(NAMES_MAX / 2);
            let median = *median;
            self.0.retain(|_, (_, used, _)| *used > median);
        }
        let (_, used, known) = self.0.entry(number).or_insert_with(|| (name(), now, K::default()));
        *used = now;
        known
    }

    fn all(&self) -> Vec<(u32, T)> {
        self.0.iter().map(|(number, (name, ..))| (*number, name.clone())).collect()
    }
}

impl Samples {
    /// None yet, of a node that may keep so much.
    pub(crate) fn with(room: Room) -> Samples {
        Samples { room, ..Samples::default() }
    }

    /// Counts a request for `key`, and returns for how many a sample of it would stand; nothing if
    /// requests for URLs with the hash `stem` are not remembered.
    pub fn weight(&self, stem: u64, key: &CacheKey, now: Moment) -> Option<u32> {
        self.want(stem).then(|| self.repeats.weight(key, now))
    }

    /// Whether requests for URLs with this hash are remembered.
    pub fn want(&self, stem: u64) -> bool {
        evidence::is_sampled(stem, self.halvings.load(Relaxed)) || self.popular.has(stem)
    }

    /// Up to `most` of the requests after the one with the number `after`, and of fewer URLs if all
    /// would be more than `all_max`.
    pub fn evidence(&self, after: Option<u32>, most: usize, all_max: usize) -> Evidence {
        let inside = self.lock();
        let mut halvings = self.halvings.load(Relaxed);
        let popular = self.popular.all();
        let is_kept = |sample: &&Sample, halvings| {
            evidence::is_sampled(sample.stem, halvings) || popular.contains(&sample.stem)
        };
        let count = |halvings| inside.samples.iter().filter(|one| is_kept(one, halvings)).count();
        while halvings < HALVINGS_ASKED_MAX && count(halvings) > all_max {
            halvings += 1;
        }
        // Numbers start over, so those that are far ahead lie behind.
        let is_new = |sample: &&Sample| {
            after
                .is_none_or(|after| (1..=u32::MAX / 2).contains(&sample.number.wrapping_sub(after)))
        };
        let samples = inside.samples.iter().filter(is_new);
        let chosen = samples.filter(|sample| is_kept(sample, halvings)).take(most).cloned();
        let mut samples = Vec::with_capacity(count(halvings).min(most));
        samples.extend(chosen);
        Evidence {
            halvings,
            popular,
            room: self.room,
            areas: inside.areas.all(),
            parts: inside.parts.all(),
            samples,
        }
    }

    /// Counts the requests of one round by their sample, and remembers those with a clue.
    pub(crate) fn add(&self, sums: &Sums) {
        let mut inside = self.lock();
        for SampledRequest { account, ended, weight } in &sums.sample {
            // The sample has all requests with a clue, whether they were drawn or not.
            let weight = if account.clue.is_some() { 1 } else { *weight as u32 };
            if weight == 0 || account.viewer.is_none() {
                continue;
            }
            let (Some(host), Some(path)) = (&account.host, &account.path) else { continue };
            let Some(target) = &account.target else { continue };
            if account.is_hit() {
                let stem = account.stem.unwrap_or_else(|| evidence::stem(host, path));
                self.popular.count(stem, weight, *ended);
            }
            let at_ms = ended.saturating_sub(account.took).as_millis() as u64;
            let (area, before) = inside.count(target, path, at_ms, account.is_hit(), weight);
            if let Some(clue) = &account.clue
                && self.want(clue.stem)
            {
                inside.forget_before(&target.distribution);
                inside.enter(ended.as_secs());
                let is_new = inside.add(account, clue, (at_ms, area, before));
                if is_new && inside.is_too_fast(*ended) {
                    self.remember_less(&mut inside);
                }
            }
        }
    }

    /// Goes on with half of the URLs; or, if that is not enough, without the popular ones.
    fn remember_less(&self, inside: &mut Inside) {
        inside.lately.1 = 0;
        let halvings = self.halvings.load(Relaxed) + 1;
        match halvings <= HALVINGS_MAX {
            true => self.halvings.store(halvings, Relaxed),
            false => self.popular.clear(),
        }
        let popular = self.popular.all();
        inside.latest.clear();
        inside.samples.retain(|one| {
            evidence::is_sampled(one.stem, halvings.min(HALVINGS_MAX))
                || popular.contains(&one.stem)
        });
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock()
    }
}

impl Inside {
    /// Counts so many `requests`. Returns the number of their area, and how many were there before.
    fn count(
        &mut self,
        target: &Target,
        path: &Path,
        now: u64,
        is_hit: bool,
        requests: u32,
    ) -> (u32, Counts) {
        self.requests = self.requests.wrapping_add(requests);
        let (distribution, pattern) = (&target.distribution.name, &target.behavior().path_pattern);
        let directory = evidence::directory(path);
        let guess = &mut self.guesses.0[xxh3_64(directory.as_bytes()) as usize % GUESSES];
        let is_right = self.areas.0.get(&*guess).is_some_and(|(area, ..)| {
            area.directory == directory
                && area.distribution == *distribution
                && area.pattern == *pattern
        });
        if !is_right {
            *guess = Area::number(distribution, pattern.as_ref(), directory);
        }
        let number = *guess;
        let counts = self.areas.of(number, now, || Area {
            distribution: distribution.clone(),
            pattern: pattern.clone(),
            directory: directory.to_owned(),
        });
        let before = *counts;
        let count = if is_hit { &mut counts.hits } else { &mut counts.others };
        *count = count.wrapping_add(requests);
        (number, before)
    }

    /// Returns whether it needs room, and is not only counted.
    fn add(
        &mut self,
        account: &Account,
        clue: &Clue,
        (at_ms, area, before): (u64, u32, Counts),
    ) -> bool {
        let outcome = match account.is_hit() {
            true => Outcome::Hit,
            false if account.status.is_server_error() => Outcome::Failure(account.status.as_u16()),
            false => Outcome::Miss,
        };
        let parts = clue.parts.iter().take(PARTS_MAX);
        let values: Box<[_]> = parts
            .map(|(part, value)| {
                let number = evidence::number(part);
                self.parts.of(number, at_ms, || part.clone());
                (number, *value)
            })
            .collect();
        let key = evidence::number(&(clue.stem, &values));
        if outcome == Outcome::Hit && self.is_repeated(key, at_ms, clue.others) {
            return false;
        }
        let sample = Sample {
            at_ms,
            number: self.requests,
            before,
            stem: clue.stem,
            area,
            values,
            viewer: clue.viewer,
            outcome,
            repeated: if outcome == Outcome::Hit { clue.others } else { 0 },
            content: clue.content(account),
            bytes: u32::try_from(clue.bytes.max(account.sent_bytes)).unwrap_or(u32::MAX),
            age_ms: evidence::milliseconds(clue.age),
            shelf_life: clue.shelf_life,
        };
        // A replay has to see each request that went to the origin. Their content was not read.
        for _ in 0..clue.others - sample.repeated {
            self.push(Sample { content: None, ..sample.clone() });
        }
        self.push(sample);
        self.latest.insert(key, self.gone + self.samples.len() as u64 - 1);
        true
    }

    fn push(&mut self, sample: Sample) {
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
            self.gone += 1;
        }
        self.samples.push_back(sample);
    }

    /// Counts a hit, and those for which it stands, if there was a request with the same key in the
    /// same second.
    fn is_repeated(&mut self, key: u32, at_ms: u64, others: u32) -> bool {
        let place = self.latest.get(&key).and_then(|at| at.checked_sub(self.gone));
        let before = place.and_then(|at| self.samples.get_mut(usize::try_from(at).ok()?));
        let is_near = |before: &&mut Sample| before.at_ms / 1_000 == at_ms / 1_000;
        let before = before.filter(is_near);
        before.map(|before| before.repeated += 1 + others).is_some()
    }

    /// Forgets the requests that were answered under other settings of this distribution.
    fn forget_before(&mut self, distribution: &Arc<Distribution>) {
        let known = self.sites.get(&distribution.name);
        if known.is_some_and(|known| Arc::ptr_eq(known, distribution)) {
            return;
        }
        let is_same = known.is_none_or(|known| known == distribution);
        self.sites.insert(distribution.name.clone(), distribution.clone());
        if !is_same {
            let is_theirs = |area: &Area| area.distribution == distribution.name;
            let areas = self.areas.0.iter().filter(|(_, (area, ..))| is_theirs(area));
            let areas: BTreeSet<u32> = areas.map(|(number, _)| *number).collect();
            self.samples.retain(|sample| !areas.contains(&sample.area));
            self.latest.clear();
        }
    }

    /// Begins to count anew if this is a later second.
    fn enter(&mut self, second: u64) {
        if second > self.lately.0 {
            self.lately = (second, 0);
            self.latest.clear();
        }
    }

    /// Whether fewer URLs should be remembered: there is too much to do, or not enough room for
    /// some minutes.
    fn is_too_fast(&mut self, now: Duration) -> bool {
        let (_, count) = &mut self.lately;
        *count += 1;
        let oldest = self.samples.front().map_or(0, |first| first.at_ms);
        let span = now.saturating_sub(Duration::from_millis(oldest));
        *count > PER_SECOND_MAX || self.samples.len() == SAMPLES_MAX && span < SPAN
    }
}

#[cfg(test)]
mod tests;
