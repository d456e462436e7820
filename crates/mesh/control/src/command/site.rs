//! Distributions with their definitions, as changes.

use std::collections::BTreeMap;

use model::resource::{Document, Key};

use super::{Change, Condition, Site};

impl Site {
    /// Puts all of it, provided that what it replaces is as in `known`.
    pub fn changes(&self, known: &Site) -> Vec<Change> {
        let known: BTreeMap<Key, Document> =
            known.documents().map(|one| (one.key(), one)).collect();
        let put = |document: Document| {
            let known = known.get(&document.key()).cloned();
            Change::put(document).only_if(known.map_or(Condition::Absent, Condition::Equals))
        };
        self.documents().map(put).collect()
    }

    fn documents(&self) -> impl Iterator<Item = Document> {
        self.definitions.documents().chain(self.distributions.iter().cloned().map(Document::from))
    }
}
