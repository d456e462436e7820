//! StableLeader: at any distance, a follower that stalls or restarts costs no election, and no
//! other node its lease.

use super::{Case, Promise, Violation};

/// Finds the first new term or expired lease.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let checks = &case.records.voters.healthy;
    let first = checks.first().and_then(|first| first.term);
    let failed = checks.iter().find(|one| !one.has_lease || one.term != first);
    Vec::from_iter(failed.map(|one| {
        let how = match one.has_lease {
            true => format!("the leader's term went from {first:?} to {:?}", one.term),
            false => format!("{} has no lease, although a quorum works", case.name(one.node)),
        };
        Violation { promise: Promise::StableLeader, at: one.at, how }
    }))
}
