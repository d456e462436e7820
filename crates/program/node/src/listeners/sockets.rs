//! Listening sockets that outlive a process, so that a restart refuses no connection.
//!
//! They arrive as `sd_listen_fds(3)` describes: from a socket unit, from systemd's file descriptor
//! store, or from the program that this process executed before. Their addresses say what they are
//! for; the settings stay the only place that decides where a node listens.

use std::fmt;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use anyhow::{Context, bail};
use listenfd::ListenFd;

use crate::config::Config;

/// The name of sockets that a node has bound itself, followed by their role.
const OWN_PREFIX: &str = "shoal-own-";

/// What a socket is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Http,
    Https,
    Http3,
    Admin,
    DnsTcp,
    DnsUdp,
}

impl Role {
    const ALL: [Role; 6] =
        [Role::Http, Role::Https, Role::Http3, Role::Admin, Role::DnsTcp, Role::DnsUdp];

    /// The name under which a socket that the node has bound is passed on.
    fn fd_name(self) -> String {
        let role = match self {
            Role::Http => "http",
            Role::Https => "https",
            Role::Http3 => "http3",
            Role::Admin => "admin",
            Role::DnsTcp => "dns-tcp",
            Role::DnsUdp => "dns-udp",
        };
        format!("{OWN_PREFIX}{role}")
    }

    /// Where `config` wants it, if at all.
    fn binding(self, config: &Config) -> Option<Binding> {
        let dns = config.dns.as_ref().map(|dns| dns.listen);
        match self {
            Role::Http => Some(Binding::Tcp(config.http)),
            Role::Https => config.https.map(Binding::Tcp),
            Role::Http3 => config.https.map(Binding::Udp),
            Role::Admin => Some(Binding::Tcp(config.admin.listen)),
            Role::DnsTcp => dns.map(Binding::Tcp),
            Role::DnsUdp => dns.map(Binding::Udp),
        }
    }
}

/// A protocol and a local address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Binding {
    Tcp(SocketAddr),
    Udp(SocketAddr),
}

impl Binding {
    fn address(self) -> SocketAddr {
        let (Binding::Tcp(address) | Binding::Udp(address)) = self;
        address
    }

    /// Whether both have the same protocol and port.
    fn shares_port_with(self, other: Binding) -> bool {
        std::mem::discriminant(&self) == std::mem::discriminant(&other)
            && self.address().port() == other.address().port()
    }
}

impl fmt::Display for Binding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Binding::Tcp(address) => write!(f, "TCP {address}"),
            Binding::Udp(address) => write!(f, "UDP {address}"),
        }
    }
}

/// A listening socket, as it is passed from one process to the next.
#[derive(Debug)]
pub(crate) struct Socket {
    pub(crate) fd: OwnedFd,
    /// Its entry in `LISTEN_FDNAMES`.
    pub(crate) name: String,
    binding: Binding,
}

impl Socket {
    /// Whether it belongs to a socket unit or the like, and not to the node.
    fn is_activated(&self) -> bool {
        !self.name.starts_with(OWN_PREFIX)
    }

    fn serves(&self, role: Role, config: &Config) -> bool {
        let Some(wanted) = role.binding(config) else { return false };
        let (has, wants) = (self.binding.address(), wanted.address());
        if self.is_activated() {
            // `ListenStream=80` is `[::]:80`, for IPv4 too.
            let are_wildcards = has.ip().is_unspecified() && wants.ip().is_unspecified();
            return self.binding.shares_port_with(wanted)
                && (has.ip() == wants.ip() || are_wildcards);
        }
        let is_any_port =
            wants.port() == 0 && self.name == role.fd_name() && has.ip() == wants.ip();
        self.binding == wanted || is_any_port
    }

    /// Whether `config` listens on it. Fails for an activated socket that it has no use for, since
    /// its viewers would wait forever.
    fn is_wanted(&self, config: &Config) -> anyhow::Result<bool> {
        let is_wanted = Role::ALL.into_iter().any(|role| self.serves(role, config));
        if !is_wanted && self.is_activated() {
            bail!(
                "socket activation passes {}, but the node does not listen there: give the socket \
                 unit the address of http.listen, https.listen, admin.listen or dns.listen",
                self.binding
            );
        }
        Ok(is_wanted)
    }
}

