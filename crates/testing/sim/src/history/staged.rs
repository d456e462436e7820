//! What happened to the site that is changed by rollouts.

use std::time::Duration;

#[derive(Debug, Default)]
pub(crate) struct Staged {
    /// The version of the content at all of its origins.
    pub(crate) content: u64,
    pub(crate) answers: Vec<Answer>,
    pub(crate) tally: RolloutTally,
}

/// A response with content.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    /// The origin of the version that the edge has used.
    pub(crate) configured: String,
    /// The origin that has made the content.
    pub(crate) origin: String,
    pub(crate) content: u64,
    /// The newest content whose purge was fenced before the request.
    pub(crate) fenced: u64,
}

/// How the rollouts of a run have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RolloutTally {
    /// Those that the mesh has promoted.
    pub promoted: usize,
    /// Those that it has rolled back.
    pub rolled_back: usize,
    /// Those that an operator has aborted.
    pub aborted: usize,
    /// Those that were promoted with an origin that always fails.
    pub broken_promoted: usize,
}
