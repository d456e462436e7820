//! Health: decides when an origin has begun to fail, and when it works again.
//!
//! The caller counts requests and failures, and has them reviewed once a second. So there is one
//! change at the beginning of an outage and one at its end, however many requests fail. An origin
//! that few people ask is failing after its first failure; one that many ask, when at least a
//! quarter of its recent requests have failed. A single broken page of a busy site does not count.
//! An origin that its breaker or its health checks keep requests from fails in any case.

use std::time::Duration;

use model::Moment;

/// How often the counts should be reviewed.
pub const REVIEW: Duration = Duration::from_secs(1);
/// How long an origin must work again before an outage counts as over. Several short ones in a row
/// are one outage.
pub const SETTLED: Duration = Duration::from_secs(5);
/// Longer than the pauses in which an origin that fails is tried again.
const LATELY: Duration = Duration::from_secs(30);
/// An origin fails if at least one of this many requests fails.
const ONE_IN: f64 = 4.0;
/// The failures from which an outage is a problem: more than the attempts of one request.
const FAILED_MIN: u64 = 4;
/// The weight of a count after one more review. Half of it is forgotten after three.
const FADING: f64 = 0.8;

/// The requests to one origin since the last review.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of requests.
    pub requests: u64,
    /// The number of those that failed: no response, or a status from 500 to 599.
    pub failed: u64,
    /// Whether the last one succeeded.
    pub ends_well: bool,
    /// Whether its breaker or its health checks keep requests from it now.
    pub is_avoided: bool,
}

/// The health of one origin, as one node sees it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Health {
    recent_requests: f64,
    recent_failed: f64,
    outage: Option<Outage>,
}

/// A time during which an origin fails.
#[derive(Clone, Copy, Debug)]
struct Outage {
    began: Moment,
    requests: u64,
    failed: u64,
    was_avoided: bool,
    /// The last review with a failure.
    last_failed: Moment,
    /// Since when it has worked again.
    works_since: Option<Moment>,
}

/// What a review has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The origin has begun to fail.
    Fails {
        /// The number of requests since the last review.
        requests: u64,
        /// The number of those that failed.
        failed: u64,
    },
    /// The origin works again.
    Works {
        /// The number of requests since the outage began.
        requests: u64,
        /// The number of those that failed.
        failed: u64,
        /// From its beginning until the first request that succeeded.
        lasted: Duration,
    },
}

impl Health {
    /// Whether the origin fails.
    pub fn is_failing(&self) -> bool {
        self.outage.is_some()
    }

    /// Since when it fails, if enough requests have failed to tell an operator, and one of them
    /// lately. Where nobody asks, nobody knows.
    pub fn failing_since(&self, now: Moment) -> Option<Moment> {
        let outage = self.outage.filter(|it| {
            let are_many =
                it.failed >= FAILED_MIN && it.failed as f64 * ONE_IN >= it.requests as f64;
            (are_many || it.was_avoided) && now.since(it.last_failed) < LATELY
        });
        outage.map(|outage| outage.began)
    }

