//! The audit trail: the last changes and purges that took effect, with who sent them.
//!
//! Purges have a limit of their own, since there are far more of them. No event has a document or
//! a value, and so none has a secret. No command's outcome depends on the trail.

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use model::LogPosition;
use model::limits::management::AUDIT_BYTES_MAX;
use model::resource::{Key, Kind};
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
    /// By [`Entry::source`].
    bytes_by_source: OrdMap<Option<Key>, usize>,
}

impl Entry {
    /// The distribution that it purged if it did nothing else, or the token that sent it.
    pub(crate) fn source(&self) -> Option<Key> {
        match self.events.as_slice() {
            [event] if event.action.ends_with("purge") => event.key.clone(),
            _ => Key::new(Kind::Token, self.actor.as_ref()?.name.as_str()).ok(),
        }
    }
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
    /// Adds an entry, in place of the oldest. If it comes from a site, whose sources `is_own`
    /// accepts, the source with the most bytes pays instead: no site can erase the trail of others.
    pub(crate) fn push(&mut self, entry: Arc<Entry>, is_own: Option<&dyn Fn(&Key) -> bool>) {
        self.bytes += size(&entry);
        *self.bytes_by_source.entry(entry.source()).or_default() += size(&entry);
        self.entries.push_back(entry);
        while self.bytes > AUDIT_BYTES_MAX && self.entries.len() > 1 {
            let index = is_own.and_then(|is_own| self.oldest_of_largest(is_own));
            let dropped = self.entries.remove(index.unwrap_or(0));
            self.bytes -= size(&dropped);
            if let Some((source, bytes)) = self.bytes_by_source.remove_with_key(&dropped.source())
                && bytes > size(&dropped)
            {
                self.bytes_by_source.insert(source, bytes - size(&dropped));
            }
        }
    }

    /// The sources that `is_own` accepts count as one. The newest entry is never chosen.
    fn oldest_of_largest(&self, is_own: &dyn Fn(&Key) -> bool) -> Option<usize> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.bytes_by_source.iter().partition(|(it, _)| it.as_ref().is_some_and(is_own));
        let own_bytes: usize = own.iter().map(|(_, bytes)| **bytes).sum();
        let largest = others.into_iter().max_by_key(|(_, bytes)| **bytes);
        let paying = largest.filter(|(_, bytes)| **bytes > own_bytes).map_or(own, |it| vec![it]);
        let mut earlier = self.entries.iter().take(self.entries.len() - 1);
        earlier.position(|entry| {
            let source = entry.source();
            paying.iter().any(|(paying, _)| **paying == source)
        })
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
        stored.into_iter().for_each(|entry| ring.push(entry, None));
        ring
    }
}

impl From<Ring> for Vec<Arc<Entry>> {
    fn from(ring: Ring) -> Vec<Arc<Entry>> {
        ring.entries.into_iter().collect()
    }
}
