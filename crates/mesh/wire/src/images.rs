//! The query for one node's counts of images.

use std::time::Duration;

use model::DistributionName;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// The counts of each site that has any.
#[derive(Serialize, Deserialize)]
pub struct GetImages;
query!(
    "images.counts",
    GetImages => Vec<(DistributionName, ImageCounts)>,
    Limits { request_bytes: 16, response_bytes: 2 * 1024 * 1024, timeout: Duration::from_secs(2) }
);

/// What one node has counted for one site since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageCounts {
    /// Responses with a resized or converted image.
    pub responses: u64,
    /// Bytes by which those were smaller than their originals.
    pub saved_bytes: u64,
    /// Results that this node has computed.
    pub computed: u64,
    /// Responses with the original, since it was damaged or too large, or under overload.
    pub fallbacks: u64,
    /// Bytes of large, cacheable JPEG and PNG files from the origin of a site without the setting.
    pub convertible_bytes: u64,
}
