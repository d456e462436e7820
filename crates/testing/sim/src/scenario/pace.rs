//! The pace of a run: short runs are busy all the time, long ones are like a quarter of an hour in
//! production. Nothing here is random.

use std::time::Duration;

use control::lease::wait_for;

use super::{Level, Profile};

/// The pace of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// The maximum time between two viewers in milliseconds.
    pub(crate) viewers_ms: usize,
    /// The maximum time between two changes at the origin in milliseconds.
    pub(crate) changes_ms: usize,
    /// How many times longer the pauses between faults are than in a short run.
    pub(crate) faults_apart: usize,
    /// The maximum duration of a fault in milliseconds.
    pub(crate) fault_ms: usize,
    /// The pause between two samples of all replicas.
    pub(crate) looks: Duration,
    /// How long an operator waits for one answer.
    pub(crate) patience: Duration,
}

impl Pace {
    /// The pace of runs at `level` in a mesh with leases of so many milliseconds.
    pub(crate) fn of(level: Level, profile: Profile, lease_ms: u32) -> Pace {
        let lease = Duration::from_millis(u64::from(lease_ms));
        let pace = match level {
            Level::L0 => Pace {
                viewers_ms: 700,
                changes_ms: 5_000,
                faults_apart: 6,
                fault_ms: 4 * lease_ms as usize,
                looks: Duration::from_secs(15),
                patience: wait_for(lease) * 2,
            },
            Level::L1 => Pace {
                viewers_ms: 90,
                changes_ms: 1_400,
                faults_apart: 1,
                fault_ms: 6_000,
                looks: Duration::from_millis(500),
                patience: wait_for(lease) + Duration::from_secs(3),
            },
        };
        match profile.needs_real_raft() {
            // These runs are ten times as long as other short ones.
            true => Pace { viewers_ms: 700, looks: Duration::from_secs(5), ..pace },
            // Viewers cost CPU time, and matter little to tokens, limits and rollouts.
            false
                if matches!(profile, Profile::Management | Profile::Limits | Profile::Rollouts) =>
            {
                Pace { viewers_ms: 700, looks: Duration::from_secs(5), ..pace }
            }
            false => pace,
        }
    }
}
