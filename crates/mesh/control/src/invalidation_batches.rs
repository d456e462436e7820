//! The invalidations that CloudFront's API lists, with all their paths.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use model::cloudfront::InvalidationBatch;
use model::limits::management::{INVALIDATION_BATCHES_BYTES_MAX, INVALIDATION_BATCHES_MAX};
use model::{DistributionName, LogPosition};
use serde::{Deserialize, Serialize};

/// What an entry and each of its paths count beside their texts.
const ENTRY_BYTES: usize = 128;
const PATH_BYTES: usize = 24;

/// One invalidation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its position in the log.
    pub position: LogPosition,
    /// When it was sent, in seconds since 1970.
    pub time: u64,
    /// What was sent.
    pub batch: InvalidationBatch,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub(crate) struct InvalidationBatches(OrdMap<DistributionName, Arc<List>>);

type Stored = BTreeMap<DistributionName, Vec<Arc<Entry>>>;

#[derive(Clone, Debug, Default, PartialEq)]
struct List {
    /// Oldest first.
    entries: Vec<Arc<Entry>>,
    bytes: usize,
}

impl InvalidationBatches {
    /// Oldest first.
    pub(crate) fn of(&self, name: &DistributionName) -> &[Arc<Entry>] {
        self.0.get(name).map_or(&[], |list| &list.entries)
    }

    /// The distribution with the most bytes pays for the room.
    pub(crate) fn push(&mut self, name: &DistributionName, entry: Entry) {
        let list = Arc::make_mut(self.0.entry(name.clone()).or_default());
        list.bytes += size(&entry);
        list.entries.push(Arc::new(entry));
        if list.entries.len() > INVALIDATION_BATCHES_MAX {
            list.drop_oldest();
        }
        while self.0.values().map(|list| list.bytes).sum::<usize>() > INVALIDATION_BATCHES_BYTES_MAX
            && let Some((largest, _)) = self.0.iter().max_by_key(|(_, list)| list.bytes)
        {
            let largest = largest.clone();
            Arc::make_mut(&mut self.0[&largest]).drop_oldest();
        }
    }

    pub(crate) fn remove(&mut self, name: &DistributionName) {
        self.0.remove(name);
    }

    pub(crate) fn copy_from(&mut self, other: &InvalidationBatches, name: &DistributionName) {
        self.0.extend(other.0.get(name).map(|list| (name.clone(), list.clone())));
    }
}

impl List {
    fn drop_oldest(&mut self) {
        self.bytes -= size(&self.entries.remove(0));
    }
}

fn size(Entry { batch, .. }: &Entry) -> usize {
    let paths: usize = batch.paths.iter().map(|path| PATH_BYTES + path.len()).sum();
    ENTRY_BYTES + batch.caller_reference.len() + paths
}

impl From<Stored> for InvalidationBatches {
    fn from(stored: Stored) -> InvalidationBatches {
        let list = |entries: Vec<Arc<Entry>>| {
            Arc::new(List { bytes: entries.iter().map(|entry| size(entry)).sum(), entries })
        };
        InvalidationBatches(stored.into_iter().map(|(name, all)| (name, list(all))).collect())
    }
}

impl From<InvalidationBatches> for Stored {
    fn from(batches: InvalidationBatches) -> Stored {
        batches.0.into_iter().map(|(name, list)| (name, list.entries.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: usize, path_bytes: usize) -> Entry {
        let paths = vec!["/".repeat(path_bytes)];
        let batch = InvalidationBatch { caller_reference: number.to_string(), paths };
        Entry { position: LogPosition::ZERO, time: 0, batch }
    }

    #[test]
    fn distribution_keeps_its_newest_invalidations() {
        let (mut batches, shop) = (InvalidationBatches::default(), "shop".parse().unwrap());
        (0..=INVALIDATION_BATCHES_MAX).for_each(|number| batches.push(&shop, entry(number, 1)));
        assert_eq!(batches.of(&shop).len(), INVALIDATION_BATCHES_MAX);
        assert_eq!(batches.of(&shop)[0].batch.caller_reference, "1");
    }

    #[test]
    fn largest_list_pays_for_the_byte_limit() {
        let [small, large] = ["small", "large"].map(|name| name.parse().unwrap());
        let mut batches = InvalidationBatches::default();
        batches.push(&small, entry(0, 1));
        (0..20).for_each(|number| batches.push(&large, entry(number, 1024 * 1024)));
        assert_eq!((batches.of(&small).len(), batches.of(&large).len()), (1, 15));
        assert_eq!(InvalidationBatches::from(Stored::from(batches.clone())), batches);
    }
}
