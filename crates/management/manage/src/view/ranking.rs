//! The top sites, nodes, URLs, countries, referrers, user agents and rules of the traffic history.

use model::DistributionName;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use wire::history::Dimension;

/// Which ranking is wanted.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RankingQuery {
    /// The time range, up to 397 days.
    #[param(default = 1_440, minimum = 1, maximum = 571_680)]
    pub minutes: Option<u32>,
    /// What is ranked.
    #[param(inline, default = "url")]
    pub by: Option<Dimension>,
    /// Only this site.
    #[param(value_type = Option<String>)]
    pub distribution: Option<DistributionName>,
}

/// The values with the most requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Ranking {
    /// From when on, in seconds since 1970. For estimates, that is the start of a day in UTC.
    pub since: u64,
    /// Whether the counts are from a sample, and lack the days on which a value was rare.
    pub estimated: bool,
    /// Most requests first: all sites, or up to 100 other values. Of nodes, most bytes first.
    pub values: Vec<Ranked>,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// One value of a ranking.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Ranked {
    /// The value. Viewers may have written it.
    #[schema(examples("shop.example/cart", "CH", "Googlebot (bot)"))]
    pub name: String,
    /// Its requests.
    pub requests: u64,
    /// Bytes of their responses' bodies.
    pub bytes: u64,
    /// For a node, if all sites are wanted: bytes of the packets that it has sent to other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_bytes: Option<u64>,
}
