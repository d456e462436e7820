//! Traffic over time, for charts.

use std::collections::BTreeMap;

use model::DistributionName;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use wire::history::Totals;
use wire::timeline::{LATENCY_BOUND, LATENCY_BUCKETS, OUTCOMES, STATUSES};

/// Which traffic is wanted.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TimelineQuery {
    /// The time range, up to 397 days.
    #[param(default = 60, minimum = 1, maximum = 571_680)]
    pub minutes: Option<u32>,
    /// The length of a step: 60 or 900 up to two days, 3600 up to 35 days, or 86400. By default it
    /// grows with the range, and is 5 up to five minutes.
    pub step_seconds: Option<u32>,
    /// Only this site.
    #[param(value_type = Option<String>)]
    pub distribution: Option<DistributionName>,
}

/// The requests of viewers over time. Steps of 5 s begin at the start of each node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Timeline {
    /// The node's time, in seconds since 1970. The last step is not complete.
    pub now: u64,
    /// The length of a step.
    pub step_seconds: u32,
    /// All steps of the range, oldest first.
    pub steps: Vec<TimelineStep>,
    /// Their sum.
    pub total: TimelineStep,
    /// Purges and changes, oldest first: at most one mark of each kind for a step.
    pub marks: Vec<Mark>,
    /// The problems that have lasted into the range, oldest first.
    #[serde(default)]
    pub problems: Vec<PastProblem>,
    /// Nodes that count too many sites to have all of the wanted ones.
    pub partial: Vec<String>,
    /// Requests that came too fast to be counted, if all sites are wanted.
    #[serde(default)]
    pub uncounted_requests: u64,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// The requests of a step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TimelineStep {
    /// When it began, in seconds since 1970.
    pub began: u64,
    /// Requests of viewers.
    pub requests: u64,
    /// The same by cache result at the edge, such as `hit`; results without a request are left out.
    pub outcomes: BTreeMap<String, u64>,
    /// The same by status class, such as `4xx`.
    pub statuses: BTreeMap<String, u64>,
    /// Requests to origins.
    pub origin_requests: u64,
    /// Bytes of bodies from origins; not counted in steps of 5 s.
    #[serde(default)]
    pub origin_bytes: u64,
    /// Bytes of bodies.
    pub bytes: u64,
    /// The p50 time to first byte, interpolated in a histogram whose bounds double.
    pub p50_ms: Option<f64>,
    /// The p95.
    pub p95_ms: Option<f64>,
    /// The p99.
    pub p99_ms: Option<f64>,
}

/// The purges or the changes of one step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Mark {
    /// When the last one took effect, in seconds since 1970.
    pub at: u64,
    /// Which of the two they are.
    pub kind: MarkKind,
    /// The last one.
    #[schema(examples("purge of /img/* in shop"))]
    pub what: String,
    /// How many there were.
    pub count: u64,
}

/// A problem that `shoal top` has shown for at least 20 seconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PastProblem {
    /// Its id in `troubles`.
    #[schema(examples("origin/shop/web"))]
    pub id: String,
    /// What it was when it began.
    pub what: String,
    /// When it was first seen, in seconds since 1970.
    pub began: u64,
    /// When it was last seen; null while it lasts.
    pub ended: Option<u64>,
}

/// What a mark stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MarkKind {
    /// A purge.
    Purge,
    /// A change of configuration.
    Change,
}

impl TimelineStep {
    pub(crate) fn of(began: u64, totals: &Totals) -> TimelineStep {
        let Totals { outcomes, statuses, latency, origin_requests, origin_bytes, bytes, .. } =
            *totals;
        TimelineStep {
            began,
            requests: totals.requests(),
            outcomes: named(OUTCOMES, outcomes),
            statuses: named(STATUSES, statuses),
            origin_requests,
            origin_bytes,
            bytes,
            p50_ms: quantile_ms(&latency, 0.5),
            p95_ms: quantile_ms(&latency, 0.95),
            p99_ms: quantile_ms(&latency, 0.99),
        }
    }
}

fn named<const N: usize>(names: [&str; N], counts: [u64; N]) -> BTreeMap<String, u64> {
    let pairs = names.into_iter().zip(counts).filter(|(_, count)| *count > 0);
    pairs.map(|(name, count)| (name.to_owned(), count)).collect()
}

/// Interpolates linearly within a bucket, as Prometheus' `histogram_quantile` does.
fn quantile_ms(buckets: &[u64; LATENCY_BUCKETS], quantile: f64) -> Option<f64> {
    let mut rank = buckets.iter().sum::<u64>() as f64 * quantile;
    let (mut lower, mut upper) = (0.0, LATENCY_BOUND.as_micros() as f64);
    for count in buckets.map(|count| count as f64) {
        if count > 0.0 && rank <= count {
            return Some((lower + (upper - lower) * rank / count).round() / 1_000.0);
        }
        (rank, lower, upper) = (rank - count, upper, 2.0 * upper);
    }
    None
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use wire::timeline::latency_bucket;

    use super::*;

    #[test]
    fn quantiles_are_of_all_nodes_together() {
        let mut totals = Totals::default();
        for (millis, requests) in [(1, 90), (100, 8), (2_000, 2)] {
            totals.latency[latency_bucket(Duration::from_millis(millis))] = requests;
        }
        let step = TimelineStep::of(0, &totals);
        assert_eq!([step.p50_ms, step.p95_ms, step.p99_ms], [0.778, 104.0, 1_536.0].map(Some));
        assert_eq!(TimelineStep::of(0, &Totals::default()).p50_ms, None);
    }
}
