//! Extra: an origin that fails gets no flood of repeated requests.
//!
//! Only pages are counted that no other origin has. During an outage, there are at most a fifth
//! more requests for them than viewers send. Nodes may have saved up a few more before, and a
//! request that was on its way through a node that failed may be sent again, too.

use super::alive::is_covered;
use super::{Case, Promise, Violation};
use crate::history::Fetch;
use crate::scenario::outages::Outage;

/// Requests that each node may send before it has earned them.
const LENT: usize = 3;
/// Requests of viewers who came before an outage, and of nodes that failed.
const RESERVE: usize = 20;

/// Finds outages in which the origin got too many requests.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    case.scenario.outages.iter().filter_map(|outage| flood(case, outage)).collect()
}

fn flood(case: &Case<'_>, outage: &Outage) -> Option<Violation> {
    let is_preferred = |fetch: &&Fetch| fetch.is_preferred && !is_covered(case, fetch.page);
    let fetches = || case.records.fetches.iter().filter(is_preferred);
    let asked = fetches().filter(|fetch| outage.time.contains(&fetch.at)).count();
    let before = fetches().filter(|fetch| fetch.at < outage.time.start).count();
    let visits = case.records.visits.iter().filter(|visit| !is_covered(case, visit.page));
    let wanted = visits.filter(|visit| outage.time.contains(&visit.at)).count();
    let saved = before / 5 + LENT * case.scenario.members.len();
    let how = format!("an origin that fails ({:?}) got {asked} requests for {wanted}", outage.kind);
    let is_flood = asked > wanted + wanted / 5 + saved + RESERVE;
    is_flood.then_some(Violation { promise: Promise::Extra, at: outage.time.end, how })
}
