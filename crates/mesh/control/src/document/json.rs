//! Documents as JSON values.
//!
//! Serde compiles the reader of a type once for each deserializer. All functions here use the same
//! one, and crates that are optimized for size or not at all reuse what this crate has compiled.

use model::distribution::Misfit;
use model::redact;
use model::resource::{Document, Kind};
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_path_to_error::{Deserializer, Track};

/// Reads a document of `kind`. An error has the path of its key, or `.` for the whole document.
pub fn document_from_json(kind: Kind, json: Value) -> Result<Document, Misfit> {
    let mut track = Track::new();
    read(kind, json, &mut track).map_err(|error| {
        let key = track.path().to_string();
        Misfit { problem: redact::parse_error(&key, &error.to_string()), key }
    })
}

/// The inverse of [`document_from_json`].
pub fn document_to_json(document: &Document) -> Value {
    serde_json::to_value(document).expect("the keys of documents are strings")
}

/// `serde_json::from_value` for types that contain documents or large parts of them.
pub fn from_json<T: DeserializeOwned>(json: Value) -> serde_json::Result<T> {
    T::deserialize(Deserializer::new(json, &mut Track::new()))
}

pub(super) fn read(kind: Kind, json: Value, track: &mut Track) -> serde_json::Result<Document> {
    Document::deserialize_as(kind, Deserializer::new(json, track))
}
