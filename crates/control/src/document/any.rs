//! A document of any kind of resource. Used by `#[serde(with = "document::any")]`.

use std::sync::Arc;

use model::resource::{Document, Kind};
use model::{Distribution, NamedCertificate};
use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Unreadable, canonical, newest, read};

/// The version of all kinds but distributions, which have steps between theirs.
const VERSION: u16 = 1;

#[derive(Serialize, Deserialize)]
enum Stored {
    /// Its kind, version and text.
    Json(Kind, u16, String),
    /// DER would take four times the space in JSON.
    Certificate(Arc<NamedCertificate>),
}

pub(crate) fn serialize<S: Serializer>(document: &Document, to: S) -> Result<S::Ok, S::Error> {
    if let Document::Certificate(certificate) = document {
        return Stored::Certificate(certificate.clone()).serialize(to);
    }
    let (version, store): (_, fn(&mut _)) = match document.kind() {
        Kind::Distribution => (newest::<Distribution>(), <Distribution as super::Document>::STORE),
        _ => (VERSION, |_| {}),
    };
    let text = canonical(document, store).map_err(S::Error::custom)?;
    Stored::Json(document.kind(), version, text).serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Document, D::Error> {
    let (kind, version, text) = match Stored::deserialize(from)? {
        Stored::Json(kind, version, text) => (kind, version, text),
        Stored::Certificate(certificate) => return Ok(Document::Certificate(certificate)),
    };
    let noun = kind.noun();
    let document = match (kind, version) {
        (Kind::Distribution, _) => {
            read::<Arc<Distribution>>(version, &text).map(Document::Distribution)
        }
        (_, VERSION) => serde_json::from_str::<serde_json::Value>(&text)
            .and_then(|json| Document::deserialize_as(kind, json))
            .map_err(|source| Unreadable::Content { noun, source }),
        (_, given) => Err(Unreadable::Version { noun, given, newest: VERSION }),
    };
    document.map_err(D::Error::custom)
}
