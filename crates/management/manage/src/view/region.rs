//! The distances between regions and within them, and moving a node to another.

use model::Region;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How far apart two regions are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RegionRtt {
    /// The region whose name sorts first.
    pub from: String,
    /// The other one.
    pub to: String,
    /// The lowest RTT between their live nodes, in milliseconds.
    pub rtt_ms: u64,
}

/// A region whose nodes are far apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RegionWarning {
    /// The region.
    pub region: String,
    /// The node that should leave it.
    pub node: String,
    /// The node of the region that it is farthest from.
    pub far_from: String,
    /// The RTT between the two, in milliseconds.
    pub rtt_ms: u64,
    /// The command that moves it to a region near it, or to a new one.
    pub command: String,
}

/// Where a node moves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveRequest {
    /// An existing or a new region.
    #[schema(value_type = String)]
    pub region: Region,
}

/// A node that has moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Moved {
    /// Its name.
    pub node: String,
    /// Its region now.
    pub region: String,
    /// Its region before; the same if it was there already.
    pub previous_region: String,
}
