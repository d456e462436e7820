//! The addresses that a node never connects to for an origin, whatever name or record led to them.
//!
//! An origin is where a distribution says, and its name means what its DNS says. Neither may lead
//! to services that trust whoever reaches them: a cloud's metadata, which has keys, or ports of the
//! mesh. The caller asks about the address that it is about to connect to, never about a name, so
//! that nothing can change in between.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

pub use model::origin::is_public;

/// Where clouds answer with a machine's keys, beside the link-local 169.254.169.254: Alibaba,
/// Oracle, Azure, AWS and Google.
const METADATA: [IpAddr; 5] = [
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
];
/// The prefix under which a network translates IPv6 to IPv4 (RFC 6052 §2.1).
const TRANSLATED: [u16; 6] = [0x64, 0xff9b, 0, 0, 0, 0];

/// Which addresses a node may connect to for origins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Whether only public addresses are allowed.
    pub public_only: bool,
    /// Ports of this node that are not for viewers.
    pub own_ports: Vec<SocketAddr>,
}

/// Why an address is forbidden.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forbidden {
    /// It stands for no particular machine.
    Unspecified,
    /// It stands for many machines.
    Multicast,
    /// It has a meaning only on one cable; clouds use it for their metadata.
    LinkLocal,
    /// A cloud answers there with a machine's keys.
    Metadata,
    /// It is a port of this node for operators or peers.
    OwnPort,
    /// It is not public, and the node is set to connect only to public ones.
    Private,
}

impl fmt::Display for Forbidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Forbidden::Unspecified => "it is no machine's address",
            Forbidden::Multicast => "it is a multicast address",
            Forbidden::LinkLocal => "it is a link-local address",
            Forbidden::Metadata => "it is a cloud's metadata service",
            Forbidden::OwnPort => "it is this node's own port for operators or other nodes",
            Forbidden::Private => {
                "it is not public, and this node has public_only = true under [origins]"
            }
        })
    }
}

impl Bounds {
    /// Why no connection to `to` may be opened, if that is so.
    pub fn forbid(&self, to: SocketAddr) -> Option<Forbidden> {
        let ip = meant(to.ip());
        let is_link_local = match ip {
            IpAddr::V4(ip) => ip.is_link_local(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        };
        match ip {
            _ if ip.is_unspecified() => Some(Forbidden::Unspecified),
            _ if ip.is_multicast() => Some(Forbidden::Multicast),
            _ if is_link_local => Some(Forbidden::LinkLocal),
            _ if METADATA.contains(&ip) => Some(Forbidden::Metadata),
            _ if self.is_own(to, None) => Some(Forbidden::OwnPort),
            _ if self.public_only && !is_public(ip) => Some(Forbidden::Private),
            _ => None,
        }
    }

    /// The same for a connection that was opened from `here`. Only now is it known whether `to` is
    /// this machine, whose ports may be open on all of its addresses.
    pub fn forbid_opened(&self, here: IpAddr, to: SocketAddr) -> Option<Forbidden> {
        self.is_own(to, Some(here)).then_some(Forbidden::OwnPort)
    }

    fn is_own(&self, to: SocketAddr, here: Option<IpAddr>) -> bool {
        let ip = meant(to.ip());
        let is_here = ip.is_loopback() || here.is_some_and(|here| meant(here) == ip);
        let mut ports = self.own_ports.iter().filter(|port| port.port() == to.port());
        ports.any(|port| match meant(port.ip()) {
            all if all.is_unspecified() => is_here,
            one => one == ip,
        })
    }
}

/// The IPv4 address that an IPv6 address stands for, or else the address itself.
fn meant(ip: IpAddr) -> IpAddr {
    match ip.to_canonical() {
        IpAddr::V6(six) if six.segments()[..6] == TRANSLATED => {
            let [.., a, b, c, d] = six.octets();
            IpAddr::from([a, b, c, d])
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_that_trust_whoever_reaches_them_are_forbidden() {
        use Forbidden::{LinkLocal, Metadata, Multicast, Private, Unspecified};
        let (open, strict) = (Bounds::default(), Bounds { public_only: true, ..Bounds::default() });
        for (address, expect, expect_strict) in [
            ("0.0.0.0", Some(Unspecified), Some(Unspecified)),
            ("::", Some(Unspecified), Some(Unspecified)),
            ("224.0.0.1", Some(Multicast), Some(Multicast)),
            ("ff02::1", Some(Multicast), Some(Multicast)),
            ("169.254.169.254", Some(LinkLocal), Some(LinkLocal)),
            ("::ffff:169.254.169.254", Some(LinkLocal), Some(LinkLocal)),
            ("64:ff9b::a9fe:a9fe", Some(LinkLocal), Some(LinkLocal)),
            ("fe80::1", Some(LinkLocal), Some(LinkLocal)),
            ("fd00:ec2::254", Some(Metadata), Some(Metadata)),
            ("100.100.100.200", Some(Metadata), Some(Metadata)),
            ("::ffff:100.100.100.200", Some(Metadata), Some(Metadata)),
            ("127.0.0.1", None, Some(Private)),
            ("::1", None, Some(Private)),
            ("::ffff:127.0.0.1", None, Some(Private)),
            ("10.1.2.3", None, Some(Private)),
            ("::ffff:10.1.2.3", None, Some(Private)),
            ("172.31.0.1", None, Some(Private)),
            ("192.168.1.1", None, Some(Private)),
            ("100.64.0.1", None, Some(Private)),
            ("198.19.0.1", None, Some(Private)),
            ("0.1.2.3", None, Some(Private)),
            ("255.255.255.255", None, Some(Private)),
            ("fd00::1", None, Some(Private)),
            ("2002:7f00:1::", None, Some(Private)),
            ("::7f00:1", None, Some(Private)),
            ("172.32.0.1", None, None),
            ("100.128.0.1", None, None),
            ("9.9.9.9", None, None),
            ("2620:fe::fe", None, None),
        ] {
            let to = SocketAddr::new(address.parse().unwrap(), 80);
            assert_eq!(open.forbid(to), expect, "{address}");
            assert_eq!(strict.forbid(to), expect_strict, "{address}");
        }
    }

    #[test]
    fn a_port_of_this_node_is_forbidden_under_all_of_its_addresses() {
        for (port, to, here, expect) in [
            ("127.0.0.1:7480", "127.0.0.1:7480", "127.0.0.1", true),
            ("127.0.0.1:7480", "[::ffff:127.0.0.1]:7480", "::1", true),
            ("127.0.0.1:7480", "127.0.0.1:80", "127.0.0.1", false),
            ("127.0.0.1:7480", "9.9.9.9:7480", "10.0.0.1", false),
            ("0.0.0.0:7480", "127.0.0.1:7480", "127.0.0.1", true),
            ("[::]:7480", "[::1]:7480", "::1", true),
            ("0.0.0.0:7480", "10.0.0.1:7480", "10.0.0.1", true),
            ("0.0.0.0:7480", "10.0.0.2:7480", "10.0.0.1", false),
            ("10.0.0.1:7480", "10.0.0.1:7480", "10.0.0.1", true),
        ] {
            let bounds = Bounds { own_ports: vec![port.parse().unwrap()], public_only: false };
            let (to, here) = (to.parse().unwrap(), here.parse().unwrap());
            let forbidden = bounds.forbid(to).or_else(|| bounds.forbid_opened(here, to));
            assert_eq!(forbidden.is_some(), expect, "{port} {to}");
        }
    }
}
