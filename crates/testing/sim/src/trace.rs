//! The trace: all events of a run, in order, as one hash and optionally as text.
//!
//! Two runs with the same hash were identical: it includes every polled task and every recorded
//! event, with its time. Nothing here reads a clock; the caller passes the time.

use std::fmt::{self, Write};
use std::time::Duration;

use parking_lot::Mutex;
use xxhash_rust::xxh3::Xxh3;

/// Whether a run keeps its events as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// Only the hash.
    Hash,
    /// The hash, and a line for each event.
    Lines,
}

/// The record of a run.
pub(crate) struct Trace {
    keep: Keep,
    inner: Mutex<Inner>,
}

struct Inner {
    hash: Xxh3,
    last: Duration,
    line: String,
    lines: Vec<String>,
}

impl Trace {
    /// An empty trace.
    pub(crate) fn new(keep: Keep) -> Trace {
        let inner = Inner {
            hash: Xxh3::new(),
            last: Duration::ZERO,
            line: String::new(),
            lines: Vec::new(),
        };
        Trace { keep, inner: Mutex::new(inner) }
    }

    /// Records an event with a description.
    pub(crate) fn note(&self, now: Duration, event: fmt::Arguments<'_>) {
        let mut inner = self.inner.lock();
        let Inner { hash, line, lines, .. } = &mut *inner;
        line.clear();
        let written = write!(line, "{:10.3} ms  {event}", now.as_secs_f64() * 1e3);
        debug_assert!(written.is_ok(), "a String takes everything");
        hash.update(line.as_bytes());
        if self.keep == Keep::Lines {
            lines.push(line.clone());
        }
    }

    /// Records a step without a description.
    pub(crate) fn step(&self, now: Duration, what: u64) {
        let mut inner = self.inner.lock();
        inner.last = now;
        inner.hash.update(&now.as_nanos().to_le_bytes());
        inner.hash.update(&what.to_le_bytes());
    }

    /// The time of the last step.
    pub(crate) fn last(&self) -> Duration {
        self.inner.lock().last
    }

    /// The hash so far, and the lines if they are kept.
    pub(crate) fn close(&self) -> (u64, Vec<String>) {
        let mut inner = self.inner.lock();
        (inner.hash.digest(), std::mem::take(&mut inner.lines))
    }
}
