//! Changes of the voters and learners, and what the leader knows about each.

use std::time::Duration;

use model::Instance;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, EmptyNode, Instant};
use tokio::time::{sleep, timeout};

use super::Group;
use crate::error::ChangeError;

/// The pause before a change is tried again that has to wait for an earlier entry.
const RETRY: Duration = Duration::from_millis(50);

type Change = ChangeMembers<u64, EmptyNode>;

impl Group {
    /// The index up to which `peer` has acknowledged the log; none unless this node leads, and
    /// `peer` has answered it lately.
    pub fn matched(&self, peer: Instance) -> Option<u64> {
        let metrics = self.raft().metrics();
        let matched = (*metrics.borrow_watched().replication.as_ref()?.get(&peer.0)?)?;
        self.is_responsive(peer).then_some(matched.index)
    }

    /// Starts to replicate the log to `peer`, without a vote.
    pub async fn add_learner(&self, peer: Instance, deadline: Duration) -> Result<(), ChangeError> {
        self.change(Change::AddNodes([(peer.0, EmptyNode::new())].into()), deadline).await
    }

    /// Gives a learner a vote. The caller must check that it has the log.
    pub async fn promote(&self, peer: Instance, deadline: Duration) -> Result<(), ChangeError> {
        self.change(Change::AddVoterIds([peer.0].into()), deadline).await
    }

    /// Gives the vote of `voter` to `learner`. The caller must check that it has the log.
    pub async fn swap(
        &self,
        voter: Instance,
        learner: Instance,
        deadline: Duration,
    ) -> Result<(), ChangeError> {
        let both =
            [Change::AddVoterIds([learner.0].into()), Change::RemoveVoters([voter.0].into())];
        self.change(Change::Batch(both.into()), deadline).await
    }

    /// Removes a voter's vote, or stops replicating to a learner.
    pub async fn remove(&self, peer: Instance, deadline: Duration) -> Result<(), ChangeError> {
        let gone = [peer.0].into();
        match self.role().voters.contains(&peer) {
            true => self.change(Change::RemoveVoters(gone), deadline).await,
            false => self.change(Change::RemoveNodes(gone), deadline).await,
        }
    }

    /// Completes a change of voters that an earlier leader left incomplete.
    pub async fn settle(&self, deadline: Duration) -> Result<(), ChangeError> {
        self.change(Change::AddVoterIds([].into()), deadline).await
    }

    /// Whether this node leads, and `peer` has answered a message of the last election timeout.
    pub(super) fn is_responsive(&self, peer: Instance) -> bool {
        let metrics = self.raft().metrics();
        let sent = metrics.borrow_watched().heartbeat.as_ref().and_then(|all| *all.get(&peer.0)?);
        sent.is_some_and(|at| at.elapsed() <= self.patience())
    }

    async fn change(&self, change: Change, deadline: Duration) -> Result<(), ChangeError> {
        timeout(deadline, self.commit_change(change)).await.unwrap_or(Err(ChangeError::NoQuorum))
    }

    async fn commit_change(&self, change: Change) -> Result<(), ChangeError> {
        loop {
            // A voter that loses its vote stays as a learner, so that it learns of the change.
            let error = match self.raft().change_membership(change.clone(), true).await {
                Ok(_) => return Ok(()),
                Err(RaftError::Fatal(_)) => return Err(ChangeError::Stopped),
                Err(RaftError::APIError(error)) => error,
            };
            match error {
                ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::UncommittedLeaderLog(_),
                ) => sleep(RETRY).await,
                ClientWriteError::ForwardToLeader(forward)
                | ClientWriteError::LogEntryDiscarded(forward) => {
                    return Err(ChangeError::NotLeader { leader: self.other(forward.leader_id) });
                }
                other => return Err(ChangeError::Refused(other.into())),
            }
        }
    }
}
