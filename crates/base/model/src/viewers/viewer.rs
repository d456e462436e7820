//! Viewers: the address of one, and what counts as one viewer for limits.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Bits of an IPv6 address that identify a subscriber: whoever has a line, or rents a server, can
/// use all addresses below them (RFC 6177).
const SUBSCRIBER_BITS: u32 = 64;

/// A viewer, identified by its own address, not that of a proxy in front of us.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Viewer(IpAddr);

impl Viewer {
    /// The viewer at `address`.
    pub fn at(address: IpAddr) -> Viewer {
        Viewer(address.to_canonical())
    }

    /// Its address.
    pub fn address(self) -> IpAddr {
        self.0
    }

    /// What limits per viewer count it as: its IPv4 address, or the /64 of its IPv6 address.
    /// Viewers behind one NAT count as one, but not the IPv4 viewers that NAT64 brings.
    pub fn subscriber(self) -> Subscriber {
        Subscriber(self.prefix(32, SUBSCRIBER_BITS))
    }

    /// The first address of its /24 or /48, within which a phone's address often changes.
    pub fn network(self) -> IpAddr {
        self.prefix(24, 48)
    }

    fn prefix(self, v4_bits: u32, v6_bits: u32) -> IpAddr {
        let of_v4 = |bits: u32| Ipv4Addr::from_bits(bits & (u32::MAX << (32 - v4_bits))).into();
        match self.0 {
            IpAddr::V4(address) => of_v4(address.to_bits()),
            IpAddr::V6(address) => match address.segments() {
                // RFC 6052 §2.1, and a /96 of the prefix for local use (RFC 8215).
                [0x64, 0xff9b, 0, 0, 0, 0, ..] | [0x64, 0xff9b, 1, _, 0, 0, ..] => {
                    of_v4(address.to_bits() as u32)
                }
                _ => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << (128 - v6_bits))).into(),
            },
        }
    }
}

impl fmt::Display for Viewer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for Viewer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// What counts as one viewer for limits per viewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subscriber(IpAddr);

impl Subscriber {
    /// The address, or the first one of its network.
    pub fn address(self) -> IpAddr {
        self.0
    }
}

impl fmt::Display for Subscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_addresses_of_one_subscriber_count_as_one() {
        let subscriber = |address: &str| Viewer::at(address.parse().unwrap()).subscriber();
        for (one, other, are_one) in [
            ("192.0.2.1", "::ffff:192.0.2.1", true),
            ("192.0.2.1", "192.0.2.2", false),
            ("2001:db8:0:1::1", "2001:db8:0:1:ffff::", true),
            ("2001:db8:0:1::1", "2001:db8:0:2::1", false),
        ] {
            assert_eq!(subscriber(one) == subscriber(other), are_one, "{one} {other}");
        }
    }

    #[test]
    fn viewers_behind_nat64_count_by_their_ipv4_address() {
        let of = |address: &str| Viewer::at(address.parse().unwrap());
        for translated in ["64:ff9b::192.0.2.7", "64:ff9b:1:2::192.0.2.7"] {
            assert_eq!(of(translated).subscriber(), of("192.0.2.7").subscriber());
            assert_eq!(of(translated).network().to_string(), "192.0.2.0");
        }
        assert_eq!(of("2001:db8:1:2::3").network().to_string(), "2001:db8:1::");
    }
}
