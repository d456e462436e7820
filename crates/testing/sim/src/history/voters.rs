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
