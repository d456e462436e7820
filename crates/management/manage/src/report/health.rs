//! Collects what [`diagnose`] needs. Every list of problems comes from here.

use std::collections::{BTreeMap, BTreeSet};

use control::State;
use control::audit::Event;
use follow::nodes::Responses;
use futures_util::future::join;
use model::resource::{Key, Kind};
use model::sort;
use model::{CertificateOrigin, DistributionName, LogPosition};
use wire::query::QueryError;
use wire::report::{NodeReport, Section};

use crate::diagnosis::{
    CertificateError, Diagnosis, Figures, OriginDetail, Outage, Rollback, Setup, SiteSetup,
    SlowNode, diagnose,
};
use crate::report::problems::{self, Healths};
use crate::session::Session;
use crate::view::Trouble;

impl Session {
    /// What is wrong now, as far as the caller may know. It tells whether the `watched` sites work.
    pub(crate) async fn diagnosis(&self, watched: Vec<DistributionName>) -> Diagnosis {
        self.diagnosis_with(None, watched).await.0
    }

    /// The same, with the reports that it rests on. These have a further `section`.
    pub(super) async fn diagnosis_with(
        &self,
        section: Option<Section>,
        watched: Vec<DistributionName>,
    ) -> (Diagnosis, Responses<NodeReport>) {
        // A site's errors are judged by its requests at all nodes, also at those without an error.
        let wanted = watched.iter().cloned().chain(self.observed().sites_with_errors.clone());
        let sections =
            Vec::from_iter(section.into_iter().chain([Section::Health(sort::distinct(wanted))]));
        let (mut reports, dns) = join(self.reports(&sections), self.dns_problems()).await;
        let counted = reports.values().flatten().flat_map(|it| &it.health.errors);
        let with_errors = counted.filter(|(_, it)| !it.paths.is_empty());
        let with_errors = sort::distinct(with_errors.map(|(name, _)| name.clone()));
        for report in reports.values_mut().flatten() {
            let is_judged =
                |name: &_| with_errors.binary_search(name).is_ok() || watched.contains(name);
            report.health.errors.retain(|(name, _)| is_judged(name));
        }
        self.observed().sites_with_errors = with_errors;
        (self.judge(&reports, dns), reports)
    }

    fn judge(&self, reports: &Responses<NodeReport>, dns: Vec<Trouble>) -> Diagnosis {
        let state = self.log.state();
        let own = self.state();
        let now = self.process.date().as_secs();
        let peers = self.members.peers();
        let of_other_release = NodeReport::default();
        let nodes = Vec::from_iter(reports.iter().map(|(name, report)| {
            let health = match report {
                Ok(report) => Some(&report.health),
                Err(QueryError::Unsupported) => Some(&of_other_release.health),
                Err(_) => None,
            };
            let outages = health.into_iter().flat_map(|it| &it.outages).map(|it| Outage {
                distribution: it.site.to_string(),
                origin: it.origin.clone(),
                since: it.since,
            });
            Figures {
                node: name.as_str(),
                region: peers
                    .iter()
                    .find(|it| it.name == *name)
                    .map_or(&self.me.region, |it| &it.region),
                periods: health.map(|it| &it.figures.periods[..]),
                sites: health.map_or(&[][..], |it| &it.figures.distributions),
                errors: health.map_or(&[][..], |it| &it.errors),
                refusals: health.map(|it| &it.refusals),
                outages: outages.collect(),
                functions: health.map_or(&[][..], |it| &it.figures.functions),
            }
        }));
        let answered = || reports.iter().filter_map(|(name, it)| Some((name, it.as_ref().ok()?)));
        let healths = Vec::from_iter(answered().map(|(name, it)| (name, &it.health)));
        let mut setup = self.setup();
        setup.origins = origin_details(&state, &healths);
        setup.sites = site_setups(&state, &nodes);
        setup.rollbacks = rollbacks(&state);
        let of_log =
            self.lost_quorum().into_iter().chain(self.lost_leases()).chain(self.log_faults());
        setup.causes = of_log
            .chain(problems::key_errors(&own, &healths))
            .chain(self.missing_keys())
            .chain(problems::overloads(&healths))
            .collect();
        setup.warnings = [
            problems::fallbacks(&own, &healths),
            problems::detours(&healths),
            dns,
            super::regions::location_problems(&state, &peers, &self.process.facts()),
            self.reported_problems(&healths),
        ]
        .concat();
        setup.warnings.extend(state.distributions().filter_map(|site| open_guard(site)));
        setup.warnings.extend(state.distributions().filter_map(|site| {
            let what = format!("{}: {}", site.name, crate::distributions::lost_via(&state, site)?);
            Some(Trouble::new(format!("via/{}", site.name), what).of_site(site.name.as_str()))
        }));
        let mut diagnosis = diagnose(&nodes, &setup, now);
        let of_other_release =
            reports.iter().filter(|(_, it)| matches!(it, Err(QueryError::Unsupported)));
        diagnosis.silent.extend(of_other_release.map(|(name, _)| name.to_string()));
        if self.is_scoped() {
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

    /// What the log says about certificates and geo restrictions.
    fn setup(&self) -> Setup {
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
            edges_without_countries: self.nodes_without(model::Need::Countries),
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
}

/// The failing origins, first those that a node avoids.
fn origin_details(state: &State, nodes: &Healths<'_>) -> Vec<OriginDetail> {
    let details = nodes.iter().flat_map(|(_, it)| &it.outages).filter_map(|outage| {
        Some(OriginDetail {
            distribution: outage.site.to_string(),
            origin: outage.origin.clone(),
            server: state.distribution(&outage.site)?.origin_called(&outage.origin)?.route(),
            fault: outage.fault.clone(),
        })
    });
    let mut details = Vec::from_iter(details);
    details.sort_by_key(|it| it.fault.is_none());
    details
}

/// What the log says about the sites that have errors or a failing origin.
fn site_setups(state: &State, nodes: &[Figures<'_>]) -> BTreeMap<String, SiteSetup> {
    let names = nodes.iter().flat_map(|node| {
        let with_errors = node.errors.iter().map(|(name, _)| name.as_str());
        with_errors.chain(node.outages.iter().map(|it| it.distribution.as_str()))
    });
    let names: BTreeSet<_> = names.collect();
    let audit = if names.is_empty() { Vec::new() } else { state.audit(LogPosition::ZERO) };
    let events = audit.iter().flat_map(|entry| entry.events.iter().map(move |it| (entry, it)));
    let changes = events.filter(|(_, event)| !event.action.ends_with("purge"));
    let changes = changes.filter_map(|(entry, event)| Some((event.key.as_ref()?, (entry, event))));
    let last_changes: BTreeMap<_, _> = changes.collect();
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
    setups.collect()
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
