//! Fills the sections of this node's report.

use std::sync::Arc;
use std::time::Duration;

use flow::Light;
use follow::nodes::Handlers;
use machine::Machine;
use manage::Manager;
use model::traffic::Rank;
use model::{DistributionName, Host, Moment};
use serve::Sight;
use telemetry::OriginReading;
use wire::caches::{Eviction, Urls};
use wire::incidents::OwnProblems;
use wire::origins::{AvoidedBy, OriginRequests, OriginStatus, Overload};
use wire::report::{GetReport, Json, NodeHealth, NodeReport, OriginOutage, Section};
use wire::site_errors::SiteErrors;
use wire::traffic::{Figures, GetFigures};

use super::{Sources, caches, incidents, origins};

/// What is judged by the minute is judged by this one and the one before.
const JUDGED_MINUTES: u32 = 2;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, query: GetReport| async move {
        let mut report = NodeReport::default();
        for section in query.sections() {
            fill(&node, section, &mut report).await;
        }
        Ok(Json(report))
    });
    handlers.add(node, |node, GetFigures { minutes, by }| async move {
        let outages =
            outages(&node).into_iter().map(|it| (it.site.to_string(), it.origin, it.since));
        Ok(Figures { outages: outages.collect(), ..figures(&node, minutes, by) })
    });
}

async fn fill(node: &Sources, section: Section, report: &mut NodeReport) {
    let traffic = node.journal.access_logs.traffic();
    let fills = &node.world.fills;
    match section {
        Section::Cache => {
            report.cache = caches::status(node);
            report.refetched = fills.refetches.totals();
            report.is_copy_on_write = node.store.is_copy_on_write();
        }
        Section::Eviction(Urls { host, path, .. }) => {
            let evicted =
                node.store.memory().evicted(host.as_ref().map_or("", Host::as_str), &path);
            report.eviction =
                evicted.map(|it| Eviction { seconds: it.ago.as_secs(), hits: it.hits });
        }
        Section::Traffic { minutes, by, site } => {
            report.traffic = traffic.figures(minutes, by);
            report.rules = traffic.rules(minutes);
            // A small site has no URL among the heaviest of all.
            if let Some(site) = site {
                report.traffic.urls = traffic.urls(&site, minutes, by);
            }
        }
        Section::Timeline(sites) => report.timeline = traffic.timeline(sites.as_ref()),
        Section::Links => report.links = traffic.links(Machine.since_1970()),
        Section::Hops(trace) => report.hops = traffic.hops(trace),
        Section::Origins => {
            let outages = outages(node);
            report.origins = readings(node).map(|it| status(node, it, &outages)).collect();
        }
        Section::Functions => report.functions = node.journal.function_calls(),
        Section::Images => report.images = fills.images.counts.all(),
        Section::VersionedFiles => report.versioned_files = fills.versioned.counts.all(),
        Section::HttpsDomains(site) => {
            let state = node.follow.replica.state();
            let domains = state.distribution(&site).into_iter().flat_map(|site| &site.aliases);
            let is_covered =
                |it: &&Host| node.certificates.get().is_some_and(|all| all.cover(it.as_str()));
            report.https_domains = domains.filter(is_covered).cloned().collect();
        }
        Section::Capabilities => report.local_origins = node.relay.local_origins.sites(),
        Section::Health(watched) => report.health = health(node, watched).await,
        Section::Delegation => report.delegation = node.routing.records.delegation(),
        Section::LastProblems => {
            report.last_problems =
                node.manager.get().map(Manager::last_problems).unwrap_or_default();
        }
    }
}

async fn health(node: &Sources, watched: Vec<DistributionName>) -> NodeHealth {
    let expiries = incidents::expiries(node).await;
    let traffic = node.journal.access_logs.traffic();
    let mut errors = traffic.site_errors(&watched);
    let without_viewers = watched.into_iter().filter(|site| errors.iter().all(|it| it.0 != *site));
    errors.extend(Vec::from_iter(without_viewers.map(|site| (site, SiteErrors::default()))));
    for (site, counts) in &mut errors {
        let answered_at = node.journal.origins.answered_at(site).map_or(0, since_1970);
        counts.answered_at = counts.answered_at.max(answered_at);
    }
    let overloads =
        readings(node).filter_map(|OriginReading { distribution, origin, sight, .. }| {
            Some(Overload {
                distribution,
                origin,
                limit: sight.adaptive_limit?,
                waiting: sight.waiting,
            })
        });
    NodeHealth {
        figures: Figures { urls: Vec::new(), ..figures(node, JUDGED_MINUTES, Rank::Errors) },
        refusals: traffic.refusals(),
        errors,
        outages: outages(node),
        overloads: overloads.collect(),
        fallbacks: origins::fallbacks(node),
        detours: node.relay.detours(),
        key_errors: edge::key_errors(&node.edge),
        own: OwnProblems { expiries, ..incidents::own_problems(node) },
    }
}

fn figures(node: &Sources, minutes: u32, by: Rank) -> Figures {
    let figures = node.journal.access_logs.traffic().figures(minutes, by);
    Figures { functions: node.journal.functions.failing(), ..figures }
}

fn outages(node: &Sources) -> Vec<OriginOutage> {
    let problems = node.world.health.outages(Machine.now()).into_iter().filter_map(|it| {
        let since = since_1970(it.problem_since?);
        let fault = it.fault.map(|fault| fault.as_str().to_owned());
        Some(OriginOutage { site: it.site, origin: it.origin, since, fault })
    });
    problems.collect()
}

fn readings(node: &Sources) -> impl Iterator<Item = OriginReading> {
    node.journal.origins.readings(&node.world, Machine.now()).into_iter()
}

fn status(node: &Sources, reading: OriginReading, outages: &[OriginOutage]) -> OriginStatus {
    let OriginReading { distribution, origin, asked, answers, sight, .. } = reading;
    let Sight { light, latency, under_way, waiting, refused, .. } = sight;
    let [viewers, regionals, shields] = asked;
    let avoided = match light {
        Light::Closed => None,
        Light::Open(fault) => Some(("open", fault)),
        Light::HalfOpen(fault) => Some(("half-open", fault)),
    };
    let avoided_by = avoided.map(|(state, fault)| AvoidedBy {
        node: node.world.name.to_string(),
        state: state.to_owned(),
        reason: fault.as_str().to_owned(),
    });
    let millis = |time: Duration| (time.as_secs_f64() * 10_000.0).round() / 10.0;
    OriginStatus {
        failing: outages.iter().any(|it| it.site.as_str() == distribution && it.origin == origin),
        distribution,
        origin,
        requests: OriginRequests {
            viewers,
            regionals,
            shields,
            origin: answers.all(),
            failed: answers.failed(),
            refused,
            spared: None,
        },
        under_way: under_way.into(),
        waiting: waiting.into(),
        latency_ms: latency.map(|[p50, _]| millis(p50)),
        latency_p95_ms: latency.map(|[_, p95]| millis(p95)),
        avoided_by: Vec::from_iter(avoided_by),
        ..OriginStatus::default()
    }
}

/// In seconds.
fn since_1970(moment: Moment) -> u64 {
    Machine.since_1970().saturating_sub(Machine.now().since(moment)).as_secs()
}
