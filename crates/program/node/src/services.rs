//! Assembles the services of a node, `serve` for requests and `follow` for commands, with their
//! ports.

mod journal;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::UNIX_EPOCH;

use adapters::{CachePort, Ledger};
use anyhow::Context;
use arc_swap::ArcSwapOption;
use dns_records::DnsRecords;
use edge::Edge;
use flow::Bounds;
use follow::nodes::Nodes;
use follow::{Follow, Ports};
use gateway::WatchedCertificate;
use machine::Machine;
use membership::{Gossip, Neighbours};
use origins::{Outbound, Reach};
use parking_lot::Mutex;
use pki::certificate_wait::CertificateWait;
use pki::certify::Certifier;
use pki::certify::keyring::Keyring;
use pki::vault::Vault;
use placement::routing::Last;
use relay::connectors::Connectors;
use relay::{LocalOrigins, Relay};
use serve::{Flights, World};
use storage::Store;
use tokio::sync::watch;
use wire::gossip::Delivery;

use crate::cluster::clock::Skew;
use crate::cluster::enrol;
use crate::cluster::foundation::Foundation;
use crate::cluster::seeds;
use crate::config::expiring_files::ExpiringFiles;
use crate::config::{Config, OriginSettings};
use crate::data::credentials::{AccessKey, Credentials};
use crate::data::incidents_file::IncidentsFile;
use crate::mesh::commands::Commands;
use crate::mesh::dispatcher::Parts;
use crate::mesh::exchange::Exchange;
use crate::mesh::gossip::Datagrams;
use crate::mesh::nodes::MeshNodes;
use crate::mesh::peer_drain::PeerDrain;
use crate::queries::{self, Sources};
use crate::routing::Routing;
use crate::routing::guide::{Guide, Learned};
use crate::routing::measurements::Measurements;
use crate::routing::records::RecordsPort;
use crate::serving::authenticator::Authenticator;
use crate::serving::cache;
use crate::serving::canary::{Canary, Samples};
use crate::serving::countries::Atlas;
use crate::serving::history::HistoryService;
use crate::serving::journal::Journal;
use crate::serving::needs::Needs;
use crate::system::files;
use journal::journal;

/// The parts that answer viewers, peers and operators.
pub(crate) struct Services {
    /// Gossip with the other nodes.
    pub(crate) gossip: Arc<Gossip>,
    /// The members, and which of them are alive.
    pub(crate) neighbours: Arc<Neighbours>,
    /// The state for the steps of a command.
    pub(crate) follow: Arc<Follow>,
    /// The nodes that it knows to retire.
    retirements: Arc<adapters::Retirements>,
    /// How far its clock is from those of the other nodes.
    pub(crate) clock_skew: Arc<Mutex<Option<Skew>>>,
    /// The cache and its tiers.
    pub(crate) world: Arc<World>,
    /// The state for the steps of a request.
    pub(crate) edge: Arc<Edge>,
    /// Reaches any origin, for the operator and for other nodes. Sites use `World::origins`.
    pub(crate) outbound: Outbound,
    /// The keys and the database of countries that sites need.
    pub(crate) needs: Arc<Needs>,
    /// Reaches origins through connectors and other nodes.
    pub(crate) relay: Arc<Relay>,
    /// What it does for other nodes.
    pub(crate) peer_drain: Arc<PeerDrain>,
    /// The cached objects.
    pub(crate) store: Arc<Store>,
    /// Counters.
    pub(crate) metrics: Arc<telemetry::Metrics>,
    /// Counts and logs the answered requests.
    pub(crate) journal: Arc<Journal>,
    /// Writes its history, and answers for it.
    pub(crate) history: Arc<HistoryService>,
    /// The certificates that it reads from files.
    pub(crate) certificate_files: Arc<ExpiringFiles>,
    /// Has other nodes check some cache hits.
    pub(crate) canary: Arc<Canary>,
    /// Sends queries to one node or to all.
    pub(crate) nodes: Arc<dyn Nodes>,
    /// Knows the way of viewers to edges.
    pub(crate) routing: Routing,
    /// The hits that it has picked.
    pub(crate) picked: Mutex<Option<Samples>>,
    /// Issues certificates.
    pub(crate) certifier: Arc<Certifier>,
    /// The secrets of tokens that sign AWS requests.
    pub(crate) access_keys: Arc<Credentials<AccessKey>>,
    /// Answers such requests for other nodes. It is set once it is built on these services.
    pub(crate) manager: Arc<OnceLock<manage::Manager>>,
    /// Seals and opens the secrets in the log.
    pub(crate) vault: Arc<Vault>,
    /// The certificates that it shows to viewers, if it has a port for HTTPS.
    pub(crate) certificates: Arc<OnceLock<Arc<gateway::Certificates>>>,
    /// Which of the mesh's certificates this node serves, if it has a port for HTTPS.
    pub(crate) delivery: Arc<ArcSwapOption<Delivery>>,
    /// Whether it still waits for them.
    pub(crate) certificate_wait: Arc<CertificateWait>,
    /// How new connections of viewers are treated.
    pub(crate) viewer_settings: watch::Sender<gateway::Settings>,
}

