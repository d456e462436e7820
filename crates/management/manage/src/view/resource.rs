//! Resources of any kind, and changes to them.

use std::collections::BTreeSet;
use std::fmt;

use model::resource::{self, Key, Kind, ResourceTags, Version};
use model::{DistributionName, Effect, Invalidation, Scope};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::{Change, Receipt};

/// A list of resources.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Resources {
    /// Sorted by kind, then by name.
    pub resources: Vec<Resource>,
}

/// A resource with its metadata.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Resource {
    /// What the document describes.
    pub kind: Kind,
    /// Stays the same until the resource is deleted.
    pub id: String,
    /// Unique within the kind.
    pub name: String,
    /// Changes with the document and the tags. It is also the `ETag`.
    #[schema(value_type = String, examples("9c1d0e5b7a3f2486"))]
    pub version: Version,
    /// The operator's labels, which have no effect on requests.
    #[schema(value_type = BTreeMap<String, String>)]
    pub tags: ResourceTags,
    /// The sites of the token that created it; null if it belongs to the mesh.
    #[serde(default)]
    #[schema(value_type = Option<Vec<String>>)]
    pub owner: Option<BTreeSet<DistributionName>>,
    /// Who wrote it last, if that is known.
    pub author: Option<String>,
    /// When that was, in seconds since 1970.
    pub time: Option<u64>,
    /// As it was written, with `(not shown: …)` for each secret. Missing in the list of all kinds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub document: Option<Value>,
    /// Where Shoal does otherwise than what was written through CloudFront's API.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The new content of a resource.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResourceRequest {
    /// Its `name` may be left out. `(not shown: …)` keeps the secret that it stands for.
    #[schema(value_type = Object)]
    pub document: Value,
    /// Replaces the tags; by default they stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub tags: Option<ResourceTags>,
}

/// Changes to make together.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResourcesRequest {
    /// All are made, or none.
    pub changes: Vec<ResourceChange>,
    /// Paths to purge in the same log entry, in every site that is changed or uses a
    /// changed resource. The answer then waits for `fenced` by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("/*"))]
    pub purge: Vec<String>,
}

/// A change of one resource, with either `document` or `delete`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResourceChange {
    /// The kind of the resource.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// Creates or replaces it. The document's `name` may be left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub document: Option<Value>,
    /// Deletes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delete: bool,
    /// Replaces its tags; by default they stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub tags: Option<ResourceTags>,
    /// Only if it has this version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub if_version: Option<Version>,
    /// Only if it does not exist.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_absent: bool,
}

/// What changes of resources did, or would do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResourcesReceipt {
    /// In the order of the request.
    pub changes: Vec<ChangedResource>,
    /// The sites in which `purge` was purged.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub purged: BTreeSet<DistributionName>,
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

/// A purge that goes with a change of settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OutdatedCopies {
    /// The site.
    pub distribution: String,
    /// `hard`: copies are removed. `soft`: they are marked stale.
    pub effect: Effect,
    /// What it covers.
    #[schema(examples(json!(["/api/*"])))]
    pub scopes: Vec<String>,
}

/// What happens to one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangedResource {
    /// The kind of the resource.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// The difference to what this node knew before.
    pub change: Change,
}

impl OutdatedCopies {
    pub(crate) fn of(
        Invalidation { distribution, scopes, effect }: Invalidation,
    ) -> OutdatedCopies {
        let scopes = scopes.iter().map(Scope::to_string).collect();
        OutdatedCopies { distribution: distribution.to_string(), effect, scopes }
    }
}

impl fmt::Display for OutdatedCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let OutdatedCopies { distribution, effect, scopes } = self;
        write!(f, "site {distribution}: {effect} purge of {}", scopes.join(", "))
    }
}

impl Resource {
    pub(crate) fn summary(
        row: resource::Resource,
        owner: Option<BTreeSet<DistributionName>>,
    ) -> Resource {
        let resource::Resource { kind, id, name, version, tags, author, time, record, .. } = row;
        let warnings = record.map(|record| record.warnings.clone()).unwrap_or_default();
        Resource { kind, id, name, version, tags, owner, author, time, document: None, warnings }
    }
}

impl ResourceChange {
    /// Writes the resource, or deletes it if there is no `request`; without a condition.
    pub fn new(key: &Key, request: Option<ResourceRequest>) -> ResourceChange {
        let (kind, name, delete) = (key.kind(), key.name().to_owned(), request.is_none());
        let (document, tags) = request.map_or((None, None), |it| (Some(it.document), it.tags));
        ResourceChange { kind, name, document, delete, tags, if_version: None, if_absent: false }
    }
}

impl From<Vec<ResourceChange>> for ResourcesRequest {
    fn from(changes: Vec<ResourceChange>) -> ResourcesRequest {
        ResourcesRequest { changes, purge: Vec::new() }
    }
}
