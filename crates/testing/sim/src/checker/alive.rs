//! Alive: a viewer at a running edge gets a response, whichever other nodes fail.
//!
//! Its status is that of the origin, and an error is only allowed if the origin failed for that
//! page during the request and has no substitute, or if the edge or a shield has used its whole share
//! of the origin's limit for as long as a request waits. Every response must also end, successfully
//! or not.

use std::time::Duration;

use flow::share::{Claim, Needs, divide};
use model::limits::origins::ORIGIN_QUEUE;
use model::{Member, Tier};

use super::{Case, Promise, Violation};
use crate::history::{Answer, FetchEnd, Visit};
use crate::scenario::Profile;
use crate::scenario::outages::{COVERED, Outage, requests_max};

/// How long an error of the origin may take to reach an edge.
const NEWS: Duration = Duration::from_secs(2);
/// How long after an outage an origin may still be avoided: until its breaker lets a request
/// through, and a request from during the outage has ended.
const AVOIDED: Duration = Duration::from_secs(40);

/// Finds viewers without a proper response.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let judged = case.records.visits.iter().filter(|visit| !visit.bereft);
    judged.filter_map(|visit| failing(case, visit)).collect()
}

fn failing(case: &Case<'_>, visit: &Visit) -> Option<Violation> {
    let (url, name) = (case.url(visit.page), case.name(visit.node));
    let how = match &visit.answer {
        None => format!("{name} never answered a request for {url}"),
        Some(_) if !visit.is_over() => format!("{name} never ended its answer for {url}"),
        Some(answer) if matches!(answer.status, 200 | 206 | 304 | 416) => return None,
        Some(answer) if !is_covered(case, visit.page) && has_failed(case, visit, answer.at) => {
            return None;
        }
        Some(answer) if has_waited_in_vain(case, visit, answer) => return None,
        // Nodes that have just joined have no share of the origin, and may reach no shield.
        Some(answer) if case.scenario.profile == Profile::Moves && answer.status == 503 => {
            return None;
        }
        Some(answer) => {
            let took = answer.at - visit.at;
            format!(
                "{name} answered {} for {url} after {took:?}: the origin was well",
                answer.status
            )
        }
    };
    Some(Violation { promise: Promise::Alive, at: visit.at, how })
}

/// Whether another origin has the page, too, and works.
pub(super) fn is_covered(case: &Case<'_>, page: usize) -> bool {
    let page = &case.scenario.site.pages[page];
    case.scenario.has_limit() && page.attributes.distribution.as_str() == COVERED
}

/// Whether the request may have got no turn at an origin without a substitute, since the share of
/// its edge or of a shield was in use until the timeout of the queue.
pub(crate) fn has_waited_in_vain(case: &Case<'_>, visit: &Visit, answer: &Answer) -> bool {
    let has_timed_out = |node: usize| {
        // The node's clock may be fast.
        let wait = ORIGIN_QUEUE.div_f64(case.scenario.rates[node].max(1.0));
        let in_use = case.records.crowd.periods_with(node, share_of(case, node));
        in_use
            .iter()
            .any(|it| it.start + wait <= it.end.min(answer.at) && visit.at <= it.end + NEWS)
    };
    let members = &case.scenario.members;
    let shields = (0..members.len()).filter(|it| members[*it].tiers.contains(Tier::Shield));
    let is_limited = case.scenario.has_limit() && !is_covered(case, visit.page);
    is_limited && answer.status == 503 && shields.chain([visit.node]).any(has_timed_out)
}

fn share_of(case: &Case<'_>, node: usize) -> usize {
    let claim = |member: &Member| Claim {
        capacity: member.capacity,
        needs: if member.tiers.contains(Tier::Shield) { Needs::Shields } else { Needs::Passes },
    };
    // Rounding depends on the order, which is that of the roster.
    let mut members = Vec::from_iter(&case.scenario.members);
    members.sort_by_key(|member| &member.name);
    let claims = Vec::from_iter(members.iter().copied().map(claim));
    let shares = divide(requests_max(members.len()), &claims);
    let seat = members.iter().position(|member| member.name == *case.name(node));
    seat.map_or(0, |seat| shares[seat] as usize)
}

fn has_failed(case: &Case<'_>, visit: &Visit, until: Duration) -> bool {
    let is_out = |outage: &Outage| {
        outage.time.start <= until && visit.at <= outage.time.end + NEWS + AVOIDED
    };
    case.scenario.outages.iter().any(is_out) || has_stumbled(case, visit, until)
}

fn has_stumbled(case: &Case<'_>, visit: &Visit, until: Duration) -> bool {
    let since = visit.at.saturating_sub(NEWS);
    case.records.fetches.iter().any(|fetch| match fetch.end {
        FetchEnd::Stumbled(at) => fetch.page == visit.page && since <= at && at <= until,
        FetchEnd::Open | FetchEnd::NotModified(_) | FetchEnd::Whole(_) => false,
    })
}