impl Services {
    /// The parts that keep this node in its mesh.
    pub(crate) fn node(&self) -> adapters::Node {
        adapters::Node {
            group: self.certifier.group.clone(),
            gossip: self.gossip.clone(),
            neighbours: self.neighbours.clone(),
            follow: self.follow.clone(),
            retirements: self.retirements.clone(),
        }
    }

    /// All that only voters hold.
    pub(crate) fn voter_secrets(&self) -> [Arc<dyn adapters::secrets::VoterSecret>; 3] {
        [
            self.certifier.clone(),
            self.access_keys.clone(),
            Arc::new(self.routing.port.credentials.clone()),
        ]
    }

    /// Creates the services with their ports, and lets them answer peers.
    pub(crate) async fn begin(
        config: &Config,
        foundation: &Foundation,
        countries: Arc<Atlas>,
        admin: SocketAddr,
        https: Option<(u16, Arc<gateway::Certificates>)>,
    ) -> anyhow::Result<Services> {
        let viewers = config.viewer_settings(files::fit(config.limits).connections);
        let gossip = Arc::new(gossip(config, foundation).await?);
        let neighbours = Arc::new(Neighbours::new(gossip.clone(), foundation.replica.clone()));
        foundation.directory.connect(neighbours.clone());
        let cache_port = Arc::new(CachePort::default());
        let follow = follow(foundation, &neighbours, cache_port.clone());
        follow.set_purge_quota(config.purge_quota);
        let (metrics, (canary, picked)) = (Arc::new(telemetry::Metrics::new()), Canary::new());
        let canary = Arc::new(canary);
        let nodes = nodes(foundation, &neighbours);
        let relay = Arc::new(relay(config, foundation, &gossip, &neighbours, nodes.clone()));
        let needs = Needs::new(config, follow.clone(), nodes.clone(), countries.clone())?;
        let outbound = origins(config, admin, relay.clone(), &needs)?;
        let origins: Arc<dyn ports::Origins> = Arc::new(outbound.clone());
        let journal = journal(config, &metrics, &canary, origins.clone(), countries.clone())?;
        let store = Arc::new(cache::store(&config.cache, &foundation.replica)?);
        let outliers = Arc::<serve::Outliers>::default();
        let world = Arc::new(World {
            name: foundation.me.name.clone(),
            region: foundation.me.region.clone(),
            tiers: foundation.me.tiers,
            https_port: https.as_ref().map_or(443, |(port, _)| *port),
            host: Arc::new(Machine),
            store: store.clone(),
            peers: Arc::new(Exchange {
                links: foundation.links.clone(),
                nodes: nodes.clone(),
                outliers: outliers.clone(),
                relay: relay.clone(),
            }),
            outliers,
            origins: serve::OriginClient::new(origins),
            members: neighbours.clone(),
            ledger: Arc::new(Ledger(follow.clone())),
            journal: journal.clone(),
            fills: cache::fills(config),
            health: health(config, foundation),
            flights: Flights::default(),
            ask_self: serve::peer::answer_self,
            limiter: Default::default(),
            encoders: Some(Arc::new(encoding::Codecs::default())),
            image_processor: Some(Arc::new(images::Workers::new(config.cache.image_memory_bytes))),
        });
        cache_port.connect(&world);
        let edge_ports = edge::Ports {
            countries: countries.clone(),
            certificates: https.map(|(_, certificates)| certificates as _),
            site_keys: Arc::new(keys::SiteKeys),
            authenticator: Some(Arc::new(Authenticator::default())),
            functions: Some(journal.functions.clone()),
        };
        let edge =
            Edge::new(world.clone(), edge_ports, files::websockets(config.limits.connections));
        let routing =
            routing(config, foundation, &follow, (&gossip, &neighbours), countries, &outbound)?;
        let certifier = Arc::new(certifier(config, foundation, &follow, &neighbours)?);
        let services = Services {
            access_keys: Arc::new(routing.port.credentials.open_beside()?),
            manager: Arc::default(),
            peer_drain: Arc::default(),
            clock_skew: Arc::default(),
            retirements: Arc::default(),
            history: HistoryService::new(
                journal.history.clone(),
                follow.clone(),
                nodes.clone(),
                &config.name,
            ),
            certificate_files: Arc::new(ExpiringFiles::of(config)),
            vault: Arc::new(vault(config, foundation, &follow, &neighbours)?),
            gossip,
            neighbours,
            follow,
            world,
            edge,
            outbound,
            needs,
            relay,
            store,
            metrics,
            journal,
            canary,
            nodes,
            routing,
            picked: Mutex::new(Some(picked)),
            certifier,
            certificates: Arc::default(),
            delivery: Arc::default(),
            certificate_wait: Arc::default(),
            viewer_settings: watch::Sender::new(viewers),
        };
        foundation
            .dispatcher
            .parts
            .get_or_init(|| Arc::new(services.for_peers(config, foundation)));
        Ok(services)
    }

