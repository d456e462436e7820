//! The Raft log and vote on disk: openraft's log storage.
//!
//! A vote is durable when the call returns. An append returns once the entries can be read, and
//! reports later when they are durable, so that it shares its sync with other requests. The
//! committed position is synced by `machine`, before it applies entries that need that.
//!
//! A damaged log is never repaired: an unreadable entry stops the node, and so does a log with less
//! content than its `mark` requires.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogIdOptionExt, LogState, OptionalSend, RaftLogReader};
use parking_lot::RwLock;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::codec;

use crate::compaction::Sizes;
use crate::disk::Disk;
use crate::mark::Height;
use crate::raft::{Entry, LogId, NO_VOTE, TypeConfig, Vote};
use crate::records::{self, RECORD_BYTES_MAX};
use crate::tree::Tree;

/// Entry bytes in one append message: much less than a frame, and quickly sent on a slow link.
const APPEND_BYTES: usize = 1024 * 1024;
/// Bytes of the vote or of one position.
const FACT_BYTES_MAX: usize = 1024;

const VOTE: &str = "vote";
const COMMITTED: &str = "committed";
const PURGED: &str = "purged";

/// The log of one data directory. Clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    disk: Arc<Disk>,
    committed: Arc<AtomicU64>,
    sizes: Sizes,
    /// A record is written and removed part by part, while openraft reads on other tasks.
    entries_lock: Arc<RwLock<()>>,
}

impl LogStore {
    /// Opens the log in `disk`, and removes what a crash left incomplete.
    pub(crate) fn open(disk: Arc<Disk>) -> io::Result<LogStore> {
        let log = LogStore {
            disk,
            committed: Arc::default(),
            sizes: Sizes::default(),
            entries_lock: Arc::default(),
        };
        clean_up_after_crash(&log.disk.facts, &log.disk.entries)?;
        let vote = log.fact(VOTE)?.unwrap_or(NO_VOTE);
        let next = log.log_state()?.last_log_id.next_index();
        log.disk.mark().check(Height { vote, next })?;
        for record in records::scan(&log.disk.entries, 0) {
            let (index, record) = record?;
            log.sizes.append(index, record.len());
        }
        let committed = log.fact::<LogId>(COMMITTED)?;
        log.committed.store(committed.map_or(0, |id| id.index), Ordering::Release);
        Ok(log)
    }

    /// Whether there never was a vote or an entry.
    pub(crate) fn is_empty(&self) -> io::Result<bool> {
        Ok(self.fact::<Vote>(VOTE)?.is_none() && self.log_state()?.last_log_id.is_none())
    }

    /// Checks that the entries which were removed from the log are in the `snapshot`.
    pub(crate) fn check_snapshot(&self, snapshot: Option<LogId>) -> io::Result<()> {
        match self.fact::<LogId>(PURGED)?.index() > snapshot.index() {
            true => Err(hole(snapshot.next_index())),
            false => Ok(()),
        }
    }

    /// The sizes of the entries.
    pub(crate) fn sizes(&self) -> Sizes {
        self.sizes.clone()
    }

    /// The index up to which this node knows the log to be committed.
    pub(crate) fn committed(&self) -> Arc<AtomicU64> {
        self.committed.clone()
    }

    /// Entries from `start` on, without a gap, of about `bytes` at most; empty at the end of the
    /// log.
    pub(crate) fn read_from(&self, start: u64, bytes: usize) -> io::Result<Vec<Entry>> {
        let entries = self.read(start, u64::MAX, bytes)?;
        let odd = (start..).zip(&entries).find(|(index, entry)| entry.log_id.index != *index);
        match odd {
            None => Ok(entries),
            Some((index, _)) => Err(hole(index)),
        }
    }

    /// All entries.
    pub(crate) fn read_all(&self) -> io::Result<Vec<Entry>> {
        self.read(0, u64::MAX, usize::MAX)
    }

