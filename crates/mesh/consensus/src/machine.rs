//! The [`Machine`] port, to which committed entries are applied, and the replica that connects it
//! to openraft.
//!
//! The machine's state is in memory, so it is saved in a snapshot file. At start the snapshot is
//! installed, and openraft applies the committed entries after it. A machine may be ahead of Raft,
//! since a node also gets entries by following the log: it skips those that it has, and its
//! snapshot may contain more than the snapshot's log id says. Applying entries again is harmless.
//!
//! The machine gets nothing that a crash could take back, unless it allows that: entries only once
//! their commit is on disk, and a snapshot only once it is saved.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::error::ConsensusError;
use crate::medium::Medium;
use crate::raft::{Entry, LogId, Snapshot, SnapshotMeta, State, StoredMembership, TypeConfig};
use crate::snapshot_file::{RAFT_SNAPSHOT, SnapshotFile};

/// Entries that the machine gets at once.
const APPLY_ENTRIES_MAX: usize = 4_096;

/// openraft with this state machine.
pub(crate) type Raft = openraft::Raft<TypeConfig, Replica>;

/// Replaces a machine's state by a decoded snapshot, unless the machine is as far or further.
pub type Install<'a> = Box<dyn FnOnce() + 'a>;

/// The state machine that committed commands are applied to. Calls may come from several threads.
pub trait Machine: Send + Sync + 'static {
    /// Applies entries in order and returns one outcome for each. Blank and membership entries come
    /// as empty bytes. Entries at or below [`Machine::applied`] must be skipped; their outcome does
    /// not matter.
    fn apply(&self, entries: Vec<(u64, Bytes)>) -> Vec<Bytes>;
    /// Whether a crash may take `command` back on this node, until a leader says again that it is
    /// committed. Then it is applied without a sync of the commit index.
    fn may_be_taken_back(&self, _command: &Bytes) -> bool {
        false
    }
    /// The whole state and the index of the last entry in it.
    fn snapshot(&self) -> (u64, Bytes);
    /// Decodes a snapshot, and changes nothing yet.
    fn decode(&self, snapshot: &[u8]) -> Result<Install<'_>, String>;
    /// The index of the last entry applied, 0 at the start: entry 0 is always the first membership.
    fn applied(&self) -> u64;
}

/// A machine with the interface that openraft needs.
pub(crate) struct Replica {
    disk: Arc<Disk>,
    /// The commit index that was on disk at the start.
    committed_at_start: u64,
    machine: Arc<dyn Machine>,
    shelf: Arc<Shelf>,
    applied: Option<LogId>,
    membership: StoredMembership,
}

/// Builds a snapshot while the machine may continue to apply entries.
pub(crate) struct Builder {
    /// Only until its sync, so that a slow build does not keep the directory locked.
    disk: Option<Arc<Disk>>,
    machine: Arc<dyn Machine>,
    shelf: Arc<Shelf>,
    applied: Option<LogId>,
    membership: StoredMembership,
}

/// A snapshot as it is stored on disk.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Saved {
    meta: SnapshotMeta,
    index: u64,
    pub(crate) state: Bytes,
}

/// The stored snapshot. It is never replaced by an older one, since a slow build may end after a
/// newer snapshot was installed.
struct Shelf {
    medium: Medium,
    file: SnapshotFile,
    newest: Mutex<Option<LogId>>,
    bytes: Arc<AtomicU64>,
}

impl Replica {
    /// Installs the snapshot on `disk` in `machine`, if there is one that it does not have yet.
    pub(crate) async fn open(
        disk: Arc<Disk>,
        machine: Arc<dyn Machine>,
    ) -> Result<Replica, ConsensusError> {
        let medium = disk.medium();
        let directory = medium.directory();
        let file = medium.file(RAFT_SNAPSHOT);
        let (newest, bytes) = Default::default();
        let shelf = Arc::new(Shelf { medium: medium.clone(), file, newest, bytes });
        let met = |error| ConsensusError::met(directory, error);
        let mut meta = SnapshotMeta::default();
        if let Some(saved) = shelf.clone().load().await.map_err(met)? {
            shelf.bytes.store(saved.state.len() as u64, Ordering::Relaxed);
            meta = saved.meta.clone();
            let machine = machine.clone();
            let install = move || saved.decode(&*machine).map(|install| install());
            medium.blocking(install).await.map_err(|error| ConsensusError::Snapshot {
                directory: directory.to_owned(),
                reason: error.to_string(),
            })?;
        }
        let SnapshotMeta { last_log_id: applied, last_membership: membership } = meta;
        Ok(Replica { disk, committed_at_start: 0, machine, shelf, applied, membership })
    }

