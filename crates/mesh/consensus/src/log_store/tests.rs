//! Tests of the log store, among them openraft's own suite.

use std::path::Path;

use bytes::Bytes;
use openraft::storage::RaftLogStorageExt;
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, StorageError};

use super::*;
use crate::machine::Replica;
use crate::memory::MemoryDisk;
use crate::mesh::Tape;
use crate::raft::{Command, log_id};

struct Builder;

impl StoreBuilder<TypeConfig, LogStore, Replica, tempfile::TempDir> for Builder {
    async fn build(
        &self,
    ) -> Result<(tempfile::TempDir, LogStore, Replica), StorageError<TypeConfig>> {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let replica = Replica::open(disk.clone(), Arc::new(Tape::default())).await.unwrap();
        Ok((home, LogStore::open(disk).unwrap(), replica))
    }
}

struct InMemory;

impl StoreBuilder<TypeConfig, LogStore, Replica, ()> for InMemory {
    async fn build(&self) -> Result<((), LogStore, Replica), StorageError<TypeConfig>> {
        let disk = Disk::in_memory(Path::new("here"), &MemoryDisk::default());
        let replica = Replica::open(disk.clone(), Arc::new(Tape::default())).await.unwrap();
        Ok(((), LogStore::open(disk).unwrap(), replica))
    }
}

fn entry_at(index: u64, bytes: usize) -> Entry {
    let payload = EntryPayload::Normal(Command(Bytes::from(vec![7; bytes])));
    Entry { log_id: log_id(1, 1, index), payload }
}

async fn reopened(home: &tempfile::TempDir, log: LogStore) -> LogStore {
    let occupancy = log.disk.occupancy();
    drop(log);
    crate::disk::released(&occupancy).await;
    LogStore::open(Disk::open(home.path()).await.unwrap()).unwrap()
}

/// The same promise as for snapshots: see `machine`.
#[test]
fn the_bytes_of_an_entry_on_disk_are_pinned() {
    let word = |word: u64| word.to_le_bytes().to_vec();
    let id = [vec![codec::VERSION], word(1), word(1), word(5)].concat();
    let normal = [id, vec![1, 0, 0, 0], word(2), vec![7, 7]].concat();
    assert_eq!(codec::encode(&entry_at(5, 2)), normal);
    assert!(codec::decode::<Entry>(&normal, 1_024).unwrap() == entry_at(5, 2));
}

#[tokio::test]
async fn it_passes_openrafts_own_storage_tests() {
    Suite::test_all(Builder).await.unwrap();
    Suite::test_all(InMemory).await.unwrap();
}

#[tokio::test]
async fn vote_log_and_marks_survive_reopening() {
    let home = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(Disk::open(home.path()).await.unwrap()).unwrap();
    let vote = Vote::new(3, 9);
    log.save_vote(&vote).await.unwrap();
    log.blocking_append((1..=9).map(|index| entry_at(index, 10))).await.unwrap();
    log.save_committed(Some(entry_at(7, 0).log_id)).await.unwrap();
    log.truncate_after(Some(entry_at(8, 0).log_id)).await.unwrap();
    log.purge(entry_at(2, 0).log_id).await.unwrap();

    let mut log = reopened(&home, log).await;
    assert_eq!(log.read_vote().await.unwrap(), Some(vote));
    assert_eq!(log.committed().load(Ordering::Acquire), 7);
    let state = log.get_log_state().await.unwrap();
    assert_eq!(state.last_purged_log_id, Some(entry_at(2, 0).log_id));
    assert_eq!(state.last_log_id, Some(entry_at(8, 0).log_id));
    assert_eq!(log.try_get_log_entries(..).await.unwrap().len(), 6);
}

#[tokio::test]
async fn a_log_with_a_missing_entry_is_not_replicated() {
    let home = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(Disk::open(home.path()).await.unwrap()).unwrap();
    log.blocking_append((1..=9).map(|index| entry_at(index, 10))).await.unwrap();
    log.purge(entry_at(2, 0).log_id).await.unwrap();
    assert!(log.limited_get_log_entries(2, 6).await.unwrap().is_empty());
    let (five, _) = log.disk.entries.range(5u64.to_be_bytes()..).next().unwrap().unwrap();
    log.disk.entries.remove(&five).unwrap();
    assert_eq!(log.limited_get_log_entries(3, 5).await.unwrap().len(), 2);
    assert!(log.limited_get_log_entries(3, 9).await.is_err());
    assert!(log.limited_get_log_entries(5, 9).await.is_err());
}

