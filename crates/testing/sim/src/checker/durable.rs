//! Durable: a crash takes back no change of a site or of the roster that its node had applied.

use super::{Case, Promise, Violation};

/// Finds processes that began with an older configuration than the last one ended with.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let older = case.records.voters.restarts.iter().filter_map(|(before, start)| {
        let after = &start.state;
        let is_same =
            before.distributions().eq(after.distributions()) && before.roster().eq(after.roster());
        let how = format!(
            "{} had applied {}, and starts with the older configuration of {}",
            case.name(start.node),
            before.applied(),
            after.applied()
        );
        let violation = Violation { promise: Promise::Durable, at: start.at, how };
        (after.applied() < before.applied() && !is_same).then_some(violation)
    });
    older.collect()
}
