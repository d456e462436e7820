//! Queries for the console's charts: a day of traffic in steps, and the traffic between nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use model::traffic::Rank;
use model::{DistributionName, NodeName, Tier};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// The steps that a node keeps, finest first: five minutes, an hour and a day.
pub const RESOLUTIONS: [Resolution; 3] = [
    Resolution { seconds: 5, steps: 60 },
    Resolution { seconds: 60, steps: 60 },
    Resolution { seconds: 900, steps: 96 },
];
/// The names of [`Step::outcomes`].
pub const OUTCOMES: [&str; 8] =
    ["hit", "stale", "revalidated", "miss", "pass", "local", "refused", "failed"];
/// The names of [`Step::statuses`].
pub const STATUSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];
/// The upper bound of the first latency bucket. Each further one is twice as high, and the last
/// bucket has the rest.
pub const LATENCY_BOUND: Duration = Duration::from_micros(125);
/// Buckets of [`Step::latency`].
pub const LATENCY_BUCKETS: usize = 20;

const LIMITS: Limits = Limits {
    request_bytes: 256 * 1024,
    response_bytes: 1024 * 1024,
    // Under one second, so that a dead node does not stall the console.
    timeout: Duration::from_millis(900),
};

/// The steps with traffic, oldest first.
#[derive(Serialize, Deserialize)]
pub struct GetTimeline {
    /// Their length: that of one of [`RESOLUTIONS`].
    pub step_seconds: u32,
    /// Whose requests are counted; `None` for all.
    pub distributions: Option<BTreeSet<DistributionName>>,
}
query!("traffic.timeline", GetTimeline => Steps, LIMITS);

/// Where the node has sent requests in the last half minute or so.
#[derive(Serialize, Deserialize)]
pub struct GetLinks;
query!("traffic.links", GetLinks => Links, LIMITS);

/// The heaviest URLs of one distribution, with their weight.
#[derive(Serialize, Deserialize)]
pub struct GetUrls {
    /// The distribution.
    pub distribution: DistributionName,
    /// How many minutes.
    pub minutes: u32,
    /// By what URLs are ranked.
    pub by: Rank,
}
query!("traffic.urls", GetUrls => Vec<(String, u64)>, LIMITS);

/// A length of steps, and how many of them are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resolution {
    /// The length of a step.
    pub seconds: u32,
    /// The number of steps.
    pub steps: u32,
}

/// The response to [`GetTimeline`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Steps {
    /// Oldest first.
    pub steps: Vec<Step>,
    /// Whether requests may be missing, since the node has too many distributions to count each.
    pub is_partial: bool,
}

/// What one node has counted in one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// When it began, in seconds since 1970.
    pub began: u64,
    /// Viewers' requests by outcome: hit, stale, revalidated, miss, pass, local, refused, failed.
    pub outcomes: [u32; 8],
    /// The same by status class, from 1xx to 5xx.
    pub statuses: [u32; 5],
    /// The same by time to first byte: see [`LATENCY_BOUND`].
    pub latency: [u32; LATENCY_BUCKETS],
    /// Requests that the node sent to origins.
    pub origin_requests: u32,
    /// Bytes of bodies for viewers.
    pub bytes: u64,
}

/// The response to [`GetLinks`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links {
    /// How long they were counted.
    pub seconds: u64,
    /// By the tier in which the node was asked, and the other end.
    pub links: Vec<((Tier, End), LinkCounts)>,
}

/// The other end of a link.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum End {
    /// The viewers, whose requests the node gets.
    Viewers,
    /// A peer, in the tier in which it is asked.
    Peer(NodeName, Tier),
    /// The origins of a distribution.
    Origin(DistributionName),
}

/// The requests on a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkCounts {
    /// All of them.
    pub requests: u64,
    /// Those with a status from 500 to 599.
    pub errors: u64,
}

impl Resolution {
    /// The beginning of the step that has `time`, in seconds since 1970.
    pub fn step_of(self, time: u64) -> u64 {
        time - time % u64::from(self.seconds)
    }
}

impl Step {
    /// Adds the counts of `other`.
    pub fn add(&mut self, other: &Step) {
        let own = self.outcomes.iter_mut().chain(&mut self.statuses).chain(&mut self.latency);
        let more = other.outcomes.iter().chain(&other.statuses).chain(&other.latency);
        own.zip(more).for_each(|(sum, more)| *sum = sum.saturating_add(*more));
        self.origin_requests = self.origin_requests.saturating_add(other.origin_requests);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}

/// The index in [`Step::latency`] for this time to first byte.
pub fn latency_bucket(time: Duration) -> usize {
    let multiple = (time.as_micros() as u64).saturating_sub(1) / LATENCY_BOUND.as_micros() as u64;
    ((u64::BITS - multiple.leading_zeros()) as usize).min(LATENCY_BUCKETS - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_belongs_to_the_bucket_below_it() {
        let micros = [0, 125, 126, 250, 251, 1_000, 1_001, u64::MAX];
        let buckets = micros.map(|micros| latency_bucket(Duration::from_micros(micros)));
        assert_eq!(buckets, [0, 0, 1, 1, 2, 3, 4, LATENCY_BUCKETS - 1]);
    }
}
