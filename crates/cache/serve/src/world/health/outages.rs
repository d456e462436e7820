//! The one judgement of an origin: what an outcome says about it, and whether it fails.
//!
//! The breaker, the log, metrics, `status origins` and alarms all read it. An outage is two lines in
//! the log, however many requests fail, and one more whenever its cause has changed.

use std::mem;
use std::time::Duration;

use control::State;
use flow::health::{Change, Health, Tally};
use flow::{Admission, Fault};
use model::{DistributionName, Moment};
use ports::{Journal, OriginError, OutageChange};

use super::{HealthTable, OriginHealth, Record, address_of};

/// The shortest time between two lines about the cause of one outage.
const CAUSES_APART: Duration = Duration::from_secs(10);

/// Reviews without a request after which an origin is forgotten that no site names.
const IDLE_REVIEWS_MAX: u32 = 30;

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
            | OriginError::NoKey(_)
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

/// The outcomes at one origin of a site.
#[derive(Default)]
pub(super) struct Outcomes {
    id: String,
    /// Whether the site has named this server under that id. A function, a redirect or a rollout can
    /// lead to others.
    is_configured: bool,
    /// The reviews since its last request.
    idle_reviews: u32,
    health: Health,
    /// Those since the last review, and the cause of their first failure.
    tally: Tally,
    cause: Option<String>,
    /// The cause of the present outage that was logged last, and when.
    logged: Option<(String, Moment)>,
}

impl OriginHealth {
    /// Counts a request, with the cause if it has failed.
    pub(crate) fn note_outcome(&self, id: &str, failure: Option<String>) {
        let mut record = self.record.lock();
        let Outcomes { tally, cause, .. } = record.outcomes_of(id);
        tally.requests += 1;
        tally.failed += u64::from(failure.is_some());
        tally.ends_well = failure.is_none();
        *cause = cause.take().or(failure);
    }
}

impl HealthTable {
    /// Judges all origins. This is to be called once in each [`flow::health::REVIEW`].
    pub fn review(&self, now: Moment, state: &State, journal: &dyn Journal) {
        let all = self.by_address.lock().clone();
        for (address, health) in &all {
            let (site, _, _, tls, _) = address;
            let origins = state.distribution(site).into_iter().flat_map(|it| &it.origins);
            let named = origins.filter(|it| address_of(site, it, *tls) == *address);
            let changes = health.record.lock().review(now, named.map(|it| &*it.id));
            for (origin, (change, cause)) in changes {
                journal.outage_changed(&OutageChange { site, origin: &origin, change, cause });
            }
        }
    }

    /// The origins that fail, also those of rollouts, functions and followed redirects.
    pub fn outages(&self, now: Moment) -> Vec<Outage> {
        let mut all = Vec::new();
        for ((site, ..), health) in &*self.by_address.lock() {
            let Record { outcomes, checks, breaker, .. } = &*health.record.lock();
            all.extend(outcomes.iter().filter(|it| it.health.is_failing()).map(|it| Outage {
                site: site.clone(),
                origin: it.id.clone(),
                problem_since: it.health.failing_since(now),
                fault: checks.own_fault(now).or(breaker.trip()),
            }));
        }
        all
    }
}

/// What is to be logged, with the cause.
type News = (Option<Change>, String);

impl Record {
    fn outcomes_of(&mut self, id: &str) -> &mut Outcomes {
        let at = self.outcomes.iter().position(|it| it.id == id).unwrap_or_else(|| {
            self.outcomes.push(Outcomes { id: id.to_owned(), ..Outcomes::default() });
            self.outcomes.len() - 1
        });
        &mut self.outcomes[at]
    }

    /// `named` are the ids under which the site names this server now.
    fn review<'a>(
        &mut self,
        now: Moment,
        named: impl Iterator<Item = &'a str> + Clone,
    ) -> Vec<(String, News)> {
        named.clone().for_each(|id| self.outcomes_of(id).is_configured = true);
        self.outcomes.retain(|it| match it.is_configured {
            true => named.clone().any(|id| id == it.id),
            false => it.tally.requests > 0 || it.idle_reviews < IDLE_REVIEWS_MAX,
        });
        // Viewers still get the responses of a slow origin.
        let avoided = self.checks.own_fault(now).or(match self.breaker.admission(now) {
            Admission::Avoid(fault) if fault != Fault::Slow => Some(fault),
            Admission::Avoid(_) | Admission::Go | Admission::Probe | Admission::Spare => None,
        });
        let news = |it: &mut Outcomes| {
            it.review(now, avoided.filter(|_| it.is_configured)).map(|news| (it.id.clone(), news))
        };
        self.outcomes.iter_mut().filter_map(news).collect()
    }
}

impl Outcomes {
    fn review(&mut self, now: Moment, avoided: Option<Fault>) -> Option<News> {
        let Outcomes { health, tally, cause, logged, idle_reviews, .. } = self;
        *idle_reviews = if tally.requests > 0 { 0 } else { idle_reviews.saturating_add(1) };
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

#[cfg(test)]
mod tests {
    use super::*;

    fn failing(health: &OriginHealth, second: u64, named: &[&'static str]) -> Vec<String> {
        let mut record = health.record.lock();
        record.review(Moment::at(Duration::from_secs(second)), named.iter().copied());
        record.outcomes.iter().filter(|it| it.health.is_failing()).map(|it| it.id.clone()).collect()
    }

    #[test]
    fn an_outage_is_that_of_one_id_and_ends_when_the_site_names_another_server() {
        let health = OriginHealth::default();
        health.note_outcome("web", None);
        health.note_outcome("api", Some("503".into()));
        assert_eq!(failing(&health, 1, &["web", "api"]), ["api"]);
        assert!(failing(&health, 2, &["web"]).is_empty());
    }

    #[test]
    fn a_server_that_no_site_names_is_forgotten_without_requests() {
        let health = OriginHealth::default();
        health.note_outcome("web", Some("503".into()));
        let mut reviews = (1..).map(|second| failing(&health, second, &[]));
        assert_eq!(reviews.position(|it| it.is_empty()), Some(IDLE_REVIEWS_MAX as usize + 1));
    }
}
