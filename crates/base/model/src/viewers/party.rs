//! Party: the viewer address on whose behalf something is fetched. Every node on the way counts by
//! it how much one viewer takes of an origin or of the node.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::name::DistributionName;
use crate::viewer::Viewer;

/// A hash of a viewer's address, or of its network for IPv6, where one viewer has a whole network.
/// 24 bits are enough to tell viewers apart, and do not reveal who they are.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Party(u32);

impl Party {
    /// No viewer: a fetch for the cache itself, which counts against no limit per viewer.
    pub const NOBODY: Party = Party(0);

    /// The party of a viewer at `address`.
    pub fn of(address: IpAddr) -> Party {
        let network = match Viewer::at(address).subscriber().address() {
            IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
            IpAddr::V6(address) => address.to_bits(),
        };
        // The last step of SplitMix64: every bit of the address influences every bit of the result.
        let mut word = (network >> 64) as u64 ^ network as u64;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        Party(((word ^ (word >> 31)) >> 40) as u32)
    }

    /// The same viewer as a party of one site, for limits that each site has for itself.
    #[must_use]
    pub fn at_site(self, site: &DistributionName) -> Party {
        // FNV-1a: a collision only makes two viewers share a limit.
        let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Party(site.as_str().bytes().fold(self.0, step))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(address: &str) -> Party {
        Party::of(address.parse().unwrap())
    }

    #[test]
    fn each_ipv4_address_and_each_ipv6_network_is_a_party() {
        assert_ne!(of("192.0.2.1"), of("192.0.2.2"));
        assert_eq!(of("192.0.2.1"), of("::ffff:192.0.2.1"));
        assert_eq!(of("2001:db8:1:2::1"), of("2001:db8:1:2:ffff::9"));
        assert_ne!(of("2001:db8:1:2::1"), of("2001:db8:1:3::1"));
    }

    #[test]
    fn neighbouring_addresses_rarely_share_a_party() {
        let all = (0..10_000u32).map(|at| Party::of(IpAddr::V4((0x0a00_0000 + at).into())));
        let mut all: Vec<Party> = all.collect();
        all.sort_unstable();
        all.dedup();
        assert!(all.len() > 9_980, "{} of 10000", all.len());
    }
}
