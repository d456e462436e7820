//! Settings that apply to the whole mesh.

use serde::{Deserialize, Serialize};

/// The settings of a mesh.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct MeshSettings {
    /// Whether a node that is only an edge must show its caller's token to change anything but its
    /// own membership, certificate orders and cached content.
    pub require_tokens: bool,
}