#[tokio::test]
async fn a_log_that_silently_lost_its_end_is_damaged() {
    let home = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(Disk::open(home.path()).await.unwrap()).unwrap();
    log.blocking_append((1..=9).map(|index| entry_at(index, 10))).await.unwrap();
    log.truncate_after(Some(entry_at(7, 0).log_id)).await.unwrap();
    let mut log = reopened(&home, log).await;
    log.blocking_append([entry_at(8, 10)]).await.unwrap();
    records::remove_from(&log.disk.entries, 8).unwrap();
    let disk = log.disk.clone();
    drop(log);
    let error = LogStore::open(disk).err().unwrap();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    assert!(error.to_string().contains("entries before 9"), "{error}");
}

#[tokio::test]
async fn log_opens_after_a_crash_at_any_write_of_purging_its_last_entry() {
    let open = |memory: &MemoryDisk| LogStore::open(Disk::in_memory(Path::new("here"), memory));
    let memory = MemoryDisk::default();
    let log = open(&memory).unwrap();
    log.write([entry_at(1, 10_000)]).unwrap();
    log.disk.durable().await.unwrap();
    // Four unsynced writes: the purged index, and the removals of three parts.
    log.forget_through(entry_at(1, 0).log_id).unwrap();
    for kept in 0..=4 {
        let crashed = memory.copy();
        crashed.crash(kept);
        let last = open(&crashed).and_then(|log| log.log_state()).unwrap().last_log_id;
        assert_eq!(last, Some(entry_at(1, 0).log_id), "{kept} writes");
    }
}

#[tokio::test]
async fn corruption_hits_a_live_entry_after_a_crash_at_any_write() {
    let open = |memory: &MemoryDisk| LogStore::open(Disk::in_memory(Path::new("here"), memory));
    let memory = MemoryDisk::default();
    let log = open(&memory).unwrap();
    log.write((1..=4).map(|index| entry_at(index, 10))).unwrap();
    log.disk.durable().await.unwrap();
    // Six unsynced writes: the purged index, two removals, and the three parts of one entry.
    log.forget_through(entry_at(2, 0).log_id).unwrap();
    log.write([entry_at(5, 10_000)]).unwrap();
    for kept in 0..=6 {
        let crashed = memory.copy();
        crashed.crash(kept);
        assert!(open(&crashed.copy()).is_ok(), "{kept} writes");
        for choice in 0..5 {
            let damaged = crashed.copy();
            damaged.corrupt(choice);
            let kind = open(&damaged).err().map(|error| error.kind());
            assert_eq!(kind, Some(io::ErrorKind::InvalidData), "{kept} writes, choice {choice}");
        }
    }
}

#[tokio::test]
async fn an_append_message_stays_small_but_always_holds_an_entry() {
    let home = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(Disk::open(home.path()).await.unwrap()).unwrap();
    let large = model::limits::COMMAND_BYTES_MAX;
    let sizes = [10, large, 400_000, 400_000, 400_000, 10];
    let entries: Vec<Entry> = (0..).zip(sizes).map(|(at, size)| entry_at(at, size)).collect();
    log.blocking_append(entries.clone()).await.unwrap();
    for (from, count) in [(0, 1), (1, 1), (2, 2), (4, 2)] {
        let read = log.limited_get_log_entries(from, 6).await.unwrap();
        assert_eq!(read.len(), count, "from {from}");
    }
    assert!(log.try_get_log_entries(0..6).await.unwrap() == entries);
    let blobs = home.path().join("sled/blobs");
    assert_eq!(std::fs::read_dir(blobs).unwrap().count(), 0, "sled never syncs its blobs");
}

#[tokio::test]
async fn a_reader_never_sees_half_of_an_entry_that_is_being_written_or_removed() {
    let log = LogStore::open(Disk::in_memory(Path::new("here"), &MemoryDisk::default())).unwrap();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for index in 1..=200 {
                log.write([entry_at(index, 200_000)]).unwrap();
                log.forget_through(entry_at(index - 1, 0).log_id).unwrap();
            }
        });
        while !writer.is_finished() {
            log.read_all().unwrap();
        }
    });
    assert_eq!(log.read_all().unwrap().len(), 1);
}
