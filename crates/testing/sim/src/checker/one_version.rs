//! Rollouts. No answer has the edge's settings of one version and the content of another, a fenced
//! purge covers both versions, and a candidate that always fails is never promoted.

use std::time::Duration;

use super::{Case, Promise, Violation};
use crate::history::staged::Answer;

pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for Answer { at, node, configured, origin, content, fenced } in &case.records.staged.answers {
        let (at, name) = (*at, case.name(*node));
        if configured != origin {
            let how = format!("{name} sent content of {origin} under the version for {configured}");
            found.push(Violation { promise: Promise::OneVersion, at, how });
        }
        if content < fenced {
            let how =
                format!("{name} sent content {content} after the purge for {fenced} was fenced");
            found.push(Violation { promise: Promise::Fenced, at, how });
        }
    }
    if case.records.staged.tally.broken_promoted > 0 {
        let how = "a candidate whose origin always fails was promoted".to_owned();
        found.push(Violation { promise: Promise::OneVersion, at: Duration::ZERO, how });
    }
    found
}
