//! Whether a candidate is clearly worse than the current version, by what edges have counted for
//! both in the same time.
//!
//! Clearly worse means by a margin that matters, and by more than chance explains.

use std::collections::BTreeMap;

use model::DistributionName;
use model::rollout::{Comparison, Counts, Plan, Signal};

/// Standard deviations by which two rates must differ. It is high, since the test is repeated
/// every second.
const Z_MIN: f64 = 4.0;
/// The share of bad requests must grow by this factor, or that of the others shrink by it.
const FACTOR_MIN: f64 = 1.5;
/// Bad requests of the candidate, and requests of the current version, below which nothing is said.
const EVENTS_MIN: u64 = 5;
/// By how much the share of errors must differ.
const ERRORS_MARGIN: f64 = 0.02;
/// The same for incomplete requests, and for those that still wait.
const INCOMPLETE_MARGIN: f64 = 0.05;
/// A size is unusual if it differs from the median by more than compression explains.
const SIZE_FACTOR: u64 = 16;
/// Probes that it takes to blame the candidate for failed reads.
const PROBES_MIN: u64 = 3;
/// No time to the first byte below this counts as slow.
const SLOW_MS_MIN: u64 = 256;

/// What the counts of a stage say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The candidate is worse, for this reason.
    Worse(String),
    /// Nothing can be said yet, for this reason.
    Undecided(String),
    /// It is as good as the current version.
    Good,
}

/// So many of so many requests.
#[derive(Clone, Copy)]
struct Rate(u64, u64);

/// Judges the counts of each distribution of a rollout.
pub fn judge(plan: &Plan, counts: &BTreeMap<DistributionName, Comparison>) -> Verdict {
    let mut all = Comparison::default();
    for (name, comparison) in counts {
        let mut signals = Signal::ALL.into_iter().filter(|it| !plan.tolerated.contains(it));
        if let Some(reason) = signals.find_map(|signal| worse(signal, comparison)) {
            return Verdict::Worse(format!("{name}: {reason}"));
        }
        all.add(comparison);
    }
    for (name, comparison) in counts {
        if let Some(reason) = unexplained(plan, comparison) {
            return Verdict::Undecided(format!("{name}: {reason}"));
        }
    }
    let (candidate, current) = (all.candidate.answered(), all.current.answered());
    match candidate.min(current) < u64::from(plan.requests_min) {
        true => Verdict::Undecided(format!(
            "too little traffic: the candidate has answered {candidate} requests and the current \
             version {current}, of {} that each needs",
            plan.requests_min
        )),
        false => Verdict::Good,
    }
}

/// What keeps a candidate in its stage, although it may not be to blame.
fn unexplained(plan: &Plan, comparison: &Comparison) -> Option<String> {
    let exceeds = |signal, margin, rate: fn(&Counts) -> Rate| {
        !plan.tolerated.contains(&signal)
            && rate(&comparison.candidate).clearly_exceeds(rate(&comparison.current), margin)
    };
    let waiting =
        |it: &Counts| Rate(it.endings.waiting, it.requests.saturating_add(it.endings.waiting));
    let incomplete = |it: &Counts| Rate(it.endings.incomplete, it.endings.ended);
    let what = if exceeds(Signal::Errors, ERRORS_MARGIN, |it| Rate(it.errors, it.requests)) {
        "errors"
    } else if exceeds(Signal::Incomplete, INCOMPLETE_MARGIN, incomplete) {
        "incomplete requests"
    } else {
        let hangs = exceeds(Signal::Incomplete, INCOMPLETE_MARGIN, waiting);
        return hangs.then(|| "more requests wait for a response under the candidate".to_owned());
    };
    Some(format!(
        "the candidate has more {what}, but the current version's origin is not known to work for \
         those URLs"
    ))
}

fn worse(signal: Signal, comparison: &Comparison) -> Option<String> {
    let Comparison { current: old, candidate: new, probes, probe_failures } = *comparison;
    // A warm cache hides an outage of the origin, and the candidate's may be cold.
    let is_own = probes >= PROBES_MIN && probe_failures < probes.div_ceil(4);
    let (what, margin, candidate, current) = match signal {
        Signal::FunctionFailures => {
            let [new, old] = [new, old].map(|it| Rate(it.function_failures, it.requests));
            ("function failures".to_owned(), 0.01, new, old)
        }
        Signal::Errors => {
            let errors = new.errors.saturating_sub(if is_own { 0 } else { new.read_errors });
            let current = Rate(old.errors, old.requests.saturating_add(probes));
            ("errors (5xx)".to_owned(), ERRORS_MARGIN, Rate(errors, new.requests), current)
        }
        Signal::Incomplete => {
            let [new, old] = [new.endings, old.endings];
            let own = new.incomplete.saturating_sub(if is_own { 0 } else { new.incomplete_reads });
            let what = "incomplete requests (broken off, or given up by the viewer)".to_owned();
            (what, INCOMPLETE_MARGIN, Rate(own, new.ended), Rate(old.incomplete, old.ended))
        }
        Signal::Redirects => {
            let [new, old] = [new, old].map(|it| Rate(it.endings.redirects, it.endings.ended));
            ("redirects (3xx)".to_owned(), 0.05, new, old)
        }
        Signal::Bytes => {
            let median = old.endings.median_bytes()?;
            let [new, old] = [new.endings, old.endings]
                .map(|it| Rate(it.far_from(median, SIZE_FACTOR), it.sized()));
            (format!("bytes (sizes far from the current median of up to {median})"), 0.4, new, old)
        }
        Signal::Refusals => {
            let [new, old] = [new, old].map(|it| Rate(it.refusals, it.requests));
            ("refusals (4xx)".to_owned(), 0.05, new, old)
        }
        Signal::OriginLoad => {
            let [new, old] = [new, old].map(|it| Rate(it.warm_misses, it.warm));
            ("origin load (misses and passes, after the cold start)".to_owned(), 0.15, new, old)
        }
        Signal::Latency => {
            let slow = SLOW_MS_MIN.max(2 * old.p95_ms()?);
            let [new, old] = [new, old].map(|it| Rate(it.slower_than(slow), it.slower_than(0)));
            (format!("latency (first byte after more than {slow} ms)"), 0.10, new, old)
        }
    };
    candidate.clearly_exceeds(current, margin).then(|| {
        let (new, old) = (100.0 * candidate.share(), 100.0 * current.share());
        format!("{what} in {new:.1} % of {} requests, against {old:.1} % now", candidate.1)
    })
}

