//! Collects what [`diagnose`] needs. Every list of problems comes from here.

use std::collections::{BTreeMap, BTreeSet};

use control::State;
use control::audit::Event;
use follow::nodes::Responses;
use futures_util::future::{join, join3, join4};
use model::resource::{Key, Kind};
use model::sort::{self, CollectTree};
use model::traffic::Rank;
use model::{CertificateOrigin, DistributionName, LogPosition};
use wire::query::QueryError;
use wire::site_errors::{GetSiteErrors, SiteErrors};
use wire::traffic::{GetFigures, GetHealth};

use crate::diagnosis::{
    CertificateError, Diagnosis, Figures, OriginDetail, Outage, Rollback, Setup, SiteSetup,
    SlowNode, diagnose,
};
use crate::session::Session;
use crate::view::Trouble;

/// What is judged by the minute is judged by this one and the one before.
const MINUTES: u32 = 2;

type Errors = Vec<(DistributionName, SiteErrors)>;

impl Session {
    /// What is wrong now, as far as the caller may know. It tells whether the `watched` sites work.
    pub(crate) async fn diagnosis(&self, watched: Vec<DistributionName>) -> Diagnosis {
        let counted = join3(
            self.nodes.ask_all(&GetFigures { minutes: MINUTES, by: Rank::Errors }),
            self.nodes.ask_all(&GetHealth { minutes: MINUTES }),
            self.site_errors(watched),
        );
        let of_origins = join3(self.overloads(), self.fallbacks(), self.detours());
        let (
            (figures, health, errors),
            (overloads, fallbacks, detours),
            key_errors,
            (reported, dns),
        ) = join4(
            counted,
            of_origins,
            self.key_errors(),
            join(self.reported_problems(), self.dns_problems()),
        )
        .await;
        let state = self.log.state();
        let now = self.process.date().as_secs();
        let peers = self.members.peers();
        let nodes = Vec::from_iter(figures.iter().map(|(name, figures)| {
            let figures = figures.as_ref().ok();
            let outages = figures.iter().flat_map(|it| it.outages.iter().cloned());
            Figures {
                node: name.as_str(),
                region: peers
                    .iter()
                    .find(|it| it.name == *name)
                    .map_or(&self.me.region, |it| &it.region),
                periods: figures.map(|it| &it.periods[..]),
                sites: figures.map_or(&[][..], |it| &it.distributions),
                errors: errors.get(name).and_then(|it| it.as_deref().ok()).unwrap_or_default(),
                refusals: health.get(name).and_then(|it| Some(&it.as_ref().ok()?.refusals)),
                outages: outages
                    .map(|(distribution, origin, since)| Outage { distribution, origin, since })
                    .collect(),
                functions: figures.map_or(&[][..], |it| &it.functions),
            }
        }));
        let lacking =
            health.iter().filter(|(_, it)| it.as_ref().is_ok_and(|it| it.lacks_countries));
        let mut setup = self.setup(lacking.map(|(name, _)| name.to_string()).collect());
        if nodes.iter().any(|it| !it.outages.is_empty()) {
            setup.origins = self.origin_details().await;
        }
        setup.sites = site_setups(&state, &nodes);
        setup.rollbacks = rollbacks(&state);
        let of_log =
            self.lost_quorum().into_iter().chain(self.lost_leases()).chain(self.log_faults());
        setup.causes = of_log.chain(key_errors).chain(overloads).collect();
        setup.warnings = fallbacks.into_iter().chain(detours).chain(dns).chain(reported).collect();
        setup.warnings.extend(state.distributions().filter_map(|site| open_guard(site)));
        setup.warnings.extend(state.distributions().filter_map(|site| {
            let what = format!("{}: {}", site.name, crate::distributions::lost_via(&state, site)?);
            Some(Trouble::new(format!("via/{}", site.name), what).of_site(site.name.as_str()))
        }));
        let mut diagnosis = diagnose(&nodes, &setup, now);
        if self.is_scoped() {
            let own = self.state();
            diagnosis.problems.retain_mut(|it| self.restrict_problem(it, &own));
        }
        diagnosis
    }

