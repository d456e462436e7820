//! The autopilot decides which nodes vote. The leader changes the membership one step at a time.
//!
//! There are three voters as soon as three nodes can vote, and five as soon as seven can; five stay
//! while five can vote. With one or two nodes in the roster there is one voter: with two, the
//! failure of either would stop the group. Failures never shrink the group below three, only a
//! shorter roster does.
//!
//! A new voter is promoted once it has acknowledged the log, and before the one it replaces is
//! removed, unless that one has left the roster. The group grows by two voters at a time, so that it
//! has an even number only briefly. While one region has two voters more than another that could
//! have one, a vote moves there. No voter is removed if that would leave fewer living voters than a
//! quorum.
//!
//! A drained node gets no vote, and one that retires loses it.

mod decide;
mod run;

use std::time::Duration;

use model::{Instance, Moment, Region};

pub use decide::next_step;
pub use run::{Roster, run};

/// A node of the roster, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its Raft id.
    pub instance: Instance,
    /// The region it is in.
    pub region: Region,
    /// Whether its tiers allow it to vote.
    pub may_vote: bool,
    /// Whether it is in service.
    pub service: Service,
    /// Whether gossip reports that it takes itself for a voter.
    pub claims_vote: bool,
    /// Whether gossip reports it as alive.
    pub alive: bool,
    /// Since when that has been so.
    pub since: Moment,
    /// Whether its Raft is known to work at any distance.
    pub tolerates_distance: bool,
}

/// Whether a node is in service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// It is.
    Active,
    /// It may be stopped at any time. It keeps a vote that it has, since it may return.
    Drained,
    /// It is drained, and will not return.
    Retiring,
}

/// A member of the group that has no vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Learner {
    /// Its Raft id.
    pub instance: Instance,
    /// The index up to which it has acknowledged the log; none unless it has answered lately.
    pub matched: Option<u64>,
}

/// How long the autopilot waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// How long a node must be dead before it is replaced as a voter.
    pub gone_after: Duration,
    /// How many entries a learner may be behind when it gets its vote.
    pub lag_max: u64,
}

impl Default for Rules {
    fn default() -> Rules {
        Rules { gone_after: Duration::from_secs(30), lag_max: 64 }
    }
}

/// The group and the roster at one moment.
#[derive(Clone, Debug)]
pub struct Seats {
    /// The leader, which runs the autopilot.
    pub me: Instance,
    /// The voters.
    pub voters: Vec<Instance>,
    /// The members that get the log but do not vote.
    pub learners: Vec<Learner>,
    /// Whether an earlier change of voters is incomplete.
    pub joint: bool,
    /// The index of the log entry that set these voters and learners.
    pub membership_index: u64,
    /// The index up to which the log is committed.
    pub committed: u64,
    /// The roster. A node that is not in it has left the mesh.
    pub candidates: Vec<Candidate>,
    /// How long to wait.
    pub rules: Rules,
}

/// One change of the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Complete a change that an earlier leader left incomplete.
    Settle,
    /// Let a voter that stays lead.
    TransferLeadership,
    /// Replicate the log to this node.
    AddLearner(Instance),
    /// Give this learner a vote.
    Promote(Instance),
    /// Move a vote to another region.
    Swap {
        /// The node that loses its vote.
        voter: Instance,
        /// The node that gets it.
        learner: Instance,
    },
    /// Remove this node's vote, or stop replicating to it.
    Remove(Instance),
}