    /// Spares the entries up to `index` their syncs: the disk has them as committed.
    pub(crate) fn with_committed(self, index: u64) -> Replica {
        Replica { committed_at_start: index, ..self }
    }

    /// The size of the stored snapshot.
    pub(crate) fn snapshot_bytes(&self) -> Arc<AtomicU64> {
        self.shelf.bytes.clone()
    }

    /// Whether the disk must have `entry` as committed before it is applied, and may lack that.
    fn needs_sync(&self, entry: &Entry) -> bool {
        entry.log_id.index > self.committed_at_start
            && match &entry.payload {
                EntryPayload::Normal(command) => !self.machine.may_be_taken_back(&command.0),
                EntryPayload::Blank | EntryPayload::Membership(_) => true,
            }
    }

    /// Applies `entries` to the machine, and returns their outcomes.
    pub(crate) async fn apply_entries(&mut self, entries: Vec<Entry>) -> io::Result<Vec<Bytes>> {
        let mut commands = Vec::new();
        for entry in entries {
            let command = match entry.payload {
                EntryPayload::Blank => Bytes::new(),
                EntryPayload::Normal(command) => command.0,
                EntryPayload::Membership(members) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), members);
                    Bytes::new()
                }
            };
            self.applied = Some(entry.log_id);
            commands.push((entry.log_id.index, command));
        }
        let expected = commands.len();
        let machine = self.machine.clone();
        let applied = self.shelf.medium.blocking(move || Ok(machine.apply(commands))).await;
        let outcomes = applied.map_err(|_| broken("it panicked"))?;
        match outcomes.len() == expected {
            true => Ok(outcomes),
            false => Err(broken("it did not return one outcome for each entry")),
        }
    }

    /// Saves `state`, which contains `log_id`, and the membership `members`: the next start begins
    /// with them. The machine is not changed.
    pub(crate) async fn begin_at(
        &mut self,
        log_id: LogId,
        members: StoredMembership,
        state: Bytes,
    ) -> io::Result<()> {
        let meta = SnapshotMeta { last_log_id: Some(log_id), last_membership: members };
        let saved = Saved { meta, index: log_id.index, state };
        self.shelf.clone().keep(saved).await
    }
}

impl RaftStateMachine<TypeConfig> for Replica {
    type SnapshotData = State;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batches = entries.chunks(APPLY_ENTRIES_MAX);
        while let Some(batch) = batches.next().await {
            let (entries, responders): (Vec<Entry>, Vec<_>) =
                batch.into_iter().collect::<io::Result<_>>()?;
            if entries.iter().any(|entry| self.needs_sync(entry)) {
                self.disk.durable().await?;
            }
            let outcomes = self.apply_entries(entries).await?;
            for (responder, outcome) in responders.into_iter().zip(outcomes) {
                if let Some(responder) = responder {
                    responder.send(outcome);
                }
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            disk: Some(self.disk.clone()),
            machine: self.machine.clone(),
            shelf: self.shelf.clone(),
            applied: self.applied,
            membership: self.membership.clone(),
        }
    }

    /// The snapshot is decoded before it is saved: one that the machine refuses must not be found
    /// at the next start.
    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: State) -> io::Result<()> {
        // Entries that contradict the snapshot were removed, and must not come back beside it.
        self.disk.durable().await?;
        let saved = Saved { meta: meta.clone(), index: snapshot.index, state: snapshot.bytes };
        let machine = self.machine.clone();
        let shelf = self.shelf.clone();
        let install = move || {
            let install = saved.decode(&*machine)?;
            shelf.save(&saved).map(|()| install())
        };
        self.shelf.medium.blocking(install).await?;
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.shelf.clone().load().await?.map(Saved::into_snapshot))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = State;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        // Some entries are applied without a sync, and the log must not be behind its snapshot.
        if let Some(disk) = self.disk.take() {
            disk.durable().await?;
        }
        let machine = self.machine.clone();
        let taken = self.shelf.medium.blocking(move || Ok(machine.snapshot())).await;
        let (index, state) = taken?;
        let applied = self.applied.map_or(0, |id| id.index);
        if index < applied {
            return Err(broken("its snapshot lacks entries that were applied"));
        }
        let saved = Saved {
            meta: SnapshotMeta {
                last_log_id: self.applied,
                last_membership: self.membership.clone(),
            },
            index,
            state,
        };
        self.shelf.clone().keep(saved.clone()).await?;
        Ok(saved.into_snapshot())
    }
}

