//! Documents as JSON values, as APIs take and show them.
//!
//! These functions are not generic, so that the serde code of all kinds is compiled in this crate
//! only.

use model::distribution::Misfit;
use model::resource::{Document, Kind};
use serde_json::Value;
use serde_path_to_error::{Deserializer, Track};

/// Reads a document of `kind`. An error has the path of its key, or `.` for the whole document.
pub fn document_from_json(kind: Kind, json: Value) -> Result<Document, Misfit> {
    let mut track = Track::new();
    Document::deserialize_as(kind, Deserializer::new(json, &mut track))
        .map_err(|error| Misfit { key: track.path().to_string(), problem: error.to_string() })
}

/// The inverse of [`document_from_json`].
pub fn document_to_json(document: &Document) -> Value {
    serde_json::to_value(document).expect("the keys of documents are strings")
}
