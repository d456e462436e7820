//! Identity: once the log of an instance is lost, nobody answers a Raft message in its name (R29).

use super::{Case, Promise, Violation};
use crate::history::Impostor;

/// Finds the first such answer.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let first = case.records.impostors.first().map(|Impostor { at, node, instance }| {
        let name = case.name(*node);
        let how = format!("{name} answered Raft as instance {instance}, whose log it has lost");
        Violation { promise: Promise::Identity, at: *at, how }
    });
    first.into_iter().collect()
}
