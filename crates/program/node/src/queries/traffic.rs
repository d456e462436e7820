//! Answers queries about the requests of this node's viewers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use follow::nodes::Handlers;
use wire::query::QueryError;
use wire::site_errors::{GetSiteErrors, SiteErrors};
use wire::timeline::{GetLinks, GetTimeline, GetUrls};
use wire::traffic::{
    GetEndedOfSites, GetEvidence, GetFigures, GetFunctionCalls, GetHealth, GetHops, GetRuleMatches,
    Health, SAMPLES_MAX,
};

use crate::serving::journal::Journal;
use crate::system::host::Machine;

pub(super) fn register(handlers: &mut Handlers, journal: &Arc<Journal>) {
    handlers.add(journal, |journal, GetFigures { minutes, by }| async move {
        let mut figures = journal.access_logs.traffic().figures(minutes, by);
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
    handlers.add(journal, |journal, GetHealth { minutes: _ }| async move {
        let traffic = journal.access_logs.traffic();
        Ok(Health {
            refusals: traffic.refusals(),
            lacks_countries: journal.lacks_countries.load(Ordering::Relaxed),
            uncounted: 0,
        })
    });
    handlers.add(journal, |journal, GetSiteErrors(wanted)| async move {
        let mut all = journal.access_logs.traffic().site_errors(&wanted);
        for site in wanted {
            let Some(answered_at) = journal.origins.answered_at(&site) else { continue };
            match all.iter_mut().find(|(name, _)| *name == site) {
                Some((_, errors)) => errors.answered_at = answered_at.max(errors.answered_at),
                None => all.push((site, SiteErrors { answered_at, ..SiteErrors::default() })),
            }
        }
        Ok(all)
    });
    handlers.add(journal, |journal, query: GetEndedOfSites| async move {
        journal.access_logs.traffic().ended(query, Machine.since_1970()).ok_or(QueryError::Busy)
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
