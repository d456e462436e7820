//! The only voter gives its vote to another node before it stops, so that the quorum remains.

use std::sync::atomic::Ordering;
use std::time::Duration;

use model::Instance;
use openraft::ChangeMembers;
use tokio::time::{sleep, timeout};

use super::Group;
use crate::error::ChangeError;

/// The pause between two checks whether the successor has the log.
const POLL: Duration = Duration::from_millis(10);

impl Group {
    /// Makes `successor` the only voter. Sending it the log may take `deadline`, and so may the
    /// change. The autopilot of this process makes no more changes.
    pub async fn hand_over(
        &self,
        successor: Instance,
        deadline: Duration,
    ) -> Result<(), ChangeError> {
        self.inner.hands_over.store(true, Ordering::Release);
        self.add_learner(successor, deadline).await?;
        let has_log = async {
            while self.matched(successor) < self.log_end() {
                sleep(POLL).await;
            }
        };
        timeout(deadline, has_log).await.map_err(|_| ChangeError::NoQuorum)?;
        match self.change(ChangeMembers::ReplaceAllVoters([successor.0].into()), deadline).await {
            // The successor may have called an election before it acknowledged the last entry.
            Err(_) if self.is_only_voter(successor) => Ok(()),
            changed => changed,
        }
    }

    /// Whether the quorum is `instance` alone.
    pub fn is_only_voter(&self, instance: Instance) -> bool {
        let role = self.role();
        !role.joint && role.voters == [instance]
    }

    /// Whether this node is handing its vote over, or has.
    pub(crate) fn hands_over(&self) -> bool {
        self.inner.hands_over.load(Ordering::Acquire)
    }

    /// Calls an election if this node has become the only voter: no timeout need pass.
    pub(crate) async fn take_over(&self) {
        let stands_aside = self.inner.stands_aside.load(Ordering::Acquire);
        let is_led_by_another = self.role().leader.is_some_and(|leader| leader != self.me());
        if is_led_by_another && self.is_only_voter(self.me()) && !stands_aside {
            // Fails only if the group has stopped.
            drop(self.raft().trigger().elect().await);
        }
    }
}