    fn fact<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        read_fact(&self.disk.facts, name)
    }

    fn state(&self, fact: &str, value: &impl Serialize) -> io::Result<()> {
        self.disk.facts.insert(fact.as_bytes(), &codec::encode(value))
    }

    /// Entries of `from..end`: at least one if there is any, and at most `bytes` in total
    /// otherwise.
    fn read(&self, from: u64, end: u64, bytes: usize) -> io::Result<Vec<Entry>> {
        let _reading = self.entries_lock.read();
        let (mut entries, mut total) = (Vec::new(), 0);
        for record in records::scan(&self.disk.entries, from) {
            let (index, record) = record?;
            total += record.len();
            if index >= end || (total > bytes && !entries.is_empty()) {
                break;
            }
            entries.push(entry(&record)?);
        }
        Ok(entries)
    }

    /// The next entries for a peer that has everything before `start`. Empty if they were just
    /// purged: openraft then sends a heartbeat and tries again.
    fn read_to_send(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let entries = self.read(start, end, APPEND_BYTES)?;
        let odd = (start..).zip(&entries).find(|(index, entry)| entry.log_id.index != *index);
        let missing = match odd {
            None if !entries.is_empty() => return Ok(entries),
            None => start,
            Some((index, _)) => index,
        };
        match self.fact::<LogId>(PURGED)? {
            _ if start >= end => Ok(Vec::new()),
            Some(purged) if purged.index >= start => Ok(Vec::new()),
            Some(_) | None => Err(hole(missing)),
        }
    }

    fn log_state(&self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = self.fact::<LogId>(PURGED)?;
        let last_log_id = match records::last(&self.disk.entries)? {
            None => last_purged_log_id,
            Some(index) => self.read(index, u64::MAX, 0)?.first().map(|entry| entry.log_id),
        };
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    fn write(&self, entries: impl IntoIterator<Item = Entry>) -> io::Result<()> {
        for entry in entries {
            let index = entry.log_id.index;
            let record = codec::encode(&entry);
            self.change(|entries| records::put(entries, index, &record))?;
            self.sizes.append(index, record.len());
            self.disk.mark().appended(index + 1);
        }
        Ok(())
    }

    fn forget_through(&self, log_id: LogId) -> io::Result<()> {
        self.state(PURGED, &log_id)?;
        self.sizes.remove_through(log_id.index);
        self.change(|entries| records::remove_through(entries, log_id.index))
    }

    /// Runs `change` while nobody reads entries.
    fn change(&self, change: impl FnOnce(&Tree) -> io::Result<()>) -> io::Result<()> {
        let _writing = self.entries_lock.write();
        change(&self.disk.entries)
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        self.read(from, end, usize::MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.fact(VOTE)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read_to_send(start, end)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        self.log_state()
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.state(VOTE, vote)?;
        self.disk.mark().voted(*vote);
        self.disk.durable().await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        self.state(COMMITTED, &committed)?;
        self.committed.store(committed.index, Ordering::Release);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.fact(COMMITTED)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.write(entries)?;
        self.disk.report_durable(|outcome| callback.io_completed(outcome)).await;
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let next = last.next_index();
        self.sizes.remove_from(next);
        let log = self.clone();
        let remove = move || {
            let remove = || log.change(|entries| records::remove_from(entries, next));
            log.disk.mark().lower(next, remove)
        };
        self.disk.medium().blocking(remove).await
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.forget_through(log_id)
    }
}

/// Removes the records that are not part of the log: those that an interrupted compaction left, and
/// the last one if its write was interrupted.
pub(crate) fn clean_up_after_crash(facts: &Tree, entries: &Tree) -> io::Result<()> {
    // First, since a last record whose removal was interrupted would look damaged.
    if let Some(purged) = read_fact::<LogId>(facts, PURGED)? {
        records::remove_through(entries, purged.index)?;
    }
    if let Some(index) = records::drop_torn_end(entries)? {
        tracing::warn!(index, "dropped a log entry that a crash cut short");
    }
    Ok(())
}

fn read_fact<T: DeserializeOwned>(facts: &Tree, name: &str) -> io::Result<Option<T>> {
    let Some(bytes) = facts.get(name.as_bytes())? else { return Ok(None) };
    let decoded = codec::decode(&bytes, FACT_BYTES_MAX);
    decoded.map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn entry(record: &[u8]) -> io::Result<Entry> {
    let decoded = codec::decode(record, RECORD_BYTES_MAX);
    decoded.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn hole(index: u64) -> io::Error {
    let what = format!("entry {index} is missing from the log");
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests;
