//! Opens the ports for viewers, operators and resolvers, on inherited sockets where there are some.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::config::Config;
use crate::listeners::name_server::NameServer;
use crate::listeners::sockets::{Binding, Role, Sockets};
use crate::listeners::viewers;
use crate::system::systemd;

/// How long systemd may take to close a stored socket whose port is needed for another address.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
const RELEASE_POLL: Duration = Duration::from_millis(10);

/// Bound, not yet accepting.
pub(crate) struct Ports {
    pub(crate) viewers: viewers::Doors,
    pub(crate) admin: admin::Door,
    pub(crate) name_server: Option<NameServer>,
}

impl Ports {
    /// Also returns a duplicate of each socket, for the next process.
    pub(crate) async fn open(
        config: &Config,
        access: admin::Access,
        reset_key: &[u8],
    ) -> anyhow::Result<(Ports, Sockets)> {
        let mut sockets = Sockets::inherit()?;
        let closed = sockets.close_unwanted(config)?;
        closed.iter().map(String::as_str).for_each(systemd::release);
        let deadline = Instant::now() + RELEASE_TIMEOUT;
        while !closed.is_empty() && Instant::now() < deadline && sockets.check_for(config).is_err()
        {
            sleep(RELEASE_POLL).await;
        }
        let admin = sockets.tcp(Role::Admin, config)?;
        let ports = Ports {
            viewers: viewers::Doors::open(config, &sockets, reset_key)?,
            admin: admin::Door::open(config.admin.listen, admin, access).await?,
            name_server: NameServer::open(config, &sockets).await?,
        };
        ports.keep_in(&mut sockets)?;
        sockets.own().for_each(|(name, socket)| systemd::store(name, socket));
        Ok((ports, sockets))
    }

    fn keep_in(&self, sockets: &mut Sockets) -> std::io::Result<()> {
        for (listener, role) in self.viewers.listeners.iter().zip([Role::Http, Role::Https]) {
            let (address, (tcp, udp)) = (listener.local_addr(), listener.sockets());
            sockets.keep(role, Binding::Tcp(address), tcp)?;
            if let Some(udp) = udp {
                sockets.keep(Role::Http3, Binding::Udp(address), udp)?;
            }
        }
        if let Some(server) = &self.name_server {
            let (address, (tcp, udp)) = (server.address(), server.sockets());
            sockets.keep(Role::DnsTcp, Binding::Tcp(address), tcp)?;
            sockets.keep(Role::DnsUdp, Binding::Udp(address), udp)?;
        }
        sockets.keep(Role::Admin, Binding::Tcp(self.admin.address()), self.admin.socket())
    }
}
