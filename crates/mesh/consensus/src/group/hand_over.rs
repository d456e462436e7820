//! A leader that is about to stop lets another node lead. The only voter also gives it its vote.
//!
//! Either node may end at any step. A voter stays a candidate until it knows that its demotion is
//! committed, so the one with the longer log can always be elected, and completes the change.

use std::sync::atomic::Ordering;
use std::time::Duration;

use model::Instance;
use tokio::time::{Instant, sleep, timeout};

use super::Group;
use crate::error::ChangeError;

/// The pause between two checks whether the successor has the log.
const POLL: Duration = Duration::from_millis(10);
/// How long a successor that answers may take to get the log: about 20 round trips.
const CATCH_UP_MAX: Duration = Duration::from_secs(15);

impl Group {
    /// Makes `successor` the only voter. It may be silent for `deadline`, and each change may take
    /// as long. The autopilot of this process makes no more changes.
    pub async fn hand_over(
        &self,
        successor: Instance,
        deadline: Duration,
    ) -> Result<(), ChangeError> {
        self.inner.hands_over.store(true, Ordering::Release);
        self.add_learner(successor, deadline).await?;
        let began = Instant::now();
        let end = self.log_end();
        while self.matched(successor) < end {
            let limit = if self.is_responsive(successor) { CATCH_UP_MAX } else { deadline };
            if began.elapsed() > limit {
                return Err(ChangeError::NoQuorum);
            }
            sleep(POLL).await;
        }
        match self.swap(self.me(), successor, deadline).await {
            // The successor has called an election before it acknowledged the last entry.
            Err(ChangeError::NotLeader { .. }) if self.is_only_voter(successor) => Ok(()),
            changed => changed,
        }
    }

    /// Lets that one of `voters` lead which has most of the log, and returns the new leader.
    pub async fn transfer_leadership(
        &self,
        voters: &[Instance],
        deadline: Duration,
    ) -> Result<Instance, ChangeError> {
        let progress = voters.iter().filter_map(|voter| Some((self.matched(*voter)?, *voter)));
        let (_, successor) = progress.max().ok_or(ChangeError::NoQuorum)?;
        let asked = self.raft().trigger().transfer_leader(successor.0).await;
        asked.map_err(|_| ChangeError::Stopped)?;
        let mut roles = self.changes();
        let moved = roles.wait_for(|role| role.leader.is_some_and(|leader| leader != self.me()));
        let moved = timeout(deadline, moved).await.map_err(|_| ChangeError::NoQuorum)?;
        moved.ok().and_then(|role| role.leader).ok_or(ChangeError::Stopped)
    }

    /// Whether the quorum is `instance` alone.
    pub fn is_only_voter(&self, instance: Instance) -> bool {
        let role = self.role();
        !role.joint && role.voters == [instance]
    }

    /// Whether a committed change has left `instance` neither voter nor learner, and this node is
    /// not about to choose a successor.
    pub fn is_outside(&self, instance: Instance) -> bool {
        let role = self.role();
        let is_settled = !role.joint && role.membership_index <= role.committed;
        let is_member = role.voters.contains(&instance) || role.learners.contains(&instance);
        is_settled && !is_member && !self.hands_over()
    }

    /// Whether this node is handing its vote over, or has.
    pub(crate) fn hands_over(&self) -> bool {
        self.inner.hands_over.load(Ordering::Acquire)
    }

    /// Calls an election if this node has become the only voter: no timeout need pass.
    pub(crate) async fn take_over(&self) {
        let is_led_by_another = self.role().leader.is_some_and(|leader| leader != self.me());
        if is_led_by_another && self.is_only_voter(self.me()) && !self.stands_aside() {
            // Fails only if the group has stopped.
            drop(self.raft().trigger().elect(false).await);
        }
    }
}