impl Saved {
    fn decode<'a>(&self, machine: &'a dyn Machine) -> io::Result<Install<'a>> {
        if self.index <= machine.applied() {
            return Ok(Box::new(|| {}));
        }
        machine.decode(&self.state).map_err(io::Error::other)
    }

    fn into_snapshot(self) -> Snapshot {
        let state = State { index: self.index, bytes: self.state };
        Snapshot { meta: self.meta, snapshot: state }
    }
}

impl Shelf {
    async fn load(self: Arc<Self>) -> io::Result<Option<Saved>> {
        let medium = self.medium.clone();
        let load = move || {
            let mut newest = self.newest.lock();
            let saved = self.file.read::<Saved>()?;
            *newest = saved.as_ref().and_then(|saved| saved.meta.last_log_id);
            Ok(saved)
        };
        medium.blocking(load).await
    }

    async fn keep(self: Arc<Self>, saved: Saved) -> io::Result<()> {
        self.medium.clone().blocking(move || self.save(&saved)).await
    }

    fn save(&self, saved: &Saved) -> io::Result<()> {
        let mut newest = self.newest.lock();
        if saved.meta.last_log_id < *newest {
            return Ok(());
        }
        self.file.replace(saved)?;
        *newest = saved.meta.last_log_id;
        self.bytes.store(saved.state.len() as u64, Ordering::Relaxed);
        Ok(())
    }
}