    fn for_peers(&self, config: &Config, foundation: &Foundation) -> Parts {
        let origins = self.outbound.clone();
        let sources = Sources {
            member: self.node(),
            peer_drain: self.peer_drain.clone(),
            clock_skew: self.clock_skew.clone(),
            voter_secrets: self.voter_secrets(),
            edge: self.edge.clone(),
            world: self.world.clone(),
            follow: self.follow.clone(),
            store: self.store.clone(),
            journal: self.journal.clone(),
            routing: self.routing.clone(),
            exportable: (config.admin.allows_key_export && self.vault.is_for_edge())
                .then(|| self.vault.clone()),
            counting: Arc::default(),
            history: self.history.clone(),
            certificate_files: self.certificate_files.clone(),
            incidents: IncidentsFile::open(&config.data_dir),
            files: self.needs.files.clone(),
            certifier: self.certifier.clone(),
            certificates: self.certificates.clone(),
            papers: foundation.papers.clone(),
            access_keys: self.access_keys.clone(),
            manager: self.manager.clone(),
            relay: self.relay.clone(),
            origins: origins.clone(),
        };
        Parts {
            follow: self.follow.clone(),
            gossip: self.gossip.clone(),
            world: self.world.clone(),
            certifier: self.certifier.clone(),
            relay: self.relay.clone(),
            origins,
            peer_drain: self.peer_drain.clone(),
            handlers: queries::handlers(sources),
        }
    }
}

fn relay(
    config: &Config,
    foundation: &Foundation,
    gossip: &Arc<Gossip>,
    neighbours: &Arc<Neighbours>,
    nodes: Arc<dyn Nodes>,
) -> Relay {
    let Foundation { me, replica, links, .. } = foundation;
    let local_origins = Arc::new(LocalOrigins::default());
    local_origins.replace(&config.local_origins);
    Relay {
        me: me.clone(),
        connectors: Arc::new(Connectors::new(me.name.clone(), replica.clone(), nodes.clone())),
        nodes,
        replica: replica.clone(),
        gossip: gossip.clone(),
        neighbours: neighbours.clone(),
        links: links.clone(),
        local_origins,
        avoided: Arc::default(),
        open: Mutex::default(),
        pauses: Default::default(),
        detours: Default::default(),
    }
}

fn nodes(foundation: &Foundation, neighbours: &Arc<Neighbours>) -> Arc<dyn Nodes> {
    Arc::new(MeshNodes {
        me: foundation.me.name.clone(),
        neighbours: neighbours.clone(),
        links: foundation.links.clone(),
        dispatcher: foundation.dispatcher.clone(),
    })
}

/// Opens the secrets of the mesh, if this node needs them for viewers with TLS.
fn vault(
    config: &Config,
    foundation: &Foundation,
    follow: &Arc<Follow>,
    neighbours: &Arc<Neighbours>,
) -> anyhow::Result<Vault> {
    let vault = Vault::new(&foundation.me, &foundation.papers, follow, neighbours);
    match config.https {
        Some(_) => Ok(vault.for_edge(&config.data_dir)?),
        None => Ok(vault),
    }
}

