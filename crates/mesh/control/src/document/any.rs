//! A document of any kind of resource. Used by `#[serde(with = "document::any")]`.

use std::sync::Arc;

use model::resource::{Document, Kind};
use model::{Distribution, NamedCertificate};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_path_to_error::Track;

use super::{Unreadable, json, newest, read, text};

/// The version of all kinds but distributions, which have steps between theirs.
const VERSION: u16 = 1;

/// A document as text, in a form that all later versions read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionedDocument {
    /// The kind of resource.
    pub kind: Kind,
    /// The version of that kind's keys and defaults.
    pub version: u16,
    /// JSON.
    pub text: String,
}

impl VersionedDocument {
    /// The stored form of `document`.
    pub fn of(document: &Document) -> VersionedDocument {
        let kind = document.kind();
        let (version, store): (_, fn(&mut _)) = match kind {
            Kind::Distribution => {
                (newest::<Distribution>(), <Distribution as super::Document>::STORE)
            }
            _ => (VERSION, |_| {}),
        };
        VersionedDocument { kind, version, text: text(document, store) }
    }

    /// Parses it. That fails for a version or a key that this program does not know.
    pub fn parse(&self) -> Result<Document, Unreadable> {
        let (kind, noun) = (self.kind, self.kind.noun());
        match (kind, self.version) {
            (Kind::Distribution, version) => {
                read::<Arc<Distribution>>(version, &self.text).map(Document::Distribution)
            }
            // Without a tree of values, as it is written.
            (Kind::RedirectList, VERSION) => serde_json::from_str(&self.text)
                .map(Document::RedirectList)
                .map_err(|source| Unreadable::Content { noun, source }),
            (_, VERSION) => serde_json::from_str::<serde_json::Value>(&self.text)
                .and_then(|value| json::read(kind, value, &mut Track::new()))
                .map_err(|source| Unreadable::Content { noun, source }),
            (_, given) => Err(Unreadable::Version { noun, given, newest: VERSION }),
        }
    }
}

#[derive(Serialize, Deserialize)]
enum Stored {
    Json(VersionedDocument),
    /// DER would take four times the space in JSON.
    Certificate(Arc<NamedCertificate>),
}

pub(crate) fn serialize<S: Serializer>(document: &Document, to: S) -> Result<S::Ok, S::Error> {
    match document {
        Document::Certificate(certificate) => Stored::Certificate(certificate.clone()),
        _ => Stored::Json(VersionedDocument::of(document)),
    }
    .serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Document, D::Error> {
    match Stored::deserialize(from)? {
        Stored::Json(stored) => stored.parse().map_err(D::Error::custom),
        Stored::Certificate(certificate) => Ok(Document::Certificate(certificate)),
    }
}
