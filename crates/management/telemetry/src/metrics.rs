//! The metrics of a node, in the OpenMetrics format.
//!
//! All handles are created at the start, since finding one takes a lock. So recording costs a few
//! atomic additions, and a scrape does not delay requests. Requests and purges are counted here;
//! other values are passed in as [`Readings`] before each scrape. Names begin with `shoal_` and end
//! with their unit.

mod functions;
mod tunnels;
mod site_counters;
mod labels;
mod origins;
mod readings;
mod rules;
mod sites;
mod timings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use follow::{Receipt, SubmitError};
use model::traffic::RuleCounts;
use model::{Level, Tier};
use ports::account::{self, Account, Source};
use prometheus_client::encoding::text;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::{Registry, Unit};

use functions::Functions;
use labels::{Class, ClassLabels, Outcome, OutcomeLabels, TierLabels, VerdictLabels};
use origins::Origins;
use readings::Gauges;
use rules::Rules;
use timings::Timings;

pub use origins::{Answers, OriginReading};
pub use readings::Readings;

/// The levels that a purge may wait for, in order.
const LEVELS: [Level; 3] = [Level::Committed, Level::Applied, Level::Fenced];

/// The metrics of one node.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    answered: [[Answered; account::Outcome::ALL.len()]; Tier::ALL.len()],
    responses: [[Counter; Class::ALL.len()]; Tier::ALL.len()],
    origin_fetches: [Counter; Tier::ALL.len()],
    origins: Arc<Origins>,
    sites: Arc<sites::Sites>,
    functions: Functions,
    tunnels: tunnels::Tunnels,
    versioned: site_counters::SiteCounters,
    images: site_counters::SiteCounters,
    rules: Rules,
    purges: [[Counter; Outcome::ALL.len()]; LEVELS.len()],
    time_to_fenced: Timings,
    gauges: Gauges,
}

/// The metrics for one tier and verdict.
#[derive(Debug)]
struct Answered {
    requests: Counter,
    body_bytes: Counter,
    time_to_head: Timings,
}

impl Metrics {
    /// Creates all metrics with the value zero.
    pub fn new() -> Metrics {
        let mut registry = Registry::with_prefix("shoal");
        let origins = Arc::new(Origins::default());
        registry.register_collector(Box::new(origins.clone()));
        let sites = Arc::new(sites::Sites::default());
        registry.register_collector(Box::new(sites.clone()));
        Metrics {
            sites,
            answered: answered(&mut registry),
            responses: responses(&mut registry),
            origins,
            functions: Functions::register(&mut registry),
            tunnels: tunnels::Tunnels::register(&mut registry),
            versioned: site_counters::SiteCounters::register(
                &mut registry,
                site_counters::VERSIONED,
            ),
            images: site_counters::SiteCounters::register(&mut registry, site_counters::IMAGES),
            rules: Rules::register(&mut registry),
            origin_fetches: origin_fetches(&mut registry),
            purges: purges(&mut registry),
            time_to_fenced: time_to_fenced(&mut registry),
            gauges: Gauges::register(&mut registry),
            registry,
        }
    }

    /// Counts a request whose response has ended.
    pub fn record(&self, account: &Account) {
        let tier = account.tier as usize;
        let answered = &self.answered[tier][account.outcome() as usize];
        answered.requests.inc();
        answered.body_bytes.inc_by(account.sent_bytes);
        answered.time_to_head.observe(account.time_to_head);
        self.responses[tier][Class::of(account.status).place()].inc();
        if account.source == Source::Origin && !account.collapsed {
            self.origin_fetches[tier].inc();
        }
    }

    /// Counts a purge that was submitted here, to wait until it reached `wanted`.
    pub fn purged(&self, wanted: Level, answer: &Result<Receipt, SubmitError>) {
        self.purges[wanted as usize][Outcome::of(wanted, answer) as usize].inc();
        let fenced = answer.as_ref().ok().and_then(|receipt| receipt.progressed.fenced_ms);
        if let Some(ms) = fenced.filter(|_| wanted == Level::Fenced) {
            self.time_to_fenced.observe(Duration::from_millis(ms));
        }
    }

    /// Sets the values that are not counted here.
    pub fn observe(&self, readings: &Readings) {
        self.gauges.set(readings);
    }

    /// Sets the values of all origins; those that are missing in `readings` are no longer shown.
    pub fn observe_origins(&self, readings: Vec<OriginReading>) {
        self.origins.set(readings);
    }

