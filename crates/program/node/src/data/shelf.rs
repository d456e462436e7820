//! The part of the log that a node outside the Raft group stores on disk. `follow` writes to a
//! queue without waiting, and a task writes it to disk in order.
//!
//! The journal's indexes are log positions packed into one integer, including the epoch.
//!
//! If the queue is full, entries are dropped. `follow` sees the gap in [`Shelf::last`], and then
//! sends a snapshot.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use consensus::{ConsensusError, Journal, compaction};
use follow::Replica;
use futures_util::future::BoxFuture;
use model::LogPosition;
use model::position::Watermark;
use tokio::sync::{mpsc, oneshot};
use tokio::time::MissedTickBehavior;
use tokio_util::task::AbortOnDropHandle;

use crate::data::floor::Floor;

/// How long an entry may be unsynced.
const FLUSH: Duration = Duration::from_millis(500);
/// The number of batches that may wait for the disk.
const QUEUE: usize = 256;

enum Work {
    Append(LogPosition, Vec<Bytes>),
    Replace(LogPosition, Bytes),
    /// Answered with the last index on disk.
    Sync(oneshot::Sender<Option<u64>>),
}

/// The journal of this node, written through a queue.
pub struct Shelf {
    last: Watermark,
    entries: AtomicU64,
    /// The bytes of these entries, and of the snapshot before them.
    bytes: AtomicU64,
    snapshot_bytes: AtomicU64,
    /// Whether the journal lacks entries that were queued, since its disk was full.
    has_gap: Arc<AtomicBool>,
    /// For `stale-if-error` (R23). Without it, a process waits until the mesh has listed it.
    floor: Floor,
    /// The last change of the configuration that the journal could not store (R32).
    unstored: Arc<Floor>,
    queue: mpsc::Sender<Work>,
    _writer: AbortOnDropHandle<()>,
}

impl Shelf {
    /// Applies what the `journal` in `directory` holds to `replica`, and continues from there.
    pub async fn open(
        directory: &Path,
        journal: Journal,
        replica: &Replica,
    ) -> Result<Shelf, ConsensusError> {
        let kept = journal.load().await?;
        let bytes = AtomicU64::new(kept.entries.iter().map(|(_, entry)| entry.len() as u64).sum());
        let snapshot_bytes = kept.snapshot.as_ref().map_or(0, |(_, state)| state.len() as u64);
        let mut last = LogPosition::ZERO;
        let mut readable = true;
        if let Some((index, snapshot)) = kept.snapshot {
            last = LogPosition::from_packed(index);
            readable &= said(replica.install(&snapshot));
        }
        let entries = kept.entries.len() as u64;
        if let Some((first, _)) = kept.entries.first() {
            let first = LogPosition::from_packed(*first);
            last = LogPosition::new(first.epoch(), first.index() + entries - 1);
            let commands: Vec<Bytes> = kept.entries.into_iter().map(|(_, entry)| entry).collect();
            readable &= said(replica.apply(first, &commands).map(drop));
        }
        if !readable && !replica.is_halted() {
            tracing::warn!("the journal does not lead up to the present log: it will be replaced");
        }
        let (queue, work) = mpsc::channel(QUEUE);
        let has_gap = Arc::<AtomicBool>::default();
        let writer = AbortOnDropHandle::new(tokio::spawn(write(journal, work, has_gap.clone())));
        let entries = AtomicU64::new(entries);
        Ok(Shelf {
            last: Watermark::at(last),
            entries,
            bytes,
            snapshot_bytes: snapshot_bytes.into(),
            has_gap,
            floor: Floor::open(directory.join("floor")),
            unstored: Floor::reserve(directory.join("unstored")).into(),
            queue,
            _writer: writer,
        })
    }

    /// The last change of the configuration that any process has applied without storing it.
    pub(crate) fn unstored(&self) -> LogPosition {
        self.unstored.get().unwrap_or_default()
    }
}

fn said(result: Result<(), follow::ApplyError>) -> bool {
    result.inspect_err(|error| tracing::warn!(%error, "part of the journal was not used")).is_ok()
}

impl follow::Shelf for Shelf {
    fn last(&self) -> LogPosition {
        self.last.reached()
    }

    fn entries(&self) -> u64 {
        self.entries.load(Ordering::Relaxed)
    }

    fn needs_snapshot(&self) -> bool {
        let threshold = compaction::threshold(self.snapshot_bytes.load(Ordering::Relaxed));
        self.has_gap.load(Ordering::Relaxed) || self.bytes.load(Ordering::Relaxed) > threshold
    }

    fn floor(&self) -> Option<LogPosition> {
        self.floor.get()
    }

    fn raise_floor(&self, position: LogPosition) {
        self.floor.raise(position);
    }

    fn sync(&self, position: LogPosition) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (answer, synced) = oneshot::channel();
            drop(self.queue.send(Work::Sync(answer)).await);
            if synced.await.ok().flatten() < Some(position.packed()) && position > self.unstored() {
                let unstored = self.unstored.clone();
                if super::THREADS.call(move || unstored.raise(position)).await.is_err() {
                    self.unstored.raise(position);
                }
            }
        })
    }

    fn append(&self, first: LogPosition, entries: &[Bytes]) {
        let count = entries.len() as u64;
        if self.queue.try_send(Work::Append(first, entries.to_vec())).is_ok() {
            self.entries.fetch_add(count, Ordering::Relaxed);
            let bytes = entries.iter().map(|entry| entry.len() as u64).sum();
            self.bytes.fetch_add(bytes, Ordering::Relaxed);
            self.last.raise(LogPosition::new(first.epoch(), first.index() + count - 1));
        }
    }

    fn replace(&self, position: LogPosition, snapshot: Bytes) {
        let bytes = snapshot.len() as u64;
        if self.queue.try_send(Work::Replace(position, snapshot)).is_ok() {
            self.snapshot_bytes.store(bytes, Ordering::Relaxed);
            self.bytes.store(0, Ordering::Relaxed);
            self.has_gap.store(false, Ordering::Relaxed);
            self.entries.store(0, Ordering::Relaxed);
            self.last.raise(position);
        }
    }
}

/// Writes the journal, and syncs it on request, and now and then.
async fn write(journal: Journal, mut work: mpsc::Receiver<Work>, has_gap: Arc<AtomicBool>) {
    let mut flushes = tokio::time::interval(FLUSH);
    flushes.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut unsynced = false;
    loop {
        let written = tokio::select! {
            biased;
            _ = flushes.tick(), if unsynced => {
                unsynced = false;
                journal.flush().await
            }
            work = work.recv() => {
                let Some(work) = work else { return };
                unsynced = true;
                keep(&journal, work).await
            }
        };
        match written {
            // The group has reported why its directory is closed.
            Ok(()) | Err(ConsensusError::Stopped) => {}
            Err(ConsensusError::Gap { .. }) => has_gap.store(true, Ordering::Relaxed),
            Err(error) => tracing::warn!(%error, "the journal was not written"),
        }
    }
}

async fn keep(journal: &Journal, work: Work) -> Result<(), ConsensusError> {
    match work {
        Work::Append(first, commands) => {
            let entries: Vec<(u64, Bytes)> = (first.packed()..).zip(commands).collect();
            journal.append(&entries)
        }
        Work::Replace(position, snapshot) => journal.replace(position.packed(), snapshot).await,
        Work::Sync(answer) => journal.flush().await.map(|()| _ = answer.send(journal.last())),
    }
}
