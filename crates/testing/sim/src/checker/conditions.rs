//! Conditions: of the writes that replace the same version of a resource, at most one succeeds.
//!
//! Content never repeats, so no version does. The log's outcomes decide, also for writes that were
//! retried or whose callers got no answer.

use std::collections::{BTreeMap, BTreeSet};

use super::{Case, Promise, Violation};

/// Finds writes that succeeded although another one had replaced their version.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let records = case.records;
    let acknowledged: BTreeSet<_> = records.acknowledged.iter().map(|it| it.id).collect();
    let has_succeeded = |id| records.applied_at(id).is_some() || acknowledged.contains(&id);
    let (mut first_by_version, mut violations) = (BTreeMap::new(), Vec::new());
    for write in records.management.writes.iter().filter(|write| has_succeeded(write.id)) {
        let first = *first_by_version.entry(write.version.map(|it| it.0)).or_insert(write.id);
        if first != write.id {
            let effect = match write.version {
                Some(version) => format!("replaced version {version}"),
                None => "created the resource".to_owned(),
            };
            let how = format!("commands {first} and {} both {effect}", write.id);
            violations.push(Violation { promise: Promise::Conditions, at: write.at, how });
        }
    }
    violations
}
