//! What versioned files have brought.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::versioned::VersionedSite;

/// What all nodes have counted since they started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VersionedReport {
    /// The sites that have `versioned_files`, or would gain by it. Sorted by name.
    pub sites: Vec<VersionedSite>,
    /// Nodes that did not answer: their counts are missing.
    pub silent: Vec<String>,
}