    /// Whether a caller with some sites may see `problem`. Lists of the setup have only its own.
    fn restrict_problem(&self, problem: &mut Trouble, own: &State) -> bool {
        let is_own = problem.distribution.as_ref().map(|name| self.token.covers(name));
        match problem.id.strip_prefix("function/") {
            Some(name) => {
                if is_own == Some(false) {
                    problem.distribution = None;
                    problem.detail = None;
                }
                own.document(Kind::Function, name).is_some()
            }
            // These follow from the requests of all sites.
            None => is_own.unwrap_or(!["cpu", "slow", "refused"].contains(&problem.kind())),
        }
    }

    /// What each node has counted for the `watched` sites, and for those that have errors at any node.
    async fn site_errors(&self, watched: Vec<DistributionName>) -> Responses<Errors> {
        let first = self.nodes.ask_all(&GetSiteErrors(watched)).await;
        let names =
            sort::distinct(first.values().flatten().flatten().map(|(name, _)| name.clone()));
        let query = &GetSiteErrors(names);
        let first = &first;
        let complete = |node| async move {
            match first.get(&node) {
                Some(Ok(found)) if found.len() < query.0.len() => {
                    self.nodes.ask(&node, query).await.or_else(|_| Ok(found.clone()))
                }
                known => known.cloned().unwrap_or(Err(QueryError::Timeout)),
            }
        };
        self.nodes.for_each(complete).await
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
            slow_nodes: self.slow_nodes(),
            ..Setup::default()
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

/// What the log says about the sites that have errors or a failing origin.
fn site_setups(state: &State, nodes: &[Figures<'_>]) -> BTreeMap<String, SiteSetup> {
    let names = nodes.iter().flat_map(|node| {
        let with_errors = node.errors.iter().map(|(name, _)| name.as_str());
        with_errors.chain(node.outages.iter().map(|it| it.distribution.as_str()))
    });
    let names: BTreeSet<_> = names.collect_tree();
    let audit = if names.is_empty() { Vec::new() } else { state.audit(LogPosition::ZERO) };
    let events = audit.iter().flat_map(|entry| entry.events.iter().map(move |it| (entry, it)));
    let changes = events.filter(|(_, event)| !event.action.ends_with("purge"));
    let changes = changes.filter_map(|(entry, event)| Some((event.key.as_ref()?, (entry, event))));
    let last_changes: BTreeMap<_, _> = changes.collect_tree();
    let setups = names.into_iter().filter_map(|name| {
        let site = state.distribution(&name.parse().ok()?)?;
        let used = state.referenced_by(Key::from(&site.name));
        let functions = used.iter().filter(|key| key.kind() == Kind::Function);
        let changes = used.iter().filter_map(|key| last_changes.get_key_value(key));
        let last = changes.max_by_key(|(_, (entry, _))| entry.position);
        let rollout = state.running_rollouts().find(|it| it.distributions.contains(&site.name));
        let setup = SiteSetup {
            groups: site.origin_groups.iter().map(|it| it.members.to_vec()).collect(),
            functions: functions.map(|key| key.name().to_owned()).collect(),
            last_change: last.map(|(key, (entry, event))| (entry.time, describe(key, event))),
            rollout: rollout.map(|it| it.id),
        };
        Some((name.to_owned(), setup))
    });
    setups.collect_tree()
}

/// Other details may have addresses, or name other sites.
fn describe(key: &Key, Event { action, detail, .. }: &Event) -> String {
    match action.as_str() {
        "put" if detail.starts_with("version ") => format!("{key}, {detail}"),
        "put" => key.to_string(),
        "rollout" => format!("a rollout of {key}"),
        "promote" => format!("the promotion of {key}"),
        "abort" => format!("the rollback of {key}"),
        _ => format!("{action} {key}"),
    }
}

fn rollbacks(state: &State) -> Vec<Rollback> {
    let failed = state.rollouts().into_values().filter_map(|rollout| {
        let (site, reason) = rollout.failure()?;
        Some(Rollback {
            id: rollout.id,
            site: site.to_string(),
            reason: reason.to_owned(),
            at: rollout.since,
        })
    });
    failed.collect()
}

/// A guard that does not work, in a site that an earlier release has accepted.
fn open_guard(site: &model::Distribution) -> Option<Trouble> {
    let name = &site.name;
    let exposure = lint::exposures(site).into_iter().next()?;
    let what = format!("a setting of {name} leaves content open: {exposure}");
    Some(Trouble::new(format!("guard/{name}"), what).of_site(name.as_str()))
}
