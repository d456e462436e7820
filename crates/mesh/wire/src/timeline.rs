//! What the console's charts show: the last minutes in steps, and the traffic between nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{DistributionName, NodeName, Tier};
use serde::{Deserialize, Serialize};

pub use crate::history::LATENCY_BUCKETS;
use crate::history::Totals;

/// The steps that a node keeps in memory: five minutes. Longer ones are in its history.
pub const STEP_SECONDS: u32 = 5;
/// Their number.
pub const STEPS: u32 = 60;
/// The names of [`Totals::outcomes`].
pub const OUTCOMES: [&str; 8] =
    ["hit", "stale", "revalidated", "miss", "pass", "local", "refused", "failed"];
/// The names of [`Totals::statuses`].
pub const STATUSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];
/// The upper bound of the first latency bucket. Each further one is twice as high, and the last
/// bucket has the rest.
pub const LATENCY_BOUND: Duration = Duration::from_micros(125);

/// The steps of one node that had traffic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Steps {
    /// By their start, in seconds since 1970.
    pub steps: BTreeMap<u64, Totals>,
    /// Whether requests may be missing, since the node has too many distributions to count each.
    pub is_partial: bool,
}

/// Where one node has sent requests in the last half minute or so.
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

/// The index in [`Totals::latency`] for this time to first byte.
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