/// The sockets that this process has received, or opened since.
#[derive(Debug, Default)]
pub(crate) struct Sockets(pub(crate) Vec<Socket>);

impl Sockets {
    /// Takes the sockets that were passed to this process.
    pub(crate) fn inherit() -> anyhow::Result<Sockets> {
        let names = std::env::var("LISTEN_FDNAMES").unwrap_or_default();
        let (mut names, mut passed) = (names.split(':'), ListenFd::from_env());
        let count = passed.len();
        let take = |index| {
            let (binding, fd) = if let Ok(Some(tcp)) = passed.take_tcp_listener(index) {
                (Binding::Tcp(tcp.local_addr()?), tcp.into())
            } else {
                let udp = passed.take_udp_socket(index).ok().flatten();
                let udp = udp.context("socket activation: expected only TCP and UDP sockets")?;
                (Binding::Udp(udp.local_addr()?), udp.into())
            };
            let name = names.next().filter(|name| !name.is_empty()).unwrap_or("unknown");
            anyhow::Ok(Socket { fd, name: name.to_owned(), binding })
        };
        (0..count).map(take).collect::<Result<_, _>>().map(Sockets)
    }

    /// Closes the sockets that `config` no longer listens on, and returns their names.
    pub(crate) fn close_unwanted(&mut self, config: &Config) -> anyhow::Result<Vec<String>> {
        let mut closed = Vec::new();
        for socket in std::mem::take(&mut self.0) {
            match socket.is_wanted(config)? {
                true => self.0.push(socket),
                false => closed.push(socket.name),
            }
        }
        Ok(closed)
    }

    /// A duplicate of the TCP socket for `role`, if there is one.
    pub(crate) fn tcp(&self, role: Role, config: &Config) -> std::io::Result<Option<TcpListener>> {
        Ok(self.duplicate(role, config)?.map(TcpListener::from))
    }

    /// A duplicate of the UDP socket for `role`, if there is one.
    pub(crate) fn udp(&self, role: Role, config: &Config) -> std::io::Result<Option<UdpSocket>> {
        Ok(self.duplicate(role, config)?.map(UdpSocket::from))
    }

    fn duplicate(&self, role: Role, config: &Config) -> std::io::Result<Option<OwnedFd>> {
        let found = self.0.iter().find(|socket| socket.serves(role, config));
        found.map(|socket| socket.fd.try_clone()).transpose()
    }

    /// Keeps a duplicate of the socket that the node uses for `role`, unless it was inherited.
    pub(crate) fn keep(
        &mut self,
        role: Role,
        binding: Binding,
        socket: BorrowedFd<'_>,
    ) -> std::io::Result<()> {
        if self.0.iter().all(|known| known.binding != binding) {
            self.0.push(Socket { fd: socket.try_clone_to_owned()?, name: role.fd_name(), binding });
        }
        Ok(())
    }

    /// The sockets that the node has bound itself, with their names.
    pub(crate) fn own(&self) -> impl Iterator<Item = (&str, BorrowedFd<'_>)> {
        let own = self.0.iter().filter(|socket| !socket.is_activated());
        own.map(|socket| (socket.name.as_str(), socket.fd.as_fd()))
    }

    /// Whether some stay open even after this process has closed them.
    pub(crate) fn has_activated(&self) -> bool {
        self.0.iter().any(Socket::is_activated)
    }

    /// Fails if a process that inherits these sockets could not listen where `config` says.
    pub(crate) fn check_for(&self, config: &Config) -> anyhow::Result<()> {
        self.0.iter().try_for_each(|socket| socket.is_wanted(config).map(drop))?;
        let wanted = Role::ALL.into_iter().filter_map(|role| role.binding(config));
        let is_new =
            |wanted: &Binding| self.0.iter().all(|held| !held.binding.shares_port_with(*wanted));
        wanted.filter(is_new).try_for_each(check_free)
    }
}

/// Fails if `binding` cannot be bound now.
pub(crate) fn check_free(binding: Binding) -> anyhow::Result<()> {
    let bound = match binding {
        Binding::Tcp(address) => TcpListener::bind(address).map(drop),
        Binding::Udp(address) => UdpSocket::bind(address).map(drop),
    };
    bound.with_context(|| format!("cannot listen on {binding}"))
}
