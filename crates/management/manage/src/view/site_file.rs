//! Resources as the TOML that `shoal apply` reads.

use model::resource::Version;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ResourceChange;

/// A resource in its shortest form. It has no secrets; they stay if it is written back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResourceToml {
    /// Its version, for `if_version`.
    #[schema(value_type = String)]
    pub version: Version,
    /// The text.
    pub toml: String,
}

/// A site's file to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteFile {
    /// Its text, which may name no file and no environment variable.
    pub toml: String,
}

/// What a site's file would change. Nothing was written.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteFileReport {
    /// The first mistake, if it has one. Then there is nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<Diagnostic>,
    /// Settings that do not do what they say.
    pub warnings: Vec<Diagnostic>,
    /// Its resources that differ from the mesh's.
    pub changes: Vec<PlannedChange>,
}

/// A message about a place in a text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Diagnostic {
    /// The line, counted from 1.
    pub line: usize,
    /// The character in it, counted from 1.
    pub column: usize,
    /// The key, and what is wrong.
    pub message: String,
}

/// A resource that would be created or changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedChange {
    /// For `/v1/resources`, a rehearsal or a rollout, on the condition of the present version.
    pub change: ResourceChange,
    /// One line for each key that differs, without secrets; none for a new resource.
    pub differences: Vec<String>,
}
