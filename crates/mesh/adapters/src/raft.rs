//! Connects the Raft group and the replica: the group applies entries to the replica, and `follow`
//! proposes entries to the group.
//!
//! The group's indexes are log positions packed into one integer, including the epoch. So a
//! recovered group continues at the first index of its epoch, which is higher than all earlier
//! ones. Entry 0 is the first membership; it has the position before the first one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use consensus::{ConsensusError, Group, Install, Machine};
use follow::{ProposeError, Replica, Role};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::LogPosition;

/// The replica, as the state machine of the Raft group.
pub struct Applied(pub Arc<Replica>);

impl Machine for Applied {
    fn apply(&self, entries: Vec<(u64, Bytes)>) -> Vec<Bytes> {
        let count = entries.len();
        let Some((first, _)) = entries.first() else { return Vec::new() };
        let first = LogPosition::from_packed(*first);
        let commands: Vec<Bytes> = entries.into_iter().map(|(_, command)| command).collect();
        self.0.apply(first, &commands).unwrap_or_else(|error| {
            // An unreadable entry is reported once, by the task that waits for it.
            if !self.0.is_halted() {
                tracing::error!(%error, "the log is no longer applied on this node");
            }
            vec![Bytes::new(); count]
        })
    }

    fn may_be_taken_back(&self, command: &Bytes) -> bool {
        follow::has_only_viewer_changes(command)
    }

    fn snapshot(&self) -> (u64, Bytes) {
        let (position, snapshot) = self.0.snapshot();
        (position.packed(), snapshot)
    }

    fn decode(&self, snapshot: &[u8]) -> Result<Install<'_>, String> {
        let state = self.0.decode(snapshot).map_err(|error| error.to_string())?;
        Ok(Box::new(|| self.0.replace(state)))
    }

    fn applied(&self) -> u64 {
        self.0.applied().packed()
    }
}

/// The Raft group, as `follow` uses it.
pub struct RaftGroup {
    /// The group.
    pub group: Group,
    /// Whether this process founded the mesh.
    founded: AtomicBool,
}

impl RaftGroup {
    /// For a process that has not founded a mesh.
    pub fn new(group: Group) -> RaftGroup {
        RaftGroup { group, founded: AtomicBool::new(false) }
    }

    /// Founds the log of a new mesh; when this returns, this node leads. If there is a log already,
    /// it changes nothing.
    pub async fn found(&self) -> Result<(), ConsensusError> {
        // Set before the call, since this node may lead before it returns, and had no predecessor.
        self.founded.store(true, Ordering::Release);
        match self.group.bootstrap().await {
            Err(ConsensusError::AlreadyMember { .. }) => {
                self.founded.store(false, Ordering::Release);
                Ok(())
            }
            founded => founded,
        }
    }
}

fn refusal(error: consensus::ProposeError) -> ProposeError {
    match error {
        consensus::ProposeError::NotLeader { .. } => ProposeError::NotLeader,
        consensus::ProposeError::TooLarge => ProposeError::Refused(error.to_string()),
        consensus::ProposeError::NoQuorum | consensus::ProposeError::Stopped => {
            ProposeError::NoQuorum(error.to_string())
        }
    }
}

impl follow::Group for RaftGroup {
    fn role(&self) -> Role {
        let consensus::Role { voter: votes, leads, leader, term, .. } = self.group.role();
        Role { votes, leads, leader, term, founded: self.founded.load(Ordering::Acquire) }
    }

    fn confirm(&self, patience: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
        let group = self.group.clone();
        async move {
            let confirmed = group.confirm_leadership(patience).await;
            confirmed.map(LogPosition::from_packed).map_err(refusal)
        }
        .boxed()
    }

    fn propose(
        &self,
        command: Bytes,
        patience: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        let group = self.group.clone();
        async move {
            let proposed = group.propose(command, patience).await;
            let at = |(index, outcomes)| (LogPosition::from_packed(index), outcomes);
            proposed.map(at).map_err(refusal)
        }
        .boxed()
    }
}
