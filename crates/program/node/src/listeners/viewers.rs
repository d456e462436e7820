//! The ports for viewers, without and with TLS, and the upkeep of the certificates.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use follow::Follow;
use futures_util::future::{Either, select};
use gateway::{Certificates, Listener, SessionKeys};
use machine::Machine;
use model::{DistributionName, Host};
use offload::spawn_blocking;
use pki::certificates::Supply;
use serve::World;
use tokio::sync::Mutex;
use transport::{Batching, BbrFactory};

use crate::config::Config;
use crate::listeners::sockets::{Role, Sockets};

/// The pause between two looks at the files of the certificates.
const LOOK: Duration = Duration::from_secs(2);

/// The bound ports for viewers.
pub(crate) struct Doors {
    pub(crate) listeners: Vec<Listener>,
    /// The keys of TLS session tickets.
    pub(crate) session_keys: Arc<SessionKeys>,
    /// The certificates of viewers' connections, if there is a port for TLS.
    pub(crate) certificates: Option<Arc<Certificates>>,
    addresses: (SocketAddr, Option<SocketAddr>),
    public_port: Option<u16>,
}

impl Doors {
    /// Binds the configured ports, unless they are among `sockets`.
    pub(crate) fn open(
        config: &Config,
        sockets: &Sockets,
        reset_key: &[u8],
    ) -> anyhow::Result<Doors> {
        let open = |role, address| {
            anyhow::Ok(match sockets.tcp(role, config)? {
                Some(socket) => Listener::adopt(address, socket)?,
                None => Listener::bind(address)?,
            })
        };
        let http = open(Role::Http, config.http)?.with_tcp_congestion(&config.tcp_congestion);
        let mut doors = Doors {
            addresses: (http.local_addr(), None),
            listeners: vec![http],
            public_port: config.https_public_port,
            session_keys: Arc::default(),
            certificates: None,
        };
        let Some(address) = config.https else { return Ok(doors) };
        let certificates = Arc::<Certificates>::default();
        let https =
            open(Role::Https, address)?.secured_by(certificates.clone(), &doors.session_keys);
        let https = https.with_http3(
            sockets.udp(Role::Http3, config)?,
            BbrFactory,
            Batching::SmallWrites,
            reset_key,
        )?;
        let https = https.with_tcp_congestion(&config.tcp_congestion);
        doors.addresses.1 = Some(https.local_addr());
        doors.listeners.push(https);
        doors.certificates = Some(certificates);
        Ok(doors)
    }

    /// The port at which viewers reach this node with TLS, if they can.
    pub(crate) fn https_port(&self) -> Option<u16> {
        self.public_port.or(self.https().map(|address| address.port()))
    }

    pub(crate) fn http(&self) -> SocketAddr {
        self.addresses.0
    }

    pub(crate) fn https(&self) -> Option<SocketAddr> {
        self.addresses.1
    }
}

/// Reads changed certificates again, and reports aliases that none covers.
pub(crate) async fn keep_certificates(
    supply: Arc<Mutex<Supply>>,
    certificates: Arc<Certificates>,
    world: Arc<World>,
    follow: Arc<Follow>,
) -> anyhow::Result<()> {
    let replica = &follow.replica;
    let mut reported = BTreeSet::new();
    loop {
        let seen = supply.lock().await.as_of();
        let change = || (replica.state().vault().version() != seen).then_some(());
        if let Either::Right(_) = select(replica.changed().until(change), Machine.tick(LOOK)).await
        {
            supply.lock().await.report();
            let uncovered = uncovered(&world, &certificates);
            for (distribution, alias) in uncovered.difference(&reported) {
                tracing::warn!(
                    %distribution, %alias,
                    "no certificate covers this domain, so its viewers cannot use HTTPS here: add \
                     one with `shoal import certificate`, or have it ordered (docs/guides/https.md)"
                );
            }
            reported = uncovered;
        }
        // Thousands of keys take seconds.
        let mut supply = supply.clone().lock_owned().await;
        spawn_blocking(move || supply.look()).await?;
    }
}

/// The aliases without a certificate, of distributions that want TLS. Those for which the mesh is
/// ordering one are left out.
fn uncovered(world: &World, certificates: &Certificates) -> BTreeSet<(DistributionName, Host)> {
    let state = world.ledger.state();
    let of = |distribution: &Arc<model::Distribution>| {
        let aliases = policy::uncovered(distribution, |host| certificates.cover(host));
        aliases.map(|alias| (distribution.name.clone(), alias.clone())).collect::<Vec<_>>()
    };
    let waits = |one: &&Arc<model::Distribution>| {
        one.orders_certificates() && state.acme().authority().is_some()
    };
    state.distributions().filter(|one| !waits(one)).flat_map(of).collect()
}
