//! Rollouts: a change that reaches viewers in stages.

use std::collections::{BTreeMap, BTreeSet};

use model::rollout::{Comparison, Counts, Signal};
use model::{DefinitionName, NodeName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Receipt, ResourceChange};

/// A change that is rehearsed or rolled out.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Candidate {
    /// As for `POST /v1/resources`.
    pub changes: Vec<ResourceChange>,
    /// Functions whose development stage is published.
    #[schema(value_type = Vec<String>)]
    pub publish: Vec<DefinitionName>,
}

/// Starts a rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RolloutRequest {
    /// What it changes.
    pub candidate: Candidate,
    /// How.
    #[serde(default)]
    pub plan: RolloutPlan,
}

/// The stages of a rollout. By default: a few of the edges or viewers, a quarter, then all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RolloutPlan {
    /// The edges that get the candidate first. By default, the recent traffic decides.
    #[schema(value_type = Vec<String>)]
    pub edges: BTreeSet<NodeName>,
    /// Whether a stage for requests with the secret header comes first. An operator ends it.
    pub header_first: bool,
    /// Whether only an operator begins the next stage. Rollbacks are automatic all the same.
    pub manual: bool,
    /// The shortest duration of a stage.
    #[schema(default = 60)]
    pub stage_seconds: u32,
    /// Requests that each version must answer in a stage.
    #[schema(default = 100)]
    pub requests_min: u32,
    /// What may get worse without a rollback.
    pub tolerate: BTreeSet<Signal>,
}

impl Default for RolloutPlan {
    fn default() -> RolloutPlan {
        let (edges, header_first, manual, tolerate) = Default::default();
        RolloutPlan { edges, header_first, manual, stage_seconds: 60, requests_min: 100, tolerate }
    }
}

/// Moves a rollout on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PromotionRequest {
    /// Whether the remaining stages are skipped.
    pub all: bool,
    /// The stage in which the rollout must be, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub if_stage: Option<u32>,
}

/// Rollouts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Rollouts {
    /// The running ones, and the last 10 of each site; oldest first.
    pub rollouts: Vec<Rollout>,
}

/// A rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rollout {
    /// Its number.
    pub id: u64,
    /// Whether it is running, or how it has ended.
    pub state: RolloutState,
    /// What it changes.
    #[schema(examples("site shop"))]
    pub resources: Vec<String>,
    /// The sites whose viewers that affects.
    pub distributions: Vec<String>,
    /// Who gets the candidate in each stage. After the last one, everybody does.
    pub stages: Vec<String>,
    /// The stage in which it is or has ended, counted from 1.
    pub stage: u32,
    /// Who started it.
    pub author: Option<String>,
    /// When, in seconds since 1970.
    pub started: u64,
    /// When the stage began or the rollout ended, in seconds since 1970.
    pub since: u64,
    /// Why it has ended, or what it waits for.
    pub reason: String,
    /// The header that selects the candidate at any edge; only for tokens that may write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub header: Option<String>,
    /// What edges have counted in this stage, by site.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub figures: BTreeMap<String, RolloutFigures>,
}

/// Whether a rollout is running, or how it has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RolloutState {
    /// Both versions are served.
    Running,
    /// The candidate became the current version.
    Promoted,
    /// The candidate was dropped: by the mesh, by an operator, or by another change.
    RolledBack,
}

/// Both versions in one stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutFigures {
    /// The current version.
    pub current: VersionFigures,
    /// The candidate.
    pub candidate: VersionFigures,
}

/// The requests of viewers under one version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VersionFigures {
    /// All of them.
    pub requests: u64,
    /// Those with a 5xx, unless a function has failed.
    pub errors: u64,
    /// Those with a 4xx.
    pub refusals: u64,
    /// Those whose function has failed.
    pub function_failures: u64,
    /// Those on which a cold cache has no effect.
    pub warm: u64,
    /// Those of the warm ones that the edge could not answer by itself.
    pub warm_misses: u64,
    /// Their time to the first byte, rounded up to a power of two.
    pub p95_ms: Option<u64>,
    /// Those that have ended, with a response or without.
    #[serde(default)]
    pub ended: u64,
    /// Those of the ended ones that broke off, or that their viewers gave up.
    #[serde(default)]
    pub incomplete: u64,
    /// Those of the ended ones with a 3xx other than 304.
    #[serde(default)]
    pub redirects: u64,
    /// The median size of responses with a 200, rounded up to a power of two.
    #[serde(default)]
    pub median_bytes: Option<u64>,
}

/// A rollout after a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutReceipt {
    /// The rollout, unless this node has not applied the command yet.
    pub rollout: Option<Rollout>,
    /// Settings of the candidate that have no effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The command.
    pub receipt: Receipt,
}

impl RolloutState {
    /// In words.
    pub const fn as_str(self) -> &'static str {
        match self {
            RolloutState::Running => "running",
            RolloutState::Promoted => "promoted",
            RolloutState::RolledBack => "rolled back",
        }
    }
}

impl Rollout {
    /// Without its header and figures.
    pub(crate) fn of(rollout: &control::rollouts::Rollout) -> Rollout {
        let (state, reason) = match &rollout.end {
            None => (RolloutState::Running, String::new()),
            Some(end) if end.is_promoted => (RolloutState::Promoted, end.reason.clone()),
            Some(end) => (RolloutState::RolledBack, end.reason.clone()),
        };
        Rollout {
            id: rollout.id.0,
            state,
            resources: rollout.resources.iter().map(model::resource::Key::stable_text).collect(),
            distributions: rollout.distributions.iter().map(ToString::to_string).collect(),
            stages: rollout.plan.stages.iter().map(ToString::to_string).collect(),
            stage: rollout.stage + 1,
            author: rollout.author.clone(),
            started: rollout.started,
            since: rollout.since,
            reason,
            header: None,
            figures: BTreeMap::new(),
        }
    }
}

impl RolloutFigures {
    pub(crate) fn of(comparison: &Comparison) -> RolloutFigures {
        let of = |counts: &Counts| VersionFigures {
            requests: counts.requests,
            errors: counts.errors,
            refusals: counts.refusals,
            function_failures: counts.function_failures,
            warm: counts.warm,
            warm_misses: counts.warm_misses,
            p95_ms: counts.p95_ms(),
            ended: counts.endings.ended,
            incomplete: counts.endings.incomplete,
            redirects: counts.endings.redirects,
            median_bytes: counts.endings.median_bytes(),
        };
        RolloutFigures { current: of(&comparison.current), candidate: of(&comparison.candidate) }
    }
}
