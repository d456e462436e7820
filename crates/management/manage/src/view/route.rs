//! Where viewers are sent.

use std::net::IpAddr;

use model::DistributionName;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Whose way is wanted.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RouteQuery {
    /// The viewer's address.
    #[param(value_type = String, example = "203.0.113.7")]
    pub viewer: IpAddr,
    /// The site.
    #[param(value_type = String)]
    pub distribution: DistributionName,
}

/// Where a viewer is sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Route {
    /// The viewer's network, whose viewers are all sent to the same edge.
    pub network: String,
    /// The node that has decided: one that answers DNS queries, if there is any.
    pub decided_by: String,
    /// The edges, the best first. Later ones are the backups.
    pub edges: Vec<RankedEdge>,
}

/// An edge, and what it costs to use it. The lowest total wins.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RankedEdge {
    /// Its name.
    pub name: String,
    /// Its region.
    pub region: String,
    /// Whether DNS answers name it now.
    pub chosen: bool,
    /// All costs together.
    pub total: f32,
    /// What the autonomous systems on the way cost, with the weight.
    pub as_path: f32,
    /// What the round trip time costs.
    pub latency: f32,
    /// What it costs that the edge is busy.
    pub capacity: f32,
    /// What it costs that the edge fails at times.
    pub health: f32,
    /// The round trip time in milliseconds.
    pub rtt_ms: f32,
    /// Whether the edge has measured it; otherwise it is an estimate.
    pub measured: bool,
    /// The share of its capacity that is in use.
    pub load: f32,
    /// What is special about it; empty if nothing is.
    pub remark: String,
}

impl From<wire::routing::Route> for Route {
    fn from(route: wire::routing::Route) -> Route {
        let edge = |stop: wire::routing::Stop| {
            let [as_path, latency, capacity, health] = stop.costs;
            RankedEdge {
                name: stop.name,
                region: stop.region,
                chosen: stop.is_told,
                total: stop.costs.iter().sum(),
                as_path,
                latency,
                capacity,
                health,
                rtt_ms: stop.rtt_ms.0,
                measured: stop.rtt_ms.1,
                load: stop.load,
                remark: stop.remark,
            }
        };
        let edges = route.edges.into_iter().map(edge).collect();
        Route { network: route.network, decided_by: route.decided_by, edges }
    }
}
