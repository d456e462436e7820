//! The audit trail: the last changes and purges that took effect, with who sent them.
//!
//! Purges have a limit of their own, since there are far more of them. No event has a document or
//! a value, and so none has a secret. No command's outcome depends on the trail.

use std::sync::Arc;

use imbl::Vector;
use model::LogPosition;
use model::limits::management::AUDIT_BYTES_MAX;
use model::resource::Key;
use serde::{Deserialize, Serialize};

use crate::command::Actor;

/// What an entry and an event count beside their texts.
const ENTRY_BYTES: usize = 128;
const EVENT_BYTES: usize = 48;

/// One command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its position in the log.
    pub position: LogPosition,
    /// When it was sent, in seconds since 1970; without an actor, the latest time known before.
    pub time: u64,
    /// Who sent it; `None` if a node did by itself.
    pub actor: Option<Actor>,
    /// What it did.
    pub events: Vec<Event>,
}

/// One effect of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// A verb, such as `put`, `delete` or `purge`.
    pub action: String,
    /// The resource, if it concerns one.
    pub key: Option<Key>,
    /// The new version, the purged paths, the node.
    pub detail: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Trail {
    pub(crate) changes: Ring,
    pub(crate) purges: Ring,
}

/// Entries, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<Arc<Entry>>", into = "Vec<Arc<Entry>>")]
pub(crate) struct Ring {
    entries: Vector<Arc<Entry>>,
    bytes: usize,
}

impl Trail {
    /// The entries after `position`, oldest first.
    pub(crate) fn after(&self, position: LogPosition) -> Vec<&Entry> {
        let rings = [&self.changes, &self.purges].into_iter();
        let mut entries: Vec<_> = rings.flat_map(|ring| ring.after(position)).collect();
        entries.sort_by_key(|entry| entry.position);
        entries
    }

    pub(crate) fn last_time(&self) -> u64 {
        let last = |ring: &Ring| ring.entries.back().map_or(0, |entry| entry.time);
        last(&self.changes).max(last(&self.purges))
    }
}

impl Ring {
    pub(crate) fn push(&mut self, entry: Arc<Entry>) {
        self.bytes += size(&entry);
        self.entries.push_back(entry);
        while self.bytes > AUDIT_BYTES_MAX
            && self.entries.len() > 1
            && let Some(oldest) = self.entries.pop_front()
        {
            self.bytes -= size(&oldest);
        }
    }

    fn after(&self, position: LogPosition) -> impl Iterator<Item = &Entry> {
        let newer = self.entries.iter().rev().take_while(|entry| entry.position > position);
        newer.map(Arc::as_ref).collect::<Vec<_>>().into_iter().rev()
    }
}

fn size(entry: &Entry) -> usize {
    let of_event = |event: &Event| {
        EVENT_BYTES + event.detail.len() + event.key.as_ref().map_or(0, |key| key.name().len())
    };
    ENTRY_BYTES + entry.events.iter().map(of_event).sum::<usize>()
}

impl From<Vec<Arc<Entry>>> for Ring {
    fn from(stored: Vec<Arc<Entry>>) -> Ring {
        let mut ring = Ring::default();
        stored.into_iter().for_each(|entry| ring.push(entry));
        ring
    }
}

impl From<Ring> for Vec<Arc<Entry>> {
    fn from(ring: Ring) -> Vec<Arc<Entry>> {
        ring.entries.into_iter().collect()
    }
}
