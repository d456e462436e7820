//! The earlier versions of resources. The current one is in the table, and not stored twice.
//!
//! No command's outcome depends on the history: a rollback is an ordinary write.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use model::limits::management::{HISTORY_BYTES_MAX, VERSIONS_MAX};
use model::resource::{Key, Record, ResourceTags};
use serde::{Deserialize, Serialize};

use crate::document::any::VersionedDocument;

/// What a revision counts beside its texts.
const OVERHEAD_BYTES: usize = 256;

/// One version of a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Counted from 1 for each resource.
    pub number: u64,
    /// Who wrote it, if the command said so.
    pub author: Option<String>,
    /// When that was, in seconds since 1970.
    pub time: Option<u64>,
    /// The document with its secrets; `None` for a deletion.
    pub document: Option<VersionedDocument>,
    /// Its tags.
    pub tags: ResourceTags,
    /// How it was written through CloudFront's API, if it was.
    pub record: Option<Arc<Record>>,
}

type Revisions = Vec<Arc<Revision>>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<(Key, Revisions)>", into = "Vec<(Key, Revisions)>")]
pub(crate) struct History {
    /// Oldest first, and never empty.
    revisions: OrdMap<Key, Revisions>,
    by_bytes: OrdSet<(usize, Key)>,
    bytes: usize,
}

impl History {
    /// Oldest first.
    pub(crate) fn of(&self, key: &Key) -> &[Arc<Revision>] {
        self.revisions.get(key).map_or(&[], Vec::as_slice)
    }

    /// Adds the newest revision of a resource. The largest history pays for the room, so that a
    /// site that changes all day does not erase the history of others. Returns the resources that
    /// have lost revisions for that.
    pub(crate) fn push(&mut self, key: &Key, revision: Revision) -> Vec<Key> {
        let kept = if revision.document.is_some() { VERSIONS_MAX - 1 } else { VERSIONS_MAX };
        self.edit(key, |revisions| {
            revisions.push(Arc::new(revision));
            revisions.drain(..revisions.len().saturating_sub(kept));
        });
        let mut trimmed = Vec::new();
        while self.bytes > HISTORY_BYTES_MAX
            && let Some((_, largest)) = self.by_bytes.get_max().cloned()
        {
            self.edit(&largest, |revisions| drop(revisions.remove(0)));
            trimmed.push(largest);
        }
        trimmed
    }

    /// Drops the oldest revisions of the largest of `keys`, until together they have at most
    /// `bytes_max`. Returns the resources that have lost any.
    pub(crate) fn limit(&mut self, keys: Vec<Key>, bytes_max: usize) -> Vec<Key> {
        let sized = keys.into_iter().map(|key| (size(self.of(&key)), key));
        let mut by_bytes: BTreeSet<(usize, Key)> = sized.collect();
        let mut bytes: usize = by_bytes.iter().map(|(bytes, _)| bytes).sum();
        let mut trimmed = Vec::new();
        while bytes > bytes_max
            && let Some((before, largest)) = by_bytes.pop_last()
        {
            self.edit(&largest, |revisions| drop(revisions.remove(0)));
            let after = size(self.of(&largest));
            bytes -= before - after;
            by_bytes.insert((after, largest.clone()));
            trimmed.push(largest);
        }
        trimmed
    }

    fn edit(&mut self, key: &Key, edit: impl FnOnce(&mut Revisions)) {
        let mut revisions = self.revisions.remove(key).unwrap_or_default();
        let before = size(&revisions);
        edit(&mut revisions);
        let after = size(&revisions);
        self.bytes = self.bytes - before + after;
        self.by_bytes.remove(&(before, key.clone()));
        if !revisions.is_empty() {
            self.by_bytes.insert((after, key.clone()));
            self.revisions.insert(key.clone(), revisions);
        }
    }
}

fn size(revisions: &[Arc<Revision>]) -> usize {
    let of_one = |revision: &Arc<Revision>| {
        let tags: usize = revision.tags.iter().map(|(key, value)| key.len() + value.len()).sum();
        let record = revision.record.as_ref().map_or(0, |record| record.config.len());
        OVERHEAD_BYTES + tags + record + revision.document.as_ref().map_or(0, |it| it.text.len())
    };
    revisions.iter().map(of_one).sum()
}

impl From<Vec<(Key, Revisions)>> for History {
    fn from(stored: Vec<(Key, Revisions)>) -> History {
        let mut history = History::default();
        stored.into_iter().for_each(|(key, stored)| history.edit(&key, |own| *own = stored));
        history
    }
}

impl From<History> for Vec<(Key, Revisions)> {
    fn from(history: History) -> Vec<(Key, Revisions)> {
        history.revisions.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use model::resource::Kind;

    use super::*;

    fn revision(number: u64, bytes: usize) -> Revision {
        let document = VersionedDocument { kind: Kind::Store, version: 1, text: "x".repeat(bytes) };
        Revision {
            number,
            author: None,
            time: None,
            document: Some(document),
            tags: [].into(),
            record: None,
        }
    }

    #[test]
    fn largest_history_loses_its_oldest_versions_first() {
        let [small, large] = ["small", "large"].map(|name| Key::new(Kind::Store, name).unwrap());
        let mut history = History::default();
        history.push(&small, revision(1, 10));
        for number in 1..=9 {
            history.push(&large, revision(number, HISTORY_BYTES_MAX / 4));
        }
        let numbers = |key| history.of(key).iter().map(|it| it.number).collect::<Vec<_>>();
        assert_eq!((numbers(&small), numbers(&large)), (vec![1], vec![7, 8, 9]));
        assert!(history.bytes <= HISTORY_BYTES_MAX);
    }
}
