//! What CloudFront's API needs from the log: unique records, and invalidations as they were sent.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::cloudfront::InvalidationBatch;
use model::resource::{Key, Record};
use model::{DistributionName, Invalidation, LogPosition};

use crate::command::{Change, Envelope, Refusal};
use crate::invalidation_batches::Entry;
use crate::state::State;

impl State {
    /// How a resource was written through CloudFront's API, if it was.
    pub fn record_of(&self, key: &Key) -> Option<&Record> {
        self.table.metadata.get(key)?.record.as_deref()
    }

    /// The invalidations of a distribution that came through CloudFront's API, oldest first.
    pub fn invalidation_batches(&self, name: &DistributionName) -> &[Arc<Entry>] {
        self.invalidation_batches.of(name)
    }

    /// The one with this caller reference.
    pub fn invalidation_batch(&self, name: &DistributionName, reference: &str) -> Option<&Entry> {
        let mut all = self.invalidation_batches(name).iter().map(Arc::as_ref);
        all.find(|entry| entry.batch.caller_reference == reference)
    }

    pub(super) fn create_invalidation(
        &mut self,
        position: LogPosition,
        envelope: &Envelope,
        (purge, batch): (&Invalidation, &InvalidationBatch),
    ) -> Result<(), Refusal> {
        if let Some(first) = self.invalidation_batch(&purge.distribution, &batch.caller_reference) {
            return (first.batch == *batch).then_some(()).ok_or(Refusal::CallerReferenceUsed);
        }
        self.invalidate(position, envelope.id, purge)?;
        let time = envelope.actor.as_ref().map_or(0, |actor| actor.time);
        let entry = Entry { position, time, batch: batch.clone() };
        self.invalidation_batches.push(&purge.distribution, entry);
        Ok(())
    }

    /// Checks the records in this state, which `changes` have made of `before`.
    pub(super) fn check_records(&self, before: &State, changes: &[Change]) -> Result<(), Refusal> {
        let mut written = BTreeSet::new();
        for change in changes {
            let Change::Put { record: Some(record), .. } = change else { continue };
            let key = change.key();
            if let Some(missing) = record.uses.iter().find(|used| self.table.get(used).is_none()) {
                return Err(Refusal::missing(missing.clone()));
            }
            let mut others = self.records().filter(|(other, _)| **other != key);
            if let Some((other, _)) = others.find(|(_, other)| other.collides_with(record)) {
                return Err(Refusal::RecordTaken(other.clone()));
            }
            written.insert(key);
        }
        let is_changed = |key: &&Key| self.table.get(key) != before.table.get(key);
        for (user, record) in self.records().filter(|(key, _)| !written.contains(key)) {
            if let Some(used) = record.uses.iter().find(is_changed) {
                return Err(Refusal::used(used.clone(), format!("the {user}")));
            }
        }
        Ok(())
    }

    fn records(&self) -> impl Iterator<Item = (&Key, &Record)> {
        let all = self.table.metadata.iter();
        all.filter_map(|(key, metadata)| Some((key, metadata.record.as_deref()?)))
    }
}
