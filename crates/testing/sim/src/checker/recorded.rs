//! Recorded: every request that was answered has one record, from which logs and figures are made.

use super::{Case, Promise, Violation};

/// The status for hosts that no distribution answers for. There is no log for them.
const NOBODYS: u16 = 421;

/// Finds visits without a record, or with several.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let wrong = case.records.visits.iter().filter(|visit| {
        let is_known = visit.answer.as_ref().is_some_and(|answer| answer.status != NOBODYS);
        let is_due = visit.is_over() && is_known && !visit.bereft;
        visit.records > 1 || is_due && visit.records == 0
    });
    let violation = |visit: &crate::history::Visit| {
        let (name, url, records) = (case.name(visit.node), case.url(visit.page), visit.records);
        let how = format!("{name} has {records} records of one request for {url}");
        Violation { promise: Promise::Recorded, at: visit.at, how }
    };
    wrong.map(violation).collect()
}
