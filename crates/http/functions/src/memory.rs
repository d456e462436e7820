//! Remembers results that can only be the same again: the function has looked at nothing but what
//! the event is about, and perhaps the request.
//!
//! So a function that rewrites a popular URL, or adds a field to its responses, runs once for that,
//! and not for each viewer.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;

use model::CacheKey;
use parking_lot::Mutex;
use ports::FunctionCall;

use crate::call::{Done, Needs};

/// Bytes of results, and of their keys, before the older half is forgotten.
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes that a result needs besides its text.
const ENTRY_BYTES: usize = 128;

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
    /// The function has looked at the request, so that belongs to the key.
    NeedsRequest,
}

impl Memory {
    /// The result of `call`, if it is known.
    pub(crate) fn find(&self, call: &FunctionCall) -> Option<String> {
        let mut halves = self.0.lock();
        match halves.find(&key(call, false))? {
            Known::Result(result) => Some(result.to_string()),
            Known::NeedsRequest => match halves.find(&key(call, true))? {
                Known::Result(result) => Some(result.to_string()),
                Known::NeedsRequest => None,
            },
        }
    }

    /// Remembers the result of `call`, if it depends on nothing else.
    pub(crate) fn keep(&self, call: &FunctionCall, done: &Done) {
        let Ok(result) = &done.result else { return };
        // Of a whole event it is not known what the function has looked at.
        if call.request.is_empty() || done.needs == Needs::Call {
            return;
        }
        let mut halves = self.0.lock();
        if done.needs == Needs::Request {
            halves.keep(key(call, false), Known::NeedsRequest);
        }
        halves.keep(key(call, done.needs == Needs::Request), Known::Result(result.as_str().into()));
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

    fn keep(&mut self, key: CacheKey, known: Known) {
        let text = match &known {
            Known::Result(result) => result.len(),
            Known::NeedsRequest => 0,
        };
        self.bytes += text + ENTRY_BYTES;
        self.new.insert(key, known);
        if self.bytes > BYTES_MAX / 2 {
            (self.old, self.bytes) = (mem::take(&mut self.new), 0);
        }
    }
}

/// The key of a result: the function, and what the event is about. That is the method and the URL in
/// a function for requests.
fn key(call: &FunctionCall, with_request: bool) -> CacheKey {
    let function = &call.function;
    let version = format!("{} {}", function.name, function.version);
    let is_about_request = call.response.is_empty();
    // No query string is a `#`.
    let query = call.query.as_deref().unwrap_or("#");
    let request = match is_about_request || with_request {
        true => [call.request.as_bytes(), query.as_bytes()],
        false => [&[][..]; 2],
    };
    let tables = call.tables.as_ref().filter(|_| with_request);
    let [headers, cookies] = tables.map_or([&[][..]; 2], |it| it.each_ref().map(String::as_bytes));
    let response = call.response.as_bytes();
    CacheKey::of(&[version.as_bytes(), response, request[0], request[1], headers, cookies])
}
