//! The budget of an origin, the challenge for viewers beyond it, and the crawlers that need none.

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::definition_name::DefinitionName;

/// How many requests the whole mesh sends to a site's origins. Hits do not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginBudget {
    /// The rate.
    #[serde(deserialize_with = "bounds::BudgetRequests::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::BudgetRequests))]
    pub requests_per_second: u32,
    /// What unknown viewers get for a miss while the budget is used up.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = "challenge"))]
    pub beyond: Beyond,
}

/// What happens beyond the budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Beyond {
    /// A request for a page gets a challenge, and others a 429.
    #[default]
    Challenge,
    /// All get a 429.
    Refuse,
}

/// The challenge of rules and of the origin's budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct ChallengeSettings {
    /// Leading zero bits of the hash that a browser must find. Each doubles its work.
    #[serde(deserialize_with = "bounds::DifficultyBits::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::DifficultyBits))]
    pub difficulty_bits: u32,
    /// How long a pass is valid.
    #[serde(deserialize_with = "bounds::PassSeconds::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::PassSeconds))]
    pub pass_seconds: u32,
    /// Whether a browser without scripts gets a pass by waiting for three seconds.
    pub without_scripts: bool,
}

/// A crawler that is verified by its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Crawler {
    /// A text in its `User-Agent`, such as `Googlebot`. Case does not matter.
    pub user_agent: String,
    /// The address set with the addresses that its operator publishes.
    pub address_set: DefinitionName,
}

impl Default for ChallengeSettings {
    fn default() -> ChallengeSettings {
        ChallengeSettings { difficulty_bits: 16, pass_seconds: 86_400, without_scripts: true }
    }
}
