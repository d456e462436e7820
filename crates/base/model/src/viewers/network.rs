//! Networks of viewers: their addresses are close to each other, so all of them are about equally
//! far from an edge.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// Where the numbers of IPv6 networks begin.
const SIX: u64 = 1 << 48;

/// A /24 of IPv4 or a /48 of IPv6. In this order, networks with the same first bits are neighbours.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Network(u64);

impl Network {
    /// The network of `address`.
    pub fn of(address: IpAddr) -> Network {
        match address.to_canonical() {
            IpAddr::V4(address) => Network(u64::from(address.to_bits() >> 8)),
            IpAddr::V6(address) => Network(SIX | (address.to_bits() >> 80) as u64),
        }
    }

    /// The number of leading bits that all of its addresses have in common.
    pub fn length(self) -> u8 {
        if self.0 < SIX { 24 } else { 48 }
    }

    /// The number of leading bits that it has in common with `other`; none if that is of the other
    /// protocol.
    pub fn shared(self, other: Network) -> Option<u8> {
        let differing = (u64::BITS - (self.0 ^ other.0).leading_zeros()) as u8;
        (self.length() == other.length()).then(|| self.length() - differing)
    }

    /// Its number, for hashes.
    pub fn number(self) -> u64 {
        self.0
    }

    /// Its first address.
    pub fn address(self) -> IpAddr {
        match self.length() {
            24 => Ipv4Addr::from_bits((self.0 as u32) << 8).into(),
            _ => Ipv6Addr::from_bits(u128::from(self.0 & (SIX - 1)) << 80).into(),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address(), self.length())
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// How far a network is from an edge, as the edge sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Distance {
    /// The round trip time in quarters of a millisecond, 0 if it is unknown.
    quarters: u16,
    /// The number of autonomous systems on the way, 0 if it is unknown.
    pub hops: u8,
}

impl Distance {
    /// A measured round trip time.
    pub fn of_ms(rtt_ms: f32) -> Distance {
        // Casts of floats stop at the limits of their type.
        Distance { quarters: (rtt_ms * 4.0).round().max(1.0) as u16, hops: 0 }
    }

    /// The same distance, on a way through so many autonomous systems.
    #[must_use]
    pub fn through(self, hops: u8) -> Distance {
        Distance { hops, ..self }
    }

    /// The round trip time in milliseconds, if it is known.
    pub fn rtt_ms(self) -> Option<f32> {
        (self.quarters > 0).then(|| f32::from(self.quarters) / 4.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(address: &str) -> Network {
        Network::of(address.parse().unwrap())
    }

    #[test]
    fn a_network_has_the_first_bits_of_its_addresses() {
        for (address, expect) in [
            ("192.0.2.7", "192.0.2.0/24"),
            ("::ffff:192.0.2.7", "192.0.2.0/24"),
            ("255.255.255.255", "255.255.255.0/24"),
            ("2001:db8:1:2::3", "2001:db8:1::/48"),
            ("::", "::/48"),
        ] {
            assert_eq!(network(address).to_string(), expect);
        }
    }

    #[test]
    fn neighbours_have_many_bits_in_common() {
        for (one, other, expect) in [
            ("10.0.0.1", "10.0.0.2", Some(24)),
            ("10.0.0.1", "10.0.1.1", Some(23)),
            ("10.0.0.1", "138.0.0.1", Some(0)),
            ("2001:db8::", "2001:db8:8000::", Some(32)),
            ("10.0.0.1", "2001:db8::", None),
        ] {
            assert_eq!(network(one).shared(network(other)), expect, "{one} {other}");
        }
    }

    #[test]
    fn a_distance_has_quarters_of_a_millisecond() {
        for (given, expect) in [(0.0, 0.25), (0.3, 0.25), (20.2, 20.25), (1e9, 16_383.75)] {
            assert_eq!(Distance::of_ms(given).rtt_ms(), Some(expect));
        }
        assert_eq!(Distance::default().rtt_ms(), None);
    }
}
