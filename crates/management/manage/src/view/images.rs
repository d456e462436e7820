//! What resizing and converting images has saved.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::images::ImageSite;

/// What all nodes have counted since they started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageReport {
    /// The sites that have `images`, or would gain by it. Sorted by name.
    pub sites: Vec<ImageSite>,
    /// Nodes that did not answer: their counts are missing.
    pub silent: Vec<String>,
}
