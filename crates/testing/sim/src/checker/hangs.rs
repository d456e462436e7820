//! Hangs: while the disks of one node hang, the others keep their leases and fence commands. Logs
//! that are all slow together cost no election.

use super::{Case, Promise, Violation};
use crate::history::voters::{Hang, SlowLogs};

/// Finds the hangs from which other nodes have suffered.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let voters = &case.records.voters;
    let hangs = voters.hangs.iter().filter_map(|Hang { at, node, without_lease, is_fenced }| {
        let (at, what) = match without_lease {
            Some((at, other)) => (*at, format!("{} has no lease", case.name(*other))),
            None if !is_fenced => (*at, "a command is not fenced".to_owned()),
            None => return None,
        };
        Some((at, format!("{what}, although only the disks of {} hang", case.name(*node))))
    });
    let slow = voters.slow_logs.iter().filter(|it| it.terms[0] != it.terms[1]);
    let elections = slow.map(|SlowLogs { at, terms: [before, after] }| {
        (*at, format!("the term went from {before:?} to {after:?} while all logs were slow"))
    });
    hangs.chain(elections).map(|(at, how)| Violation { promise: Promise::Hangs, at, how }).collect()
}
