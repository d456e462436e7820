//! Metrics about tunnels.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use wire::tunnel::Connected;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TunnelLabels {
    tunnel: String,
}

#[derive(Debug, Default)]
pub(super) struct Tunnels {
    connectors: Family<TunnelLabels, Gauge>,
    connections: Family<TunnelLabels, Gauge>,
}

impl Tunnels {
    pub(super) fn register(registry: &mut Registry) -> Tunnels {
        let tunnels = Tunnels::default();
        let help = "Connectors that are connected to this node, by tunnel";
        registry.register("tunnel_connectors", help, tunnels.connectors.clone());
        let help = "Open connections to origins through them";
        registry.register("tunnel_connections", help, tunnels.connections.clone());
        tunnels
    }

    pub(super) fn set(&self, names: &[&str], connectors: &[Connected]) {
        self.connectors.clear();
        self.connections.clear();
        for name in names {
            let labels = TunnelLabels { tunnel: (*name).to_owned() };
            let own = connectors.iter().filter(|it| it.tunnel.as_str() == *name);
            self.connectors.get_or_create(&labels).set(own.clone().count() as i64);
            self.connections
                .get_or_create(&labels)
                .set(own.map(|it| i64::from(it.connections)).sum());
        }
    }
}
