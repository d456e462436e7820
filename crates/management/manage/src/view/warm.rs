//! Filling caches ahead of viewers.

use model::Region;
use model::playlist::Playlist;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A URL whose content the caches of a region should have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WarmRequest {
    /// The URL, as viewers use it.
    #[schema(examples("https://shop.example/style.css"))]
    pub url: String,
    /// The region.
    #[schema(value_type = String)]
    pub region: Region,
    /// Request headers besides a browser's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples(json!(["Origin: https://www.shop.example"])))]
    pub headers: Vec<String>,
}

/// What the caches of the region have now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Warmed {
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// Whether the region had it already.
    pub was_cached: bool,
    /// Why it is not in the caches now, if it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Whether it may succeed in a moment, when the origin gets fewer requests.
    pub try_again: bool,
    /// What it names, if it is an HLS playlist. These URLs are not requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub playlist: Option<Playlist>,
    /// Whether its site has `signature_in_path`.
    #[serde(default)]
    pub signature_in_path: bool,
}
