//! The Raft group: every node of the mesh opens it, a few vote in it, one leads.
//!
//! A node that is not a member calls no elections and sends nothing, but a leader can add it as a
//! learner at any time. A leader that lost its quorum remains leader until it hears of a higher
//! term. So a proposal only enters the log if a quorum answered recently: on a disconnected leader,
//! proposals fail at their deadline and the log does not grow.
//!
//! After a disk failure a group stops, and reports that in its [`Role`] and as its fault.

mod hand_over;
mod inbound;
mod membership;
mod session;
mod supervise;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::Instance;
use model::limits::COMMAND_BYTES_MAX;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, InitializeError, LinearizableReadError, RaftError};
use openraft::{LogIdOptionExt, ReadPolicy};
use parking_lot::{Mutex, RwLock};
use session::Session;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::disk::identity::Claim;
use crate::disk::{self, Disk};
use crate::error::{ConsensusError, ProposeError};
use crate::journal::Journal;
use crate::machine::{Machine, Raft};
use crate::memory::MemoryDisk;
use crate::network::Network;
use crate::raft::Command;
use crate::role::{self, Role};
use crate::timings::Timings;
use crate::transfer::Assembly;

/// Proposals in progress at once; further ones wait.
const PROPOSALS_MAX: usize = 1_024;

/// The options to open a group with.
#[derive(Clone, Debug)]
pub struct Options {
    /// The directory for log, vote and snapshots; created if missing.
    pub directory: PathBuf,
    /// The instance of this directory, which is the node's Raft id.
    pub me: Instance,
    /// Whether that id was used before.
    pub claim: Claim,
    /// Heartbeat and election times.
    pub timings: Timings,
}

/// One node's handle of the group. Clones share it.
#[derive(Clone)]
pub struct Group {
    inner: Arc<Inner>,
}

struct Inner {
    options: Options,
    /// The disk, if it is not the directory of `options`.
    memory: Option<MemoryDisk>,
    ports: Ports,
    session: RwLock<Arc<Session>>,
    journal: Journal,
    retired: AtomicBool,
    stands_aside: AtomicBool,
    hands_over: AtomicBool,
    is_lost: watch::Sender<bool>,
    roles: watch::Sender<Role>,
    assembly: Mutex<Assembly>,
    places: Semaphore,
}

struct Ports {
    machine: Arc<dyn Machine>,
    network: Arc<dyn Network>,
}

impl Group {
    /// Opens the directory, applies what is committed there to `machine`, and joins the group. On
    /// a full disk the group starts with that fault, and joins once there is space.
    pub async fn open(
        options: Options,
        machine: Arc<dyn Machine>,
        network: Arc<dyn Network>,
    ) -> Result<Group, ConsensusError> {
        let directory = options.directory.clone();
        let copied = tokio::task::spawn_blocking(move || disk::full::copy_if_full(&directory));
        let Some(copy) = copied.await.map_err(|_| ConsensusError::Stopped)?? else {
            let disk = Disk::open(&options.directory).await?;
            return Group::on((disk, None), options, machine, network).await;
        };
        let disk = Disk::in_memory(&options.directory, &copy);
        disk.medium().fault().set(wire::gossip::LogFault::Full);
        Group::on((disk, None), options, machine, network).await
    }

    /// The same with a disk in memory, which is taken away from its previous user. The directory is
    /// only a name then, and no work is done on other threads.
    pub async fn open_in_memory(
        memory: &MemoryDisk,
        options: Options,
        machine: Arc<dyn Machine>,
        network: Arc<dyn Network>,
    ) -> Result<Group, ConsensusError> {
        let disk = Disk::in_memory(&options.directory, memory);
        Group::on((disk, Some(memory.clone())), options, machine, network).await
    }

