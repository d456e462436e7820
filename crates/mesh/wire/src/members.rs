//! Queries for nodes that retire or restart.

use std::time::Duration;

use model::NodeName;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits =
    Limits { request_bytes: 256, response_bytes: 64, timeout: Duration::from_secs(4) };

/// Tells a node that this drained one retires. It goes to that node, and to all voters.
#[derive(Serialize, Deserialize)]
pub struct ReleaseVote(pub NodeName);
query!("members.release_vote", ReleaseVote => VoteStatus, LIMITS);

/// The response to [`ReleaseVote`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteStatus {
    /// Whether the retiring node has no vote, and will get none. Only the leader says that.
    pub is_released: Option<bool>,
    /// Whether the responding node takes itself for a voter, or holds secrets of the voters.
    pub is_needed: bool,
}

/// Why a retiring node cannot go yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pending {
    /// No leader with a quorum has responded.
    Leader,
    /// It still has its vote.
    Vote,
    /// No voter has confirmed its secrets, or it has not responded.
    Secrets,
}

impl Pending {
    /// What is missing by the `responses` to one [`ReleaseVote`] of the node `retiring`.
    pub fn of(retiring: &NodeName, responses: &[(NodeName, VoteStatus)]) -> Option<Pending> {
        let is_free = responses.iter().any(|(name, it)| name == retiring && !it.is_needed);
        match responses.iter().filter_map(|(_, it)| it.is_released).min() {
            None => Some(Pending::Leader),
            Some(false) => Some(Pending::Vote),
            Some(true) => (!is_free).then_some(Pending::Secrets),
        }
    }
}

/// How long a node waits for its connections to end after a [`PauseRelay`].
pub const PAUSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Tells a node that another one is about to stop: it is to end its connections to origins through
/// that one after their requests, and to open none. It responds whether all have ended.
#[derive(Clone, Serialize, Deserialize)]
pub struct PauseRelay {
    /// The node that stops.
    pub node: NodeName,
    /// Whether another process follows at once.
    pub will_return: bool,
}
query!("members.pause_relay", PauseRelay => bool, LIMITS.with_timeout(Duration::from_secs(6)));

/// Whether a [`PauseRelay`] for the responding node holds.
#[derive(Serialize, Deserialize)]
pub struct IsRelayPaused;
query!("members.is_relay_paused", IsRelayPaused => bool, LIMITS.with_timeout(Duration::from_secs(2)));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_can_go_once_the_leader_and_the_node_itself_say_so() {
        let of = |name: &str, is_released, is_needed| {
            (name.parse().unwrap(), VoteStatus { is_released, is_needed })
        };
        let released = of("leader", Some(true), true);
        for (responses, expected) in [
            (vec![of("old", None, false)], Some(Pending::Leader)),
            (vec![of("old", None, false), of("leader", Some(false), true)], Some(Pending::Vote)),
            (vec![of("old", None, true), released.clone()], Some(Pending::Secrets)),
            (vec![of("other", None, false), released.clone()], Some(Pending::Secrets)),
            (vec![of("old", None, false), released], None),
        ] {
            assert_eq!(Pending::of(&"old".parse().unwrap(), &responses), expected);
        }
    }
}
