//! Revoked: once the deletion of a public key was reported as fenced, no node accepts what its
//! owner has signed.

use super::{Case, Promise, Violation};

/// Finds signatures that were accepted too late.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let late = case.records.uses.iter().filter_map(|one| {
        let revoked_at = one.revoked_at.filter(|revoked| *revoked < one.at)?;
        let (name, key) = (case.name(one.node), one.key);
        let how = format!(
            "{name} accepted a signature of key {key}, whose deletion was fenced at {revoked_at:?}"
        );
        Some(Violation { promise: Promise::Revoked, at: one.at, how })
    });
    late.collect()
}
