//! What edges and the owner of a key tell each other about rate limits and the budgets of origins.
//!
//! Times are durations, so clocks that differ never make a refusal longer.

use std::time::Duration;

use model::{DistributionName, Party};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits =
    Limits { request_bytes: 4 * 1024 * 1024, response_bytes: 64, timeout: Duration::from_secs(1) };

/// A message about limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LimitMessage {
    /// From an edge to the owner of these keys.
    Counted(Due, Vec<Counted>),
    /// From their owner to every edge.
    Refused(Due, Vec<Refused>),
    /// To the owner of a distribution's budget, for one request to its origin.
    Budget(DistributionName, Claim),
    /// To the owner of a viewer's address, about a comparison under it.
    Comparison(DistributionName, Party, ComparisonStep),
}
query!("limits", LimitMessage => Option<Grant>, LIMITS);

/// How far a request without a viewer's credentials is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComparisonStep {
    /// It is about to be sent, if a [`Grant`] allows that.
    Begin,
    /// The origin has not refused it.
    Passed,
    /// The origin has refused it.
    Refused,
}

/// When a message should arrive, in time since 1970. If it is later, its times are corrected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Due(pub Duration);

/// The requests of one client that an edge has counted since its last report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    /// The hashes of the distribution and of the client.
    pub key: (u32, u64),
    /// The limit: so many requests in so many milliseconds.
    pub limit: (u32, u32),
    /// How old each request will be when this arrives, in milliseconds.
    pub ages_ms: Vec<u32>,
}

/// A client that has reached its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// As in [`Counted`].
    pub key: (u32, u64),
    /// For how long it is refused when this arrives, in milliseconds.
    pub for_ms: u32,
}

/// Whose request to the origin it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// That of an unknown viewer.
    Unknown,
    /// That of a known one.
    Known,
    /// It was sent already.
    Sent,
}

/// The answer to a [`Claim`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// How long the request waits; or else, after what time there is room for one of its kind.
    pub wait: Result<Duration, Duration>,
    /// Whether so much is left that the node may send a few requests before it is answered.
    pub is_calm: bool,
}
