//! Custom error responses, as in CloudFront: what viewers see instead of an error, and how long an
//! error is cached.

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::url::Path;

/// How one error status is answered and cached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CustomErrorResponse {
    /// The error status: the origin's, or Shoal's own when the origin fails.
    pub error_code: u16,
    /// The page to show instead; it is fetched like any other URL of the same host.
    #[serde(default)]
    pub response_page_path: Option<Path>,
    /// The status that the page is sent with; required with a page, and only with one.
    #[serde(default)]
    #[serde(deserialize_with = "bounds::Status::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::Status>))]
    pub response_code: Option<u16>,
    /// The shortest TTL of a 404 or 5xx. Another 4xx may refuse just one viewer, and gets this TTL
    /// only with `cloudfront_statuses`.
    #[serde(default = "ten_seconds")]
    #[cfg_attr(feature = "schema", schema(default = ten_seconds))]
    pub error_caching_min_ttl_seconds: u32,
}

impl CustomErrorResponse {
    /// Whether `error_caching_min_ttl_seconds` applies. A 4xx other than 404 may refuse just one
    /// viewer, and stored it would be the answer for all.
    pub fn has_min_ttl(&self, cloudfront_statuses: bool) -> bool {
        matches!(self.error_code, 404 | 500..) || cloudfront_statuses
    }
}

/// A page that is stored with its site, so that it needs no origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StoredPage {
    /// The path that a `response_page_path`, a rule's `page` or a `fallback_page` names.
    pub path: Path,
    /// Its content. In a site file, `file` names a file with it.
    pub html: String,
}

/// The statuses that may be replaced.
pub const ERROR_CODES: [u16; 11] = [400, 403, 404, 405, 414, 416, 500, 501, 502, 503, 504];

/// Seconds that an error is cached when nothing is configured for it.
pub const ERROR_CACHING_MIN_TTL_SECONDS: u32 = 10;

fn ten_seconds() -> u32 {
    ERROR_CACHING_MIN_TTL_SECONDS
}
