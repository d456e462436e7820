//! The one judgement of an origin: what an outcome says about it, and whether it fails.
//!
//! The breaker, the log, metrics, `status origins` and alarms all read it. An outage is two lines in
//! the log, however many requests fail, and one more whenever its cause has changed.

use std::mem;
use std::time::Duration;

use flow::health::{Change, Health, Tally};
use flow::{Admission, Fault};
use model::{DistributionName, Moment};
use ports::{Journal, OriginError, OutageChange};

use super::{HealthTable, OriginHealth, Record};

/// The shortest time between two lines about the cause of one outage.
const CAUSES_APART: Duration = Duration::from_secs(10);

/// An origin that fails, as one node sees it.
#[derive(Clone, Debug)]
pub struct Outage {
    /// The site that names it.
    pub site: DistributionName,
    /// Its id there.
    pub origin: String,
    /// Set once enough requests have failed to make it a problem for operators.
    pub problem_since: Option<Moment>,
    /// Why it is avoided, if it is.
    pub fault: Option<Fault>,
}

/// What an error says about the origin.
pub(crate) enum Blame<'a> {
    /// Other requests will fail alike, so the breaker counts it.
    Origin(Fault, &'a str),
    /// It cannot serve this request. That is an error of the site, but no reason to avoid it.
    Request(&'a str),
    /// It may not even have been asked.
    Nobody,
}

impl Blame<'_> {
    pub(crate) fn of(error: &OriginError) -> Blame<'_> {
        match error {
            OriginError::Unreachable(cause) | OriginError::Unusable(cause) => {
                Blame::Origin(Fault::Unreachable, cause)
            }
            OriginError::Unconnected(cause) => Blame::Origin(Fault::Unconnected, cause),
            OriginError::TimedOut(cause) => Blame::Origin(Fault::Silent, cause),
            OriginError::Misnamed(cause) | OriginError::LargeHead(cause) => Blame::Request(cause),
            OriginError::Overloaded => Blame::Request("all of its connections are in use"),
            OriginError::Avoided(_)
            | OriginError::NotEntitled
            | OriginError::Crowded
            | OriginError::OverBudget
            | OriginError::Unsent(_) => Blame::Nobody,
        }
    }

    pub(crate) fn fault(&self) -> Option<Fault> {
        match self {
            Blame::Origin(fault, _) => Some(*fault),
            Blame::Request(_) | Blame::Nobody => None,
        }
    }
}

/// The outcomes at one origin.
#[derive(Default)]
pub(super) struct Outcomes {
    health: Health,
    /// Those since the last review, and the cause of their first failure.
    tally: Tally,
    cause: Option<String>,
    /// The cause of the present outage that was logged last, and when.
    logged: Option<(String, Moment)>,
}

impl OriginHealth {
    /// Counts a request, with the cause if it has failed.
    pub(crate) fn note_outcome(&self, failure: Option<String>) {
        let Outcomes { tally, cause, .. } = &mut self.record.lock().outcomes;
        tally.requests += 1;
        tally.failed += u64::from(failure.is_some());
        tally.ends_well = failure.is_none();
        *cause = cause.take().or(failure);
    }
}

impl HealthTable {
    /// Judges all origins. This is to be called once in each [`flow::health::REVIEW`].
    pub fn review(&self, now: Moment, journal: &dyn Journal) {
        for (site, health) in self.all() {
            let Some((change, cause)) = health.record.lock().review(now) else { continue };
            journal.outage_changed(&OutageChange {
                site: &site,
                origin: &health.id,
                change,
                cause,
            });
        }
    }

    /// The origins that fail, also those of rollouts, functions and followed redirects.
    pub fn outages(&self, now: Moment) -> Vec<Outage> {
        let outages = self.all().into_iter().filter_map(|(site, health)| {
            let Record { outcomes, checks, breaker, .. } = &*health.record.lock();
            outcomes.health.is_failing().then(|| Outage {
                site,
                origin: health.id.clone(),
                problem_since: outcomes.health.failing_since(now),
                fault: checks.own_fault(now).or(breaker.trip()),
            })
        });
        outages.collect()
    }
}

impl Record {
    /// What is to be logged, with the cause.
    fn review(&mut self, now: Moment) -> Option<(Option<Change>, String)> {
        // Viewers still get the responses of a slow origin.
        let avoided = self.checks.own_fault(now).or(match self.breaker.admission(now) {
            Admission::Avoid(fault) if fault != Fault::Slow => Some(fault),
            Admission::Avoid(_) | Admission::Go | Admission::Probe | Admission::Spare => None,
        });
        let Outcomes { health, tally, cause, logged } = &mut self.outcomes;
        let change =
            health.review(now, Tally { is_avoided: avoided.is_some(), ..mem::take(tally) });
        let cause = match (change, cause.take()) {
            (Some(Change::Works { .. }), _) => {
                *logged = None;
                return Some((change, String::new()));
            }
            (Some(Change::Fails { .. }), cause) => cause.or(avoided.map(|it| it.to_string()))?,
            (None, cause) => cause.filter(|cause| {
                let is_news = |(known, at): &(String, Moment)| {
                    known != cause && now.since(*at) >= CAUSES_APART
                };
                logged.as_ref().is_some_and(is_news)
            })?,
        };
        *logged = Some((cause.clone(), now));
        Some((change, cause))
    }
}
