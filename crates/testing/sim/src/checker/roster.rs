//! Roster: after the last fault, every node knows the present instance and address of every other.

use super::{Case, Promise, Violation};
use crate::history::Sample;

/// Finds nodes whose roster is out of date at the end.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let outdated = |sample: &Sample| {
        let mut members = case.records.members.iter();
        let member = members.find(|member| sample.state.member(&member.name) != Some(member))?;
        let (name, other) = (case.name(sample.node), &member.name);
        let (instance, address) = (member.instance, member.address);
        let how = format!("{name} does not list {other} as instance {instance} at {address}");
        Some(Violation { promise: Promise::Roster, at: sample.at, how })
    };
    case.records.last.iter().filter_map(outdated).collect()
}
