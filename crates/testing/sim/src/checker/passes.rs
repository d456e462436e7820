//! Passes: whichever way they take, no write arrives twice, and no viewer gets another's response.

use super::{Case, Promise, Violation};

/// Finds the writes that the origin has got more than once.
pub(crate) fn check_writes(case: &Case<'_>) -> Vec<Violation> {
    let repeated = case.records.passes.iter().filter(|pass| pass.written_by.len() > 1);
    let violations = repeated.map(|pass| {
        let senders = Vec::from_iter(pass.written_by.iter().map(|it| case.name(*it).to_string()));
        let edge = case.name(pass.node);
        let how = format!("the origin got a POST to {edge} from {}", senders.join(" and "));
        Violation { promise: Promise::WriteOnce, at: pass.at, how }
    });
    violations.collect()
}

/// Finds the private responses that were made for another request.
pub(crate) fn check_privacy(case: &Case<'_>) -> Vec<Violation> {
    let violations = case.records.passes.iter().enumerate().filter_map(|(number, pass)| {
        let other = pass.answered_for.filter(|it| *it != number)?;
        let edge = case.name(pass.node);
        let how = format!("{edge} answered request {number} with the private response to {other}");
        Some(Violation { promise: Promise::Private, at: pass.at, how })
    });
    violations.collect()
}