    /// Sets the totals of each site, what expires, and what is wrong.
    pub fn observe_sites(
        &self,
        totals: BTreeMap<String, wire::history::Totals>,
        expiries: Vec<wire::incidents::Expiry>,
        problems: wire::incidents::ProblemIds,
    ) {
        self.sites.set(totals, expiries, problems);
    }

    /// Sets the connectors that this node holds, of the tunnels with these `names`.
    pub fn observe_tunnels(&self, names: &[&str], connectors: &[wire::tunnel::Connected]) {
        self.tunnels.set(names, connectors);
    }

    /// Sets the counts of the versioned files of `site`.
    pub fn observe_versioned(&self, site: &str, counts: wire::versioned::VersionedSite) {
        self.versioned.set(
            site,
            [
                counts.kept_responses,
                counts.delta_responses,
                counts.saved_bytes,
                counts.deltas_computed,
            ],
        );
    }

    /// Sets the counts of the images of `site`.
    pub fn observe_images(&self, site: &str, counts: wire::images::ImageSite) {
        self.images
            .set(site, [counts.responses, counts.saved_bytes, counts.computed, counts.fallbacks]);
    }

    /// Sets the numbers of all calls of `function`, and of those that failed.
    pub fn observe_function(&self, function: &str, calls: u64, failures: u64) {
        self.functions.set(function, calls, failures);
    }

    /// Sets the numbers of all matches of rules.
    pub fn observe_rules(&self, totals: Vec<RuleCounts>) {
        totals.into_iter().for_each(|counts| self.rules.set(counts));
    }

    /// All metrics as OpenMetrics text.
    pub fn encode(&self) -> String {
        let mut page = String::new();
        text::encode(&mut page, &self.registry).expect("a string takes all that is written to it");
        page
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Metrics::new()
    }
}

fn answered(registry: &mut Registry) -> [[Answered; account::Outcome::ALL.len()]; Tier::ALL.len()] {
    let requests = Family::<VerdictLabels, Counter>::default();
    let body_bytes = Family::<VerdictLabels, Counter>::default();
    let time_to_head = Family::<VerdictLabels, Timings>::default();
    let help = "Completed requests, by tier and cache result";
    registry.register("requests", help, requests.clone());
    let help = "Bytes of response bodies sent, including aborted ones";
    registry.register_with_unit("response_body", help, Unit::Bytes, body_bytes.clone());
    let help = "Time to first byte: from the arrival of a request to its response headers";
    registry.register_with_unit("time_to_head", help, Unit::Seconds, time_to_head.clone());
    Tier::ALL.map(|tier| {
        account::Outcome::ALL.map(|verdict| {
            let labels = VerdictLabels { tier: tier.as_str(), verdict: verdict.as_str() };
            Answered {
                requests: requests.get_or_create_owned(&labels),
                body_bytes: body_bytes.get_or_create_owned(&labels),
                time_to_head: time_to_head.get_or_create_owned(&labels),
            }
        })
    })
}

fn responses(registry: &mut Registry) -> [[Counter; Class::ALL.len()]; Tier::ALL.len()] {
    let family = Family::<ClassLabels, Counter>::default();
    let help = "Completed responses, by tier and status class";
    registry.register("responses", help, family.clone());
    Tier::ALL.map(|tier| {
        let tier = tier.as_str();
        Class::ALL.map(|class| family.get_or_create_owned(&ClassLabels { tier, class }))
    })
}

fn origin_fetches(registry: &mut Registry) -> [Counter; Tier::ALL.len()] {
    let family = Family::<TierLabels, Counter>::default();
    let help = "Fetches from origins, with collapsed requests counted once";
    registry.register("origin_fetches", help, family.clone());
    Tier::ALL.map(|tier| family.get_or_create_owned(&TierLabels { tier: tier.as_str() }))
}

fn time_to_fenced(registry: &mut Registry) -> Timings {
    let timings = Timings::default();
    let help = "Time from the arrival of a purge at the leader until it was fenced";
    registry.register_with_unit("purge_time_to_fenced", help, Unit::Seconds, timings.clone());
    timings
}

fn purges(registry: &mut Registry) -> [[Counter; Outcome::ALL.len()]; LEVELS.len()] {
    let family = Family::<OutcomeLabels, Counter>::default();
    let help = "Purges sent to this node, by the level waited for and their outcome";
    registry.register("purges", help, family.clone());
    LEVELS.map(|level| {
        Outcome::ALL.map(|outcome| {
            let level = level.to_string();
            family.get_or_create_owned(&OutcomeLabels { level, outcome: outcome.as_str() })
        })
    })
}

#[cfg(test)]
mod tests;
