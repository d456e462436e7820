//! The command that changes resources: any number of them, all or nothing.

use model::Sealed;
use model::resource::{Document, Key, Kind, ResourceTags, Version};
use serde::{Deserialize, Serialize};

use crate::document;

/// Changes that take effect together, in any order: one may refer to what a later one creates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// At most one for each resource.
    pub changes: Vec<Change>,
    /// Who asked for them.
    pub author: String,
    /// When, in seconds since 1970, by the clock of the node that received the request.
    pub time: u64,
}

/// A change of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Creates or replaces it.
    Put {
        /// Its kind, name and content. A function without a live stage keeps the one it has.
        #[serde(with = "document::any")]
        document: Document,
        /// Its tags; none keeps those that it has.
        tags: Option<ResourceTags>,
        /// A certificate's private key, or the EAB key for ACME, sealed to the present vault.
        secret: Option<Sealed>,
        /// What it must be before.
        condition: Condition,
    },
    /// Deletes it. A public key also leaves its groups, and a distribution's content is purged.
    Delete {
        /// The resource.
        key: Key,
        /// What it must be before.
        condition: Condition,
    },
}

/// What a resource must be for a change to be accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// Anything.
    Any,
    /// It does not exist.
    Absent,
    /// It has this version.
    Version(Version),
    /// It has this document.
    Equals(#[serde(with = "document::any")] Document),
}

impl Change {
    /// An unconditional put that keeps the tags.
    pub fn put(document: impl Into<Document>) -> Change {
        let document = document.into();
        Change::Put { document, tags: None, secret: None, condition: Condition::Any }
    }

    /// An unconditional deletion.
    pub fn delete(key: Key) -> Change {
        Change::Delete { key, condition: Condition::Any }
    }

    /// The same under a condition.
    pub fn only_if(mut self, given: Condition) -> Change {
        let (Change::Put { condition, .. } | Change::Delete { condition, .. }) = &mut self;
        *condition = given;
        self
    }

    /// The same put with a secret.
    pub fn with_secret(mut self, given: Option<Sealed>) -> Change {
        if let Change::Put { secret, .. } = &mut self {
            *secret = given;
        }
        self
    }

    /// The same put with tags.
    pub fn with_tags(mut self, given: Option<ResourceTags>) -> Change {
        if let Change::Put { tags, .. } = &mut self {
            *tags = given;
        }
        self
    }

    /// The resource that it changes.
    pub fn key(&self) -> Key {
        match self {
            Change::Put { document, .. } => document.key(),
            Change::Delete { key, .. } => key.clone(),
        }
    }

    /// What it writes; none for a deletion.
    pub fn document(&self) -> Option<&Document> {
        if let Change::Put { document, .. } = self { Some(document) } else { None }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.key().kind()
    }

    pub(crate) fn condition(&self) -> &Condition {
        let (Change::Put { condition, .. } | Change::Delete { condition, .. }) = self;
        condition
    }
}
