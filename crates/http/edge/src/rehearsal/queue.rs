//! The rehearsals on an edge: which requests each wants, those that wait, and what it has found.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::evidence::Counts;
use model::limits::rollouts::{
    REHEARSAL_QUEUE_MAX, REHEARSALS_MAX, REHEARSED_PER_SECOND, SITE_REHEARSALS_MAX,
};
use model::rehearsal::{Findings, RehearsalId, RehearsedSample};
use model::{Host, Moment};
use parking_lot::Mutex;
use ports::Account;
use ports::account::{Observation, Outcome};

/// The rehearsals on an edge.
#[derive(Default)]
pub struct Rehearsals {
    has_any: AtomicBool,
    all: Mutex<BTreeMap<RehearsalId, Arc<Rehearsal>>>,
}

pub(super) struct Rehearsal {
    /// The names of the affected distributions.
    pub(super) sites: BTreeSet<String>,
    /// Whether a host belongs to an affected distribution, in either version.
    pub(super) concerns: Box<dyn Fn(&Host) -> bool + Send + Sync>,
    pub(super) progress: Mutex<Progress>,
}

#[derive(Default)]
pub(super) struct Progress {
    /// When its caller was last heard of.
    pub(super) asked_at: Moment,
    /// Whether it takes no more requests.
    pub(super) is_ending: bool,
    pub(super) queue: VecDeque<Job>,
    /// The weight of the jobs that have left the queue, and are not judged yet.
    pub(super) taken: u64,
    pub(super) findings: Findings,
    /// Oldest first.
    pub(super) samples: VecDeque<RehearsedSample>,
    /// Requests that have looked in the cache.
    pub(super) lookups: Counts,
    /// The present second, and its requests so far.
    second: (u64, u32),
}

/// An answered request that waits to be judged.
pub(super) struct Job {
    pub(super) observation: Observation,
    pub(super) weight: u32,
    /// For the forecast: its URL's hash, and the other hits for which it stands.
    pub(super) sampled: Option<(u64, u32)>,
    pub(super) lookups_before: Counts,
    pub(super) began: Moment,
    pub(super) is_hit: bool,
    /// Whether the viewer got the whole body.
    pub(super) is_whole: bool,
}

impl Rehearsals {
    /// Whether there are any. Every request asks.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.has_any.load(Ordering::Relaxed)
    }

    /// Adds one, unless there are too many.
    pub(super) fn add(&self, id: RehearsalId, rehearsal: Arc<Rehearsal>) -> bool {
        let mut all = self.all.lock();
        let rivals = all.iter().filter(|(other_id, other)| {
            other_id.has_quota_of(id) || !other.sites.is_disjoint(&rehearsal.sites)
        });
        let has_room = all.len() < REHEARSALS_MAX && rivals.count() < SITE_REHEARSALS_MAX;
        if has_room {
            all.insert(id, rehearsal);
            self.has_any.store(true, Ordering::Relaxed);
        }
        has_room
    }

    pub(super) fn get(&self, id: RehearsalId) -> Option<Arc<Rehearsal>> {
        self.all.lock().get(&id).cloned()
    }

    pub(super) fn remove(&self, id: RehearsalId) -> Option<Arc<Rehearsal>> {
        let mut all = self.all.lock();
        let removed = all.remove(&id);
        self.has_any.store(!all.is_empty(), Ordering::Relaxed);
        removed
    }

    /// The rehearsals that a request for `host` concerns, with its weight in each.
    pub(super) fn weights(&self, host: &Host, now: Moment, dice: u64) -> Vec<(RehearsalId, u32)> {
        let all = self.all.lock();
        let concerned = all.iter().filter(|(_, rehearsal)| (rehearsal.concerns)(host));
        concerned.map(|(id, it)| (*id, it.progress.lock().weight(now, dice))).collect()
    }

    /// Counts an answered request, and moves its observation to the queues that want it.
    pub(crate) fn queue(&self, account: &mut Account) {
        let Some(observation) = account.observation.take() else { return };
        let is_hit = account.is_hit();
        let is_lookup = observation.response.is_some() && account.method.is_safe();
        let sampled = account.clue.as_ref().map(|clue| (clue.stem, clue.others));
        let is_whole = account.broken_by.is_none()
            && account.method == http::Method::GET
            && account.status == http::StatusCode::OK
            && account.outcome() != Outcome::Failed;
        for &(id, weight) in &observation.weights {
            let Some(rehearsal) = self.get(id) else { continue };
            let mut progress = rehearsal.progress.lock();
            if progress.is_ending {
                continue;
            }
            let lookups_before = progress.lookups;
            let Progress { findings, lookups, queue, .. } = &mut *progress;
            findings.requests += 1;
            findings.hits += u64::from(is_hit);
            let count = if is_hit { &mut lookups.hits } else { &mut lookups.others };
            *count = count.saturating_add(is_lookup.into());
            if queue.len() >= REHEARSAL_QUEUE_MAX {
                findings.skipped += u64::from(weight);
            } else if weight > 0 || sampled.is_some() {
                let (observation, began) = ((*observation).clone(), account.began);
                let job =
                    Job { observation, weight, sampled, lookups_before, began, is_hit, is_whole };
                queue.push_back(job);
            }
        }
    }
}

impl Progress {
    /// For how many requests the next one stands; zero if another one stands for it. The chance
    /// halves whenever the requests of a second double.
    fn weight(&mut self, now: Moment, dice: u64) -> u32 {
        let second = now.since_start().as_secs();
        let before = if self.second.0 == second { self.second.1 } else { 0 };
        self.second = (second, before.saturating_add(1));
        let weight = (before / REHEARSED_PER_SECOND + 1).next_power_of_two();
        if dice.is_multiple_of(weight.into()) { weight } else { 0 }
    }
}
