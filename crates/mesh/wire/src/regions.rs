//! How a new machine finds its region, how a member changes it, and RTTs in gossip.

use std::net::SocketAddr;
use std::time::Duration;

use model::limits::{CERTIFY_BYTES_MAX, ENROLMENT_BYTES_MAX};
use model::{CacheKey, NodeName, Region};
use serde::{Deserialize, Serialize};

use crate::enrol::Short;
use crate::query::{Limits, query};

/// RTTs that a node publishes: as many as fit into one value of gossip.
pub const RTTS_MAX: usize = 256 / RTT_CHARS;
/// Eight hex digits for the peer, and three for milliseconds.
const RTT_CHARS: usize = 11;
const LIMITS: Limits = Limits {
    request_bytes: ENROLMENT_BYTES_MAX,
    response_bytes: CERTIFY_BYTES_MAX,
    timeout: Duration::from_secs(5),
};

/// Asks the leader for the region of a new machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locate {
    /// The machine's name.
    pub name: NodeName,
    /// The regions that it has measured, if it is near none of them.
    pub far_from: Option<RegionsDigest>,
}
query!("regions.locate", Locate => Location, LIMITS);

/// Identifies a set of regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionsDigest(u64);

impl RegionsDigest {
    /// The digest of `regions`, in their order.
    pub fn of<'a>(regions: impl IntoIterator<Item = &'a Region>) -> RegionsDigest {
        let names: Vec<_> = regions.into_iter().map(|it| it.as_str().as_bytes()).collect();
        RegionsDigest(CacheKey::of(&names).ring_point())
    }
}

/// The response to [`Locate`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Location {
    /// The roster has the machine's name in this region.
    Listed(Region),
    /// It should measure its RTT to these nodes.
    Measure(Vec<(Region, SocketAddr)>, RegionsDigest),
    /// It begins this region.
    New(Region),
    /// Another machine, which may be near, is about to begin a region. It should ask again.
    Wait,
}

/// Has a member replace its certificate by that of the invitation with this secret. The response
/// says why it did not.
#[derive(Serialize, Deserialize)]
pub struct Relocate(pub Short);
query!("regions.relocate", Relocate => Result<(), String>, LIMITS.with_timeout(Duration::from_secs(25)));

/// The RTT from a node to one of its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerRtt {
    /// The [hash](PeerRtt::hash) of the peer's name.
    pub peer: u32,
    /// Gossip carries whole milliseconds, up to four seconds.
    pub rtt: Duration,
}

impl PeerRtt {
    /// What stands for `name` in gossip.
    pub fn hash(name: &NodeName) -> u32 {
        CacheKey::of(&[name.as_str().as_bytes()]).ring_point() as u32
    }

    pub(crate) fn write_all(all: &[PeerRtt]) -> String {
        let write = |it: &PeerRtt| format!("{:08x}{:03x}", it.peer, it.rtt.as_millis().min(0xfff));
        all.iter().take(RTTS_MAX).map(write).collect()
    }

    pub(crate) fn read_all(value: &str) -> Vec<PeerRtt> {
        let read = |at: usize| {
            let (peer, ms) =
                value.get(at * RTT_CHARS..(at + 1) * RTT_CHARS)?.split_at_checked(8)?;
            let rtt = Duration::from_millis(u64::from_str_radix(ms, 16).ok()?);
            Some(PeerRtt { peer: u32::from_str_radix(peer, 16).ok()?, rtt })
        };
        (0..RTTS_MAX).map_while(read).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rtts_are_cut_to_one_value_of_gossip() {
        let of = |ms| PeerRtt { peer: 7, rtt: Duration::from_millis(ms) };
        let value = PeerRtt::write_all(&[of(9_000); RTTS_MAX + 1]);
        assert!(value.len() <= 256);
        assert_eq!(PeerRtt::read_all(&value), [of(4_095); RTTS_MAX]);
        assert_eq!(PeerRtt::read_all("0000000705a0000000é00"), [of(90)]);
    }
}
