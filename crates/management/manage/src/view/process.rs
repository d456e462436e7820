//! The process of one node, and the result of reloading its settings.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The process that answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Process {
    /// The name of the node.
    pub node: String,
    /// The version of the program.
    pub version: String,
    /// The process id, which `POST /v1/restart` does not change.
    pub pid: u32,
    /// When the node last started, in milliseconds since 1970.
    pub started_at_ms: u64,
    /// How long running responses may delay a restart.
    pub drain_seconds: u64,
}

/// What a reload found. The lists have keys of the settings file, such as `log.level`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reloaded {
    /// The name of the node.
    pub node: String,
    /// The settings file, if the node has one.
    pub file: Option<String>,
    /// Changed since the last reload, and now in effect.
    pub applied: Vec<String>,
    /// Changed since the start, and in effect after a restart.
    pub needs_restart: Vec<String>,
    /// Changed since the start, but without effect: a flag or variable sets them.
    pub overridden: Vec<String>,
}
