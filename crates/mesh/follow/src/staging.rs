//! Staging: a batch that is too large for one command enters the log in parts, which have no effect
//! until a last command commits them all.

use control::{Batch, Change};
use model::RedirectList;
use model::limits::COMMAND_BYTES_MAX;
use model::limits::management::PART_BYTES;
use model::resource::Document;
use wire::codec;

/// Leaves room for the envelope and the entry.
const WHOLE_BYTES_MAX: usize = COMMAND_BYTES_MAX - 64 * 1024;
/// Addresses or redirects that stay together: the longest redirects then fit into a part.
const CHUNK_ITEMS: usize = 100;

/// The parts of `batch`; `None` if it fits into one command. The same batch gives the same parts,
/// so a retry repeats them.
pub(crate) fn split(batch: &Batch) -> Option<Vec<Batch>> {
    let first = Batch { restore: batch.restore.clone(), ..Batch::default() };
    let mut parts = Parts { all: vec![first], last_bytes: 0, bytes: 0 };
    for change in batch.changes.iter().flat_map(pieces) {
        parts.with_room(codec::encode(&change).len()).changes.push(change);
    }
    for (set, changes) in &batch.addresses {
        for changes in changes.chunks(CHUNK_ITEMS) {
            let part = parts.with_room(codec::encode(&(set, changes)).len());
            part.addresses.entry(set.clone()).or_default().extend(changes);
        }
    }
    for (store, values) in &batch.values {
        parts.with_room(store.as_str().len() + 16).values.entry(store.clone()).or_default();
        for pair in values {
            let part = parts.with_room(codec::encode(pair).len());
            part.values.entry(store.clone()).or_default().push(pair.clone());
        }
    }
    for purge in &batch.purges {
        parts.with_room(codec::encode(purge).len()).purges.push(purge.clone());
    }
    (parts.bytes > WHOLE_BYTES_MAX).then_some(parts.all)
}

/// `change`, or several with a piece of its redirect list each, which the log joins again.
fn pieces(change: &Change) -> Vec<Change> {
    match change {
        Change::Put { document: Document::RedirectList(list), tags, secret, record, condition }
            if list.redirects.len() > CHUNK_ITEMS =>
        {
            let piece = |redirects: &[_]| Change::Put {
                document: RedirectList {
                    name: list.name.clone(),
                    redirects: redirects.to_vec().into(),
                }
                .into(),
                tags: tags.clone(),
                secret: secret.clone(),
                record: record.clone(),
                condition: condition.clone(),
            };
            list.redirects.chunks(CHUNK_ITEMS).map(piece).collect()
        }
        _ => vec![change.clone()],
    }
}

struct Parts {
    all: Vec<Batch>,
    last_bytes: usize,
    bytes: usize,
}

impl Parts {
    fn with_room(&mut self, bytes: usize) -> &mut Batch {
        if self.last_bytes + bytes > PART_BYTES {
            self.all.push(Batch::default());
            self.last_bytes = 0;
        }
        self.last_bytes += bytes;
        self.bytes += bytes;
        self.all.last_mut().expect("there is a first part")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_batch_beyond_one_command_is_split_and_every_part_fits() {
        let batch = |count: usize| {
            let values = (0..count).map(|key| (key.to_string(), Some("v".repeat(1_000))));
            Batch { values: [("s".parse().unwrap(), values.collect())].into(), ..Batch::default() }
        };
        assert_eq!(split(&batch(4_000)), None);
        let parts = split(&batch(4_500)).unwrap();
        assert!(parts.iter().all(|part| codec::encode(part).len() < PART_BYTES + 1_024));
        let values = parts.iter().flat_map(|part| part.values.values().flatten());
        assert!(values.eq(batch(4_500).values.values().flatten()));
    }
}
