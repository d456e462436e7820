//! The Raft log and vote on disk: openraft's log storage.
//!
//! A vote is durable when the call returns. An append returns once the entries can be read, and
//! reports later when they are durable, so that it shares its sync with other requests. The
//! committed position is written but not synced: after a crash, an older one only means that
//! entries are applied again.
//!
//! A damaged log is never repaired: an unreadable entry stops the node, and so does a log with less
//! content than its `mark` requires.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use model::Instance;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{AnyError, LogIdOptionExt, LogState, OptionalSend, RaftLogReader, StorageIOError};
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::codec;

use crate::compaction::Sizes;
use crate::disk::Disk;
use crate::mark::Height;
use crate::raft::{Entry, LogId, StorageError, TypeConfig, Vote};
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
    /// The id that must be elected again before it leads.
    follower: Option<Instance>,
}

impl LogStore {
    /// Opens the log in `disk`, and removes what a crash left incomplete.
    pub(crate) fn open(disk: Arc<Disk>) -> io::Result<LogStore> {
        let log = LogStore {
            disk,
            committed: Arc::default(),
            sizes: Sizes::default(),
            entries_lock: Arc::default(),
            follower: None,
        };
        if let Some(index) = records::drop_torn_end(&log.disk.entries)? {
            tracing::warn!(index, "dropped a log entry that a crash cut short");
        }
        if let Some(purged) = log.fact::<LogId>(PURGED)? {
            records::remove_through(&log.disk.entries, purged.index)?;
        }
        let vote = log.fact(VOTE)?.unwrap_or_default();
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

    /// Makes `me` win an election before it leads again. openraft would let a former leader go on
    /// in its term: with an older copy of its log, it would give other entries the same ids.
    pub(crate) fn with_reelection_of(self, me: Instance) -> LogStore {
        LogStore { follower: Some(me), ..self }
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
        let Some(bytes) = self.disk.facts.get(name.as_bytes())? else { return Ok(None) };
        let decoded = codec::decode(&bytes, FACT_BYTES_MAX);
        decoded.map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    fn state(&self, fact: &str, value: &impl Serialize) -> io::Result<()> {
        self.disk.facts.insert(fact.as_bytes(), &codec::encode(value))
    }

    /// Entries of `from..end`: at least one if there is any, and at most `bytes` in total
    /// otherwise.
    fn read(&self, from: u64, end: u64, bytes: usize) -> io::Result<Vec<Entry>> {
        let _reading = self.entries_lock.read().unwrap_or_else(PoisonError::into_inner);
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
        let _writing = self.entries_lock.write().unwrap_or_else(PoisonError::into_inner);
        change(&self.disk.entries)
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, StorageError> {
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
        self.read(from, end, usize::MAX).map_err(unread)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        self.read_to_send(start, end).map_err(unread)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        self.log_state().map_err(unread)
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        self.state(VOTE, vote).map_err(unvoted)?;
        self.disk.mark().voted(*vote);
        self.disk.durable().await.map_err(unvoted)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        let vote = self.fact::<Vote>(VOTE);
        let vote = vote.map_err(|error| StorageIOError::read_vote(AnyError::new(&error)))?;
        Ok(vote.map(|vote| match self.follower {
            Some(me) if vote.leader_id().voted_for() == Some(me.0) => {
                Vote::new(vote.leader_id().term, me.0)
            }
            Some(_) | None => vote,
        }))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let Some(committed) = committed else { return Ok(()) };
        self.state(COMMITTED, &committed).map_err(unwritten)?;
        self.committed.store(committed.index, Ordering::Release);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        self.fact(COMMITTED).map_err(unread)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.write(entries).map_err(unwritten)?;
        self.disk.report_durable(|outcome| callback.log_io_completed(outcome)).await;
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.sizes.remove_from(log_id.index);
        let log = self.clone();
        let remove = move || {
            let remove = || log.change(|entries| records::remove_from(entries, log_id.index));
            log.disk.mark().lower(log_id.index, remove)
        };
        self.disk.medium().blocking(remove).await.map_err(unwritten)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.forget_through(log_id).map_err(unwritten)
    }
}

fn entry(record: &[u8]) -> io::Result<Entry> {
    let decoded = codec::decode(record, RECORD_BYTES_MAX);
    decoded.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn hole(index: u64) -> io::Error {
    let what = format!("entry {index} is missing from the log");
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn unread(error: io::Error) -> StorageError {
    StorageIOError::read_logs(AnyError::new(&error)).into()
}

fn unwritten(error: io::Error) -> StorageError {
    StorageIOError::write_logs(AnyError::new(&error)).into()
}

fn unvoted(error: io::Error) -> StorageError {
    StorageIOError::write_vote(AnyError::new(&error)).into()
}

#[cfg(test)]
mod tests;
