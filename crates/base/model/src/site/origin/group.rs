//! Origin groups: a primary origin with its backup, or a pool whose members share the requests.

use serde::{Deserialize, Serialize};

/// The statuses that a group may treat as failures: CloudFront's list.
pub const FAILOVER_CODES: [u16; 9] = [400, 403, 404, 416, 429, 500, 502, 503, 504];

/// Origins for the same content. With `balance`, they are a pool. Otherwise there are two: `GET`,
/// `HEAD` and `OPTIONS` go to the second one if the first one fails, and all other methods only go
/// to the first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginGroup {
    /// The id that behaviors refer to it by.
    pub id: String,
    /// The ids of its origins: two, the preferred one first. A pool has up to 64, and by default all
    /// origins of the site.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(min_items = 1, max_items = 64))]
    pub members: Vec<String>,
    /// Makes it a pool, and says how a member is chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balance: Option<Balance>,
    /// The statuses that cause a failover. 503 also stands for a failed connection, and 504 for a
    /// timeout.
    #[serde(default = "failover_status_codes")]
    #[cfg_attr(feature = "schema", schema(default = failover_status_codes))]
    pub failover_status_codes: Vec<u16>,
    /// Whether every request tries the first origin and waits for it, also while it keeps failing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub always_try_primary: bool,
}

/// How a pool chooses a member. `least-requests`: the one with the fewest requests in progress, by
/// weight. `cookie`: the same for a new viewer, whom a cookie then keeps there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Balance {
    /// The member with the fewest requests in progress, by weight.
    LeastRequests,
    /// The same for a new viewer, whom a cookie then keeps there.
    Cookie,
}

/// Which members of a pool are asked first. `nearest`: those that each node reaches fastest, unless
/// they fail or are overloaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Prefer {
    /// Those that each node reaches fastest.
    Nearest,
}

impl OriginGroup {
    /// A pool of all origins of its site.
    pub(crate) fn pool(id: String) -> OriginGroup {
        OriginGroup {
            id,
            members: Vec::new(),
            balance: Some(Balance::LeastRequests),
            failover_status_codes: failover_status_codes(),
            always_try_primary: false,
        }
    }

    /// Whether its members share the requests.
    pub fn is_pool(&self) -> bool {
        self.balance.is_some()
    }

    /// Whether this status is a failure.
    pub fn fails_over(&self, status: u16) -> bool {
        self.failover_status_codes.contains(&status)
    }
}

fn failover_status_codes() -> Vec<u16> {
    vec![500, 502, 503, 504]
}
