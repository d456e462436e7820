//! The command that changes resources: any number of them, all or nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::resource::{Document, Key, Kind, Record, ResourceTags, Version};
use model::{DefinitionName, Invalidation, Sealed};
use serde::{Deserialize, Serialize};

use crate::acme::Account;
use crate::addresses::AddressChange;
use crate::document;

/// Changes that take effect together, in any order: one may refer to what a later one creates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// At most one for each resource.
    pub changes: Vec<Change>,
    /// New values of key-value stores, which are created if they do not exist. None removes a key.
    pub values: BTreeMap<DefinitionName, Vec<(String, Option<String>)>>,
    /// Changes of the entries of address sets, which are created if they do not exist.
    pub addresses: BTreeMap<DefinitionName, Vec<AddressChange>>,
    /// Purges at the same position as the changes.
    pub purges: Vec<Invalidation>,
    /// Present if the batch restores a backup. Then certificates may lack their private keys.
    pub restore: Option<Restore>,
}

/// What only a restore writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    /// The account with the ACME directory in the batch, and its sealed private key.
    pub account: Option<(Account, Sealed)>,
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
        /// How CloudFront's API shows it. None keeps the record that it has, which is outdated if
        /// the document changes.
        record: Option<Arc<Record>>,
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

impl Batch {
    /// The stores and address sets whose content it changes.
    pub(crate) fn filled(&self) -> impl Iterator<Item = Key> {
        let stores = self.values.keys().map(|name| (Kind::Store, name));
        let sets = self.addresses.keys().map(|name| (Kind::AddressSet, name));
        stores.chain(sets).filter_map(|(kind, name)| Key::new(kind, name.as_str()).ok())
    }

    /// Adds the next part of the same batch. A long redirect list continues in it.
    pub(crate) fn extend(&mut self, part: Batch) {
        let Batch { changes, values, addresses, purges, restore } = part;
        for change in changes {
            match (self.changes.last_mut(), change.document()) {
                (
                    Some(Change::Put { document: Document::RedirectList(list), .. }),
                    Some(Document::RedirectList(more)),
                ) if list.name == more.name => {
                    Arc::make_mut(list).redirects.extend(more.redirects.iter().cloned());
                }
                _ => self.changes.push(change),
            }
        }
        for (set, changes) in addresses {
            self.addresses.entry(set).or_default().extend(changes);
        }
        for (store, values) in values {
            self.values.entry(store).or_default().extend(values);
        }
        self.purges.extend(purges);
        self.restore = self.restore.take().or(restore);
    }
}

impl From<Vec<Change>> for Batch {
    fn from(changes: Vec<Change>) -> Batch {
        Batch { changes, ..Batch::default() }
    }
}

impl Change {
    /// Adds or replaces a certificate, with its sealed private `key`.
    pub(crate) fn put_certificate(
        name: &model::CertificateName,
        given: &model::Certificate,
        key: &Sealed,
    ) -> Change {
        let named =
            model::NamedCertificate { name: name.clone(), certificate: given.clone().into() };
        Change::put(named).with_secret(Some(key.clone()))
    }

    /// An unconditional put that keeps the tags.
    pub fn put(document: impl Into<Document>) -> Change {
        let document = document.into();
        Change::Put { document, tags: None, secret: None, record: None, condition: Condition::Any }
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

    /// The same put with a record.
    pub fn with_record(mut self, given: Option<Arc<Record>>) -> Change {
        if let Change::Put { record, .. } = &mut self {
            *record = given;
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
