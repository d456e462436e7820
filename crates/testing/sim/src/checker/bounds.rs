//! Bounds on staleness and on waiting.
//!
//! *Staleness*: even if nobody waits for a purge, it takes effect everywhere within a lease after
//! its commit, measured by the slowest possible clock. *Waiting*: without faults, a purge is fenced
//! slightly more than a lease after its commit at the latest, and usually within a few round trips
//! through the log tree (I6). `--tree` measures the exact number.

use std::time::Duration;

use control::lease::wait_for;
use model::Level;

use super::{Case, Promise, Violation, no_old};
use crate::history::Purge;
use crate::scenario::Profile;

/// The rate of the slowest clock: 10 % slower than real time.
pub(super) const SLOWEST: f64 = 0.9;
/// An upper bound for a few round trips through the tree without faults, including snapshots, disks
/// and the longest links: to commit a purge, and to have it acknowledged by all.
const FEW_TRIPS: Duration = Duration::from_millis(1_500);

/// Finds purges that did not take effect in time.
pub(crate) fn staleness(case: &Case<'_>) -> Vec<Violation> {
    let longest = case.scenario.lease().div_f64(SLOWEST);
    let mut broken = Vec::new();
    for (visit, purge, version) in no_old::older(case) {
        let Some(committed) = case.committed_at(purge) else { continue };
        if visit.at <= committed + longest {
            continue;
        }
        let (url, name, scope) = (case.url(visit.page), case.name(visit.node), &purge.scope);
        let how = format!(
            "{name} answered with version {version} of {url}, older than the purge of {scope} \
             committed at {committed:?}: more than a lease ago"
        );
        broken.push(Violation { promise: Promise::Staleness, at: visit.at, how });
    }
    broken
}

/// Finds purges whose callers waited too long.
pub(crate) fn waiting(case: &Case<'_>) -> Vec<Violation> {
    if case.scenario.profile != Profile::Calm {
        return Vec::new();
    }
    // A new leader has to wait first, since it does not know the leases granted under its
    // predecessor.
    let settled = case.records.opened + case.scenario.lease() * 2;
    let purges = case.records.purges.iter();
    let judged = purges.filter(|purge| purge.level == Level::Fenced && purge.called > settled);
    let took = |purge: &'_ Purge| {
        let (at, _) = purge.heard.first()?;
        Some(at.saturating_sub(purge.called))
    };
    let mut times: Vec<(Duration, &Purge)> =
        judged.filter_map(|purge| Some((took(purge)?, purge))).collect();
    times.sort_by_key(|(took, purge)| (*took, purge.called));
    let longest = wait_for(case.scenario.lease()) + FEW_TRIPS;
    let too_long = times.iter().filter(|(took, _)| *took > longest).map(late);
    let middle = times.get(times.len() / 2).filter(|(took, _)| *took > FEW_TRIPS);
    too_long.chain(middle.map(slow)).collect()
}

fn late((took, purge): &(Duration, &Purge)) -> Violation {
    let scope = &purge.scope;
    let how = format!("the purge of {scope} took {took:?} although nothing was broken");
    Violation { promise: Promise::Waiting, at: purge.called, how }
}

fn slow((took, purge): &(Duration, &Purge)) -> Violation {
    let how = format!("half of all purges took {took:?} and longer although nothing was broken");
    Violation { promise: Promise::Waiting, at: purge.called, how }
}
