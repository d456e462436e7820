//! Remembers results that can only be the same again: the function has looked at nothing but what
//! the event is about, and perhaps the request with some of its headers.
//!
//! So a function that rewrites a popular URL, or adds a field to its responses, runs once for that,
//! and not for each viewer.

use std::collections::HashMap;
use std::fmt::Write;
use std::mem;
use std::sync::Arc;

use model::CacheKey;
use parking_lot::Mutex;
use policy::function::FieldSelection;
use ports::FunctionCall;

use crate::call::{Done, Needs};

/// Bytes of results, and of their keys, before the older half is forgotten.
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes that a result needs besides its text.
const ENTRY_BYTES: usize = 128;
/// Of earlier calls for one URL. More are forgotten, since a viewer may choose the names.
const SELECTIONS_MAX: usize = 64;

/// Results that can only be the same again.
#[derive(Default)]
pub(crate) struct Memory(Mutex<Halves>);

#[derive(Default)]
struct Halves {
    new: HashMap<CacheKey, Known>,
    old: HashMap<CacheKey, Known>,
    /// Of the new half.
    bytes: usize,
}

#[derive(Clone)]
enum Known {
    Result(Arc<str>),
    /// Calls have looked at the request and these fields, so they belong to the key.
    NeedsRequest(Arc<[FieldSelection]>),
}

impl Memory {
    /// The result of `call`, if it is known.
    pub(crate) fn find(&self, call: &FunctionCall) -> Option<String> {
        let find = |key| self.0.lock().find(&key);
        let key = key(call);
        let known = match find(key)? {
            Known::NeedsRequest(fields) => find(key_with_request(key, call, &fields))?,
            result => result,
        };
        let Known::Result(result) = known else { return None };
        Some(result.to_string())
    }

    /// Remembers the result of `call`, if it depends on nothing else.
    pub(crate) fn keep(&self, call: &FunctionCall, done: &Done) {
        let Ok(result) = &done.result else { return };
        // Of a whole event it is not known what the function has looked at.
        if call.request.is_empty() || done.needs == Needs::Call {
            return;
        }
        let mut key = key(call);
        if let Needs::Request(fields) = &done.needs {
            let fields = self.0.lock().add_needs(key, fields);
            key = key_with_request(key, call, &fields);
        }
        self.0.lock().keep(key, Known::Result(result.as_str().into()));
    }
}

impl Halves {
    /// What was found in the old half is new again.
    fn find(&mut self, key: &CacheKey) -> Option<Known> {
        if let Some(known) = self.new.get(key) {
            return Some(known.clone());
        }
        let known = self.old.remove(key)?;
        self.keep(*key, known.clone());
        Some(known)
    }

    /// Notes that a call for `key` has read `fields`. Returns them with those of earlier calls, which
    /// may have taken other branches.
    fn add_needs(&mut self, key: CacheKey, fields: &[FieldSelection]) -> Arc<[FieldSelection]> {
        let earlier = match self.find(&key) {
            Some(Known::NeedsRequest(earlier)) if fields.iter().all(|it| earlier.contains(it)) => {
                return earlier;
            }
            Some(Known::NeedsRequest(earlier)) if earlier.len() <= SELECTIONS_MAX => earlier,
            Some(Known::NeedsRequest(_) | Known::Result(_)) | None => Arc::default(),
        };
        let new = fields.iter().filter(|it| !earlier.contains(it));
        let all = Arc::from_iter(earlier.iter().chain(new).cloned());
        self.keep(key, Known::NeedsRequest(Arc::clone(&all)));
        all
    }

    fn keep(&mut self, key: CacheKey, known: Known) {
        let text = match &known {
            Known::Result(result) => result.len(),
            Known::NeedsRequest(fields) => fields.iter().map(selection_bytes).sum(),
        };
        self.bytes += text + ENTRY_BYTES;
        self.new.insert(key, known);
        if self.bytes > BYTES_MAX / 2 {
            (self.old, self.bytes) = (mem::take(&mut self.new), 0);
        }
    }
}

fn selection_bytes(selection: &FieldSelection) -> usize {
    let name = if let FieldSelection::Header(name) = selection { name.len() } else { 0 };
    size_of::<FieldSelection>() + name
}

/// The key of a result: the function, and what the event is about. That is the method and the URL in
/// a function for requests.
fn key(call: &FunctionCall) -> CacheKey {
    let FunctionCall { function, response, .. } = call;
    let version = format!("{} {}", function.name, function.version);
    let [request, query] = if response.is_empty() { request_of(call) } else { [""; 2] };
    CacheKey::of(&[&version, response, request, query].map(str::as_bytes))
}

/// The same `key` with the request, and with what the function gets for these `fields`.
fn key_with_request(key: CacheKey, call: &FunctionCall, fields: &[FieldSelection]) -> CacheKey {
    let mut seen = String::new();
    for selection in fields {
        let text = call.fields.to_text(selection).unwrap_or_default();
        _ = writeln!(seen, "{selection:?}{text}");
    }
    let [request, query] = request_of(call).map(str::as_bytes);
    CacheKey::of(&[key.as_bytes(), request, query, seen.as_bytes()])
}

fn request_of(call: &FunctionCall) -> [&str; 2] {
    // No query string is a `#`.
    [&call.request, call.query.as_deref().unwrap_or("#")]
}
