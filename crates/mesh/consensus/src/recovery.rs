//! Forced recovery: after most voters have lost their disks, a new group with a single voter
//! continues from the data in one directory.
//!
//! Every entry in the log is kept, whether or not it is known to be committed: a lost voter may
//! have acknowledged it. The new group is created by replacing one file: a snapshot that comes
//! after everything else in the directory, with this node as the only voter. A crash before that
//! leaves the directory as it was; after one later, the next start cleans up the rest.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use model::Instance;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::{LogIdOptionExt, Membership, RaftLogReader};

use crate::disk::identity::{Claim, Stamp};
use crate::disk::{self, Disk};
use crate::error::{ConsensusError, Distrust};
use crate::journal::Journal;
use crate::log_store::LogStore;
use crate::machine::{Machine, Replica};
use crate::memory::MemoryDisk;
use crate::raft::{LogId, NO_VOTE, StoredMembership, Vote, log_id};

/// Bytes of entries applied at once.
const APPLY_BYTES: usize = 16 * 1024 * 1024;

/// The data in a directory. While this value exists, no node can use the directory.
pub struct Remains {
    directory: PathBuf,
    disk: Arc<Disk>,
    log: LogStore,
    replica: Replica,
    journal: Journal,
    vote: Vote,
    applied: Option<LogId>,
    voters: Vec<Instance>,
}

impl Remains {
    /// Opens `directory`, which no process may be using, and applies its log up to the last entry
    /// to `machine`.
    pub async fn open(
        directory: &Path,
        machine: Arc<dyn Machine>,
    ) -> Result<Remains, ConsensusError> {
        Remains::on(Disk::open(directory).await?, directory, machine).await
    }

    /// The same with a disk in memory, which is taken away from its previous user.
    pub async fn open_in_memory(
        memory: &MemoryDisk,
        machine: Arc<dyn Machine>,
    ) -> Result<Remains, ConsensusError> {
        let name = Path::new("memory");
        Remains::on(Disk::in_memory(name, memory), name, machine).await
    }

    async fn on(
        disk: Arc<Disk>,
        directory: &Path,
        machine: Arc<dyn Machine>,
    ) -> Result<Remains, ConsensusError> {
        let mut log = LogStore::open(disk.clone()).map_err(|e| met(directory, e))?;
        let mut replica = Replica::open(disk.clone(), machine).await?;
        let journal = Journal::open(disk.clone()).await?;
        apply_all(&log, &mut replica).await.map_err(|error| met(directory, error))?;
        let vote = log.read_vote().await.map_err(|error| met(directory, error))?;
        let state = replica.applied_state().await.map_err(|error| met(directory, error));
        let (applied, membership) = state?;
        Ok(Remains {
            directory: directory.to_owned(),
            disk,
            log,
            replica,
            journal,
            vote: vote.unwrap_or(NO_VOTE),
            applied,
            voters: membership.voter_ids().map(Instance).collect(),
        })
    }

    /// The highest term that this node knows.
    pub fn term(&self) -> u64 {
        let applied = self.applied.map_or(0, |id| id.leader_id.term);
        self.vote.leader_id.term.max(applied)
    }

    /// The last known voters.
    pub fn voters(&self) -> &[Instance] {
        &self.voters
    }

    /// The index up to which this node knew the log to be committed.
    pub fn committed(&self) -> u64 {
        self.log.committed().load(std::sync::atomic::Ordering::Acquire)
    }

    /// The journal from the time when the node was not in the Raft group.
    pub fn journal(&self) -> Journal {
        self.journal.clone()
    }

