//! The name server of a node, if it has one.

use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use dns::Server;
use follow::Follow;
use pki::commit::commit;

use crate::config::{Config, DnsSettings};
use crate::listeners::sockets::{Role, Sockets};
use crate::routing::names::Names;
use crate::routing::{guide, learn};
use crate::services::Services;

/// The pause before the zone is put into the log again.
const AGAIN: Duration = Duration::from_secs(2);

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
        tokio::time::sleep(AGAIN).await;
    }
}
