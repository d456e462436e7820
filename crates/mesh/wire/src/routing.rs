//! Queries about how viewers are led to edges: nodes that answer DNS ask edges what they have
//! measured, and others ask them whom they would name.

use std::net::IpAddr;
use std::time::Duration;

use model::limits::routing::NETWORKS_MAX;
use model::{Distance, DistributionName, Network, NodeName};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 16 * 1024,
    // Each network takes eleven, and each edge up to eighty.
    response_bytes: NETWORKS_MAX * 11 + 128 * 1024,
    timeout: Duration::from_secs(3),
};

/// How far viewers and other edges are.
#[derive(Serialize, Deserialize)]
pub struct GetDistances {
    /// The round up to which this is known already; 0 for all.
    pub since: u32,
    /// Networks to which the way is wanted, though they may have no viewers here.
    pub paths: Vec<Network>,
}
query!("route.distances", GetDistances => Distances, LIMITS.with_timeout(Duration::from_secs(20)));

/// The edges that DNS would name to a viewer, or why there are none.
#[derive(Serialize, Deserialize)]
pub struct GetRoute {
    /// The viewer's address.
    pub viewer: IpAddr,
    /// What it asks for.
    pub distribution: DistributionName,
}
query!("route.explain", GetRoute => Result<Route, String>, LIMITS);

/// What an edge has measured.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Distances {
    /// The present round.
    pub round: u32,
    /// Distances that are news.
    pub networks: Vec<(Network, Distance)>,
    /// The round trip times to other edges, in milliseconds.
    pub edges: Vec<(NodeName, f32)>,
    /// Whether it knows ways through other networks.
    pub has_paths: bool,
}

/// Where a viewer is sent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Route {
    /// The viewer's network.
    pub network: String,
    /// Who has decided.
    pub decided_by: String,
    /// The edges, the best first.
    pub edges: Vec<Stop>,
}

/// An edge that a viewer may be sent to.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Stop {
    /// Its name.
    pub name: String,
    /// Its region.
    pub region: String,
    /// Whether viewers are told this one now.
    pub is_told: bool,
    /// The round trip time in milliseconds, and whether it was measured.
    pub rtt_ms: (f32, bool),
    /// What it costs by path, latency, capacity and health, with their weights.
    pub costs: [f32; 4],
    /// The share of its capacity that is in use.
    pub load: f32,
    /// What is special about it.
    pub remark: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    #[test]
    fn the_distances_of_all_networks_fit() {
        let network = Network::of([192, 0, 2, 1].into());
        let networks = vec![(network, Distance::of_ms(20.0)); NETWORKS_MAX];
        let distances = Distances { networks, ..Distances::default() };
        let decoded = codec::decode::<Distances>(&codec::encode(&distances), LIMITS.response_bytes);
        assert_eq!(decoded.unwrap(), distances);
    }
}
