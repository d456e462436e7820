//! Heals: after the last fault, the mesh recovers by itself.
//!
//! Within two leases every node has a lease, and keeps having one. Every later purge through any
//! node becomes fenced, and so do all purges before it in the log. If leases are short, nodes get
//! more time: as long as it takes to elect a leader and to find a parent.

use std::time::Duration;

use control::lease::wait_for;
use model::Level;

use super::{Case, Promise, Violation};
use crate::history::Purge;

/// The maximum time for an election, and for nodes to notice it and to reconnect.
const FIND_EACH_OTHER: Duration = Duration::from_secs(10);

/// The time by which every node must have a lease again.
fn recovery(case: &Case<'_>) -> Duration {
    (case.scenario.lease() * 2).max(FIND_EACH_OTHER)
}

/// Finds what did not recover.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let Some(healed) = case.records.healed else { return Vec::new() };
    let late = healed + recovery(case);
    let still = case.records.without_lease.iter().filter(|(at, _)| *at > late);
    let mut judged = vec![false; case.scenario.members.len()];
    let mut broken = Vec::new();
    for (at, node) in still {
        // Each node is reported once.
        if !std::mem::replace(&mut judged[*node], true) {
            let name = case.name(*node);
            let how = format!("{name} holds no lease, although all faults ended at {healed:?}");
            broken.push(Violation { promise: Promise::Heals, at: *at, how });
        }
    }
    let purges = case.records.purges.iter();
    let last = purges.filter(|purge| purge.called >= healed && purge.level == Level::Fenced);
    broken.extend(last.filter_map(|purge| unfenced(case, purge, late)));
    broken
}

/// Reports a purge from after the last fault whose caller was not told in time that it is fenced.
fn unfenced(case: &Case<'_>, purge: &Purge, late: Duration) -> Option<Violation> {
    let deadline = late + wait_for(case.scenario.lease());
    let in_time = purge.fenced().is_some_and(|(at, _)| at <= deadline);
    let (scope, heard, at) = (&purge.scope, &purge.heard, purge.called);
    let how =
        format!("the purge of {scope} was not fenced by {deadline:?}, with all healed: {heard:?}");
    (!in_time).then_some(Violation { promise: Promise::Heals, at, how })
}
