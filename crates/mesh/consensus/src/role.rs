//! The role of a node in its Raft group, read from openraft's metrics.
//!
//! It may be outdated: another node may lead by the time it is read. To be certain, call
//! [`Group::confirm_leadership`](crate::Group::confirm_leadership).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use model::Instance;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::{Instant, ServerState};
use tokio::sync::watch;

use crate::raft::{Metrics, MetricsReceiver};

/// A node's role in the group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Role {
    /// Whether it is a voter.
    pub voter: bool,
    /// The leader, as far as it knows; that node may have just died.
    pub leader: Option<Instance>,
    /// Whether it leads. A leader cut off from its quorum still does, see `quorum_acked_recently`.
    pub leads: bool,
    /// The present term.
    pub term: u64,
    /// All voters, including itself if it is one.
    pub voters: Vec<Instance>,
    /// The members that get the log but do not vote.
    pub learners: Vec<Instance>,
    /// Whether a change of voters is in progress (joint consensus).
    pub joint: bool,
    /// The index of the log entry that set these voters and learners.
    pub membership_index: u64,
    /// The index up to which it knows the log to be committed.
    pub committed: u64,
    /// The index up to which Raft has applied the log here; the machine may be further.
    pub applied: u64,
    /// Whether it leads and a quorum answered it within the longest election timeout.
    pub quorum_acked_recently: bool,
    /// Whether the group has stopped, for instance because the disk failed.
    pub stopped: bool,
}

impl Role {
    /// The role in `metrics`. `patience` is how old a quorum's last answer may be.
    pub(crate) fn of(metrics: &Metrics, committed: u64, patience: Duration) -> Role {
        let membership = metrics.membership_config.membership();
        let voters: Vec<Instance> = membership.voter_ids().map(Instance).collect();
        let members = membership.nodes().map(|(id, _)| Instance(*id));
        let learners = members.filter(|member| !voters.contains(member)).collect();
        Role {
            voter: voters.contains(&Instance(metrics.id)),
            leader: metrics.current_leader.map(Instance),
            leads: metrics.state == ServerState::Leader,
            term: metrics.current_term,
            voters,
            learners,
            joint: membership.get_joint_config().len() > 1,
            membership_index: metrics.membership_config.log_id().map_or(0, |id| id.index),
            committed,
            applied: metrics.last_applied.map_or(0, |id| id.index),
            quorum_acked_recently: quorum_acked(metrics, patience),
            stopped: metrics.running_state.is_err() || metrics.state == ServerState::Shutdown,
        }
    }

    /// Whether both are equal except for log positions, which change with every command.
    pub(crate) fn same_seat(&self, other: &Role) -> bool {
        let Role { committed, applied, .. } = *other;
        Role { committed, applied, ..self.clone() } == *other
    }
}

/// Whether the node leads and a quorum answered it within `patience`.
pub(crate) fn quorum_acked(metrics: &Metrics, patience: Duration) -> bool {
    let acked = metrics.last_quorum_acked.map(|at| at.elapsed());
    let is_alone = metrics.membership_config.voter_ids().eq([metrics.id]);
    metrics.state == ServerState::Leader
        && (is_alone || acked.is_some_and(|since| since <= patience))
}

/// Publishes the role whenever it changes, for as long as openraft runs.
pub(crate) async fn publish(
    mut metrics: MetricsReceiver,
    seats: watch::Sender<Role>,
    committed: Arc<AtomicU64>,
    patience: Duration,
) {
    loop {
        let committed = committed.load(Ordering::Acquire);
        let role = {
            let now = metrics.borrow_and_update();
            match &now.running_state {
                Ok(()) | Err(Fatal::Stopped) => {}
                Err(reason) => tracing::error!(%reason, "the raft group has stopped"),
            }
            Role::of(&now, committed, patience)
        };
        seats.send_if_modified(|seat| {
            let moved = !seat.same_seat(&role);
            *seat = role;
            moved
        });
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_log_position_is_not_a_change_of_role() {
        let role = Role { term: 4, leads: true, ..Role::default() };
        assert!(role.same_seat(&Role { committed: 9, applied: 8, ..role.clone() }));
        assert!(!role.same_seat(&Role { term: 5, ..role.clone() }));
        assert!(!role.same_seat(&Role { quorum_acked_recently: true, ..role.clone() }));
    }
}
