//! The hand-over of a drained node's cache.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One step of a hand-over.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HandOverRequest {
    /// The `next` of the last step; none for the first.
    pub cursor: Option<String>,
    /// The step ends after about so many bytes, or a second.
    pub bytes_max: Option<u64>,
    /// Only check that the mesh can do without the node. It need not be drained for that.
    pub dry_run: bool,
}

/// What a hand-over has done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HandOver {
    /// The cursor for the next step; null after the last.
    pub next: Option<String>,
    /// The entries in the node's memory and on its disks.
    pub entries: u64,
    /// Those that were looked at.
    pub checked: u64,
    /// The copies that other nodes have taken.
    pub copied: u64,
    /// The bytes of their bodies.
    pub copied_bytes: u64,
    /// Those for which they had no room, and which the origin can send again.
    pub skipped: u64,
    /// Those that should have been copied, and were not.
    pub failed: u64,
}
