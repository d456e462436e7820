//! Answers questions about the requests of all viewers.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt, join};
use manage::diagnosis::{CertificateError, Setup};
use manage::view::{Requests, Traced, Traffic, TrafficQuery};
use model::{CertificateOrigin, NodeName, Region, Tier};
use wire::traffic::{Ask, Told, Wanted};

use crate::admin_backend::{AdminBackend, Answer, certificates};
use crate::host::Machine;
use crate::mesh::origins::parts;
use crate::mesh::traffic;

/// The pauses before nodes are asked about a trace.
const PAUSES_MS: [u64; 4] = [50, 100, 300, 1_000];

/// Asks all live nodes. Those that seem dead are silent, too.
pub(super) fn ask(
    backend: &AdminBackend,
    ask: Ask,
) -> BoxFuture<'static, Vec<(NodeName, Region, Option<Told>)>> {
    let (links, journal) = (backend.links.clone(), backend.journal.clone());
    let me = backend.me.name.clone();
    let mut peers = backend.follow.members.peers();
    peers.retain(|peer| peer.name != me);
    let mut regions: Vec<_> =
        peers.iter().map(|peer| (peer.name.clone(), peer.region.clone())).collect();
    regions.push((me.clone(), backend.me.region.clone()));
    regions.sort_unstable();
    let alive = peers.into_iter().filter(|peer| peer.alive).map(|peer| peer.name).collect();
    async move {
        let told = traffic::ask_all(&links, alive, (me, journal), ask).await;
        let mut told: HashMap<_, _> = told.into_iter().collect();
        let all = regions.into_iter().map(|(name, region)| {
            let told = told.remove(&name).flatten();
            (name, region, told)
        });
        all.collect()
    }
    .boxed()
}

pub(super) fn figures(backend: &AdminBackend, query: TrafficQuery) -> BoxFuture<'static, Traffic> {
    let TrafficQuery { minutes, by } = query;
    let told = ask(backend, Ask::Figures { minutes, by });
    let health = ask(backend, Ask::Health { minutes });
    let (replica, mut setup) = (backend.follow.replica.clone(), setup(backend));
    let log_faults = log_faults(backend);
    async move {
        let (told, health) = join!(told, health);
        let figures = told.into_iter().map(|(name, region, told)| {
            let Some(Told::Figures(figures)) = told else { return (name, region, None) };
            (name, region, Some(*figures))
        });
        // Earlier versions do not know this question.
        let health = health.into_iter().filter_map(|(name, _, told)| {
            let Some(Told::Health(health)) = told else { return None };
            Some((name, health))
        });
        let health: BTreeMap<_, _> = health.collect();
        let lacking = health.iter().filter(|(_, node)| node.lacks_countries);
        setup.edges_without_countries = lacking.map(|(name, _)| name.to_string()).collect();
        let now = Machine.since_1970();
        let traffic = Traffic::of(figures.collect(), (&health, &setup), query, now);
        let mut traffic = traffic.after(&replica, now);
        traffic.troubles.splice(0..0, log_faults);
        traffic
    }
    .boxed()
}

/// The live nodes that do not write their log.
fn log_faults(backend: &AdminBackend) -> Vec<manage::view::Trouble> {
    let live = backend.gossip.facts().into_iter().filter(|(_, (_, is_alive))| *is_alive);
    let trouble = |(name, (facts, _)): (NodeName, (wire::gossip::Facts, bool))| {
        let what = format!("node {name} does not vote, since {}", facts.log_fault?);
        Some(manage::view::Trouble { what, since: None })
    };
    live.filter_map(trouble).collect()
}

/// What the log says about certificates and geo restrictions.
fn setup(backend: &AdminBackend) -> Setup {
    let state = backend.follow.replica.state();
    let certificates = certificates::statuses(&state, &BTreeMap::new()).into_iter();
    let certificates = certificates.filter_map(|status| {
        let is_ordered = status.origin == CertificateOrigin::Ordered.as_str();
        Some(CertificateError { name: status.name, is_ordered, error: status.last_error? })
    });
    let restricted = state.distributions().filter(|one| one.geo_restriction.is_some());
    Setup {
        certificates: certificates.collect(),
        geo_restricted: restricted.map(|one| one.name.to_string()).collect(),
        edges_without_countries: Vec::new(),
    }
}

pub(super) fn ended(
    backend: &AdminBackend,
    watch: u64,
    wanted: Wanted,
) -> BoxFuture<'static, Requests> {
    let told = ask(backend, Ask::Ended { watch, wanted });
    let of_nodes = |told: Vec<_>| told.into_iter().map(|(name, _, told)| (name, told)).collect();
    told.map(move |told| Requests::of(of_nodes(told))).boxed()
}

/// Requests a URL at this edge, and asks all nodes what they did for it.
pub(super) fn trace(backend: &AdminBackend, url: String) -> BoxFuture<'static, Answer<Traced>> {
    if !backend.me.tiers.contains(Tier::Edge) {
        let problem = format!("{} is no edge: ask one of them (--admin)", backend.me.name);
        return ready(Err(problem)).boxed();
    }
    let parts = match parts(&url) {
        Ok(parts) => parts,
        Err(mistake) => return ready(Err(mistake)).boxed(),
    };
    let (world, number) = (backend.world.clone(), rand::random::<u128>().max(1));
    // Nodes record a request once its response has ended, which the others hear of a little later.
    let asks: Vec<_> = PAUSES_MS
        .map(|pause| (Duration::from_millis(pause), ask(backend, Ask::Hops(number))))
        .into();
    async move {
        let (scheme, host, target) = parts;
        let (status, bytes) = serve::trace(&world, (scheme, &host, &target), number).await;
        let mut traced = Traced::default();
        for (pause, told) in asks {
            tokio::time::sleep(pause).await;
            let hops = told.await.into_iter().map(|(name, _, told)| {
                let Some(Told::Hops(hops)) = told else { return (name, None) };
                (name, Some(hops))
            });
            traced = Traced::of(status.as_u16(), bytes, hops.collect());
            if traced.is_complete {
                break;
            }
        }
        Ok(traced)
    }
    .boxed()
}
