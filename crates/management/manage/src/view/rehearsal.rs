//! Rehearsals: what a change would do to live requests.

use model::rehearsal::{FindingKind, Severity};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A rehearsal that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rehearsal {
    /// For its report. Whoever knows it may read that.
    pub id: String,
    /// The edges that run it.
    pub edges: Vec<String>,
    /// It ends if its report is not read for this long.
    pub timeout_seconds: u64,
    /// Effects of the change that a rehearsal cannot show.
    pub not_rehearsed: Vec<String>,
    /// Settings that have no effect, and edges that do not take part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What a rehearsal has found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RehearsalReport {
    /// Requests for the affected sites.
    pub requests: u64,
    /// Those that were judged under both versions.
    pub judged: u64,
    /// Those that were left out under load, or that depend on a server for authentication.
    pub skipped: u64,
    /// The most severe first.
    pub findings: Vec<Finding>,
    /// Only in the last report, and only if there were requests.
    pub hit_ratio: Option<HitRatioForecast>,
    /// Edges that are missing in it.
    pub silent: Vec<String>,
}

/// Requests that would be treated differently in the same way.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// How much it matters.
    pub severity: Severity,
    /// What differs.
    pub kind: FindingKind,
    /// The site; none if it is about all affected ones.
    pub distribution: Option<String>,
    /// The directory.
    #[schema(examples("/api/*"))]
    pub paths: String,
    /// The difference in words.
    pub detail: String,
    /// How many requests, estimated from the sample.
    pub requests: u64,
    /// The same in percent of all.
    pub percent: f64,
    /// URLs without their queries.
    pub examples: Vec<String>,
}

/// The share of requests that edges answer from their caches.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HitRatioForecast {
    /// As measured, in percent.
    pub current: f64,
    /// As foretold for the candidate, in percent.
    pub candidate: f64,
    /// Requested copies whose keys would change, and that would be fetched again.
    pub refetched: u64,
}
