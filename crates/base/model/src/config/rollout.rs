//! Rollouts: a candidate version of a distribution serves a part of the viewers, beside the current
//! version.

mod counts;
mod lineage;

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use http::HeaderName;
use serde::{Deserialize, Serialize};

use crate::evidence;
use crate::limits::rollouts::STAGES_MAX;
use crate::misfit::Misfit;
use crate::name::{Invalid, NodeName};
pub use crate::rollout_id::RolloutId;
use crate::viewer::Viewer;
pub use counts::{Comparison, Counts, Endings};
pub use lineage::Lineage;

/// With a rollout's secret, it selects the candidate at every edge.
pub const HEADER: HeaderName = HeaderName::from_static("shoal-rollout");

/// How a candidate reaches all viewers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// After the last one, the candidate becomes the current version.
    pub stages: Vec<Stage>,
    /// The shortest duration of a stage.
    pub stage_seconds: u32,
    /// Requests that each version must have answered without an error in a stage.
    pub requests_min: u32,
    /// What may get worse.
    pub tolerated: BTreeSet<Signal>,
    /// Whether only an operator begins the next stage. Rollbacks are automatic all the same.
    pub is_manual: bool,
}

/// Who gets the candidate, besides requests with the secret [`HEADER`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Nobody. Only an operator ends this stage.
    Header,
    /// All viewers of these edges.
    Edges(BTreeSet<NodeName>),
    /// This percentage of viewers' addresses, for a mesh with one edge.
    Viewers(u8),
}

/// What a rollout compares between the two versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    /// Requests whose function has failed.
    FunctionFailures,
    /// Other responses with a 5xx.
    Errors,
    /// Responses with a 4xx.
    Refusals,
    /// Requests that edges cannot answer from their caches.
    OriginLoad,
    /// The time to the first byte.
    Latency,
    /// Responses that break off, and requests that their viewers give up.
    Incomplete,
    /// Responses with a 3xx other than 304.
    Redirects,
    /// Responses that are far smaller or larger than usual.
    Bytes,
}

impl Signal {
    /// All of them, causes before their effects.
    pub const ALL: [Signal; 8] = [
        Signal::FunctionFailures,
        Signal::Errors,
        Signal::Incomplete,
        Signal::Refusals,
        Signal::Redirects,
        Signal::Bytes,
        Signal::OriginLoad,
        Signal::Latency,
    ];

    /// Its name in flags and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Signal::FunctionFailures => "function-failures",
            Signal::Errors => "errors",
            Signal::Refusals => "refusals",
            Signal::OriginLoad => "origin-load",
            Signal::Latency => "latency",
            Signal::Incomplete => "incomplete",
            Signal::Redirects => "redirects",
            Signal::Bytes => "bytes",
        }
    }
}

impl Plan {
    /// Checks the number of stages, and that each leaves something to compare.
    pub fn check(&self) -> Result<(), Misfit> {
        let is_valid = |stage: &Stage| match stage {
            Stage::Header => true,
            Stage::Edges(edges) => !edges.is_empty(),
            Stage::Viewers(percent) => (1..100).contains(percent),
        };
        let (key, problem) = if !(1..=STAGES_MAX).contains(&self.stages.len()) {
            ("stages", format!("expected 1 to {STAGES_MAX}"))
        } else if !self.stages.iter().all(is_valid) {
            ("stages", "each needs an edge, or 1 to 99 percent of the viewers".into())
        } else if self.requests_min == 0 {
            ("requests_min", "expected at least 1".into())
        } else {
            return Ok(());
        };
        Err(Misfit { key: key.into(), problem })
    }
}

impl Stage {
    /// Whether `viewer` gets the candidate of rollout `id` at `edge`.
    pub fn covers(&self, id: RolloutId, edge: &NodeName, viewer: Viewer) -> bool {
        match self {
            Stage::Header => false,
            Stage::Edges(edges) => edges.contains(edge),
            Stage::Viewers(percent) => {
                evidence::number(&(id.0, viewer.subscriber())) % 100 < u32::from(*percent)
            }
        }
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stage::Header => f.write_str("requests with the secret header"),
            Stage::Edges(edges) => {
                f.write_str(&edges.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", "))
            }
            Stage::Viewers(percent) => write!(f, "{percent} % of the viewers"),
        }
    }
}

impl FromStr for Signal {
    type Err = Invalid;

    fn from_str(given: &str) -> Result<Signal, Invalid> {
        let expected = "errors, incomplete, refusals, redirects, bytes, function-failures, latency \
            or origin-load";
        let found = Signal::ALL.into_iter().find(|signal| signal.as_str() == given);
        found.ok_or_else(|| Invalid::new("signal", given, expected))
    }
}
