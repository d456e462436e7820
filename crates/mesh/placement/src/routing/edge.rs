//! An edge, as a node that routes viewers knows it, and the terms by which edges are compared.

use std::net::IpAddr;

use model::{Network, NodeName, PriceClass, Region};

use crate::routing::busy::share_handed_over;
use crate::routing::place::Place;

/// The number of an edge on the node that routes viewers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EdgeId(pub u16);

/// An edge.
#[derive(Clone, Debug, PartialEq)]
pub struct Edge {
    /// Its number.
    pub id: EdgeId,
    /// Its name.
    pub name: NodeName,
    /// Its region.
    pub region: Region,
    /// Where it is.
    pub place: Option<Place>,
    /// The first price class that includes it.
    pub price_class: PriceClass,
    /// Where viewers reach it.
    pub addresses: Vec<IpAddr>,
    /// Whether it can serve.
    pub condition: Condition,
    /// The share of its uplink or its connections that is in use, whichever is higher.
    pub load: f32,
    /// The share of its responses that were errors.
    pub failing: f32,
}

/// Whether an edge can serve, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// It can.
    Serving,
    /// It can, but asks the origin each time.
    Fenced,
    /// It can, and should not get new viewers.
    Draining,
    /// It does not answer.
    Dead,
}

impl Edge {
    /// Whether new viewers may be sent to it.
    pub fn takes_viewers(&self) -> bool {
        self.condition <= Condition::Fenced
    }

    /// Its addresses of one protocol.
    pub fn addresses_in(&self, family: Family) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().copied().filter(move |address| family.has(*address))
    }

    /// Whether it has to do without the viewers of `network`, since it is busy. The busier it is,
    /// the more networks these are, so that its load changes slowly.
    pub(crate) fn hands_over(&self, network: Network) -> bool {
        let share = share_handed_over(self.load);
        share > 0.0 && drawn(self.name.as_str(), network) < share
    }
}

/// A number from 0 to 1 that is the same on all nodes.
fn drawn(name: &str, network: Network) -> f32 {
    let hash = xxhash_rust::xxh3::xxh3_64_with_seed(name.as_bytes(), network.number());
    (hash >> 40) as f32 / (1 << 24) as f32
}

/// The version of the Internet protocol that a viewer asks about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

impl Family {
    fn has(self, address: IpAddr) -> bool {
        address.is_ipv4() == (self == Family::V4)
    }
}

/// What makes an edge a bad choice for a viewer, each from 0 to 1; or how much each of it counts.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Terms {
    /// Autonomous systems on the way to it.
    pub as_path: f32,
    /// The round trip time.
    pub latency: f32,
    /// How busy it is.
    pub capacity: f32,
    /// How often it fails.
    pub health: f32,
}

impl Terms {
    /// How much each counts, unless an operator wants it otherwise.
    pub const WEIGHTS: Terms = Terms { as_path: 0.3, latency: 0.4, capacity: 0.2, health: 0.1 };

    /// Each of them multiplied with its weight.
    pub fn weighted(self, weights: Terms) -> Terms {
        Terms {
            as_path: self.as_path * weights.as_path,
            latency: self.latency * weights.latency,
            capacity: self.capacity * weights.capacity,
            health: self.health * weights.health,
        }
    }

    /// All of them together.
    pub fn sum(self) -> f32 {
        self.as_path + self.latency + self.capacity + self.health
    }
}
