//! What resizing and converting images has saved.

use serde::{Deserialize, Serialize};

/// The counts of one site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ImageSite {
    /// Its name.
    pub distribution: String,
    /// Whether it has `images`.
    pub enabled: bool,
    /// Responses with a resized or converted image.
    pub responses: u64,
    /// Bytes by which those were smaller than their originals.
    pub saved_bytes: u64,
    /// Results that were computed.
    pub computed: u64,
    /// Responses with the original, since it was damaged or too large, or under overload.
    pub fallbacks: u64,
    /// Without `images`: bytes of cacheable JPEG and PNG files above 100 kB that the origin has sent.
    pub convertible_bytes: u64,
}
