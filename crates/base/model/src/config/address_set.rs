//! Address sets as resources. Their entries, which may expire, are in the replicated state.

use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::prefix::Prefix;

/// The set whose addresses get a 403 from every site.
pub const BLOCKED: &str = "blocked";

/// Addresses that rules refer to by name. `shoal addresses` adds more, also with an expiry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddressSet {
    /// The name by which rules refer to it.
    pub name: DefinitionName,
    /// Addresses and prefixes that are always in it.
    #[serde(default, deserialize_with = "crate::prefix::list")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, max_items = 100))]
    pub addresses: Vec<Prefix>,
}
