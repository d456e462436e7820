//! Viewers: the address of one, and what counts as one viewer for limits.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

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
    /// Viewers behind one NAT count as one.
    pub fn subscriber(self) -> Subscriber {
        Subscriber(match self.0 {
            IpAddr::V4(_) => self.0,
            IpAddr::V6(address) => {
                let rest = u128::MAX >> SUBSCRIBER_BITS;
                Ipv6Addr::from_bits(address.to_bits() & !rest).into()
            }
        })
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
}
