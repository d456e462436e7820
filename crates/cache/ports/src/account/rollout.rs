//! What rollouts note of a request.

use std::sync::Arc;

use model::Distribution;
use model::rollout::RolloutId;

/// The part of a request in the rollout of its distribution.
#[derive(Clone, Debug)]
pub struct Staging {
    /// The rollout, and the index of its stage.
    pub stage: (RolloutId, u32),
    /// The version that the request has.
    pub side: Side,
    /// The current version, whichever the request has.
    pub current: Arc<Distribution>,
    /// A hash of its cache key under that.
    pub key: u64,
    /// The port in its `Host`.
    pub port: Option<u16>,
}

/// Which version a request has, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The current one.
    Current,
    /// The candidate, since the stage covers the viewer.
    Candidate,
    /// The candidate, by the secret header. Such requests are tests, and are not counted.
    Chosen,
}
