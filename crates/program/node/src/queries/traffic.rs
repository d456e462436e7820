//! Answers queries about the requests of this node's viewers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use follow::nodes::Handlers;
use wire::query::QueryError;
use wire::timeline::{GetLinks, GetTimeline, GetUrls};
use wire::traffic::{
    GetEnded, GetEvidence, GetFigures, GetFunctionCalls, GetHealth, GetHops, GetRuleMatches,
    Health, SAMPLES_MAX,
};

use crate::serving::journal::Journal;
use crate::system::host::Machine;

pub(super) fn register(handlers: &mut Handlers, journal: &Arc<Journal>) {
    handlers.add(journal, |journal, GetFigures { minutes, by }| async move {
        let mut figures = journal.access_logs.traffic().figures(minutes, by);
        figures.outages = journal.origins.outages();
        figures.functions = journal.functions.failing();
        Ok(figures)
    });
    handlers.add(journal, |journal, GetUrls { distribution, minutes, by }| async move {
        Ok(journal.access_logs.traffic().urls(&distribution, minutes, by))
    });
    handlers.add(journal, |journal, GetTimeline { step_seconds, distributions }| async move {
        Ok(journal.access_logs.traffic().timeline(step_seconds, distributions.as_ref()))
    });
    handlers.add(journal, |journal, GetLinks| async move {
        Ok(journal.access_logs.traffic().links(Machine.since_1970()))
    });
    handlers.add(journal, |journal, GetHealth { minutes }| async move {
        let traffic = journal.access_logs.traffic();
        Ok(Health {
            refusals: traffic.refusals(),
            lacks_countries: journal.lacks_countries.load(Ordering::Relaxed),
            uncounted: traffic.uncounted(minutes),
        })
    });
    handlers.add(journal, |journal, GetEnded { watch, wanted }| async move {
        let ended = journal.access_logs.traffic().ended(watch, wanted, Machine.since_1970());
        ended.ok_or(QueryError::Busy)
    });
    handlers.add(journal, |journal, GetRuleMatches { minutes }| async move {
        Ok(journal.access_logs.traffic().rules(minutes))
    });
    handlers.add(journal, |journal, GetHops(trace)| async move {
        Ok(journal.access_logs.traffic().hops(trace))
    });
    handlers.add(journal, |journal, GetFunctionCalls| async move { Ok(journal.function_calls()) });
    handlers.add(journal, |journal, GetEvidence { after, all_max }| async move {
        Ok(journal.access_logs.samples().evidence(after, SAMPLES_MAX, all_max as usize))
    });
}
