//! The last five minutes of traffic in steps, in all and for each distribution. Longer steps are in
//! the history.
//!
//! Only steps with traffic take memory: up to 21 kB for a distribution.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::DistributionName;
use wire::history::Totals;
use wire::timeline::{STEP_SECONDS, STEPS, Steps};

use crate::sums::{DISTRIBUTIONS_MAX, SiteSums};

const KEPT_SECONDS: u64 = STEP_SECONDS as u64 * STEPS as u64;

/// Steps with their start, oldest first.
type Series = VecDeque<(u64, Totals)>;

#[derive(Default)]
pub(super) struct Timeline {
    all: Series,
    distributions: BTreeMap<DistributionName, Series>,
    /// When a request was last left out of `distributions` for lack of room.
    overflowed_at: Option<u64>,
}

impl Timeline {
    /// Counts the requests of viewers and to origins that ended at `now`, in seconds since 1970.
    pub(super) fn add(&mut self, site: &SiteSums, now: u64) {
        if site.counts.requests + site.counts.fetches == 0 {
            return;
        }
        let totals = Totals { origin_requests: site.counts.fetches, ..site.totals };
        add(&mut self.all, now, totals);
        let Some(name) = &site.name else { return };
        if self.distributions.len() < DISTRIBUTIONS_MAX || self.distributions.contains_key(name) {
            add(self.distributions.entry(name.clone()).or_default(), now, totals);
        } else {
            self.overflowed_at = Some(now);
        }
    }

    /// Makes room by dropping the distributions without a recent request.
    pub(super) fn expire(&mut self, now: u64) {
        let is_recent = |time: u64| time + KEPT_SECONDS > now;
        self.distributions.retain(|_, series| series.back().is_some_and(|it| is_recent(it.0)));
        self.overflowed_at = self.overflowed_at.filter(|time| is_recent(*time));
    }

    /// The steps of some distributions, or of all.
    pub(super) fn steps(&self, names: Option<&BTreeSet<DistributionName>>) -> Steps {
        let series: Vec<&Series> = match names {
            None => vec![&self.all],
            Some(names) => names.iter().filter_map(|name| self.distributions.get(name)).collect(),
        };
        let is_missing = names.is_some_and(|names| names.len() > series.len());
        let mut steps = BTreeMap::<_, Totals>::new();
        for (began, totals) in series.into_iter().flatten() {
            steps.entry(*began).or_default().add(*totals);
        }
        Steps { steps, is_partial: is_missing && self.overflowed_at.is_some() }
    }
}

/// If the clock was set back, the latest step goes on.
fn add(series: &mut Series, now: u64, totals: Totals) {
    let began = now - now % u64::from(STEP_SECONDS);
    if let Some((_, last)) = series.back_mut().filter(|(last, _)| *last >= began) {
        return last.add(totals);
    }
    series.retain(|(time, _)| time + KEPT_SECONDS >= began);
    series.push_back((began, totals));
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http::{Method, StatusCode};
    use model::{Moment, Tier, Viewer};
    use ports::Account;
    use ports::account::Source;

    use super::*;
    use crate::Sums;

    const NOON: u64 = 1_800_000_000;

    fn request(site: &str, status: u16, is_fetch: bool) -> Box<SiteSums> {
        let account = Account {
            source: if is_fetch { Source::Origin } else { Source::Here },
            viewer: Some(Viewer::at([192, 0, 2, 1].into())),
            distribution: Some(site.parse().unwrap()),
            status: StatusCode::from_u16(status).unwrap(),
            ..Account::open(Moment::START, Tier::Edge, Method::GET)
        };
        Sums::of([(account, Duration::ZERO)]).sites.remove(0)
    }

    fn only(site: &str) -> BTreeSet<DistributionName> {
        [site.parse().unwrap()].into()
    }

    #[test]
    fn each_request_counts_once() {
        let mut timeline = Timeline::default();
        for second in 0..200 {
            timeline.add(&request("shop", 200, false), NOON + second);
            timeline.add(&request("blog", 404, true), NOON + second);
        }
        let sum = |names: Option<&BTreeSet<_>>| {
            let steps = timeline.steps(names).steps;
            let mut sum = Totals::default();
            assert_eq!(steps.len(), 40);
            steps.into_values().for_each(|step| sum.add(step));
            (sum.statuses, sum.origin_requests)
        };
        assert_eq!(sum(None), ([0, 200, 0, 200, 0], 200));
        assert_eq!(sum(Some(&only("shop"))), ([0, 200, 0, 0, 0], 0));
    }

    #[test]
    fn busy_hour_keeps_five_minutes_within_the_memory_bound() {
        let mut timeline = Timeline::default();
        for second in 0..3_600 {
            timeline.add(&request("shop", 200, false), NOON + second);
        }
        assert!(timeline.steps(None).steps.into_keys().eq((NOON + 3_295..NOON + 3_600).step_by(5)));
        let bytes = timeline.all.capacity() * size_of::<(u64, Totals)>();
        assert!(bytes < 21_000, "{bytes} for each");
    }

    #[test]
    fn distribution_above_the_limit_is_partial_until_idle_ones_expire() {
        let mut timeline = Timeline::default();
        for number in 0..DISTRIBUTIONS_MAX {
            timeline.add(&request(&format!("s{number}"), 200, false), NOON);
        }
        assert!(!timeline.steps(Some(&only("late"))).is_partial);
        timeline.add(&request("late", 500, false), NOON);
        assert!(timeline.steps(Some(&only("late"))).is_partial);
        assert_eq!(timeline.steps(None).steps[&NOON].statuses[4], 1);
        timeline.expire(NOON + KEPT_SECONDS);
        timeline.add(&request("late", 500, false), NOON + KEPT_SECONDS);
        let late = timeline.steps(Some(&only("late")));
        assert_eq!((late.steps.len(), late.is_partial), (1, false));
    }
}
