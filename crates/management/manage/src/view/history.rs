//! The versions of a resource.

use model::resource::Version;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Change, ResourcesReceipt, Rollout};

/// The versions of a resource that the mesh still has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct History {
    /// Oldest first; the last one is the current one.
    pub versions: Vec<HistoryVersion>,
    /// Its rollouts, also those that were rolled back and so made no version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rollouts: Vec<Rollout>,
}

/// One version of a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryVersion {
    /// Its number, counted from 1.
    pub version: u64,
    /// When it was written, in seconds since 1970, if that is known.
    pub time: Option<u64>,
    /// Who wrote it, if that is known.
    pub author: Option<String>,
    /// What happened to the resource.
    pub change: Change,
    /// One line for each key that differs from the version before, if the mesh still has that.
    pub differences: Vec<String>,
}

/// Which two versions are compared.
#[derive(Clone, Copy, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DifferenceQuery {
    /// By default, the version before `to`.
    pub from: Option<u64>,
    /// By default, the current version.
    pub to: Option<u64>,
}

/// What differs between two versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Difference {
    /// The first version.
    pub from: u64,
    /// The second version.
    pub to: u64,
    /// One line for each key, without secrets.
    #[schema(examples("merge_slashes: false -> true"))]
    pub differences: Vec<String>,
}

/// A return to an earlier version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// The version. By default, the last one before the current one that is no deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// Paths to purge in the same log entry, in every site that the rollback affects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("/*"))]
    pub purge: Vec<String>,
    /// Only if the resource still has this `version`, which is its ETag; else the status is 412.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub if_version: Option<Version>,
}

/// What a rollback did, or would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rollback {
    /// From the current version to the one whose content is written again.
    #[serde(flatten)]
    pub difference: Difference,
    /// The write.
    #[serde(flatten)]
    pub result: ResourcesReceipt,
}

/// A return to the configuration before the last change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UndoRequest {
    /// Paths to purge in the same log entry, in every site that this affects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("/*"))]
    pub purge: Vec<String>,
}

/// The change that was undone, or would be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Undo {
    /// When it was made, in seconds since 1970.
    pub time: u64,
    /// Who made it, if that is known.
    pub author: Option<String>,
    /// What it had written or deleted.
    pub resources: Vec<UndoneResource>,
    /// The write that undoes it.
    #[serde(flatten)]
    pub result: ResourcesReceipt,
}

/// A resource that returns to its earlier state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UndoneResource {
    /// Its kind.
    pub kind: model::resource::Kind,
    /// Its name.
    pub name: String,
    /// From its current version to the earlier one.
    pub differences: Vec<String>,
}