    /// Takes the counts since the last review.
    pub fn review(&mut self, now: Moment, tally: Tally) -> Option<Change> {
        let Tally { requests, failed, ends_well, is_avoided } = tally;
        self.recent_requests = self.recent_requests * FADING + requests as f64;
        self.recent_failed = self.recent_failed * FADING + failed as f64;
        let works_since = (ends_well && !is_avoided).then_some(now);
        let Some(outage) = &mut self.outage else {
            let fails =
                is_avoided || failed > 0 && self.recent_failed * ONE_IN >= self.recent_requests;
            let outage = Outage {
                began: now,
                requests,
                failed,
                was_avoided: is_avoided,
                last_failed: now,
                works_since,
            };
            self.outage = fails.then_some(outage);
            return fails.then_some(Change::Fails { requests, failed });
        };
        outage.requests += requests;
        outage.failed += failed;
        outage.was_avoided |= is_avoided;
        if is_avoided || failed > 0 {
            outage.last_failed = now;
        }
        if is_avoided || failed > 0 && failed as f64 * ONE_IN >= requests as f64 {
            outage.works_since = works_since;
        } else {
            outage.works_since = outage.works_since.or(works_since);
        }
        let works_since = outage.works_since.filter(|since| now.since(*since) >= SETTLED)?;
        let Outage { began, requests, failed, .. } = *outage;
        *self = Health::default();
        Some(Change::Works { requests, failed, lasted: works_since.since(began) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The changes, with the second of the review that found each.
    fn changes(seconds: impl IntoIterator<Item = (u64, u64)>) -> Vec<(u64, Change)> {
        let mut health = Health::default();
        let reviews = (0..).zip(seconds).filter_map(|(second, (requests, failed))| {
            let now = Moment::at(Duration::from_secs(second));
            let ends_well = requests > failed;
            Some((
                second,
                health.review(now, Tally { requests, failed, ends_well, is_avoided: false })?,
            ))
        });
        reviews.collect()
    }

    fn fails(requests: u64, failed: u64) -> Change {
        Change::Fails { requests, failed }
    }

    fn works(requests: u64, failed: u64, seconds: u64) -> Change {
        Change::Works { requests, failed, lasted: Duration::from_secs(seconds) }
    }

    #[test]
    fn an_outage_is_two_changes_however_many_requests_fail() {
        let outage = [(100, 0); 9].into_iter().chain([(100, 100); 60]).chain([(100, 0); 60]);
        assert_eq!(changes(outage), [(10, fails(100, 100)), (74, works(6_500, 5_900, 59))]);
    }

    #[test]
    fn attempts_of_one_request_are_no_problem_for_an_operator() {
        let mut health = Health::default();
        let shown = (0..5).map(|second| {
            let now = Moment::at(Duration::from_secs(second));
            health.review(now, Tally { requests: 1, failed: 1, ..Tally::default() });
            health.failing_since(now).is_some()
        });
        assert!(shown.eq([false, false, false, true, true]));
    }

    #[test]
    fn avoided_origin_fails_however_many_requests_work() {
        let mut health = Health::default();
        let shown = (0..20).filter(|second| {
            let now = Moment::at(Duration::from_secs(*second));
            let is_avoided = (2..10).contains(second);
            health.review(now, Tally { requests: 100, failed: 0, ends_well: true, is_avoided });
            health.failing_since(now).is_some()
        });
        assert!(shown.eq(2..15));
    }

    #[test]
    fn one_failure_is_enough_where_nobody_else_asks() {
        let quiet = [(0, 0), (1, 1), (0, 0), (0, 0), (1, 0)].into_iter().chain([(0, 0); 9]);
        assert_eq!(changes(quiet), [(1, fails(1, 1)), (9, works(2, 1, 3))]);
    }

    #[test]
    fn a_success_after_the_failure_counts_within_the_same_second() {
        let quiet = [(2, 1)].into_iter().chain([(0, 0); 9]);
        assert_eq!(changes(quiet), [(0, fails(2, 1)), (5, works(2, 1, 0))]);
    }

    #[test]
    fn an_origin_that_fails_half_of_the_time_fails_all_the_time() {
        assert_eq!(changes([(10, 5); 99]), [(0, fails(10, 5))]);
    }

    #[test]
    fn an_origin_that_nobody_asks_again_still_fails() {
        assert_eq!(changes([(1, 1)].into_iter().chain([(0, 0); 999])), [(0, fails(1, 1))]);
    }

    #[test]
    fn short_outages_in_a_row_are_one() {
        let flapping = (0..20).map(|second| if second % 4 == 0 { (9, 9) } else { (9, 0) });
        let all = changes(flapping.chain([(9, 0); 9]));
        assert_eq!(all, [(0, fails(9, 9)), (22, works(23 * 9, 5 * 9, 17))]);
    }

    #[test]
    fn a_broken_page_of_a_busy_site_is_no_outage() {
        assert_eq!(changes([(50, 5); 99]), []);
        let after_an_outage = [(50, 50); 9].into_iter().chain([(50, 5); 99]);
        assert_eq!(changes(after_an_outage).len(), 2);
    }
}
