//! Secrets: every voter gets what only voters hold, and no other node keeps it.

use super::{Case, Promise, Violation};

/// Finds voters without the secret, and other nodes with it.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let wrong = case.records.voters.secrets.iter().filter(|one| one.votes != one.has_secret);
    let violations = wrong.map(|one| {
        let what = if one.votes { "votes without the secret" } else { "has kept the secret" };
        let how = format!("{} {what}", case.name(one.node));
        Violation { promise: Promise::Secrets, at: one.at, how }
    });
    violations.collect()
}
