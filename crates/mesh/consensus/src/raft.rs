//! The types of our Raft group: ids are instances, commands and outcomes are bytes.
//!
//! Members have no address here. Addresses come from the roster and gossip, so that a node can move
//! without a change of the membership.

use std::fmt;

use bytes::Bytes;
use openraft::EmptyNode;
use openraft::type_config::alias;
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// The type parameters for openraft.
    pub(crate) TypeConfig:
        D = Command,
        R = Bytes,
        NodeId = u64,
        Node = EmptyNode,
);

pub(crate) type Entry = alias::EntryOf<TypeConfig>;
pub(crate) type LeaderId = alias::CommittedLeaderIdOf<TypeConfig>;
pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, State>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;
pub(crate) type MetricsReceiver = alias::WatchReceiverOf<TypeConfig, Metrics>;

/// The vote of a node that has never voted.
pub(crate) const NO_VOTE: Vote =
    Vote { leader_id: LeaderId { term: 0, node_id: 0 }, committed: false };

/// The id of the entry that `leader` has appended at `index` in `term`.
pub(crate) fn log_id(term: u64, leader: u64, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id: leader }, index)
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Command(pub(crate) Bytes);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// A machine's state in a snapshot: its bytes, and the index up to which it contains the log. That
/// index may be higher than the snapshot's log id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) index: u64,
    pub(crate) bytes: Bytes,
}
