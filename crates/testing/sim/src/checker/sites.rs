//! Isolation among many sites: a page is fetched again only after a purge of its own site.
//!
//! Only runs with the profile `sites` are checked. They have no faults, and no copy expires or is
//! evicted. The checker reads only what operators sent, not what nodes hold to be purged.

use std::collections::BTreeMap;
use std::time::Duration;

use super::one_fetch::ON_ITS_WAY;
use super::{Case, Promise, Violation};
use crate::history::{FetchEnd, Purge};
use crate::scenario::Profile;
use crate::sites::BULK;

/// Finds fetches of pages that were cached, and that their own site has not purged since.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    if case.scenario.profile != Profile::Sites {
        return Vec::new();
    }
    let mut last: BTreeMap<(usize, usize), Duration> = BTreeMap::new();
    let mut broken = Vec::new();
    for fetch in case.records.fetches.iter().filter(|fetch| fetch.page != BULK) {
        let (FetchEnd::Whole(_) | FetchEnd::NotModified(_)) = fetch.end else { continue };
        let Some(before) = last.insert((fetch.page, fetch.variant), fetch.at) else { continue };
        let site = &case.scenario.site.pages[fetch.page].attributes.distribution;
        let explains = |purge: &Purge| {
            purge.distribution == *site
                && purge.called <= fetch.at
                && purge.called + ON_ITS_WAY >= before
        };
        if !case.records.purges.iter().any(explains) {
            let (name, url) = (case.name(fetch.node), case.url(fetch.page));
            let how = format!("{name} fetched {url} again: {site} has not purged since {before:?}");
            broken.push(Violation { promise: Promise::Isolation, at: fetch.at, how });
        }
    }
    broken
}
