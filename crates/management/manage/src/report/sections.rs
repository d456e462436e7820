//! Asks all nodes for sections of their reports, and takes other sites out of each.

use follow::nodes::Responses;
use model::traffic::{Counts, Period};
use wire::incidents::OwnProblems;
use wire::report::{GetReport, Json, NodeHealth, NodeReport, Section};
use wire::timeline::Links;
use wire::traffic::Figures;

use crate::session::Session;

impl Session {
    /// These `sections` of each node, as far as the caller may see them.
    pub(crate) async fn reports(&self, sections: &[Section]) -> Responses<NodeReport> {
        let responses = self.nodes.ask_all(&GetReport::of(sections)).await;
        let mut reports = map(responses, |Json(report)| report);
        if self.is_scoped() {
            reports.values_mut().flatten().for_each(|report| self.restrict(report));
        }
        reports
    }

    /// The `field` of each node that one `section` fills.
    pub(crate) async fn section<T>(
        &self,
        section: Section,
        field: fn(NodeReport) -> T,
    ) -> Responses<T> {
        map(self.reports(&[section]).await, field)
    }

    fn restrict(&self, report: &mut NodeReport) {
        let NodeReport {
            cache,
            traffic,
            rules,
            links,
            origins,
            functions,
            images,
            versioned_files,
            local_origins,
            health,
            last_problems,
            delegation,
            // These are about the node alone.
            refetched: _,
            is_copy_on_write: _,
            // The request has named the caller's URL, sites or trace.
            eviction: _,
            timeline: _,
            hops: _,
            https_domains: _,
        } = report;
        let is_own = |site: &str| self.token.covers(site);
        let state = self.state();
        cache.shares.retain(|it| is_own(&it.distribution));
        self.restrict_figures(traffic);
        rules.retain(|it| is_own(&it.distribution));
        *links = Links::default();
        origins.retain(|it| is_own(&it.distribution));
        functions
            .retain(|(name, _)| state.functions().any(|it| it.development.name.as_str() == name));
        images.retain(|(site, _)| is_own(site.as_str()));
        versioned_files.retain(|(site, _)| is_own(site.as_str()));
        local_origins.retain(|site| is_own(site));
        last_problems.clear();
        *delegation = None;
        let NodeHealth {
            overloads,
            fallbacks,
            detours,
            key_errors,
            own: OwnProblems { problems, expiries, used_tokens: _ },
            // A diagnosis judges all sites together, and then shows the caller its own problems.
            figures: _,
            refusals: _,
            errors: _,
            outages: _,
        } = health;
        let origins = || state.distributions().flat_map(|site| &site.origins);
        overloads.retain(|it| is_own(&it.distribution));
        fallbacks.retain(|it| origins().any(|origin| it.endpoint.is_of(origin)));
        detours.clear();
        key_errors.retain(|it| is_own(&it.site));
        problems.clear();
        expiries.clear();
    }

    /// Nodes count the last hour for all sites together. So the caller gets one period: its own
    /// requests of the wanted minutes.
    fn restrict_figures(&self, figures: &mut Figures) {
        figures.distributions.retain(|(name, _)| self.token.covers(name));
        figures.urls.retain(|(url, _)| self.may_see(url));
        let mut counts = Counts::default();
        figures.distributions.iter().for_each(|(_, own)| counts.add(own));
        let began = self.process.date().as_secs() / 60 * 60;
        figures.total = counts;
        figures.periods = vec![Period { began, counts, ..Period::default() }];
    }
}

fn map<T, U>(responses: Responses<T>, change: fn(T) -> U) -> Responses<U> {
    let mut changed = Responses::new();
    changed.extend(responses.into_iter().map(|(node, response)| (node, response.map(change))));
    changed
}
