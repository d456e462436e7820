//! Origin groups: an origin, and the one that takes its place when it fails.

use serde::{Deserialize, Serialize};

/// The statuses that a group may treat as failures: CloudFront's list.
pub const FAILOVER_CODES: [u16; 9] = [400, 403, 404, 416, 429, 500, 502, 503, 504];

/// Two origins for the same content. `GET`, `HEAD` and `OPTIONS` go to the second one if the first
/// one fails; all other methods only go to the first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginGroup {
    /// The id that behaviors refer to it by.
    pub id: String,
    /// The ids of the two origins, the preferred one first.
    #[cfg_attr(feature = "schema", schema(min_items = 2, max_items = 2))]
    pub members: Vec<String>,
    /// The statuses that cause a failover. 503 also stands for a failed connection, and 504 for a
    /// timeout.
    #[serde(default = "failover_status_codes")]
    #[cfg_attr(feature = "schema", schema(default = failover_status_codes))]
    pub failover_status_codes: Vec<u16>,
    /// Whether every request tries the first origin and waits for it, also while it keeps failing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub always_try_primary: bool,
}

impl OriginGroup {
    /// Whether this status is a failure.
    pub fn fails_over(&self, status: u16) -> bool {
        self.failover_status_codes.contains(&status)
    }
}

fn failover_status_codes() -> Vec<u16> {
    vec![500, 502, 503, 504]
}