    /// Makes `me` the only voter of a new group whose log begins after `index`, with `state` as
    /// everything before. It is durable on return; after the next start, the node leads.
    ///
    /// # Panics
    /// If `index` is not higher than that of every entry in the directory.
    pub async fn found(
        mut self,
        me: Instance,
        index: u64,
        state: Bytes,
    ) -> Result<(), ConsensusError> {
        let last = self.log.get_log_state().await;
        let last = last.map_err(|error| met(&self.directory, error))?;
        let last = last.last_log_id.max(self.applied);
        assert!(last.index() < Some(index), "the log reaches {last:?}, so {index} is no new start");
        let vote = Vote::new(self.term() + 1, me.0);
        let log_id = log_id(vote.leader_id.term, me.0, index);
        let founded = async {
            self.log.save_vote(&vote).await?;
            let alone = Membership::from(BTreeSet::from([me.0]));
            let membership = StoredMembership::new(Some(log_id), alone);
            self.replica.begin_at(log_id, membership, state.clone()).await?;
            self.log.purge(log_id).await?;
            self.log.save_committed(Some(log_id)).await
        };
        founded.await.map_err(|error| met(&self.directory, error))?;
        self.journal.replace(index, state).await?;
        self.confirm(me).await
    }

    /// Why `me` could not start with this log, if it could not.
    pub fn distrust(&self, me: Instance) -> Result<Option<Distrust>, ConsensusError> {
        let found = Stamp::read(&self.disk).map_err(|error| met(&self.directory, error))?;
        Ok(Stamp::of(me, &self.disk).check(Claim::Used, found, false).err())
    }

    /// Declares that this log has everything that `me` ever acknowledged, and closes the directory.
    pub async fn confirm(self, me: Instance) -> Result<(), ConsensusError> {
        let written = Stamp::of(me, &self.disk).write(&self.disk).await;
        written.map_err(|error| met(&self.directory, error))?;
        self.close().await;
        Ok(())
    }

    /// Closes the directory without changing it.
    pub async fn close(self) {
        let in_use = self.disk.occupancy();
        drop(self);
        disk::released(&in_use).await;
    }
}

async fn apply_all(log: &LogStore, replica: &mut Replica) -> io::Result<()> {
    loop {
        let (applied, _) = replica.applied_state().await?;
        let entries = log.read_from(applied.next_index(), APPLY_BYTES)?;
        if entries.is_empty() {
            return Ok(());
        }
        replica.apply_entries(entries).await?;
    }
}

