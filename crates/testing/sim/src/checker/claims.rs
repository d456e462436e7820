//! Claims: never do two edges work on the order for one host at the same time.
//!
//! Each step belongs to a claim, and claims follow each other in the log. So after the first step
//! for a later claim there must be none for an earlier one.

use std::collections::BTreeMap;

use super::{Case, Promise, Violation};

/// Finds steps of edges that had lost their claim to another one.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let mut latest = BTreeMap::new();
    let mut broken = Vec::new();
    for step in &case.records.steps {
        let last = latest.entry(&step.host).or_insert(step);
        if step.claim < last.claim {
            let (host, late, owner) = (&step.host, case.name(step.node), case.name(last.node));
            let how = format!("{late} works on the order for {host}, which {owner} has claimed");
            broken.push(Violation { promise: Promise::Claims, at: step.at, how });
        } else {
            *last = step;
        }
    }
    broken
}
