//! Times of a Raft group: heartbeats, elections, snapshots.
//!
//! openraft's defaults suit one rack (elections after 150 to 300 ms), and would cause endless
//! elections across regions. A failed leader is replaced within about twice `election_max`: a
//! follower first waits until the leader's lease has expired, then for its own timeout.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::error::ConsensusError;

/// Entries in one append message; the log store limits its bytes.
const APPEND_ENTRIES_MAX: u64 = 2_048;

/// The times of a group, and how often it takes snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// Time between two heartbeats of the leader.
    pub heartbeat: Duration,
    /// The shortest time without a leader after which a follower calls an election.
    pub election_min: Duration,
    /// The longest such time, and how long a follower that heard from its leader votes for no
    /// other.
    pub election_max: Duration,
    /// How long the transfer of one part of a snapshot, or of one large append, may take.
    pub part: Duration,
    /// Entries between two snapshots; up to a fifth of them stay in the log after a snapshot.
    pub snapshot_every_entries: u64,
}

impl Timings {
    /// For voters within a few milliseconds of each other.
    pub const fn lan() -> Timings {
        Timings {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(400),
            election_max: Duration::from_millis(800),
            part: Duration::from_secs(10),
            snapshot_every_entries: 5_000,
        }
    }

    /// For any distance up to an RTT of 400 ms. A heartbeat waits for the answer to the last one,
    /// so `election_max` has room for two round trips and a retransmission.
    pub const fn wan() -> Timings {
        Timings {
            heartbeat: Duration::from_millis(250),
            election_min: Duration::from_millis(700),
            election_max: Duration::from_millis(1_500),
            part: Duration::from_secs(30),
            snapshot_every_entries: 5_000,
        }
    }

    /// The timeout of a small message. A late answer still shows what its sender has.
    pub(crate) fn rpc_timeout(&self) -> Duration {
        self.election_max * 2
    }

    /// The timings as openraft's configuration.
    pub(crate) fn config(&self) -> Result<Config, ConsensusError> {
        let every = self.snapshot_every_entries;
        let config = Config {
            cluster_name: "shoal".into(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            install_snapshot_timeout: millis(self.part),
            max_payload_entries: APPEND_ENTRIES_MAX,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(every),
            max_in_snapshot_log_to_keep: every / 5,
            enable_pre_vote: Some(true),
            // A former leader would skip the pre-vote at its start, and unseat its successor.
            enable_leader_restore: Some(false),
            // `rollback` handles a follower that has lost entries.
            allow_log_reversion: Some(true),
            ..Config::default()
        };
        let contradiction = |error| ConsensusError::Timings(Box::new(error));
        config.validate().map_err(contradiction)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_presets_are_consistent_and_contradictions_are_refused() {
        assert!(Timings::lan().config().is_ok() && Timings::wan().config().is_ok());
        let hasty = Timings { election_min: Duration::from_millis(50), ..Timings::lan() };
        assert!(matches!(hasty.config(), Err(ConsensusError::Timings(_))));
    }
}
