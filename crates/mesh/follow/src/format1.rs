//! Members that may still run a program of format 1, after the log was migrated.
//!
//! Such a program is in no list of processes, so the migration lists a placeholder for each member,
//! which the member's next start replaces.

use control::{State, Times};

/// The incarnation of a placeholder. It is stored in migrated logs.
pub const PLACEHOLDER: u64 = u64::from_be_bytes(*b"format 1");

/// Whether some member has not started since the migration.
pub fn may_run(state: &State) -> bool {
    state.processes().iter().any(|(_, incarnation)| incarnation == PLACEHOLDER)
}

/// The times that purges wait for. Without a lease, a program of format 1 reuses a validation for
/// as long as a lease, and not only for a recheck.
pub(crate) fn times(state: &State) -> Times {
    let times = state.times();
    if may_run(state) { Times { recheck_ms: times.lease_ms, ..times } } else { times }
}
