//! No resurrection: no copy has a log position later than the one that its node had applied when it
//! asked the origin.
//!
//! For each version stored anywhere, some request to the origin that returned or confirmed it must
//! have begun at the position of the copy, or later.

use std::collections::BTreeMap;

use model::LogPosition;

use super::{Case, Promise, Violation};
use crate::history::FetchEnd;

/// Finds copies that claim to be newer than they are.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let mut latest: BTreeMap<(usize, u64), LogPosition> = BTreeMap::new();
    for fetch in &case.records.fetches {
        let version = match (fetch.end, fetch.brings) {
            (FetchEnd::Whole(version) | FetchEnd::NotModified(version), _) => version,
            (FetchEnd::Open | FetchEnd::Stumbled(_), Some(version)) => version,
            (FetchEnd::Open | FetchEnd::Stumbled(_), None) => continue,
        };
        let known = latest.entry((fetch.page, version)).or_default();
        *known = (*known).max(fetch.applied);
    }
    let mut broken = Vec::new();
    for ((page, version), kept) in &case.records.kept {
        let fetched = latest.get(&(*page, *version)).copied().unwrap_or_default();
        if kept.as_of > fetched {
            let (url, name, as_of) = (case.url(*page), case.name(kept.node), kept.as_of);
            let how = format!(
                "{name} kept version {version} of {url} as of {as_of}, but nobody asked for it \
                 after {fetched}"
            );
            broken.push(Violation { promise: Promise::Earliest, at: kept.at, how });
        }
    }
    broken
}
