//! A day of traffic in steps, in all and for each distribution.
//!
//! Only steps with traffic take memory: up to 33 kB for a distribution, and under 32 MiB for all.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::DistributionName;
use wire::timeline::{RESOLUTIONS, Resolution, Step, Steps};

use crate::sums::{DISTRIBUTIONS_MAX, SiteSums};

const DAY_SECONDS: u64 = 24 * 3_600;

#[derive(Default)]
pub(super) struct Timeline {
    all: Series,
    distributions: BTreeMap<DistributionName, Series>,
    /// When a request was last left out of `distributions` for lack of room.
    overflowed_at: Option<u64>,
}

#[derive(Default)]
struct Series {
    /// The finest step that is being counted. It is not in `closed` yet, so that a round changes
    /// one step, and not one of each resolution.
    open: Option<Step>,
    /// For each of [`RESOLUTIONS`], oldest first.
    closed: [VecDeque<Step>; RESOLUTIONS.len()],
}

impl Timeline {
    /// Counts the requests of viewers and to origins that ended at `now`, in seconds since 1970.
    pub(super) fn add(&mut self, site: &SiteSums, now: u64) {
        if site.counts.requests + site.counts.fetches == 0 {
            return;
        }
        let step = step_of(site);
        self.all.step_at(now).add(&step);
        let Some(name) = &site.name else { return };
        if let Some(series) = self.distributions.get_mut(name) {
            series.step_at(now).add(&step);
        } else if self.distributions.len() < DISTRIBUTIONS_MAX {
            let series = self.distributions.entry(name.clone()).or_default();
            series.step_at(now).add(&step);
        } else {
            self.overflowed_at = Some(now);
        }
    }

    /// Makes room by dropping the distributions without a request for a day.
    pub(super) fn expire(&mut self, now: u64) {
        let is_recent = |time: u64| time + DAY_SECONDS > now;
        self.distributions.retain(|_, series| series.open.is_some_and(|it| is_recent(it.began)));
        self.overflowed_at = self.overflowed_at.filter(|time| is_recent(*time));
    }

    /// The steps of this length, of some distributions or of all.
    pub(super) fn steps(&self, seconds: u32, names: Option<&BTreeSet<DistributionName>>) -> Steps {
        let Some(at) = RESOLUTIONS.iter().position(|it| it.seconds == seconds) else {
            return Steps::default();
        };
        let series: Vec<&Series> = match names {
            None => vec![&self.all],
            Some(names) => names.iter().filter_map(|name| self.distributions.get(name)).collect(),
        };
        let mut sums = BTreeMap::new();
        for step in series.iter().flat_map(|it| it.closed[at].iter().chain(&it.open)) {
            let began = RESOLUTIONS[at].step_of(step.began);
            sums.entry(began).or_insert(Step { began, ..Step::default() }).add(step);
        }
        let is_missing = names.is_some_and(|names| names.len() > series.len());
        let newest = sums.into_values().rev().take(RESOLUTIONS[at].steps as usize + 1);
        Steps {
            steps: newest.rev().collect(),
            is_partial: is_missing && self.overflowed_at.is_some(),
        }
    }
}

impl Series {
    /// The open step. If the clock was set back, that is still the latest one.
    fn step_at(&mut self, now: u64) -> &mut Step {
        let began = RESOLUTIONS[0].step_of(now);
        if let Some(done) = self.open.take_if(|open| open.began < began) {
            for (steps, resolution) in self.closed.iter_mut().zip(RESOLUTIONS) {
                append(steps, resolution, &done);
            }
        }
        self.open.get_or_insert_with(|| Step { began, ..Step::default() })
    }
}

fn append(steps: &mut VecDeque<Step>, resolution: Resolution, step: &Step) {
    let began = resolution.step_of(step.began);
    if let Some(last) = steps.back_mut().filter(|last| last.began == began) {
        return last.add(step);
    }
    if steps.len() == resolution.steps as usize {
        steps.pop_front();
    }
    // Doubling the capacity would exceed the memory bound.
    steps.reserve_exact(1);
    steps.push_back(Step { began, ..*step });
}

fn step_of(SiteSums { counts, totals, .. }: &SiteSums) -> Step {
    Step {
        began: 0,
        outcomes: totals.outcomes.map(|count| count as u32),
        statuses: totals.statuses.map(|count| count as u32),
        latency: totals.latency.map(|count| count as u32),
        origin_requests: counts.fetches as u32,
        bytes: totals.bytes,
    }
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
    fn every_resolution_counts_each_request_once() {
        let mut timeline = Timeline::default();
        for second in 0..200 {
            timeline.add(&request("shop", 200, false), NOON + second);
            timeline.add(&request("blog", 404, true), NOON + second);
        }
        for (seconds, len) in [(5, 40), (60, 4), (900, 1)] {
            let sum = |names: Option<&BTreeSet<_>>| {
                let (steps, mut sum) = (timeline.steps(seconds, names).steps, Step::default());
                assert_eq!(steps.len(), len);
                steps.iter().for_each(|step| sum.add(step));
                (sum.statuses, sum.origin_requests)
            };
            assert_eq!(sum(None), ([0, 200, 0, 200, 0], 200));
            assert_eq!(sum(Some(&only("shop"))), ([0, 200, 0, 0, 0], 0));
        }
    }

    #[test]
    fn two_busy_days_keep_one_day_within_the_memory_bound() {
        let mut timeline = Timeline::default();
        for second in (0..2 * DAY_SECONDS).step_by(5) {
            timeline.add(&request("shop", 200, false), NOON + second);
        }
        let day = timeline.steps(900, None).steps;
        assert_eq!((day.len(), day[0].began), (96, NOON + DAY_SECONDS));
        assert!(day.iter().all(|step| step.statuses[1] == 180));
        let steps: usize = timeline.all.closed.iter().map(VecDeque::capacity).sum();
        let bytes = size_of::<Series>() + steps * size_of::<Step>();
        assert!(bytes * (DISTRIBUTIONS_MAX + 1) < 32 << 20, "{bytes} for each");
    }

    #[test]
    fn distribution_above_the_limit_is_partial_until_idle_ones_expire() {
        let mut timeline = Timeline::default();
        for number in 0..DISTRIBUTIONS_MAX {
            timeline.add(&request(&format!("s{number}"), 200, false), NOON);
        }
        assert!(!timeline.steps(5, Some(&only("late"))).is_partial);
        timeline.add(&request("late", 500, false), NOON);
        assert!(timeline.steps(5, Some(&only("late"))).is_partial);
        assert_eq!(timeline.steps(5, None).steps[0].statuses[4], 1);
        timeline.expire(NOON + DAY_SECONDS);
        timeline.add(&request("late", 500, false), NOON + DAY_SECONDS);
        let late = timeline.steps(5, Some(&only("late")));
        assert_eq!((late.steps.len(), late.is_partial), (1, false));
    }
}
