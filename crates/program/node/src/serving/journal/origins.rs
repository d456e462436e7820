//! Counts the requests for the content of each origin, and how it answers.
//!
//! Every origin of every distribution is listed from the start, so that a monitoring system sees the
//! first failure as an increase from zero.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use control::State;
use flow::health::REVIEW;
use machine::Machine;
use model::limits::origins::ORIGINS_WATCHED_MAX;
use model::{DistributionName, Moment, Tier};
use parking_lot::{Mutex, MutexGuard};
use ports::OriginReport;
use ports::account::Target;
use serve::{Outage, Sight, World};
use telemetry::{Answers, OriginReading};

/// Stands for all origins that are not counted separately. No distribution can have this name.
const OTHERS: &str = "(others)";

/// What this node knows about origins.
#[derive(Default)]
pub(crate) struct Origins {
    listed: ArcSwap<Listed>,
    others: Arc<Record>,
}

/// The origins of each distribution, by id.
type Listed = BTreeMap<DistributionName, BTreeMap<String, Arc<Record>>>;

/// One origin.
#[derive(Default)]
struct Record {
    /// Requests for its content, by the tier in which this node was asked.
    asked: [AtomicU64; 3],
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    answers: Answers,
    /// When it last answered with a status below 400, as of the last review.
    answered_at: Option<Moment>,
    has_answered: bool,
}

impl Origins {
    /// Counts a request for the content of an origin.
    pub(crate) fn asked(&self, target: &Target, tier: Tier) {
        let Some(origin) = target.origin() else { return };
        self.on(&target.distribution.name, &origin.id, |record| {
            record.asked[tier as usize].fetch_add(1, Ordering::Relaxed);
        });
    }

    /// Calls `with` for one origin, which is listed if it is new, or for all others together.
    fn on(&self, distribution: &DistributionName, id: &str, with: impl FnOnce(&Record)) {
        let find = |listed: &Listed| listed.get(distribution)?.get(id).cloned();
        let listed = self.listed.load();
        if let Some(record) = listed.get(distribution).and_then(|all| all.get(id)) {
            return with(record);
        }
        let is_full = listed.values().map(BTreeMap::len).sum::<usize>() >= ORIGINS_WATCHED_MAX;
        if !is_full {
            self.listed.rcu(|listed| {
                let mut listed = Listed::clone(listed);
                let origins = listed.entry(distribution.clone()).or_default();
                origins.entry(id.to_owned()).or_default();
                listed
            });
        }
        with(find(&self.listed.load()).as_ref().unwrap_or(&self.others));
    }

    /// Counts how an origin answered one request.
    pub(crate) fn count(&self, report: &OriginReport<'_>) {
        self.on(report.distribution, report.origin, |record| {
            let mut seen = record.seen();
            seen.answers.count(report.status);
            seen.has_answered |= report.status.is_some_and(|it| it.as_u16() < 400);
        });
    }

    /// The present values, for operators and metrics.
    pub(crate) fn readings(&self, world: &World, now: Moment) -> Vec<OriginReading> {
        let state = world.ledger.state();
        self.list(&state);
        let sight = |distribution: &str, id: &str| -> Option<Sight> {
            let distribution = state.distribution(&distribution.parse().ok()?)?;
            Some(world.health.sight(&distribution.name, distribution.origin_called(id)?, now))
        };
        let outages = world.health.outages(now);
        self.each(|distribution, origin, record| {
            let seen = record.seen();
            let is_own = |it: &Outage| it.site.as_str() == distribution && it.origin == origin;
            OriginReading {
                distribution: distribution.to_owned(),
                origin: origin.to_owned(),
                asked: record.asked.each_ref().map(|count| count.load(Ordering::Relaxed)),
                answers: seen.answers,
                is_failing: outages.iter().any(is_own),
                sight: sight(distribution, origin).unwrap_or_default(),
            }
        })
    }

    /// When an origin of `site` last answered. Unlike the counts of viewers'
    /// requests, this knows of refreshes in the background.
    pub(crate) fn answered_at(&self, site: &DistributionName) -> Option<Moment> {
        let listed = self.listed.load();
        listed.get(site)?.values().filter_map(|it| it.seen().answered_at).max()
    }

    /// Reviews all origins once a second, for as long as the node runs.
    pub(crate) async fn watch(self: Arc<Self>, world: Arc<World>) {
        loop {
            self.list(&world.ledger.state());
            Machine.tick(REVIEW).await;
            let now = Machine.now();
            world.health.review(now, &world.ledger.state(), &*world.journal);
            self.each(|_, _, record| {
                let seen = &mut *record.seen();
                seen.answered_at =
                    std::mem::take(&mut seen.has_answered).then_some(now).or(seen.answered_at);
            });
        }
    }

    /// Lists the origins of all distributions, and forgets those that are gone.
    pub(crate) fn list(&self, state: &State) {
        let before = self.listed.load();
        let mut room = ORIGINS_WATCHED_MAX;
        let mut listed = Listed::new();
        for distribution in state.distributions() {
            let known = before.get(&distribution.name);
            let ids = distribution.origins.iter().map(|origin| &origin.id).take(room);
            let record = |id: &String| {
                let record = known.and_then(|known| known.get(id)).cloned();
                (id.clone(), record.unwrap_or_default())
            };
            let origins: BTreeMap<_, _> = ids.map(record).collect();
            room -= origins.len();
            listed.insert(distribution.name.clone(), origins);
        }
        let is_same = listed.len() == before.len()
            && listed.iter().all(|(name, origins)| {
                before.get(name).is_some_and(|known| known.keys().eq(origins.keys()))
            });
        if !is_same {
            self.listed.store(Arc::new(listed));
        }
    }

    /// Calls `with` for every origin, and for all others together if any of them was asked.
    fn each<T>(&self, mut with: impl FnMut(&str, &str, &Record) -> T) -> Vec<T> {
        let listed = self.listed.load();
        let mut all = Vec::new();
        for (distribution, origins) in &**listed {
            let origins = origins.iter();
            all.extend(origins.map(|(id, record)| with(distribution.as_str(), id, record)));
        }
        if self.others.is_used() {
            all.push(with(OTHERS, OTHERS, &self.others));
        }
        all
    }
}

impl Record {
    fn is_used(&self) -> bool {
        let is_asked = self.asked.iter().any(|count| count.load(Ordering::Relaxed) > 0);
        is_asked || self.seen().answers.all() > 0
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }
}
