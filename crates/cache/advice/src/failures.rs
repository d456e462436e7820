//! Finds out what viewers and the origin would have been spared while it failed.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use model::evidence::{Obstacle, Outcome};

use crate::trace::Request;

/// For how long an old response is better than an error.
pub(crate) const STALE: Duration = Duration::from_secs(60 * 60);
/// For how long an error is remembered.
pub(crate) const REMEMBERED: Duration = Duration::from_secs(10);
/// One request in so many must fail.
const ONE_IN: usize = 100;
/// Failures without which nothing is concluded.
const FAILURES_MIN: usize = 30;

/// The same response from two nodes is as old on both, but for some milliseconds.
const SAME_FETCH_MS: u64 = 100;

/// What happened while the origin failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Failures {
    /// Requests that failed.
    pub(crate) all: usize,
    /// Those for which the node had an older response a while before.
    pub(crate) avoidable: usize,
    /// Those that came right after the same error for the same URL.
    pub(crate) repeated: usize,
    /// The most frequent status.
    pub(crate) status: u16,
    /// Responses that the origin has sent.
    pub(crate) sent: usize,
    /// Those that another node had already, and that were still fresh there.
    pub(crate) sent_again: usize,
}

impl Failures {
    /// All requests that the origin got.
    pub(crate) fn asked(&self) -> usize {
        self.all + self.sent
    }
}

/// What is known of the responses for each key.
#[derive(Default)]
struct Keys {
    /// When each node had a good one.
    good: HashMap<(usize, u64), u64>,
    /// When the mesh had an error.
    bad: HashMap<u64, u64>,
    /// When the origin sent one that was not there yet.
    sent: HashMap<u64, u64>,
}

/// What happened to `requests`, if enough failed.
pub(crate) fn failures(requests: &[&Request], key: impl Fn(&Request) -> u64) -> Option<Failures> {
    let (mut found, mut keys) = (Failures::default(), Keys::default());
    let mut statuses = BTreeMap::<u16, usize>::new();
    for request in requests {
        match request.seen.outcome {
            Outcome::Failure(status) => {
                *statuses.entry(status).or_default() += 1;
                keys.fail(key(request), request, &mut found);
            }
            Outcome::Hit | Outcome::Miss => keys.succeed(key(request), request, &mut found),
        }
    }
    found.status = statuses.into_iter().max_by_key(|(_, count)| *count)?.0;
    (found.all >= FAILURES_MIN && found.all * ONE_IN >= requests.len()).then_some(found)
}

fn is_within(then: Option<&u64>, now: u64, time: Duration) -> bool {
    then.is_some_and(|then| u128::from(now.saturating_sub(*then)) <= time.as_millis())
}

impl Keys {
    fn fail(&mut self, key: u64, request: &Request, found: &mut Failures) {
        let now = request.seen.at_ms;
        let is_repeated = is_within(self.bad.get(&key), now, REMEMBERED);
        found.all += 1;
        found.avoidable += usize::from(is_within(self.good.get(&(request.node, key)), now, STALE));
        found.repeated += usize::from(is_repeated);
        if !is_repeated {
            self.bad.insert(key, now);
        }
    }

    fn succeed(&mut self, key: u64, request: &Request, found: &mut Failures) {
        let life = request.seen.shelf_life;
        if life.obstacle == Some(Obstacle::Other) {
            return;
        }
        self.good.insert((request.node, key), request.seen.at_ms);
        let Some((made_at, _)) = request.fetched() else { return };
        let before = self.sent.get(&key).map(|before| made_at.abs_diff(*before));
        if before.is_some_and(|time| time < SAME_FETCH_MS) {
            return;
        }
        found.sent += 1;
        match before.is_some_and(|time| time < life.fresh_ms.into()) {
            true => found.sent_again += 1,
            false => drop(self.sent.insert(key, made_at)),
        }
    }
}

#[cfg(test)]
mod tests {
    use model::evidence::{Counts, Sample, ShelfLife};

    use super::*;

    /// A request for one URL in this second at this node.
    fn request(second: u64, node: usize, outcome: Outcome) -> Request {
        let shelf_life = ShelfLife { fresh_ms: 10_000, is_stated: true, ..ShelfLife::default() };
        let seen = Sample {
            at_ms: second * 1_000,
            number: 0,
            before: Counts::default(),
            stem: 1,
            area: 0,
            values: Box::default(),
            viewer: 0,
            outcome,
            repeated: 0,
            content: Some(7),
            bytes: 1,
            age_ms: 0,
            shelf_life,
        };
        Request { node, weight: 1.0, bytes: 1, seen }
    }

    #[test]
    fn it_is_known_what_would_have_helped_while_the_origin_failed() {
        let good = [(1, 0), (2, 1), (3, 2), (12, 0)];
        let good = good.map(|(second, node)| request(second, node, Outcome::Miss));
        let bad = (0..40).map(|at| request(20 + at, at as usize % 4, Outcome::Failure(503)));
        let all: Vec<Request> = good.into_iter().chain(bad).collect();
        let all: Vec<&Request> = all.iter().collect();
        let found = failures(&all, |_| 1).unwrap();
        // The fourth node had nothing; an error is remembered ten seconds, so four were needed.
        let expected =
            Failures { all: 40, avoidable: 30, repeated: 36, status: 503, sent: 4, sent_again: 2 };
        assert_eq!(found, expected);
        assert_eq!(failures(&all[..33], |_| 1), None, "too few failed");
    }
}
