//! Whether the responses of a region take long.

use std::time::Duration;

use model::traffic::{Counts, Period, Times};
use model::{Region, sort};

use super::{Figures, REQUESTS_MIN, Trouble, by_site, is_many, since};

/// Responses that take less than this are never called slow.
const NOTICED: Duration = Duration::from_millis(300);

/// The slow regions, or one trouble for all of them.
pub(super) fn slow(nodes: &[&Figures<'_>], known: &[Trouble]) -> Vec<Trouble> {
    let regions = sort::distinct(nodes.iter().map(|node| node.region));
    let there = |region: Option<&Region>| {
        Vec::from_iter(nodes.iter().copied().filter(|it| region.is_none_or(|own| it.region == own)))
    };
    let find = |region: &&'_ Region| {
        Some((Some((*region).clone()), since(&there(Some(region)), slower())?))
    };
    let mut found: Vec<_> = regions.iter().filter_map(find).collect();
    if found.len() > 1 && found.len() * 2 > regions.len() {
        found = vec![(None, found.iter().map(|(_, since)| *since).min().unwrap_or_default())];
    }
    let has_outage = |site: &str| {
        known.iter().any(|it| matches!(it, Trouble::Origin(it, _) if it.distribution == site))
    };
    let troubles = found.into_iter().filter_map(|(region, since)| {
        let mut sites = by_site(&there(region.as_ref()));
        let all = sites.len();
        sites.retain(|name, _| !has_outage(name));
        let mut rest = Counts::default();
        sites.values().for_each(|counts| rest.add(counts));
        // Failing origins explain it, unless the other sites are slow too.
        if sites.len() < all && !is_many(rest.times.slow(), &rest) {
            return None;
        }
        let has_most = |counts: &Counts| all == 1 || counts.times.slow() * 2 > rest.times.slow();
        let site = sites.iter().find(|(_, counts)| has_most(counts));
        Some(Trouble::Slow { region, site: site.map(|(name, _)| (*name).to_owned()), since })
    });
    troubles.collect()
}

/// Whether a period is slow: too many wait for more than a second, or responses that are not cached
/// take much longer than in the good periods before.
fn slower() -> impl FnMut(&Period) -> bool {
    let mut usual = Times::default();
    move |Period { counts, .. }| {
        let [now, before] = [&counts.miss_times, &usual].map(|times| times.within(0.95));
        let is_known = usual.count().min(counts.miss_times.count()) >= REQUESTS_MIN;
        let is_unusual = is_known
            && now.zip(before).is_some_and(|(now, before)| now >= NOTICED && now > 2 * before);
        let is_slow = is_unusual || is_many(counts.times.slow(), counts);
        if !is_slow {
            usual.join(&counts.miss_times);
        }
        is_slow
    }
}
