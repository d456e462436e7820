//! A request in the words that all versions have in common: HTTP/2 and HTTP/3 only write them
//! differently.

use bytes::Bytes;

use crate::conformance::case::Step;
use crate::conformance::template::{Template, bytes_of};

/// A request.
pub(crate) struct Asked {
    pub(crate) method: String,
    pub(crate) host: String,
    pub(crate) target: String,
    /// Field lines, with names in lower case.
    pub(crate) fields: Vec<(String, Vec<u8>)>,
    pub(crate) body: Option<Bytes>,
}

/// What `step` asks.
pub(super) fn of(step: &Step, fill: &Template) -> Asked {
    let line = fill.text(step.request.as_deref().unwrap_or("GET /"));
    let (method, target) = line.split_once(' ').unwrap_or((&line, "/"));
    let field = |line: &String| {
        let line = fill.text(line);
        let (name, value) = line.split_once(':').unwrap_or((&line, ""));
        (name.to_ascii_lowercase(), bytes_of(value.trim_matches([' ', '\t'])))
    };
    let mut fields: Vec<(String, Vec<u8>)> = step.send.iter().map(field).collect();
    let body = step.body.as_ref().map(|body| Bytes::from(fill.bytes(body)));
    if let Some(body) = &body {
        fields.push(("content-length".into(), body.len().to_string().into()));
    }
    let (method, target) = (method.to_owned(), target.to_owned());
    Asked { method, host: fill.host.clone(), target, fields, body }
}
