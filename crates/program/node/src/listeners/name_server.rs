//! The name server of a node: that of its file's `[dns]`, or else that of a delegated zone.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::Delegation;
use dns::Server;
use dns_records::Mesh;
use follow::nodes::Nodes;
use follow::{Follow, join_all};
use futures_util::future::join3;
use machine::Machine;
use pki::commit::commit;
use tokio::net::lookup_host;
use tokio::time::sleep;

use crate::config::{Config, DnsSettings};
use crate::listeners::sockets::{Role, Sockets};
use crate::routing::names::{DelegatedNames, Names};
use crate::routing::{Routing, guide, learn};
use crate::services::Services;

/// The pause before the zone is put into the log again, or a port is tried again.
const AGAIN: Duration = Duration::from_secs(2);
/// By then, the other services of a machine have started.
const BOOT_TIME: Duration = Duration::from_secs(120);
/// How often the log is checked for a delegation.
const POLL: Duration = Duration::from_secs(1);

/// Bound to its port, not yet answering.
pub(crate) struct NameServer {
    server: Server,
    settings: DnsSettings,
}

impl NameServer {
    pub(crate) async fn open(
        config: &Config,
        sockets: &Sockets,
    ) -> anyhow::Result<Option<NameServer>> {
        let Some(settings) = &config.dns else { return Ok(None) };
        let (tcp, udp) = (sockets.tcp(Role::DnsTcp, config)?, sockets.udp(Role::DnsUdp, config)?);
        let server = Server::open(settings.listen, tcp, udp).await?;
        Ok(Some(NameServer { server, settings: settings.clone() }))
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.server.address()
    }

    pub(crate) fn sockets(&self) -> (BorrowedFd<'_>, BorrowedFd<'_>) {
        self.server.sockets()
    }

    /// Answers queries, for as long as the future is polled.
    pub(crate) fn serve(self, services: &Services) -> impl Future<Output = ()> + Send + use<> {
        let guide = services.routing.guide.clone();
        let (nodes, follow) = (services.nodes.clone(), services.follow.clone());
        let queries = services.routing.queries.clone();
        let NameServer { server, settings } = self;
        let DnsSettings { zone, names, name_servers, .. } = settings;
        let sites = Arc::new(Names { guide: guide.clone(), name_servers });
        async move {
            tokio::join!(
                guide::keep(guide.clone()),
                learn::keep(guide, nodes),
                tell(follow, names),
                server.serve(zone, sites, queries)
            );
        }
    }
}

/// Answers for the delegated zone whenever there is one.
pub(crate) async fn serve_delegated(routing: Routing, nodes: Arc<dyn Nodes>) {
    let zone = || routing.port.state().delegation().map(|it| it.zone.clone());
    loop {
        let Some(delegation) = routing.port.state().delegation().cloned() else {
            Machine.tick(POLL).await;
            continue;
        };
        let ended = async {
            while zone().as_ref() == Some(&delegation.zone) {
                Machine.tick(POLL).await;
            }
        };
        let served =
            routing.measurements.addresses().iter().map(|it| serve_at(*it, &delegation, &routing));
        let guide = &routing.guide;
        let learning = learn::keep(guide.clone(), nodes.clone());
        let serving = join3(guide::keep(guide.clone()), learning, join_all(served));
        tokio::select! {
            () = ended => {}
            _ = serving => {}
        }
    }
}

/// Binds only the address for `advertised`, since systemd-resolved has the port at another one.
async fn serve_at(advertised: IpAddr, delegation: &Delegation, routing: &Routing) {
    let model::Zone { name, ttl_seconds } = &delegation.zone;
    let name_servers = Vec::from_iter(delegation.name_servers().map(|it| it.to_string()));
    let Ok(zone) = dns::Zone::new(name.as_str(), &name_servers, *ttl_seconds) else { return };
    // Resolvers would keep an empty answer.
    while routing.guide.learned.fleet.load().edges.iter().all(|it| it.addresses.is_empty()) {
        sleep(POLL / 4).await;
    }
    let server = match take_port((advertised, dns::PORT).into(), delegation, routing).await {
        Ok(server) => server,
        Err(error) => {
            let remedy = "to make it one, free the port and restart the node";
            return tracing::warn!("this edge is no name server for {name}: {error:#}; {remedy}");
        }
    };
    let names = DelegatedNames { guide: routing.guide.clone(), zone: delegation.zone.clone() };
    server.serve(zone, Arc::new(names), routing.queries.clone()).await;
}

/// Another name server on this machine must find its port free whenever it starts. So an edge tries
/// only once, and not right after the boot, unless resolvers are already sent to it.
async fn take_port(
    address: SocketAddr,
    delegation: &Delegation,
    routing: &Routing,
) -> anyhow::Result<Server> {
    let is_listed = || routing.port.state().is_name_server(&[address.ip()]);
    while !is_listed() && Machine.now().since_start() < BOOT_TIME {
        sleep(POLL).await;
    }
    let state = routing.port.state();
    let provider = state.dns_providers().filter(|it| it.name == delegation.provider);
    for server in Vec::from_iter(provider.flat_map(|it| it.server.iter().chain(&it.name_servers))) {
        let server = if server.contains(':') { server } else { &format!("{server}:{}", dns::PORT) };
        let is_here = lookup_host(server).await.into_iter().flatten().any(|it| it == address);
        anyhow::ensure!(!is_here, "{address} is the provider's name server");
    }
    loop {
        match open_behind(address).await {
            Err(_) if is_listed() => sleep(AGAIN).await,
            opened => return opened,
        }
    }
}

/// Behind a NAT, the machine's own address is that of the route to the public one.
async fn open_behind(mut address: SocketAddr) -> anyhow::Result<Server> {
    if UdpSocket::bind((address.ip(), 0)).is_err() {
        address.set_ip(dns::socket_toward(address).await?.local_addr()?.ip());
    }
    Ok(Server::open(address, None, None).await?)
}

/// Puts the zone into the log, so that edges know the names in it. It does so once: another node
/// may have another zone.
async fn tell(follow: Arc<Follow>, zone: model::Zone) {
    let mut has_warned = false;
    loop {
        let known = follow.replica.state().zone().cloned();
        if known.as_ref() == Some(&zone) {
            return;
        }
        match commit(&follow, Command::ServeZone(zone.clone())).await {
            Ok(()) => {
                if let Some(before) = known {
                    tracing::warn!(
                        zone = %zone.name, before = %before.name,
                        "the mesh had another zone: give all nodes that answer DNS queries the same"
                    );
                }
                return;
            }
            Err(error) if follow.replica.state().mesh_settings().require_tokens && !has_warned => {
                has_warned = true;
                tracing::warn!(
                    %error, zone = %zone.name,
                    "the zone is not in the log: an edge cannot set it while the mesh requires \
                     tokens. Run `shoal token require --off` until it has"
                );
            }
            Err(error) => tracing::debug!(%error, "the zone is not in the log yet"),
        }
        sleep(AGAIN).await;
    }
}