    fn on(
        (disk, memory): (Arc<Disk>, Option<MemoryDisk>),
        options: Options,
        machine: Arc<dyn Machine>,
        network: Arc<dyn Network>,
    ) -> BoxFuture<'static, Result<Group, ConsensusError>> {
        Box::pin(async move {
            let (ports, roles) = (Ports { machine, network }, watch::Sender::default());
            let (session, journal) = Session::begin(disk, &options, &ports, &roles).await?;
            let inner = Inner {
                options,
                memory,
                ports,
                session: RwLock::new(Arc::new(session)),
                journal,
                retired: AtomicBool::new(false),
                stands_aside: AtomicBool::new(false),
                hands_over: AtomicBool::new(false),
                is_lost: watch::Sender::new(false),
                roles,
                assembly: Mutex::default(),
                places: Semaphore::new(PROPOSALS_MAX),
            };
            Ok(Group { inner: Arc::new(inner) })
        })
    }

    /// Forms a mesh with this node as its only voter; on return it leads.
    pub async fn bootstrap(&self) -> Result<(), ConsensusError> {
        let Options { directory, me, timings, .. } = &self.inner.options;
        let already = || ConsensusError::AlreadyMember { directory: directory.clone() };
        if !self.inner.journal.is_empty() {
            return Err(already());
        }
        match self.raft().initialize(BTreeSet::from([me.0])).await {
            Ok(()) => {}
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => return Err(already()),
            Err(_) => return Err(ConsensusError::Stopped),
        }
        let wait = self.raft().wait(Some(timings.election_max * 10));
        let led = wait.metrics(|now| now.last_applied.index() > Some(0), "the founder leads").await;
        led.map(drop).map_err(|_| ConsensusError::Stopped)
    }

    /// Commits and applies `command`; returns its index and the machine's outcome. It fails after
    /// `deadline` only without a quorum: a retry would give a slow link or machine the work twice.
    pub async fn propose(
        &self,
        command: Bytes,
        deadline: Duration,
    ) -> Result<(u64, Bytes), ProposeError> {
        if command.len() > COMMAND_BYTES_MAX {
            return Err(ProposeError::TooLarge);
        }
        let mut agreed = std::pin::pin!(self.agree(command));
        loop {
            match timeout(deadline, &mut agreed).await {
                Ok(outcome) => return outcome,
                Err(_) if self.role().quorum_acked_recently => {}
                Err(_) => return Err(ProposeError::NoQuorum),
            }
        }
    }

    /// The present role of this node.
    pub fn role(&self) -> Role {
        let session = self.session();
        if self.inner.retired.load(Ordering::Acquire) || session.fault.get().is_some() {
            return Role { stopped: true, ..Role::default() };
        }
        let committed = session.committed.load(Ordering::Acquire);
        Role::of(&session.raft.metrics().borrow_watched(), committed, self.patience())
    }

    /// Reports every change of the role, except for log positions, which change with every command.
    pub fn changes(&self) -> watch::Receiver<Role> {
        self.inner.roles.subscribe()
    }

    /// Confirms by a round to a quorum that this node leads. Returns an index that includes
    /// everything committed before the call; this node has applied it.
    pub async fn confirm_leadership(&self, deadline: Duration) -> Result<u64, ProposeError> {
        let confirmed =
            timeout(deadline, self.raft().ensure_linearizable(ReadPolicy::ReadIndex)).await;
        match confirmed.map_err(|_| ProposeError::NoQuorum)? {
            Ok(read) => Ok(read.log_id().index),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                Err(ProposeError::NotLeader { leader: self.other(forward.leader_id) })
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(ProposeError::NoQuorum)
            }
            Err(RaftError::Fatal(_)) => Err(ProposeError::Stopped),
        }
    }

    /// The journal in the same directory, for a node that is not in the Raft group.
    pub fn journal(&self) -> Journal {
        self.inner.journal.clone()
    }

    /// The index of the last entry in the Raft log; none on a node that never got any.
    pub fn log_end(&self) -> Option<u64> {
        self.raft().metrics().borrow_watched().last_log_index
    }

    /// A group of one needs no timer for heartbeats. The autopilot calls this in each round, which
    /// is sooner than a new voter would call an election.
    pub(crate) fn stop_heartbeats_if_alone(&self) {
        let role = self.role();
        let is_alone = role.voters == [self.me()] && role.learners.is_empty();
        self.raft().runtime_config().heartbeat(!is_alone);
    }

    /// Keeps voting, but never becomes a candidate again while the process runs.
    pub fn stand_aside(&self) {
        self.inner.stands_aside.store(true, Ordering::Release);
        self.raft().runtime_config().elect(false);
    }

    /// Leaves the group for as long as the process runs: the node no longer votes and knows no
    /// leader. The journal stays usable.
    pub async fn retire(&self) {
        self.inner.retired.store(true, Ordering::Release);
        self.session().stop().await;
    }

    /// Stops the group. The directory is closed once every clone and journal is dropped too.
    pub async fn shutdown(self) {
        self.session().stop().await;
        let in_use = self.session().directory_in_use.clone();
        drop(self);
        disk::released(&in_use).await;
    }

    /// This node's instance.
    pub(crate) fn me(&self) -> Instance {
        self.inner.options.me
    }

    fn stands_aside(&self) -> bool {
        self.inner.stands_aside.load(Ordering::Acquire)
    }

    fn session(&self) -> Arc<Session> {
        self.inner.session.read().clone()
    }

    fn raft(&self) -> Raft {
        self.session().raft.clone()
    }

    async fn agree(&self, command: Bytes) -> Result<(u64, Bytes), ProposeError> {
        let _place = self.inner.places.acquire().await.map_err(|_| ProposeError::Stopped)?;
        self.await_quorum().await?;
        match self.raft().client_write(Command(command)).await {
            Ok(written) => Ok((written.log_id.index, written.data)),
            Err(RaftError::APIError(
                ClientWriteError::ForwardToLeader(forward)
                | ClientWriteError::LogEntryDiscarded(forward),
            )) => Err(ProposeError::NotLeader { leader: self.other(forward.leader_id) }),
            Err(_) => Err(ProposeError::Stopped),
        }
    }

    async fn await_quorum(&self) -> Result<(), ProposeError> {
        let mut metrics = self.raft().metrics();
        loop {
            {
                let now = metrics.borrow_and_update();
                if now.running_state.is_err() {
                    return Err(ProposeError::Stopped);
                }
                if !now.state.is_leader() {
                    let leader = self.other(now.current_leader);
                    return Err(ProposeError::NotLeader { leader });
                }
                if role::quorum_acked(&now, self.patience()) {
                    return Ok(());
                }
            }
            metrics.changed().await.map_err(|_| ProposeError::Stopped)?;
        }
    }

    /// The leader to ask instead of this node.
    fn other(&self, leader: Option<u64>) -> Option<Instance> {
        leader.map(Instance).filter(|leader| *leader != self.inner.options.me)
    }

    fn patience(&self) -> Duration {
        self.inner.options.timings.election_max
    }
}

#[cfg(test)]
mod distance_tests;
#[cfg(test)]
mod loss_tests;
#[cfg(test)]
mod tests;
