//! The query for what versioned files have brought on one node.

use std::time::Duration;

use model::DistributionName;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// The counts of each site that has any.
#[derive(Serialize, Deserialize)]
pub struct GetVersioned;
query!(
    "versioned.counts",
    GetVersioned => Vec<(DistributionName, Counts)>,
    Limits { request_bytes: 16, response_bytes: 1024 * 1024, timeout: Duration::from_secs(2) }
);

/// What one node has counted for one site since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Responses with a file that the origin has lost.
    pub kept: u64,
    /// Responses that were deltas.
    pub deltas: u64,
    /// Bytes by which those were smaller than with ordinary compression.
    pub saved_bytes: u64,
    /// Deltas that this node has computed.
    pub computed: u64,
    /// Answers of the origin that it has no file of some hashed name.
    pub missing: u64,
}
