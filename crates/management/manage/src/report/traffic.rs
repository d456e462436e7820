//! The requests of all viewers: figures, traces, and the edge that a viewer is sent to.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use follow::nodes::Responses;
use futures_util::FutureExt;
use model::traffic::{Rank, RuleCounts};
use model::{DistributionName, NodeName, Tier, Url};
use wire::explain::{TraceSteps, TracedSteps};
use wire::report::{NodeReport, Section};
use wire::routing::GetRoute;

use super::handling::header_lines;
use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{
    MarkKind, Route, RouteQuery, SettingChange, TraceRequest, Traced, Traffic, TrafficQuery, silent,
};

/// The pauses before nodes are asked about a trace.
const PAUSES_MS: [u64; 4] = [50, 100, 300, 1_000];
/// The changes of the last hour that are listed.
const CHANGES_MAX: usize = 100;
const HOUR: Duration = Duration::from_secs(3_600);

impl Session {
    /// What viewers ask for, what is wrong, and which settings changed in the last hour.
    pub async fn traffic(&self, query: TrafficQuery) -> Result<Traffic, Error> {
        let TrafficQuery { minutes, by, distribution } = query;
        check_range("minutes", minutes.into(), 60)?;
        self.narrowed(distribution.as_ref())?.figures(minutes, by, distribution).await
    }

    async fn figures(
        &self,
        minutes: u32,
        by: Rank,
        distribution: Option<DistributionName>,
    ) -> Result<Traffic, Error> {
        let section = Section::Traffic { minutes, by, site: distribution };
        let (diagnosis, reports) = self.diagnosis_with(Some(section), Vec::new()).boxed().await;
        let rules = rules(&reports);
        let silent = silent(&reports);
        let peers = self.members.peers();
        let figures = reports.into_iter().filter_map(|(name, report)| {
            let region = peers.iter().find(|peer| peer.name == name).map(|peer| &peer.region);
            Some((name, region.unwrap_or(&self.me.region).clone(), report.ok()?.traffic))
        });
        let now = self.process.date();
        let marks = self.marks(now.saturating_sub(HOUR).as_secs(), 1).into_iter();
        let changes = marks.filter(|it| it.kind == MarkKind::Change);
        let mut changes =
            Vec::from_iter(changes.map(|it| SettingChange { at: it.at, what: it.what }));
        Ok(Traffic {
            troubles: diagnosis.problems,
            changes_truncated: changes.len() > CHANGES_MAX,
            changes: changes.split_off(changes.len().saturating_sub(CHANGES_MAX)),
            rules,
            silent,
            ..Traffic::of(figures.collect(), minutes, now)
        })
    }

    /// Requests a URL at this edge or another, and asks all nodes what they did for it.
    pub async fn trace(
        &self,
        TraceRequest { url, headers }: TraceRequest,
    ) -> Result<Traced, Error> {
        let id = self.host.dice().max(1);
        let url = Url::parse(&url)?;
        self.require_host(&url.authority.host)?;
        let headers = header_lines("headers", headers)?;
        let query = TraceSteps { url: url.to_string(), headers, trace: id };
        let TracedSteps { status, bytes, steps, not_cached } = self.send_traced(&query).await?;
        let mut traced = Traced::default();
        // Nodes record a request once its response has ended, which upper tiers notice later.
        for pause in PAUSES_MS {
            self.host.sleep(Duration::from_millis(pause)).await;
            traced = Traced::of(status, bytes, self.section(Section::Hops(id), |it| it.hops).await);
            if traced.is_complete {
                break;
            }
        }
        Ok(Traced { steps, not_cached, ..traced })
    }

    /// Where a viewer is sent. A node that answers DNS queries decides if there is one, since only
    /// those know what edges have measured.
    pub async fn route(&self, query: RouteQuery) -> Result<Route, Error> {
        let query = GetRoute { viewer: query.viewer, distribution: query.distribution };
        let mut servers = self.process.facts();
        let state = self.log.state();
        servers.retain(|_, (said, is_alive)| {
            let is_listed =
                said.front.as_ref().is_some_and(|it| state.is_name_server(&it.addresses));
            *is_alive && (is_listed || !said.name_server.is_empty())
        });
        let other = servers.keys().next().filter(|_| !servers.contains_key(&self.me.name));
        let route = match self.nodes.ask(other.unwrap_or(&self.me.name), &query).await {
            Err(_) if other.is_some() => self.nodes.ask(&self.me.name, &query).await,
            response => response,
        };
        let route = route.unwrap_or_else(|error| Err(error.to_string()));
        Ok(route.map_err(Error::Invalid)?.into())
    }

    /// The live edges: this node, then those of its region.
    pub(super) fn nearest_edges(&self) -> Vec<NodeName> {
        let mut peers = self.members.peers();
        peers.retain(|it| it.alive && it.tiers.contains(Tier::Edge) && it.name != self.me.name);
        let region = self.region();
        peers.sort_by_key(|edge| edge.region != region);
        let own = self.me.tiers.contains(Tier::Edge).then(|| self.me.name.clone());
        own.into_iter().chain(peers.into_iter().map(|edge| edge.name)).collect()
    }

    /// Has the nearest edge request `url`.
    async fn send_traced(&self, query: &TraceSteps) -> Result<TracedSteps, Error> {
        let failed = |why: String| Error::Invalid(format!("{why}: send this to an edge (--admin)"));
        let edge = self.nearest_edges().into_iter().next();
        let edge = edge.ok_or_else(|| failed("no edge is alive".to_owned()))?;
        let response = self.nodes.ask(&edge, query).await;
        response.map_err(|error| failed(format!("{edge}: {error}")))
    }
}

/// The matches of each rule on all nodes.
fn rules(reports: &Responses<NodeReport>) -> Vec<RuleCounts> {
    let mut sums = BTreeMap::new();
    for one in reports.values().flatten().flat_map(|it| &it.rules) {
        let none = RuleCounts { matches: 0, refusals: 0, ..one.clone() };
        let sum = sums.entry((&one.distribution, &one.rule)).or_insert(none);
        sum.matches += one.matches;
        sum.refusals += one.refusals;
    }
    let mut rules: Vec<_> = sums.into_values().collect();
    rules.sort_by_key(|rule| Reverse(rule.matches));
    rules
}
