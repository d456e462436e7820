//! No old content: purged content is not served again.
//!
//! *Fenced*: once a caller was told that its purge is fenced, no node answers a later request with
//! a version from before the purge. This includes nodes that seemed dead, were cut off, paused or
//! restarted. *Monotonic*: a node always obeys the purges that it had applied when a request
//! arrived, and those that it had applied according to a receipt. No restart, snapshot, compaction,
//! forced recovery or answer from a peer brings back older content.

use model::Effect;

use super::{Case, Promise, Violation};
use crate::history::{Purge, Visit};

/// Responses with a version that a hard purge covers, whether this was allowed or not.
pub(crate) fn older<'a>(case: &'a Case<'_>) -> impl Iterator<Item = (&'a Visit, &'a Purge, u64)> {
    case.records.visits.iter().flat_map(|visit| {
        let version = visit.answer.as_ref().and_then(|answer| answer.version);
        let purges = case.records.purges.iter().filter(move |purge| {
            let covered = purge.covered.get(&visit.page);
            let is_older =
                covered.zip(version).is_some_and(|(current, version)| version < *current);
            is_older && purge.effect == Effect::Hard
        });
        purges.map(move |purge| (visit, purge, version.unwrap_or_default()))
    })
}

/// Finds content that was served after its purge was reported as fenced.
pub(crate) fn fenced(case: &Case<'_>) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (visit, purge, version) in older(case) {
        let Some((at, _)) = purge.fenced().filter(|(at, _)| visit.at > *at) else { continue };
        let why = format!("which was said to be fenced at {at:?}");
        broken.push(violation(case, Promise::Fenced, (visit, purge, version), &why));
    }
    broken
}

/// Finds content that was served by a node that had applied its purge.
pub(crate) fn monotonic(case: &Case<'_>) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (visit, purge, version) in older(case) {
        let why = if case.has_applied(visit.applied, purge) {
            "which it had applied before the request came"
        } else if is_said_to_have_applied(case, visit, purge) {
            "which a receipt from before the request says it had applied"
        } else {
            continue;
        };
        broken.push(violation(case, Promise::Monotonic, (visit, purge, version), why));
    }
    broken
}

fn is_said_to_have_applied(case: &Case<'_>, visit: &Visit, purge: &Purge) -> bool {
    let before = purge.heard.iter().filter(|(at, _)| *at < visit.at);
    let receipts = before.filter_map(|(_, heard)| heard.as_ref().ok());
    let mut said = receipts.flat_map(|receipt| &receipt.progressed.applied);
    said.any(|(node, _)| node == case.name(visit.node))
}

fn violation(
    case: &Case<'_>,
    promise: Promise,
    (visit, purge, version): (&Visit, &Purge, u64),
    why: &str,
) -> Violation {
    let (at, url, name) = (visit.at, case.url(visit.page), case.name(visit.node));
    let (scope, called) = (&purge.scope, purge.called);
    let how = format!(
        "{name} answered with version {version} of {url}, older than the purge of {scope} called \
         at {called:?}, {why}",
    );
    Violation { promise, at, how }
}
