//! A document of any kind of resource: its kind, its version and its text. Used by
//! `#[serde(with = "document::any")]`.

use std::sync::Arc;

use model::Distribution;
use model::resource::{Document, Kind};
use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Unreadable, canonical, newest, read};

/// The version of all kinds but distributions, which have steps between theirs.
const VERSION: u16 = 1;

pub(crate) fn serialize<S: Serializer>(document: &Document, to: S) -> Result<S::Ok, S::Error> {
    let (version, store): (_, fn(&mut _)) = match document.kind() {
        Kind::Distribution => (newest::<Distribution>(), <Distribution as super::Document>::STORE),
        _ => (VERSION, |_| {}),
    };
    (document.kind(), version, canonical(document, store).map_err(S::Error::custom)?).serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Document, D::Error> {
    let (kind, version, text) = <(Kind, u16, String)>::deserialize(from)?;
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
