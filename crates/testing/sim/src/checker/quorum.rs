//! Quorum: after an operator has stopped the nodes that can go, and lost their disks, the others
//! commit a command. That no purge is lost meanwhile, the checker of receipts requires.

use super::{Case, Promise, Violation};

/// Finds the times at which they did not.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let violations = case.records.voters.lost_quorums.iter().map(|(at, node)| {
        let how = format!("{} could go, but cannot be deleted without a quorum", case.name(*node));
        Violation { promise: Promise::Quorum, at: *at, how }
    });
    violations.collect()
}