/// What this node measures, and where it would send viewers.
fn routing(
    config: &Config,
    foundation: &Foundation,
    follow: &Arc<Follow>,
    (gossip, neighbours): (&Arc<Gossip>, &Arc<Neighbours>),
    atlas: Arc<Atlas>,
    outbound: &Outbound,
) -> anyhow::Result<Routing> {
    let group = foundation.raft.group.clone();
    let nodes = nodes(foundation, neighbours);
    let port = Arc::new(RecordsPort {
        credentials: Credentials::open(&config.data_dir, follow.clone(), group, nodes.clone())?,
        follow: follow.clone(),
        gossip: gossip.clone(),
        origins: Arc::new(outbound.clone()),
        program: config.dns_program.clone(),
        has_own_zone: config.dns.is_some(),
    });
    let ports = dns_records::Ports { host: Arc::new(Machine), mesh: port.clone(), nodes };
    let records = Arc::new(DnsRecords::new(ports));
    let measurements = Arc::new(Measurements::of(config, &foundation.me_for_viewers(), &atlas));
    let guide = Arc::new(Guide {
        me: foundation.me.clone(),
        mesh: port.clone(),
        probes: records.probes.clone(),
        atlas,
        learned: Learned::nothing(&foundation.me, &config.routing),
        last: Last::default(),
    });
    Ok(Routing { measurements, guide, records, port, queries: Arc::default() })
}

/// The way to the origins. Through it, viewers must not reach the port for operators;
/// that for peers is one of UDP.
fn origins(
    config: &Config,
    admin: SocketAddr,
    relay: Arc<Relay>,
    needs: &Needs,
) -> anyhow::Result<Outbound> {
    let OriginSettings { public_only, client_certificate, .. } = &config.origins;
    let client_certificate = client_certificate.clone().map(WatchedCertificate::read).transpose();
    let client_certificate = client_certificate.context("[origins] client_certificate")?;
    let reach = Reach {
        bounds: Bounds { public_only: *public_only, own_ports: vec![admin] },
        client_certificate: client_certificate.map(|watched| Arc::new(watched) as _),
        credentials: needs.node_key.clone(),
        bucket_keys: needs.files.keys.clone(),
        congestion: config.tcp_congestion.clone(),
        relay: Some(relay),
    };
    let by_viewer_max = config.fetches_per_viewer_max.saturating_add(config.streams_per_viewer_max);
    Ok(Outbound::within(reach, by_viewer_max))
}

/// A node that the log on its disk does not list has no share of any origin yet.
fn health(config: &Config, foundation: &Foundation) -> serve::HealthTable {
    let Foundation { me, replica, papers, .. } = foundation;
    // The roster does not say when a node has joined, but its certificate does.
    let age = Machine.wall().duration_since(papers.credentials().validity().from);
    let is_recent = !config.bootstrap && age.unwrap_or_default().as_secs() < 86_400;
    match replica.state().member(&me.name) {
        Some(listed) if listed.instance == me.instance && is_recent => {
            serve::HealthTable::of_recent_member()
        }
        Some(listed) if listed.instance == me.instance => serve::HealthTable::default(),
        Some(_) | None => serve::HealthTable::of_newcomer(),
    }
}

fn certifier(
    config: &Config,
    foundation: &Foundation,
    follow: &Arc<Follow>,
    neighbours: &Arc<Neighbours>,
) -> anyhow::Result<Certifier> {
    Ok(Certifier {
        mesh: foundation.mesh.clone(),
        me: foundation.me.clone(),
        private_address: foundation.private_address,
        keyring: Keyring::open(&config.data_dir)?,
        nodes: nodes(foundation, neighbours),
        trusted: config.tls_dir.join("ca.pem"),
        secret_enrolment: enrol::secret_enrolment(config, foundation.member.is_none()),
        follow: follow.clone(),
        group: foundation.raft.group.clone(),
        neighbours: neighbours.clone(),
        links: foundation.links.clone(),
    })
}

async fn gossip(config: &Config, foundation: &Foundation) -> anyhow::Result<Gossip> {
    let generation = Machine.wall().duration_since(UNIX_EPOCH)?.as_millis();
    let options = membership::Options {
        name: foundation.me.name.clone(),
        instance: foundation.me.instance,
        generation: u64::try_from(generation)?,
        address: foundation.me.address,
        seeds: seeds::resolve(&config.seeds).await,
        interval: Gossip::INTERVAL,
    };
    let datagrams = Arc::new(Datagrams(foundation.links.clone(), foundation.directory.clone()));
    Ok(Gossip::start(options, datagrams, foundation.replica.clone()))
}

fn follow(
    foundation: &Foundation,
    neighbours: &Arc<Neighbours>,
    cache_port: Arc<CachePort>,
) -> Arc<Follow> {
    let ports = Ports {
        host: Arc::new(Machine),
        group: foundation.raft.clone(),
        peers: Arc::new(Commands { links: foundation.links.clone() }),
        members: neighbours.clone(),
        shelf: foundation.shelf.clone(),
        cache: cache_port,
    };
    let me = (foundation.me.name.clone(), foundation.me.instance);
    Follow::new(me, ports, foundation.replica.clone())
}
