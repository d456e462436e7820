//! The address that a node advertises unless it is given one: that of its machine, or the one at
//! which peers reach it through a NAT.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use flow::is_public;
use serde::{Deserialize, Serialize};
use wire::observation::{CallBack, Observation};

/// The addresses of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnAddress {
    /// That of its machine.
    pub(crate) local: SocketAddr,
    /// The one in the roster.
    pub(crate) advertised: SocketAddr,
}

impl OwnAddress {
    /// Those of a node that advertises the address of its machine.
    pub(crate) fn plain(local: SocketAddr) -> OwnAddress {
        OwnAddress { local, advertised: local }
    }

    /// The address of the machine, unless it is the advertised one.
    pub(crate) fn private(self) -> Option<SocketAddr> {
        Some(self.local).filter(|local| *local != self.advertised)
    }

    /// The request to try the advertised address, and the one that the peer sees.
    pub(crate) fn call_back(self) -> CallBack {
        CallBack { advertised: self.advertised, port: self.local.port() }
    }

    /// The address to advertise instead, by what peers have `observed` with a call back. By now the
    /// machine has the address `local`.
    pub(crate) fn better(self, local: SocketAddr, observed: &[Observation]) -> Option<OwnAddress> {
        let seen = |it: &Observation| SocketAddr::new(it.sender, self.local.port());
        let reaches =
            |it: &Observation| seen(it) == self.advertised || it.reached.contains(&self.advertised);
        let is_lost = !observed.iter().any(reaches);
        // Peers may disagree for good, so no two addresses may each replace the other.
        let may_replace =
            |new: &SocketAddr| match [self.advertised, *new].map(|it| is_public(it.ip())) {
                _ if *new == self.local || new.ip().is_loopback() => false,
                [false, true] => true,
                // The peers that reach the machine's own address go on using it.
                [false, false] => is_lost || self.private().is_none(),
                [true, true] => is_lost,
                [true, false] => is_lost && local != self.local,
            };
        let confirmed = observed.iter().filter(|it| !reaches(it) && it.reached.contains(&seen(it)));
        let advertised =
            confirmed.map(seen).filter(may_replace).max_by_key(|it| is_public(it.ip()));
        Some(OwnAddress { local, advertised: advertised? })
    }
}

/// The machine's address for a node that listens on `bound`. If it listens everywhere, it is the
/// address with which this machine reaches others.
pub(crate) fn local(bound: SocketAddr) -> SocketAddr {
    if !bound.ip().is_unspecified() {
        return bound;
    }
    // Connecting a UDP socket sends nothing. These addresses are reserved for documentation.
    let towards = |from: IpAddr, to: &str| {
        let socket = UdpSocket::bind((from, 0))?;
        socket.connect((to, 9))?;
        socket.local_addr().map(|address| address.ip())
    };
    let four = || towards(Ipv4Addr::UNSPECIFIED.into(), "192.0.2.1");
    let six = || towards(Ipv6Addr::UNSPECIFIED.into(), "2001:db8::1");
    let found = if bound.is_ipv6() { four().or_else(|_| six()) } else { four() };
    SocketAddr::new(found.unwrap_or(Ipv4Addr::LOCALHOST.into()), bound.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ip: &str) -> SocketAddr {
        SocketAddr::new(ip.parse().unwrap(), 7400)
    }

    /// The address that a peer sees, and after it those that it has reached.
    fn observation(text: &str) -> Observation {
        let mut words = text.split_whitespace().map(at);
        Observation {
            sender: words.next().unwrap().ip(),
            reached: words.collect(),
            wall_unix_ms: 0,
        }
    }

    #[test]
    fn seen_address_is_used_once_a_call_back_has_reached_it() {
        const LAN: &str = "10.0.0.2";
        const WAN: &str = "192.0.2.1";
        // The machine's address, the advertised one, the machine's now, the peers, and the result.
        for (what, [local, advertised, now], peers, expected) in [
            ("cloud NAT", [LAN; 3], "192.0.2.1 192.0.2.1", Some(WAN)),
            ("no port is forwarded", [LAN; 3], "192.0.2.1", None),
            ("a peer in the network too", [LAN; 3], "10.0.0.2, 192.0.2.1 192.0.2.1", Some(WAN)),
            ("the first address works", [LAN; 3], "192.0.2.1 192.0.2.1 10.0.0.2", None),
            ("a proxy on loopback", [LAN; 3], "127.0.0.1 127.0.0.1", None),
            ("a VPN", [LAN; 3], "10.0.0.2, 10.8.0.2 10.8.0.2", Some("10.8.0.2")),
            ("a second VPN", [LAN, "10.8.0.2", LAN], "10.8.0.2, 10.9.0.2 10.9.0.2", None),
            ("only peers in the network", [LAN, WAN, LAN], "10.0.0.2 10.0.0.2", None),
            ("or in a VPN", [LAN, WAN, LAN], "10.8.0.2 10.8.0.2", None),
            ("a new public address", [LAN, WAN, LAN], "192.0.2.9 192.0.2.9", Some("192.0.2.9")),
            ("two uplinks", [LAN, WAN, LAN], "192.0.2.1, 192.0.2.9 192.0.2.9", None),
            ("a machine that has moved", [WAN, WAN, LAN], "10.0.0.2 10.0.0.2", Some(LAN)),
            ("no peer", [LAN, WAN, LAN], "", None),
        ] {
            let own = OwnAddress { local: at(local), advertised: at(advertised) };
            let observed = Vec::from_iter(peers.split_terminator(',').map(observation));
            let expected = expected.map(|it| OwnAddress { local: at(now), advertised: at(it) });
            assert_eq!(own.better(at(now), &observed), expected, "{what}");
        }
    }
}
