//! What the mesh keeps beside a document, so that clients of CloudFront's API read back what they
//! wrote.

use serde::{Deserialize, Serialize};

use super::{Key, Kind};

/// How a resource was written through CloudFront's API. Requests only depend on its document.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    /// The type of `config`, such as `DistributionConfig`.
    pub shape: String,
    /// The configuration as JSON, without secrets.
    pub config: String,
    /// The `Name`, which no other record of this shape has; may be empty.
    pub name: String,
    /// The `CallerReference`, which no other record of this shape has; may be empty.
    pub caller_reference: String,
    /// When the resource was created, in seconds since 1970.
    pub created: u64,
    /// Counts the writes, so that each gives a new `ETag`.
    pub revision: u64,
    /// Resources from which the document was made, although it does not name them. They cannot
    /// be changed or deleted without it.
    pub uses: Vec<Key>,
    /// Where Shoal does otherwise than `config` says.
    pub warnings: Vec<String>,
    /// Whether the document was changed in another way since. Then `config` no longer describes it.
    pub is_outdated: bool,
}

impl Record {
    /// The record after another API has changed the document, which is no longer a copy of another.
    pub fn outdated(&self) -> Record {
        let uses = self.uses.iter().filter(|used| used.kind() == Kind::OriginAccessControl);
        Record { uses: uses.cloned().collect(), is_outdated: true, ..self.clone() }
    }

    /// Whether both claim the same name or the same caller reference.
    pub fn collides_with(&self, other: &Record) -> bool {
        let is_same = |own: &str, other: &str| !own.is_empty() && own == other;
        self.shape == other.shape
            && (is_same(&self.name, &other.name)
                || is_same(&self.caller_reference, &other.caller_reference))
    }
}
