//! A node's counters for rate limits and budgets, and what it has yet to tell others of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flow::origin_budget::Bucket;
use flow::rate_limit::{Counters, Key, Limit};
use model::limits::rules::RATE_COUNTERS_BYTES_MAX;
use model::{DistributionName, Moment, NodeName};
use parking_lot::{Mutex, MutexGuard};

const SHARDS: usize = 16;

/// The state of rate limits and budgets.
#[derive(Default)]
pub struct Limiter {
    /// The requests of this edge's viewers, and the refusals of owners.
    pub(crate) as_edge: Shards,
    /// The requests at all edges, for the keys that this node owns.
    pub(crate) as_owner: Shards,
    /// Requests to report. While there are any, a task waits to send them.
    pub(crate) counted: Mutex<Vec<(Key, Limit, Moment)>>,
    /// Keys to refuse at every edge, likewise.
    pub(crate) refused: Mutex<BTreeMap<Key, Moment>>,
    /// Half of the last round trip to each node.
    pub(crate) delays: Mutex<BTreeMap<NodeName, Duration>>,
    pub(crate) budgets: Mutex<BTreeMap<DistributionName, Arc<Mutex<Budget>>>>,
}

pub(crate) struct Shards([Mutex<Counters>; SHARDS]);

/// What a node knows of the budget of one distribution.
#[derive(Default)]
pub(crate) struct Budget {
    /// All of it, while this node is its owner.
    pub(crate) whole: Bucket,
    /// This node's part, while the owner does not answer.
    pub(crate) part: Bucket,
    /// Whether the owner's last answer said that little is left.
    pub(crate) is_busy: bool,
    /// Until when the owner has nothing for unknown viewers.
    pub(crate) closed_until: Moment,
    /// Claims that the owner has not answered yet.
    pub(crate) claims: u32,
}

impl Shards {
    pub(crate) fn of(&self, key: Key) -> MutexGuard<'_, Counters> {
        self.0[key.client as usize % SHARDS].lock()
    }
}

impl Default for Shards {
    fn default() -> Shards {
        Shards(std::array::from_fn(|_| Mutex::new(Counters::new(RATE_COUNTERS_BYTES_MAX / SHARDS))))
    }
}