/// The error for a machine that breaks its contract, which stops the node; openraft would not
/// notice a panic here.
fn broken(how: &'static str) -> io::Error {
    io::Error::other(format!("the machine is broken: {how}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use futures_util::stream::iter;
    use openraft::Membership;
    use wire::codec;

    use super::*;
    use crate::mesh::Tape;
    use crate::raft::{Command, log_id};

    /// Part of these bytes are openraft's: a version of it that writes others cannot read existing
    /// disks.
    #[test]
    fn the_bytes_of_a_snapshot_on_disk_are_pinned() {
        let log_id = log_id(3, 9, 7);
        let members = Membership::from(BTreeSet::from([9]));
        let meta = SnapshotMeta {
            last_log_id: Some(log_id),
            last_membership: StoredMembership::new(Some(log_id), members),
        };
        let word = |word: u64| word.to_le_bytes().to_vec();
        let id = [vec![1], word(3), word(9), word(7)].concat();
        let members = [word(1), word(1), word(9), word(1), word(9)].concat();
        let state = [word(8), word(2), b"bc".to_vec()].concat();
        let golden = |name: &[u8]| {
            [&[codec::VERSION][..], &id, &id, &members, &word(name.len() as u64), name, &state]
                .concat()
        };
        let saved = Saved { meta: meta.clone(), index: 8, state: Bytes::from_static(b"bc") };
        assert_eq!(codec::encode(&saved), golden(b""));
        // Up to 0.4, snapshots have a name.
        assert_eq!(codec::decode::<Saved>(&golden(b"a"), 1_024).unwrap().meta, meta);
    }

    fn entry(index: u64, command: &'static str) -> Entry {
        let log_id = log_id(1, 1, index);
        Entry { log_id, payload: EntryPayload::Normal(Command(command.into())) }
    }

    #[tokio::test]
    async fn a_machine_ahead_of_raft_skips_and_its_snapshot_keeps_the_log_id_of_raft() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let tape = Arc::new(Tape::default());
        let mut replica = Replica::open(disk.clone(), tape.clone()).await.unwrap();
        tape.apply((1..=5).map(|at| (at, Bytes::from(format!("{at}")))).collect());
        let outcomes = replica.apply_entries(vec![entry(1, "1"), entry(2, "2")]).await.unwrap();
        assert_eq!(outcomes.len(), 2);
        let mut builder = replica.get_snapshot_builder().await;
        let snapshot = builder.build_snapshot().await.unwrap();
        assert_eq!(snapshot.meta.last_log_id.unwrap().index, 2);
        assert_eq!(snapshot.snapshot.index, 5);

        let fresh = Arc::new(Tape::default());
        let mut again = Replica::open(disk.clone(), fresh.clone()).await.unwrap();
        assert_eq!(again.applied_state().await.unwrap().0.unwrap().index, 2);
        assert_eq!(fresh.applied(), 5);
        again.apply_entries(vec![entry(3, "3")]).await.unwrap();
        assert_eq!(fresh.commands(), tape.commands());
    }

    #[tokio::test]
    async fn only_commands_that_may_be_taken_back_are_applied_without_a_sync() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let tape = Arc::new(Tape::default());
        let mut replica = Replica::open(disk.clone(), tape.clone()).await.unwrap();
        let stream = |entries: Vec<Entry>| iter(entries.into_iter().map(|it| Ok((it, None))));
        disk.break_now();
        replica.apply(stream(vec![entry(1, Tape::UNSYNCED)])).await.unwrap();
        let blank = Entry { payload: EntryPayload::Blank, ..entry(2, "") };
        for first in [entry(2, "password"), blank] {
            replica.apply(stream(vec![first, entry(3, Tape::UNSYNCED)])).await.unwrap_err();
        }
        assert_eq!(tape.applied(), 1);
        assert!(replica.get_snapshot_builder().await.build_snapshot().await.is_err());
    }

    #[tokio::test]
    async fn an_older_snapshot_never_replaces_a_newer_one() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let mut replica = Replica::open(disk.clone(), Arc::new(Tape::default())).await.unwrap();
        replica.apply_entries(vec![entry(1, "a")]).await.unwrap();
        let mut slow = replica.get_snapshot_builder().await;
        replica.apply_entries(vec![entry(2, "b")]).await.unwrap();
        replica.get_snapshot_builder().await.build_snapshot().await.unwrap();
        slow.build_snapshot().await.unwrap();
        let current = replica.get_current_snapshot().await.unwrap().unwrap();
        assert_eq!(current.meta.last_log_id.unwrap().index, 2);
    }

    #[tokio::test]
    async fn a_snapshot_of_twenty_megabytes_is_kept() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let tape = Arc::new(Tape::default());
        let mut replica = Replica::open(disk.clone(), tape.clone()).await.unwrap();
        tape.apply(vec![(1, Bytes::from(vec![3; 20 * 1024 * 1024]))]);
        replica.apply_entries(vec![entry(1, "skipped")]).await.unwrap();
        replica.get_snapshot_builder().await.build_snapshot().await.unwrap();
        let fresh = Arc::new(Tape::default());
        Replica::open(disk.clone(), fresh.clone()).await.unwrap();
        assert!(fresh.commands() == tape.commands());
    }

    /// A machine that stores nothing.
    struct Sieve;

    impl Machine for Sieve {
        fn apply(&self, _entries: Vec<(u64, Bytes)>) -> Vec<Bytes> {
            Vec::new()
        }
        fn snapshot(&self) -> (u64, Bytes) {
            (0, Bytes::new())
        }
        fn decode(&self, _snapshot: &[u8]) -> Result<Install<'_>, String> {
            Err("this machine stores nothing".into())
        }
        fn applied(&self) -> u64 {
            0
        }
    }

    #[tokio::test]
    async fn a_machine_that_breaks_its_contract_is_an_error() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let mut replica = Replica::open(disk.clone(), Arc::new(Sieve)).await.unwrap();
        assert!(replica.apply_entries(vec![entry(1, "a")]).await.is_err());
        assert!(replica.get_snapshot_builder().await.build_snapshot().await.is_err());

        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let mut good = Replica::open(disk.clone(), Arc::new(Tape::default())).await.unwrap();
        good.apply_entries(vec![entry(1, "a")]).await.unwrap();
        good.get_snapshot_builder().await.build_snapshot().await.unwrap();
        let refusal = Replica::open(disk.clone(), Arc::new(Sieve)).await.err().unwrap();
        assert!(refusal.to_string().ends_with("this machine stores nothing"), "{refusal}");
    }

    #[tokio::test]
    async fn a_damaged_snapshot_names_the_directory_and_the_way_out() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        std::fs::write(home.path().join("raft.snapshot"), "nonsense").unwrap();
        let refusal = Replica::open(disk.clone(), Arc::new(Tape::default())).await.err().unwrap();
        assert!(matches!(refusal, ConsensusError::Damaged { .. }), "{refusal}");
        assert!(refusal.to_string().contains(&*home.path().to_string_lossy()), "{refusal}");
    }
}
