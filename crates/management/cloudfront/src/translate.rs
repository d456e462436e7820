//! Translates CloudFront's configurations into native documents, by way of a site file's keys.
//!
//! Keys that CloudFront does not have keep the values of the document that is replaced.

pub(crate) mod behavior;
pub(crate) mod distribution;
pub(crate) mod keys;
pub(crate) mod origin;
pub(crate) mod policies;
pub(crate) mod response_headers;

use std::collections::BTreeMap;
use std::fmt::Display;

use control::State;
use control::{document_from_json, document_to_json};
use model::resource::{Document, Key, Kind};
use serde_json::Value;

use crate::error::{Error, Result};
use crate::id;

/// The name of the rule that stands in for the guards that an import leaves out.
const BLOCK_RULE: &str = "not-carried-over";

/// What a translation reads besides its configuration, and what it finds.
pub(crate) struct Context<'a> {
    /// The resource that is written.
    pub(crate) key: &'a Key,
    pub(crate) scope: Scope<'a>,
    /// Settings that are accepted, although Shoal does otherwise.
    pub(crate) warnings: Vec<String>,
    /// Settings that are left out. The API refuses them, and an import lists them.
    pub(crate) unsupported: Vec<Error>,
    /// The path patterns whose guard is among them.
    pub(crate) unguarded: Vec<String>,
    /// See [`model::resource::Record::uses`].
    pub(crate) uses: Vec<Key>,
}

/// Where ids lead.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    Mesh(&'a State),
    /// The native names of the imported resources, by their ids.
    Import(&'a BTreeMap<String, String>),
}

impl<'a> Context<'a> {
    pub(crate) fn new(key: &'a Key, scope: Scope<'a>) -> Context<'a> {
        Context {
            key,
            scope,
            warnings: Vec::new(),
            unsupported: Vec::new(),
            unguarded: Vec::new(),
            uses: Vec::new(),
        }
    }

    /// The document with these `keys`, checked as every write is.
    pub(crate) fn document(&self, keys: Value) -> Result<Document> {
        let mut json = self.known().map(document_to_json).unwrap_or_default();
        merge(&mut json, keys);
        json["name"] = self.key.name().into();
        let mut document = document_from_json(self.key.kind(), json)?;
        document.complete_from(self.known())?;
        lint::prepare_document(&mut document)?;
        Ok(document)
    }

    pub(crate) fn state(&self) -> Option<&'a State> {
        if let Scope::Mesh(state) = self.scope { Some(state) } else { None }
    }

    /// The document that is replaced.
    fn known(&self) -> Option<&'a Document> {
        self.state()?.document(self.key.kind(), self.key.name())
    }

    /// The native name of the resource `id`, which the member `at` refers to.
    fn reference(&mut self, at: &str, kind: Kind, id: &str, code: &'static str) -> Result<String> {
        let missing = || Error::new(code, format!("{at}: there is no {} {id}", kind.noun()));
        let name = id::key(kind, id).ok_or_else(missing)?.name().to_owned();
        match self.scope {
            Scope::Mesh(state) => state.document(kind, &name).map(|_| name).ok_or_else(missing),
            Scope::Import(names) => Ok(names.get(id).cloned().unwrap_or_else(|| {
                let noun = kind.noun();
                self.refuse(
                    code,
                    at,
                    format!("the files have no {noun} {id}: add it as \"{name}\""),
                );
                name
            })),
        }
    }

    /// Refuses a guard of the paths in `pattern`. An import blocks them instead.
    fn refuse_guard(&mut self, code: &'static str, at: &str, pattern: &str, message: &str) {
        self.unguarded.push(pattern.to_owned());
        match self.scope {
            Scope::Mesh(_) => self.refuse(code, at, message),
            Scope::Import(_) => {
                let next = format!("Then remove the rule {BLOCK_RULE}, which blocks {pattern}");
                self.refuse(code, at, format!("{message}. {next}"));
            }
        }
    }

    /// Does that for the guards in an exported `config` that the API's shapes lack.
    pub(crate) fn refuse_unknown_guards(&mut self, config: &Value) {
        if config["ViewerMtlsConfig"]["Mode"] == "required" {
            let message = "its trust store is not exported: set client_ca_file, and add a rule \
                with client_certificate";
            self.refuse_guard("InvalidArgument", "ViewerMtlsConfig", "*", message);
        }
        if config["ConnectionFunctionAssociation"]["Id"].as_str().is_some_and(|it| !it.is_empty()) {
            let message = "Shoal has no functions for connections: write its checks as rules";
            self.refuse_guard("InvalidArgument", "ConnectionFunctionAssociation", "*", message);
        }
    }

    fn warn(&mut self, at: &str, message: impl Display) {
        self.warnings.push(format!("{at}: {message}"));
    }

    fn refuse(&mut self, code: &'static str, at: &str, message: impl Display) {
        self.unsupported.push(Error::new(code, format!("{at}: {message}")));
    }
}

/// Replaces the keys of `base` that are `given`, and removes those that are null. Only the tables
/// that also have native keys are merged.
fn merge(base: &mut Value, given: Value) {
    let Value::Object(given) = given else { return };
    for (key, value) in given {
        match key.as_str() {
            "logging" | "purging" | "viewer_certificate" if value.is_object() => {
                merge(&mut base[key], value);
            }
            _ if value.is_null() => {
                base.as_object_mut().into_iter().for_each(|it| _ = it.remove(&key))
            }
            _ => base[key] = value,
        }
    }
}

/// Text that CloudFront leaves empty where a site file has no key.
fn nonempty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}
