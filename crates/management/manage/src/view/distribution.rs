//! Distributions in answers, and the result of changing one.
//!
//! The JSON of a distribution is [`model::Distribution`] itself, which also has its schema for the
//! OpenAPI document.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Definitions;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{OutdatedCopies, Receipt};

/// Every site of the mesh.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Distributions {
    /// Sorted by name.
    #[schema(value_type = Vec<model::Distribution>)]
    pub distributions: Vec<Arc<model::Distribution>>,
    /// By name, where Shoal does otherwise than what was written through CloudFront's API.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub warnings: BTreeMap<String, Vec<String>>,
}

/// The names of the mesh's sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DistributionNames {
    /// Sorted; only the first ones if a limit was given.
    #[schema(value_type = Vec<String>)]
    pub names: Vec<model::DistributionName>,
    /// The number of all sites.
    pub total: usize,
}

/// The site that has a domain.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DomainSite {
    /// Its name; none if no site of the caller has the domain or a wildcard above it.
    #[schema(value_type = Option<String>)]
    pub site: Option<model::DistributionName>,
}

/// Sites to create or replace together.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DistributionsRequest {
    /// The sites. All others stay as they are.
    pub distributions: Vec<model::Distribution>,
    /// What the caller has read under these names. If somebody else has changed one of them since,
    /// or created it, nothing is written.
    #[schema(value_type = Vec<model::Distribution>)]
    pub known: Vec<Arc<model::Distribution>>,
    /// Public keys, key groups and encryptions to create or replace with them.
    #[serde(default, skip_serializing_if = "Definitions::is_empty")]
    pub definitions: Definitions,
    /// What the caller has read under these names.
    #[serde(default, skip_serializing_if = "Definitions::is_empty")]
    pub known_definitions: Definitions,
}

/// What writing several sites did, or would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DistributionsReceipt {
    /// For the name of each, the difference to what this node knew before.
    pub changes: BTreeMap<String, Change>,
    /// The copies that the new settings outdate, which are purged in the same log entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<OutdatedCopies>,
    /// Settings that do not do what they say, each with its key, the reason and what to write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The command's receipt; missing after a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Receipt>,
}

/// What writing a site did, or would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DistributionReceipt {
    /// The difference to what this node knew before.
    pub change: Change,
    /// The copies that the new settings outdate, which are purged in the same log entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<OutdatedCopies>,
    /// Settings that do not do what they say, each with its key, the reason and what to write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The command's receipt; missing after a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Receipt>,
}

/// How a resource changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// It is new.
    Created,
    /// It is different.
    Changed,
    /// It is the same.
    Unchanged,
    /// It was deleted.
    Deleted,
}

impl Change {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Change::Created => "created",
            Change::Changed => "changed",
            Change::Unchanged => "unchanged",
            Change::Deleted => "deleted",
        }
    }
}
