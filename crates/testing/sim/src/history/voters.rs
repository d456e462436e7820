//! What happened to the real Raft group and to the disks of its nodes.

use std::sync::Arc;
use std::time::Duration;

use control::State;

use super::Sample;

/// The records of one run.
#[derive(Default)]
pub(crate) struct Voters {
    /// The state with which a process ended, and that with which the next one began on its disks.
    pub(crate) restarts: Vec<(Arc<State>, Sample)>,
    /// Regular checks of the nodes that no fault is aimed at.
    pub(crate) healthy: Vec<Healthy>,
    /// Nodes whose secret had time to move: after an undisturbed hand-over, and at the end.
    pub(crate) secrets: Vec<SecretHolder>,
    /// When a node that could go was stopped, and the mesh then failed to delete it.
    pub(crate) lost_quorums: Vec<(Duration, usize)>,
    /// The nodes that were retired and deleted.
    pub(crate) retired: usize,
    /// The nodes that have returned when no machine of their roster was left.
    pub(crate) strangers: usize,
    pub(crate) hangs: Vec<Hang>,
    pub(crate) slow_logs: Vec<SlowLogs>,
    pub(crate) folder_hangs_until: Duration,
}

/// The disks of one node hang from the time `at`. The rest is from when the mesh had time to notice.
pub(crate) struct Hang {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    /// When another node first had no lease, and which.
    pub(crate) without_lease: Option<(Duration, usize)>,
    /// Whether a command through another node was fenced before the hang ended.
    pub(crate) is_fenced: bool,
}

/// The logs of all voters are slow from the time `at`.
pub(crate) struct SlowLogs {
    pub(crate) at: Duration,
    /// The leader's term before, and after.
    pub(crate) terms: [Option<u64>; 2],
}

/// One check of a node without faults.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Healthy {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    /// The term of the leader, if there is one.
    pub(crate) term: Option<u64>,
    pub(crate) has_lease: bool,
}

/// Whether a node votes, and whether it has the voters' secret.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SecretHolder {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    pub(crate) votes: bool,
    pub(crate) has_secret: bool,
}
