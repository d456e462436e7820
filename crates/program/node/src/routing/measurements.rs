//! What this node measures for those who route viewers: how far they are, and how busy it is.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use machine::Machine;
use model::{Member, Network, NodeName, Tier, sort};
use netlink::{Connection, NetlinkError, connections};
use offload::spawn_blocking;
use parking_lot::{Mutex, MutexGuard};
use placement::routing::{Busy, Paths, Recent, Samples};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};
use wire::gossip::{Facts, Front, Strain};
use wire::routing::Distances;

use crate::config::Config;
use crate::serving::countries::Atlas;
use crate::serving::journal::Journal;

/// How often viewers' connections are looked at.
const EVERY: Duration = Duration::from_secs(10);
/// Loads are told in steps of so many percent, since every change of a fact costs the whole mesh a
/// little.
const STEP: f32 = 2.0;

/// What this node has measured.
pub(crate) struct Measurements {
    front: Option<Front>,
    name_server: Vec<IpAddr>,
    atlas: Arc<Atlas>,
    inside: Mutex<Inside>,
}

#[derive(Default)]
struct Inside {
    samples: Samples,
    paths: Paths,
    /// Whether BIRD has told any way.
    has_paths: bool,
    strain: Strain,
}

impl Measurements {
    /// Nothing yet, for the node `me`.
    pub(crate) fn of(config: &Config, me: &Member, atlas: &Arc<Atlas>) -> Measurements {
        let settings = &config.routing;
        let addresses = super::addresses::of_edge(config, me);
        let round = (Machine.since_1970().as_secs() / EVERY.as_secs()) as u32;
        let place = settings.location.map(|degrees| degrees.map(|one| (one * 10.0).round() as i16));
        let front = Front { addresses, price_class: settings.price_class, place };
        Measurements {
            front: me.tiers.contains(Tier::Edge).then_some(front),
            name_server: config.dns.as_ref().map_or(Vec::new(), |dns| {
                super::addresses::of_name_server(config, me, dns.listen.ip())
            }),
            atlas: atlas.clone(),
            inside: Mutex::new(Inside {
                samples: Samples::since_round(round),
                ..Inside::default()
            }),
        }
    }

    /// Adds what others must know to what this node publishes.
    pub(crate) fn publish(&self, facts: &mut Facts) {
        facts.front = self.front.clone();
        if let Some(front) = facts.front.as_mut().filter(|it| it.place.is_none()) {
            front.place =
                front.addresses.iter().find_map(|it| Some(self.atlas.place(*it)?.0.tenths()));
        }
        facts.name_server = self.name_server.clone();
        facts.strain = self.lock().strain;
    }

    /// The addresses at which viewers reach this node.
    pub(crate) fn addresses(&self) -> &[IpAddr] {
        self.front.as_ref().map_or(&[], |it| &it.addresses)
    }

    /// What is news since a round, with the RTTs to other `edges`.
    pub(crate) fn distances(
        &self,
        since: u32,
        paths: Vec<Network>,
        edges: Vec<(NodeName, f32)>,
    ) -> Distances {
        let mut inside = self.lock();
        inside.paths.want(paths);
        let (round, networks) = inside.samples.since(since);
        let news =
            networks.into_iter().map(|(network, _)| network).chain(inside.paths.since(since));
        let distance = |network| {
            let distance = inside.samples.told(network).unwrap_or_default();
            (network, distance.through(inside.paths.hops_to(network)))
        };
        let networks = sort::distinct(news).into_iter().map(distance).collect();
        Distances { round, networks, edges, has_paths: inside.has_paths }
    }

    /// The networks whose way is to be looked up.
    pub(super) fn paths_due(&self, most: usize) -> Vec<Network> {
        let mut inside = self.lock();
        let networks: Vec<Network> = inside.samples.networks().collect();
        inside.paths.want(networks);
        inside.paths.due(inside.samples.round(), most)
    }

    /// Notes the length of a way.
    pub(super) fn note_path(&self, network: Network, hops: u8) {
        let mut inside = self.lock();
        let round = inside.samples.round();
        inside.paths.note(network, hops, round);
        inside.has_paths |= hops > 0;
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock()
    }
}

/// What an edge can do at most, and where its viewers come in.
pub(crate) struct Bounds {
    pub(crate) ports: Vec<u16>,
    pub(crate) viewers: watch::Receiver<gateway::Settings>,
    pub(crate) connections: usize,
    pub(crate) uplink_mbps: Option<u64>,
}

/// Measures viewers, for as long as the node runs.
pub(crate) async fn keep(
    measurements: Arc<Measurements>,
    journal: Arc<Journal>,
    bounds: Arc<Bounds>,
) {
    let (mut busy, mut recent) = (Busy::default(), Recent::default());
    let mut before = journal.access_logs.traffic().total().bytes;
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut has_failed = false;
    loop {
        ticks.tick().await;
        let ports = bounds.ports.clone();
        let looked = spawn_blocking(move || all(&ports)).await;
        let found = match looked.unwrap_or_else(|error| Err(std::io::Error::other(error).into())) {
            Ok(found) => found,
            Err(error) => {
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::info!(%error, "viewers' distances are not measured");
                }
                Vec::new()
            }
        };
        let total = journal.access_logs.traffic().total();
        let megabits = (total.bytes - before) as f32 / 125_000.0 / EVERY.as_secs_f32();
        before = total.bytes;
        let uplink = bounds.uplink_mbps.map_or(0.0, |most| megabits / most as f32);
        let load = uplink.max(found.len() as f32 / bounds.connections.max(1) as f32);
        let failing = recent.failing(Machine.since_1970(), [total.requests, total.errors]);
        let mut inside = measurements.lock();
        inside.strain = Strain { load: percent(busy.note(load, EVERY)), failing: percent(failing) };
        let proxies = bounds.viewers.borrow().trusted_proxies.clone();
        let is_proxy = |one: &Connection| proxies.iter().any(|proxy| proxy.holds(one.viewer));
        for one in found.iter().filter(|one| !is_proxy(one)) {
            inside.samples.note(one.id, one.viewer, one.rtt_ms);
        }
        inside.samples.end_round();
    }
}

fn all(ports: &[u16]) -> Result<Vec<Connection>, NetlinkError> {
    let found: Result<Vec<_>, _> = ports.iter().map(|port| connections(*port)).collect();
    Ok(found?.concat())
}

fn percent(share: f32) -> u16 {
    ((share * 100.0 / STEP).round() * STEP) as u16
}
