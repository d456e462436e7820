//! Conversions between resources and [`Definitions`], in which released commands, snapshots and
//! routes hold some of their kinds.

use std::fmt;

use super::{Document, Key, Kind};
use crate::definitions::{Definition, Definitions};

impl Definitions {
    /// The kinds that it has lists of.
    pub const KINDS: [Kind; 4] =
        [Kind::PublicKey, Kind::KeyGroup, Kind::FieldLevelEncryption, Kind::RealTimeLogConfig];

    /// All of them, kind after kind.
    pub fn documents(&self) -> impl Iterator<Item = Document> {
        let keys = self.public_keys.iter().cloned().map(Document::from);
        keys.chain(self.key_groups.iter().cloned().map(Document::from))
            .chain(self.field_level_encryption.iter().cloned().map(Document::from))
            .chain(self.real_time_log_configs.iter().cloned().map(Document::from))
    }
}

/// Skips documents of other kinds.
impl<'a> FromIterator<&'a Document> for Definitions {
    fn from_iter<I: IntoIterator<Item = &'a Document>>(documents: I) -> Definitions {
        let mut all = Definitions::default();
        for document in documents {
            if let Document::PublicKey(key) = document {
                all.public_keys.push(key.as_ref().clone());
            } else if let Document::KeyGroup(group) = document {
                all.key_groups.push(group.as_ref().clone());
            } else if let Document::FieldLevelEncryption(encryption) = document {
                all.field_level_encryption.push(encryption.as_ref().clone());
            } else if let Document::RealTimeLogConfig(log) = document {
                all.real_time_log_configs.push(log.as_ref().clone());
            }
        }
        all
    }
}

impl Key {
    /// The same as a [`Definition`], if that has this kind.
    pub fn as_definition(&self) -> Option<Definition> {
        Definition::in_table(self.kind().name(), self.name()).ok()
    }
}

impl From<&Definition> for Key {
    fn from(definition: &Definition) -> Key {
        let (kind, name) = match definition {
            Definition::PublicKey(name) => (Kind::PublicKey, name),
            Definition::KeyGroup(name) => (Kind::KeyGroup, name),
            Definition::FieldLevelEncryption(name) => (Kind::FieldLevelEncryption, name),
            Definition::RealTimeLogConfig(name) => (Kind::RealTimeLogConfig, name),
            Definition::Function(name) => (Kind::Function, name),
            Definition::Store(name) => (Kind::Store, name),
        };
        Key(kind, name.as_str().into())
    }
}

impl fmt::Display for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&Key::from(self), f)
    }
}
