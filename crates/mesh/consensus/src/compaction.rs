//! Compacts the Raft log by bytes. openraft only counts entries, and one entry may have megabytes.
//!
//! A snapshot is taken once the entries after the last one are larger than it, so that snapshots
//! at most double what is written. A quarter of that many bytes stays in the log for followers
//! that are slightly behind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::LogIdOptionExt;
use openraft::async_runtime::WatchReceiver;
use parking_lot::{Mutex, MutexGuard};

use crate::machine::Raft;

/// Bytes of entries below which a snapshot is not worth its sync.
const COMPACT_BYTES_MIN: u64 = 4 * 1024 * 1024;

/// The bytes of entries at which a snapshot of `snapshot_bytes` should be replaced.
pub fn threshold(snapshot_bytes: u64) -> u64 {
    snapshot_bytes.max(COMPACT_BYTES_MIN)
}

/// The sizes of the entries in a log. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sizes {
    /// For each index, where its entry would begin and end if all were in one file.
    spans: Arc<Mutex<BTreeMap<u64, (u64, u64)>>>,
}

impl Sizes {
    /// Records the entry `index`, in place of any from there on.
    pub(crate) fn append(&self, index: u64, bytes: usize) {
        self.remove_from(index);
        let mut spans = self.spans();
        let start = spans.last_key_value().map_or(0, |(_, (_, end))| *end);
        spans.insert(index, (start, start + bytes as u64));
    }

    /// Forgets the entries from `index` on.
    pub(crate) fn remove_from(&self, index: u64) {
        self.spans().split_off(&index);
    }

    /// Forgets the entries up to and including `index`.
    pub(crate) fn remove_through(&self, index: u64) {
        let mut spans = self.spans();
        *spans = spans.split_off(&(index + 1));
    }

    /// The bytes of the entries `from..end`.
    fn between(&self, from: u64, end: u64) -> u64 {
        let spans = self.spans();
        let range = || spans.range(from..end.max(from));
        let ends = range().next().zip(range().next_back());
        ends.map_or(0, |((_, (start, _)), (_, (_, end)))| end - start)
    }

    /// The last entry to remove so that at most `bytes` remain before `end`.
    fn last_to_remove(&self, end: u64, bytes: u64) -> Option<u64> {
        let spans = self.spans();
        let (_, (_, total)) = spans.range(..end).next_back()?;
        let surplus = spans.range(..end).rev().find(|(_, (start, _))| total - start > bytes);
        surplus.map(|(index, _)| *index)
    }

    fn spans(&self) -> MutexGuard<'_, BTreeMap<u64, (u64, u64)>> {
        self.spans.lock()
    }
}

/// Compacts the log of `raft` for as long as it runs.
pub(crate) async fn run(raft: Raft, sizes: Sizes, snapshot_bytes: Arc<AtomicU64>) {
    let (mut metrics, mut trimmed_at) = (raft.metrics(), 0);
    loop {
        let (snapshot, applied) = {
            let now = metrics.borrow_and_update();
            (now.snapshot.next_index(), now.last_applied.next_index())
        };
        let threshold = threshold(snapshot_bytes.load(Ordering::Relaxed));
        if snapshot > trimmed_at {
            trimmed_at = snapshot;
            if let Some(index) = sizes.last_to_remove(snapshot, threshold / 4)
                && raft.trigger().purge_log(index).await.is_err()
            {
                return;
            }
        }
        // openraft ignores the request while it builds a snapshot.
        let is_due = sizes.between(snapshot, applied) > threshold;
        if (is_due && raft.trigger().snapshot().await.is_err()) || metrics.changed().await.is_err()
        {
            return;
        }
        if is_due {
            // Every request changes the metrics, which would cause the next one at once.
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_follow_appends_truncations_and_purges() {
        let sizes = Sizes::default();
        (1..=5).for_each(|index| sizes.append(index, 10));
        assert_eq!((sizes.between(0, 9), sizes.between(2, 4), sizes.between(4, 2)), (50, 20, 0));
        sizes.append(4, 100);
        assert_eq!(sizes.between(0, 9), 130);
        assert_eq!(sizes.last_to_remove(5, 110), Some(2));
        assert_eq!(sizes.last_to_remove(5, 99), Some(4));
        assert_eq!(sizes.last_to_remove(5, 130), None);
        sizes.remove_through(2);
        assert_eq!(sizes.between(0, 9), 110);
    }
}
