//! Background tasks of a node: upkeep of the mesh, reports of failed connections, log messages, and
//! removal of purged copies.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use consensus::autopilot::Rules;
use control::State;
use edge::Edge;
use flow::Fault;
use follow::Follow;
use follow::nodes::Nodes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use machine::Machine;
use membership::{Gossip, Neighbours};
use model::{LogPosition, Tier};
use offload::spawn_blocking;
use pki::{orders, relocation, renewal, vault};
use ports::Members;
use serve::World;
use storage::Store;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use transport::Links;
use wire::gossip::Facts;
use wire::regions::PeerRtt;

use crate::cluster::foundation::Foundation;
use crate::cluster::observations::Observer;
use crate::cluster::{belonging, news, rtts, ways};
use crate::config::{Config, Distance};
use crate::listeners::name_server;
use crate::routing::measurements::{self, Bounds};
use crate::routing::paths;
use crate::services::Services;
use crate::serving::cache_shares;
use crate::system::allocator;

/// The pause between two sweeps of the cache.
const SWEEP: Duration = Duration::from_secs(5);

/// The same for its disks, and the pause after each part, which is at most 128 MiB.
const DISK_SWEEP: Duration = Duration::from_secs(60);
const DISK_PAUSE: Duration = Duration::from_millis(100);

/// How often hints about origins are read.
const HINTS: Duration = Duration::from_millis(250);

/// Starts all background tasks.
pub(crate) fn start(
    tasks: &mut JoinSet<anyhow::Result<()>>,
    config: &Config,
    foundation: &Foundation,
    services: &Services,
    doors: [SocketAddr; 2],
) {
    let Foundation { me, links, papers, replica, .. } = foundation;
    let Services { gossip, neighbours, follow, world, canary, certifier, .. } = services;
    let mut endless = |task: BoxFuture<'static, ()>| {
        tasks.spawn(task.map(Ok).boxed());
    };
    let rtts = Arc::new(ArcSwap::default());
    endless(rtts::collect(links.clone(), replica.clone(), me.name.clone(), rtts.clone()).boxed());
    let node = services.node();
    let rules = Rules { gone_after: config.gone_after, ..Rules::default() };
    let upkeep = adapters::upkeep(&node, rules, counted(config, foundation, services, doors, rtts));
    upkeep.into_iter().for_each(&mut endless);
    endless(news::tell(follow.clone(), neighbours.clone(), me.name.clone()).boxed());
    endless(hear_failures(links.clone(), neighbours.clone()).boxed());
    endless(belonging::review(links.clone(), replica.clone()).boxed());
    endless(ways::keep(links.clone(), neighbours.clone(), me.clone()).boxed());
    let picked = services.picked.lock().take();
    if let Some(picked) = picked.filter(|_| config.cache.canary) {
        endless(canary.clone().watch(picked, follow.clone()).boxed());
    }
    endless(allocator::watch(config.cache.memory_plan()).boxed());
    endless(cache_shares::keep(services.store.clone(), replica.clone()).boxed());
    endless(services.history.clone().run().boxed());
    endless(services.needs.clone().keep().boxed());
    endless(sweep(services.edge.clone()).boxed());
    endless(sweep_disks(world.clone(), services.store.clone()).boxed());
    for secret in services.voter_secrets() {
        endless(adapters::secrets::keep(node.clone(), secret).boxed());
    }
    endless(renewal::keep(papers.clone(), links.clone(), certifier.clone()).boxed());
    endless(relocation::update_roster(papers.clone(), certifier.clone()).boxed());
    if services.vault.is_for_edge() {
        endless(vault::keep(services.vault.clone()).boxed());
        let hook = config.dns_hook.clone();
        endless(
            orders::keep(
                follow.clone(),
                services.nodes.clone(),
                services.vault.clone(),
                hook,
                config.data_dir.clone(),
            )
            .boxed(),
        );
    }
    endless(supervise_rollouts(follow.clone(), services.nodes.clone()).boxed());
    if me.tiers.contains(Tier::Edge) {
        endless(edge::prefetch_pages(services.edge.clone()));
    }
    endless(serve::tend(world.clone()).boxed());
    endless(offload::run(serve::upkeep(world.clone())).boxed());
    endless(news::log_outliers(world.outliers.clone()).boxed());
    endless(shields::keep(follow.clone(), services.relay.clone()).boxed());
    endless(services.routing.records.clone().keep().boxed());
    endless(services.relay.clone().end_pauses().boxed());
    endless(hear_of_origins(world.clone(), gossip.clone()).boxed());
    endless(services.journal.origins.clone().watch(world.clone()).boxed());
    route_viewers(&mut endless, config, foundation, services, doors[0]);
    let observer = Observer::new(config, foundation, gossip.clone(), services.clock_skew.clone());
    tasks.spawn(observer.run().boxed());
}

