//! The byte stop: once a purge is reported as fenced, nodes send no more bytes of what it covers,
//! even in responses that began before they applied it.
//!
//! A request from before the purge may get content that was fetched after the request came, if
//! purges overtake it repeatedly. Such a response begins when the node knows the purge, and is not
//! checked here. Later requests are checked elsewhere. Two kinds of processes may continue a
//! response for one more recheck: unlisted ones, which purges cannot wait for, and those without a
//! lease whose origin took longer than a recheck to answer. Complete bodies leave the node at once,
//! so only streamed ones are checked, by the time of their last piece. A response that may not be
//! stored is never stopped (R28), nor that of a request which is passed after its collapse timeout.

use super::bounds::SLOWEST;
use super::{Case, Promise, Violation, no_old};
use crate::content::{Keeping, Variance};
use crate::history::{Answer, Fetch, Footing, Visit};
use crate::scenario::COLLAPSE_TIMEOUT;

/// Finds bytes that were sent too late.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let one_more = case.scenario.times.recheck().div_f64(SLOWEST);
    let mut broken = Vec::new();
    for (visit, purge, version) in no_old::older(case) {
        let is_private = matches!(case.scenario.site.pages[visit.page].keeping, Keeping::Never);
        let Some(answer) = visit.answer.as_ref().filter(|_| !is_private) else { continue };
        let (Some(last), Some((at, _))) = (answer.last_piece, purge.fenced()) else { continue };
        let knew = case.has_applied(answer.applied, purge);
        if last <= at || answer.at > at || knew || was_passed(case, visit, answer) {
            continue;
        }
        if last <= answer.at + one_more && may_go_on(case, visit, answer) {
            continue;
        }
        let (url, name, scope) = (case.url(visit.page), case.name(visit.node), &purge.scope);
        let how = format!(
            "{name} sent bytes of version {version} of {url} at {last:?}, after the purge of \
             {scope} was said to be fenced at {at:?}"
        );
        broken.push(Violation { promise: Promise::Stops, at: last, how });
    }
    broken
}

/// Whether the request has the variant header, which counts as a credential, and has waited for
/// another's fetch for as long as such a request does.
fn was_passed(case: &Case<'_>, visit: &Visit, answer: &Answer) -> bool {
    let timeout = COLLAPSE_TIMEOUT.div_f64(case.scenario.rates[visit.node]);
    let has_header = case.scenario.site.pages[visit.page].variance == Variance::ByField;
    has_header && visit.at + timeout <= answer.at
}

/// Whether the node may continue the response for one more recheck. Without a lease it may if the
/// answer of the origin took longer than a recheck: the one that this viewer waited for, or the
/// last one that brought this content.
fn may_go_on(case: &Case<'_>, visit: &Visit, answer: &Answer) -> bool {
    let since = answer.at.saturating_sub(case.scenario.times.recheck());
    let is_recent = |fetch: &Fetch| {
        let brings_it = fetch.page == visit.page && fetch.brings == answer.version;
        brings_it && since < fetch.at && fetch.at <= answer.at
    };
    match answer.footing {
        Footing::Lease => false,
        Footing::Origin => visit.at < since || !case.records.fetches.iter().any(is_recent),
        Footing::Unlisted => true,
    }
}
