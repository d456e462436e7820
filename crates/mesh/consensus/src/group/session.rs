//! One run of openraft on one opened log. A group begins a new session after a fault of its disk.

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftStateMachine;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{Options, Ports};
use crate::compaction;
use crate::disk::Disk;
use crate::disk::identity::Stamp;
use crate::error::ConsensusError;
use crate::fault::Fault;
use crate::journal::Journal;
use crate::log_store::LogStore;
use crate::machine::{Raft, Replica};
use crate::network::Wires;
use crate::role::{self, Role};

/// The running parts. Nothing here keeps the directory open once `raft` is shut down.
pub(super) struct Session {
    pub(super) raft: Raft,
    pub(super) committed: Arc<AtomicU64>,
    pub(super) fault: Fault,
    pub(super) disk: Weak<Disk>,
    pub(super) directory_in_use: Weak<()>,
    _tasks: JoinSet<()>,
}

impl Session {
    /// Checks the log in `disk`, applies what is committed there, and starts openraft, whose roles
    /// are sent to `roles`.
    pub(super) async fn begin(
        disk: Arc<Disk>,
        options: &Options,
        ports: &Ports,
        roles: &watch::Sender<Role>,
    ) -> Result<(Session, Journal), ConsensusError> {
        let Options { directory, me, timings, .. } = options;
        let mut config = timings.config()?;
        let met = |error| ConsensusError::met(directory, error);
        let log = LogStore::open(disk.clone()).map_err(met)?;
        let journal = Journal::open(disk.clone()).await?;
        let is_empty = log.is_empty().map_err(met)? && journal.is_empty();
        claim(&disk, options, is_empty || disk.is_new()).await?;
        let mut replica = Replica::open(disk.clone(), ports.machine.clone()).await?;
        let snapshot = replica.applied_state().await.ok().and_then(|(applied, _)| applied);
        log.check_snapshot(snapshot).map_err(met)?;
        let (committed, sizes) = (log.committed(), log.sizes());
        let (fault, snapshot_bytes) = (disk.medium().fault(), replica.snapshot_bytes());
        let wires = Wires::new(ports.network.clone(), *timings);
        let index = committed.load(std::sync::atomic::Ordering::Acquire);
        let replica = replica.with_committed(index);
        config.enable_elect = fault.get().is_none();
        let raft = Raft::new(me.0, config.into(), wires, log, replica).await.map_err(|fatal| {
            // Unless the disk is full, reading the log is what failed.
            let kind = fault.get().map_or(io::ErrorKind::InvalidData, |_| io::ErrorKind::Other);
            met(io::Error::new(kind, fatal))
        })?;
        // openraft answers this after its first metrics, so no role is read before them.
        raft.with_raft_state(|_| ()).await.map_err(|_| ConsensusError::Stopped)?;
        let timeout = timings.election_max;
        let now = Role::of(&raft.metrics().borrow_watched(), index, timeout);
        if fault.get().is_some() {
            // It is a copy, in which a vote or an entry would be forgotten.
            drop(raft.shutdown().await);
        }
        roles.send_replace(now);
        let mut tasks = JoinSet::new();
        tasks.spawn(role::publish(raft.metrics(), roles.clone(), committed.clone(), timeout));
        tasks.spawn(compaction::run(raft.clone(), sizes, snapshot_bytes));
        let (directory_in_use, disk) = (disk.occupancy(), Arc::downgrade(&disk));
        Ok((Session { raft, committed, fault, disk, directory_in_use, _tasks: tasks }, journal))
    }

    /// Stops openraft.
    pub(super) async fn stop(&self) {
        if self.raft.shutdown().await.is_err() {
            tracing::warn!("the raft group had already failed");
        }
    }
}

/// Checks that the log in `disk` may be used under the id in `options`, and binds it to that id.
async fn claim(disk: &Disk, options: &Options, is_empty: bool) -> Result<(), ConsensusError> {
    let Options { directory, me, claim, .. } = options;
    let met = |error| ConsensusError::met(directory, error);
    let (found, wanted) = (Stamp::read(disk).map_err(met)?, Stamp::of(*me, disk));
    let checked = wanted.check(*claim, found, is_empty);
    checked.map_err(|why| ConsensusError::Distrusted { directory: directory.clone(), why })?;
    if found != Some(wanted) {
        wanted.write(disk).await.map_err(met)?;
    }
    Ok(())
}

impl Drop for Session {
    /// openraft's tasks hold each other, so a session dropped without a stop is stopped here.
    fn drop(&mut self) {
        let raft = self.raft.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move { raft.shutdown().await });
        }
    }
}
