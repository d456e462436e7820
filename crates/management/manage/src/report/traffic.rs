//! The requests of all viewers: figures, traces, and the edge that a viewer is sent to.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join, join5};
use model::sort::{self, CollectTree};
use model::traffic::{Rank, RuleCounts};
use model::{CertificateOrigin, DistributionName, NodeName, Tier, Url};
use wire::explain::{TraceSteps, TracedSteps};
use wire::query::QueryError;
use wire::routing::GetRoute;
use wire::timeline::GetUrls;
use wire::traffic::{GetFigures, GetHealth, GetHops, GetKeyErrors, GetRuleMatches, SendTraced};

use crate::diagnosis::{CertificateError, OriginDetail, Setup, SlowNode};
use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{
    MarkKind, Route, RouteQuery, SettingChange, Traced, Traffic, TrafficQuery, Trouble,
};

/// The pauses before nodes are asked about a trace.
const PAUSES_MS: [u64; 4] = [50, 100, 300, 1_000];
/// Issuers that are named among the troubles.
const KEY_ERRORS_MAX: usize = 5;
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
        let (figures, health) = (GetFigures { minutes, by }, GetHealth { minutes });
        let (mut figures, mut health, rules, fallbacks, (overloads, reported)) = join5(
            self.nodes.ask_all(&figures),
            self.nodes.ask_all(&health),
            self.rules(minutes),
            self.fallbacks(),
            join(self.overloads(), self.reported_problems()),
        )
        .await;
        if self.is_scoped() {
            let state = self.state();
            figures.values_mut().flatten().for_each(|it| self.restrict_figures(it, &state));
            health.values_mut().flatten().for_each(|it| self.restrict_health(it));
        }
        if let Some(distribution) = distribution {
            // A small site has no URL among the heaviest of all.
            for (node, urls) in self.nodes.ask_all(&GetUrls { distribution, minutes, by }).await {
                if let (Some(Ok(figures)), Ok(urls)) = (figures.get_mut(&node), urls) {
                    figures.urls = urls;
                }
            }
        }
        let lacking =
            health.iter().filter(|(_, it)| it.as_ref().is_ok_and(|it| it.lacks_countries));
        let mut setup = self.setup(lacking.map(|(name, _)| name.to_string()).collect());
        if figures.values().flatten().any(|it| !it.outages.is_empty()) {
            setup.origins = self.origin_details().await;
        }
        let peers = self.members.peers();
        let figures = figures.into_iter().map(|(name, figures)| {
            let region = peers.iter().find(|peer| peer.name == name).map(|peer| &peer.region);
            (name, region.unwrap_or(&self.me.region).clone(), figures.ok())
        });
        let health = health.into_iter().filter_map(|(name, it)| Some((name, it.ok()?))).collect();
        let now = self.process.date();
        let mut traffic = Traffic::of(figures.collect(), (&health, &setup), minutes, now);
        traffic.rules = rules;
        traffic.troubles.extend(fallbacks.into_iter().chain(reported));
        let key_errors = self.key_errors().await;
        traffic.troubles.splice(
            0..0,
            self.lost_quorum()
                .into_iter()
                .chain(self.log_faults())
                .chain(key_errors)
                .chain(overloads),
        );
        if self.is_scoped() {
            let marks = self.marks(now.saturating_sub(HOUR).as_secs(), 1).into_iter();
            let changes = marks
                .filter(|it| it.kind == MarkKind::Change)
                .map(|it| SettingChange { at: it.at, what: it.what });
            return Ok(Traffic { changes: changes.collect(), ..traffic });
        }
        let (settings, changes_truncated) = self.log.settings(now.saturating_sub(HOUR));
        let recent = settings.into_iter().filter(|setting| setting.at + HOUR > now);
        let changes = recent.map(|it| SettingChange { at: it.at.as_secs(), what: it.what });
        Ok(Traffic { changes: changes.collect(), changes_truncated, ..traffic })
    }

    /// Requests a URL at this edge or another, and asks all nodes what they did for it.
    pub async fn trace(&self, url: &str) -> Result<Traced, Error> {
        let id = self.host.dice().max(1);
        let url = Url::parse(url)?;
        self.require_host(&url.authority.host)?;
        let TracedSteps { status, bytes, steps, not_cached } = self.send_traced(&url, id).await?;
        let mut traced = Traced::default();
        // Nodes record a request once its response has ended, which upper tiers notice later.
        for pause in PAUSES_MS {
            self.host.sleep(Duration::from_millis(pause)).await;
            traced = Traced::of(status, bytes, self.nodes.ask_all(&GetHops(id)).await);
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
        servers.retain(|_, (said, is_alive)| *is_alive && !said.name_server.is_empty());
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
        sort::by_key(&mut peers, |edge| edge.region != region);
        let own = self.me.tiers.contains(Tier::Edge).then(|| self.me.name.clone());
        own.into_iter().chain(peers.into_iter().map(|edge| edge.name)).collect()
    }

    /// Has the nearest edge request `url`.
    async fn send_traced(&self, url: &Url, trace: u128) -> Result<TracedSteps, Error> {
        let mut problem = "no edge is alive".to_owned();
        for edge in self.nearest_edges() {
            let response =
                match self.nodes.ask(&edge, &TraceSteps { url: url.to_string(), trace }).await {
                    // An edge before protocol 5 records no steps.
                    Err(QueryError::Unsupported) => {
                        let sent = self
                            .nodes
                            .ask(&edge, &SendTraced { url: url.to_string(), trace })
                            .await;
                        sent.map(|(status, bytes)| TracedSteps {
                            status,
                            bytes,
                            ..TracedSteps::default()
                        })
                    }
                    response => response,
                };
            match response {
                Ok(response) => return Ok(response),
                Err(error) => {
                    problem = format!("{edge}: {error}");
                    if error != QueryError::Unsupported {
                        break;
                    }
                }
            }
        }
        Err(Error::Invalid(format!("{problem}: send this to an edge (--admin)")))
    }

    /// The matches of each rule on all nodes.
    async fn rules(&self, minutes: u32) -> Vec<RuleCounts> {
        let (mut sums, all) =
            (BTreeMap::new(), self.nodes.ask_all(&GetRuleMatches { minutes }).await);
        for one in
            all.into_values().flatten().flatten().filter(|it| self.token.covers(&it.distribution))
        {
            let none = RuleCounts { matches: 0, refusals: 0, ..one.clone() };
            let sum = sums.entry((one.distribution, one.rule)).or_insert(none);
            (sum.matches, sum.refusals) = (sum.matches + one.matches, sum.refusals + one.refusals);
        }
        let mut rules: Vec<_> = sums.into_values().collect();
        sort::by_key(&mut rules, |rule| Reverse(rule.matches));
        rules
    }

    /// The issuers whose keys edges cannot fetch. Only a mesh with such rules is asked.
    async fn key_errors(&self) -> Vec<Trouble> {
        let state = self.state();
        let rules = state.distributions().flat_map(|site| site.rules.iter());
        if !rules.filter_map(|rule| rule.jwt.as_ref()).any(|jwt| jwt.fetches_keys()) {
            return Vec::new();
        }
        let all = self.nodes.ask_all(&GetKeyErrors).await.into_values().flatten().flatten();
        let own = all.filter(|error| self.token.covers(&error.site));
        let by_url: BTreeMap<_, _> = own.map(|it| ((it.site, it.url), it.cause)).collect_tree();
        let trouble = |((site, url), cause)| Trouble {
            id: format!("jwks/{site}/{url}"),
            what: format!("the keys for tokens of {site} cannot be fetched from {url}: {cause}"),
            since: None,
        };
        by_url.into_iter().take(KEY_ERRORS_MAX).map(trouble).collect()
    }

    /// The live nodes that do not write their log.
    fn log_faults(&self) -> Vec<Trouble> {
        let live = self.process.facts().into_iter().filter(|(_, (_, is_alive))| *is_alive);
        let trouble = |(name, (facts, _)): (NodeName, (wire::gossip::Facts, bool))| {
            let what = format!("node {name} does not vote, since {}", facts.log_fault?);
            Some(Trouble::new(format!("log/{name}"), what))
        };
        live.filter_map(trouble).collect()
    }

    /// What the log says about certificates and geo restrictions.
    fn setup(&self, edges_without_countries: Vec<String>) -> Setup {
        let state = self.state();
        let certificates = self.certificates().into_iter();
        let certificates = certificates.filter_map(|status| {
            let is_ordered = status.origin == CertificateOrigin::Ordered.as_str();
            Some(CertificateError { name: status.name, is_ordered, error: status.last_error? })
        });
        let restricted = state.distributions().filter(|one| one.needs_countries());
        Setup {
            certificates: certificates.collect(),
            geo_restricted: restricted.map(|one| one.name.to_string()).collect(),
            edges_without_countries,
            origins: Vec::new(),
            slow_nodes: self.slow_nodes(),
        }
    }

    fn slow_nodes(&self) -> Vec<SlowNode> {
        let mut live = self.process.facts();
        live.retain(|_, (_, is_alive)| *is_alive);
        let mut slow = BTreeMap::new();
        for (reporter, (facts, _)) in &live {
            for (name, reason) in facts.slow_peers.iter().filter(|(it, _)| live.contains_key(it)) {
                let new =
                    SlowNode { node: name.to_string(), reason: *reason, avoided_by: Vec::new() };
                slow.entry(name).or_insert(new).avoided_by.push(reporter.to_string());
            }
        }
        slow.into_values().collect()
    }

    async fn origin_details(&self) -> Vec<OriginDetail> {
        let origins = self.origins().await.origins.into_iter();
        let details = origins.map(|status| OriginDetail {
            fault: status.avoided_by.into_iter().next().map(|node| node.reason),
            distribution: status.distribution,
            origin: status.origin,
            server: status.server,
        });
        details.collect()
    }
}