fn met(directory: &Path, error: io::Error) -> ConsensusError {
    ConsensusError::met(directory, error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Role;
    use crate::mesh::{self, Links, Node, PATIENCE, Tape};

    /// The first index of the new epoch.
    const NEXT_EPOCH: u64 = 1 << 48;

    async fn remains(home: &tempfile::TempDir) -> (Remains, Arc<Tape>) {
        let tape = Arc::new(Tape::default());
        let remains = Remains::open(&mesh::data(home), tape.clone()).await.unwrap();
        (remains, tape)
    }

    /// The encoded state of `tape` with one more line.
    fn moved_on(tape: &Tape, index: u64) -> Bytes {
        tape.apply(vec![(index, Bytes::from_static(b"recovered"))]);
        tape.snapshot().1
    }

    async fn leads_alone(node: &Node) {
        let alone = |role: &Role| role.quorum_acked_recently && role.voters == [node.me];
        node.until("lead alone", alone).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn one_of_three_voters_continues_alone_with_its_data_and_new_members_join() {
        let links = Links::default();
        let [first, second, third] = mesh::three(&links).await;
        for text in ["one", "two", "three"] {
            first.say(text).await;
        }
        third.hears(3).await;
        let me = third.me;
        let home = links.stop(third).await;
        drop((links.stop(first).await, links.stop(second).await));

        let (remains, tape) = remains(&home).await;
        let term = remains.term();
        assert_eq!(tape.commands(), ["one", "two", "three"]);
        assert_eq!(remains.voters(), [Instance(1), Instance(2), Instance(3)]);
        assert!(remains.committed() <= tape.applied());
        let index = NEXT_EPOCH + tape.applied() + 1;
        remains.found(me, index, moved_on(&tape, index)).await.unwrap();

        let survivor = links.open(me.0, home, mesh::quick()).await;
        leads_alone(&survivor).await;
        assert!(survivor.group.role().term > term);
        assert!(survivor.say("four").await > index);
        let newcomer = links.node(7).await;
        survivor.group.add_learner(newcomer.me, PATIENCE).await.unwrap();
        survivor.group.promote(newcomer.me, PATIENCE).await.unwrap();
        survivor.say("five").await;
        let everything = ["one", "two", "three", "recovered", "four", "five"];
        assert_eq!(newcomer.hears(6).await, everything);

        let home = links.stop(survivor).await;
        let again = links.open(me.0, home, mesh::quick()).await;
        assert_eq!(again.hears(6).await, everything, "and it is all there after a restart");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn entries_not_known_to_be_committed_are_kept() {
        let links = Links::default();
        let [first, second, third] = mesh::three(&links).await;
        first.say("agreed").await;
        links.cut(second.me);
        links.cut(third.me);
        let alone = first.group.propose(Bytes::from_static(b"doubtful"), PATIENCE / 20).await;
        assert!(alone.is_err());
        let (me, home) = (first.me, links.stop(first).await);
        let (remains, tape) = remains(&home).await;
        assert_eq!(tape.commands(), ["agreed", "doubtful"]);
        assert!(remains.committed() < tape.applied());
        let index = NEXT_EPOCH + 100;
        remains.found(me, index, moved_on(&tape, index)).await.unwrap();
        let survivor = links.open(me.0, home, mesh::quick()).await;
        leads_alone(&survivor).await;
        assert_eq!(survivor.hears(3).await, ["agreed", "doubtful", "recovered"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_next_start_completes_a_recovery_that_crashed_after_the_snapshot() {
        let links = Links::default();
        let [first, second, third] = mesh::three(&links).await;
        first.say("one").await;
        drop((links.stop(second).await, links.stop(third).await));
        let (me, home) = (first.me, links.stop(first).await);
        let (mut remains, tape) = remains(&home).await;
        let index = NEXT_EPOCH + 50;
        let log_id = log_id(remains.term() + 1, me.0, index);
        let alone = Membership::from(BTreeSet::from([me.0]));
        let membership = StoredMembership::new(Some(log_id), alone);
        let state = moved_on(&tape, index);
        remains.log.save_vote(&Vote::new(remains.term() + 1, me.0)).await.unwrap();
        remains.replica.begin_at(log_id, membership, state).await.unwrap();
        remains.close().await;
        let survivor = links.open(me.0, home, mesh::quick()).await;
        leads_alone(&survivor).await;
        survivor.say("two").await;
        assert_eq!(survivor.hears(3).await, ["one", "recovered", "two"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_retired_node_neither_votes_nor_agrees_to_anything() {
        let links = Links::default();
        let [first, second, third] = mesh::three(&links).await;
        first.say("one").await;
        first.group.retire().await;
        let role = first.group.role();
        assert!(!role.leads && !role.voter && role.voters.is_empty(), "{role:?}");
        assert!(first.group.propose(Bytes::from_static(b"two"), PATIENCE).await.is_err());
        assert!(first.group.confirm_leadership(PATIENCE).await.is_err());
        let others = [second, third];
        let led = |role: &Role| role.quorum_acked_recently;
        tokio::select! {
            _ = others[0].until("lead", led) => {}
            _ = others[1].until("lead", led) => {}
        }
    }

    #[tokio::test]
    async fn a_directory_in_use_is_refused() {
        let home = tempfile::tempdir().unwrap();
        let (held, _) = remains(&home).await;
        let refusal = Remains::open(&mesh::data(&home), Arc::new(Tape::default())).await;
        assert!(matches!(refusal.err(), Some(ConsensusError::InUse { .. })));
        assert!(held.voters().is_empty() && held.term() == 0);
        let options = mesh::options(&home, Instance(1), mesh::quick());
        let network = Links::default().end(1);
        let opened = crate::Group::open(options, Arc::new(Tape::default()), network).await;
        assert!(matches!(opened.err(), Some(ConsensusError::InUse { .. })));
    }
}
