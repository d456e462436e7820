//! StaleIfError: a site that serves copies without a lease while its origin fails still serves
//! nothing that a fenced purge covers.

use super::{Case, Promise, Violation};

/// Finds responses that were made before a purge which was fenced before their request.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let purges = case.records.strict_purges.iter();
    let fenced: Vec<_> = purges.filter_map(|it| Some((it.called, it.fenced.at()?))).collect();
    let old = case.records.sightings.iter().filter_map(|seen| {
        let (_, at) = fenced.iter().find(|(called, at)| seen.made < *called && *at < seen.at)?;
        let how = format!(
            "{} served a copy from {:?}, whose purge was fenced at {at:?}",
            case.name(seen.node),
            seen.made
        );
        Some(Violation { promise: Promise::StaleIfError, at: seen.at, how })
    });
    old.collect()
}
