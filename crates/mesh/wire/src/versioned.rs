//! What versioned files have brought.

use serde::{Deserialize, Serialize};

/// The counts of one site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct VersionedSite {
    /// Its name.
    pub distribution: String,
    /// Whether it has `versioned_files`.
    pub enabled: bool,
    /// Responses with a file that the origin no longer has.
    pub kept_responses: u64,
    /// Responses that were deltas.
    pub delta_responses: u64,
    /// Bytes by which those were smaller than with ordinary compression.
    pub saved_bytes: u64,
    /// Deltas that were computed.
    pub deltas_computed: u64,
    /// Without `versioned_files`: how often the origin had no file of a name with a hash.
    pub missing_responses: u64,
}