impl Rate {
    fn share(self) -> f64 {
        self.0 as f64 / self.1.max(1) as f64
    }

    /// A z-test of two proportions.
    fn clearly_exceeds(self, other: Rate, margin: f64) -> bool {
        let pooled = Rate(self.0.saturating_add(other.0), self.1.saturating_add(other.1)).share();
        let variance = pooled * (1.0 - pooled) * (1.0 / self.1 as f64 + 1.0 / other.1 as f64);
        self.0.min(other.1) >= EVENTS_MIN
            && (self.share() >= FACTOR_MIN * other.share()
                || FACTOR_MIN * (1.0 - self.share()) <= 1.0 - other.share())
            && self.share() - other.share() >= margin.max(Z_MIN * variance.sqrt())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::rollout::Stage;

    use super::*;

    fn healthy() -> Comparison {
        let mut counts = Counts {
            requests: 1_000,
            refusals: 20,
            warm: 800,
            warm_misses: 80,
            ..Counts::default()
        };
        (0..800).for_each(|_| counts.add_latency(Duration::from_millis(3)));
        counts.endings.ended = 1_000;
        (0..900).for_each(|_| counts.endings.add_size(50_000));
        Comparison { current: counts, candidate: counts, ..Comparison::default() }
    }

    fn verdict(tolerated: &[Signal], change: impl FnOnce(&mut Comparison)) -> Verdict {
        let (stages, tolerated) = (vec![Stage::Viewers(5)], tolerated.iter().copied().collect());
        let plan =
            Plan { stages, stage_seconds: 1, requests_min: 100, tolerated, is_manual: false };
        let mut comparison = healthy();
        change(&mut comparison);
        judge(&plan, &[("shop".parse().unwrap(), comparison)].into())
    }

    #[test]
    fn each_signal_rolls_back_unless_it_is_tolerated() {
        let changes: [fn(&mut Counts); 8] = [
            |it| it.function_failures = 40,
            |it| it.errors = 40,
            |it| it.endings.incomplete = 100,
            |it| it.refusals = 100,
            |it| it.endings.redirects = 100,
            |it| (0..900).for_each(|_| it.endings.add_size(500)),
            |it| it.warm_misses = 400,
            |it| (0..200).for_each(|_| it.add_latency(Duration::from_millis(300))),
        ];
        for (signal, change) in Signal::ALL.into_iter().zip(changes) {
            let found = verdict(&[], |it| change(&mut it.candidate));
            assert!(matches!(found, Verdict::Worse(_)), "{signal:?}: {found:?}");
            assert_eq!(verdict(&[signal], |it| change(&mut it.candidate)), Verdict::Good);
        }
    }

    #[test]
    fn small_differences_and_few_requests_prove_nothing() {
        assert_eq!(verdict(&[], |it| it.candidate.errors = 15), Verdict::Good);
        let few = verdict(&[], |it| {
            it.candidate = Counts { requests: 4, errors: 4, ..Counts::default() };
        });
        assert!(matches!(few, Verdict::Undecided(_)), "{few:?}");
    }

    #[test]
    fn failed_reads_count_only_if_they_succeed_under_the_current_version() {
        let with = |probe_failures| {
            verdict(&[], |it| {
                (it.candidate.errors, it.candidate.read_errors) = (1_000, 1_000);
                (it.probes, it.probe_failures) = (8, probe_failures);
            })
        };
        let reason = "shop: errors (5xx) in 100.0 % of 1000 requests, against 0.0 % now";
        assert_eq!(with(0), Verdict::Worse(reason.into()));
        assert!(matches!(with(8), Verdict::Undecided(it) if it.contains("more errors")));
    }

    #[test]
    fn compression_is_no_change_of_bytes_and_hanging_requests_hold_a_stage() {
        let compressed = verdict(&[], |it| {
            it.candidate.endings.sizes = Default::default();
            (0..900).for_each(|_| it.candidate.endings.add_size(5_000));
        });
        assert_eq!(compressed, Verdict::Good);
        let hanging = verdict(&[], |it| it.candidate.endings.waiting = 200);
        assert!(matches!(hanging, Verdict::Undecided(it) if it.contains("wait for a response")));
        let given_up = verdict(&[], |it| {
            (it.candidate.endings.incomplete, it.candidate.endings.incomplete_reads) = (200, 200);
        });
        assert!(matches!(given_up, Verdict::Undecided(it) if it.contains("more incomplete")));
    }
}
