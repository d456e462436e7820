//! Own writes: once a process has answered a request that changed a page, it answers no later
//! request with an older version, whether or not the log can be reached.

use super::{Case, Promise, Violation};
use crate::history::{Visit, Write};

/// Finds responses from before a change that their process had answered.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let broken = case.records.writes.iter().flat_map(|write| {
        let later = case.records.visits.iter().skip(write.visits_before);
        later.filter_map(move |visit| older(case, write, visit))
    });
    broken.collect()
}

fn older(case: &Case<'_>, write: &Write, visit: &Visit) -> Option<Violation> {
    let is_same = visit.process == write.process && visit.page == write.page;
    let version = visit.answer.as_ref()?.version.filter(|got| is_same && *got < write.version)?;
    let (name, url, written) = (case.name(visit.node), case.url(visit.page), write.version);
    let how = format!(
        "{name} answered with version {version} of {url}, after it had answered the POST that made \
         version {written}"
    );
    Some(Violation { promise: Promise::OwnWrites, at: visit.at, how })
}