/// Measures how far viewers are if there are any, and answers for a delegated zone.
fn route_viewers(
    endless: &mut impl FnMut(BoxFuture<'static, ()>),
    config: &Config,
    foundation: &Foundation,
    services: &Services,
    http: SocketAddr,
) {
    let (me, measurements) = (&foundation.me, &services.routing.measurements);
    if me.tiers.contains(Tier::Edge) {
        let bounds = Bounds {
            ports: [Some(http), config.https].into_iter().flatten().map(|at| at.port()).collect(),
            viewers: services.viewer_settings.subscribe(),
            connections: config.limits.connections,
            uplink_mbps: config.routing.uplink_mbps,
        };
        let journal = services.journal.clone();
        endless(measurements::keep(measurements.clone(), journal, Arc::new(bounds)).boxed());
        let me = foundation.me_for_viewers();
        endless(crate::routing::addresses::warn(config, &me, foundation.replica.clone()).boxed());
        endless(paths::keep(measurements.clone()).boxed());
        if config.dns.is_none() {
            endless(
                name_server::serve_delegated(services.routing.clone(), services.nodes.clone())
                    .boxed(),
            );
        }
    }
}

/// Adds this node's addresses and counters to the facts that it publishes by gossip.
fn counted(
    config: &Config,
    foundation: &Foundation,
    services: &Services,
    [http, admin]: [SocketAddr; 2],
    rtts: Arc<ArcSwap<Vec<PeerRtt>>>,
) -> impl Fn(&mut Facts) + Send + use<> {
    let (protocol, papers) = (config.protocols.newest(), foundation.papers.clone());
    let has_lan_timings = config.distance == Distance::Lan;
    let owns_by_size = config.capacity.is_none();
    let Services { world, journal, canary, delivery, routing, .. } = services;
    let measurements = routing.measurements.clone();
    let delivery = delivery.clone();
    let (world, journal, canary) = (world.clone(), journal.clone(), canary.clone());
    let (follow, vault) = (services.follow.clone(), services.vault.clone());
    let certificate_wait = services.certificate_wait.clone();
    let connectors = services.relay.connectors.clone();
    let needs = services.needs.clone();
    let private_address = foundation.private_address;
    move |facts| {
        facts.private = private_address;
        facts.slow_peers = world.outliers.ejected();
        facts.tunnels = connectors.marks();
        facts.lacks = needs.lacking();
        (facts.http, facts.admin, facts.protocol) = (Some(http), Some(admin), Some(protocol));
        facts.rtts = rtts.load().to_vec();
        facts.has_lan_timings = has_lan_timings;
        facts.cache_bytes = owns_by_size.then(|| world.store.capacity_bytes());
        facts.certificate_expires = Some(papers.expires());
        facts.certificates = delivery.load().as_deref().cloned();
        facts.https_port = facts.certificates.is_some().then_some(world.https_port);
        facts.served = journal.served();
        // Rounded to a power of two: precise enough to compare nodes, and it rarely changes.
        let code = |fault| Fault::ALL.iter().position(|one| *one == fault).unwrap_or(0) as u8;
        let failing = world.health.failing(Machine.now()).into_iter();
        facts.failing = failing.map(|(mark, fault)| (mark, code(fault))).collect();
        facts.load = (world.fills.running() as u64).next_power_of_two();
        let (samples, violations) = canary.counts();
        facts.canary = wire::gossip::Canary { samples, violations };
        measurements.publish(facts);
        // Without addresses, no DNS answer names this edge.
        if certificate_wait.reason(&follow, &vault, facts.certificates.as_ref()).is_some() {
            facts.front.iter_mut().for_each(|front| front.addresses.clear());
        }
    }
}

/// Frees the memory of purged copies, page by page, whenever new log entries were applied.
async fn sweep(edge: Arc<Edge>) {
    let world = &edge.world;
    let mut swept_at = LogPosition::ZERO;
    loop {
        let state = state_to_sweep_by(world).await;
        let applied = state.applied();
        if applied == swept_at {
            continue;
        }
        edge.rollouts.forget_ended(&world.ledger.state());
        let (mut after, mut copies, mut bytes) = (None, 0, 0);
        loop {
            let swept = serve::sweep(world, &state, after);
            copies += swept.copies;
            bytes += swept.bytes;
            after = swept.next;
            if after.is_none() {
                break;
            }
            tokio::time::sleep(SWEEP / 1_000).await;
        }
        if copies > 0 {
            tracing::debug!(copies, bytes, "swept what purges had left");
        }
        swept_at = applied;
    }
}

/// Forgets purged copies on disk, one part after another, whenever new log entries were applied.
async fn sweep_disks(world: Arc<World>, store: Arc<Store>) {
    let mut swept_at = LogPosition::ZERO;
    loop {
        tokio::time::sleep(DISK_SWEEP - SWEEP).await;
        let state = state_to_sweep_by(&world).await;
        let applied = state.applied();
        let mut next = (applied != swept_at).then_some((0, 0));
        while let Some(part) = next {
            let state = state.clone();
            let store = store.clone();
            let sweep = move || store.sweep(part, |entry| serve::is_purged(&state, entry));
            next = spawn_blocking(sweep).await.unwrap_or_default();
            tokio::time::sleep(DISK_PAUSE).await;
        }
        swept_at = applied;
    }
}

/// Waits for [`SWEEP`], and returns the state from before. The receipt of a newer purge may not have
/// counted its copies yet.
async fn state_to_sweep_by(world: &World) -> Arc<State> {
    let state = Arc::clone(&world.ledger.state());
    tokio::time::sleep(SWEEP).await;
    state
}

async fn supervise_rollouts(follow: Arc<Follow>, nodes: Arc<dyn Nodes>) {
    follow::rollouts::supervise(&follow, &*nodes, || Machine.since_1970().as_secs()).await;
}

/// Takes the hints of other nodes about origins that fail.
async fn hear_of_origins(world: Arc<World>, gossip: Arc<Gossip>) {
    loop {
        Machine.tick(HINTS).await;
        let heard = gossip.heard();
        let live = heard.values().filter(|heard| heard.sign.live);
        let failing = live.flat_map(|heard| &heard.facts.failing).filter_map(|(mark, code)| {
            let fault = Fault::ALL.get(usize::from(*code))?;
            Some((*mark, *fault))
        });
        world.health.hear(world.host.now(), failing.collect());
    }
}

/// Reports broken connections, so that a dead node is noticed before gossip notices it.
async fn hear_failures(links: Links, neighbours: Arc<Neighbours>) {
    let mut failures = links.failures();
    loop {
        match failures.recv().await {
            Ok(name) => neighbours.doubt(&name),
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}
