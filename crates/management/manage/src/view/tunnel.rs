//! Tunnels, and their connectors.

use std::collections::BTreeSet;

use model::{DefinitionName, Distribution, DistributionName, Origin};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Receipt;

/// A tunnel to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TunnelRequest {
    /// Its name in `tunnel://NAME`, and that of its token.
    pub name: DefinitionName,
    /// The sites that may use it.
    #[schema(value_type = Vec<String>)]
    pub distributions: BTreeSet<DistributionName>,
}

/// A new tunnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreatedTunnel {
    /// What `shoal tunnel run` takes. No node shows it again.
    pub token: String,
    /// The UDP addresses in it.
    pub addresses: Vec<String>,
    /// What may be a mistake.
    pub warnings: Vec<String>,
    /// The command's receipt.
    pub receipt: Receipt,
}

/// The tunnels of the caller's sites.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Tunnels {
    /// Sorted by name.
    pub tunnels: Vec<TunnelStatus>,
    /// Nodes that did not answer: their connectors are missing.
    pub silent: Vec<String>,
}

impl Tunnels {
    /// A warning for each tunnel that `site` names, unless `exists` says that it may use it.
    pub fn missing(site: &Distribution, exists: impl Fn(&str) -> bool) -> Vec<String> {
        let name = &site.name;
        let missing = Tunnels::named_by(site).filter(|it| !exists(it));
        let warning = |it| {
            format!("{name}: it has no tunnel {it}: run `shoal tunnel create {it} --site {name}`")
        };
        missing.map(warning).collect()
    }

    /// The tunnels of a site's origins, and of the servers that its rules ask.
    pub fn named_by(site: &Distribution) -> impl Iterator<Item = &str> {
        site.servers().filter_map(Origin::tunnel)
    }

    /// Whether `site` may use the tunnel of this `name`.
    pub fn serves(&self, site: &DistributionName, name: &str) -> bool {
        let mut named = self.tunnels.iter().filter(|tunnel| tunnel.name == name);
        named.any(|tunnel| tunnel.distributions.as_ref().is_none_or(|it| it.contains(site)))
    }
}

/// One tunnel.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TunnelStatus {
    /// Its name.
    pub name: String,
    /// The sites that may use it; null for all.
    #[schema(value_type = Option<Vec<String>>)]
    pub distributions: Option<BTreeSet<DistributionName>>,
    /// The connectors that are running. Without any, its origin cannot be reached.
    pub connectors: Vec<ConnectorStatus>,
}

/// One process of `shoal tunnel run`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ConnectorStatus {
    /// The id that it printed when it started.
    pub id: String,
    /// Whether it works.
    #[serde(default)]
    pub state: ConnectorState,
    /// The IP address that its packets come from.
    pub address: String,
    /// The nodes that it is connected to.
    pub nodes: Vec<String>,
    /// The round-trip time to the nearest of them, in milliseconds.
    pub rtt_ms: f64,
    /// Its open connections to the origin.
    pub connections: u64,
    /// When the oldest of its connections to nodes began, in seconds since 1970.
    pub since: u64,
}

/// `up`; `draining` while it stops; `origin-down` if it cannot connect to its origin; `silent` if no
/// node gets its packets.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectorState {
    /// No node gets its packets.
    Silent,
    /// It works.
    #[default]
    Up,
    /// It cannot connect to its origin.
    OriginDown,
    /// It is stopping.
    Draining,
}

impl From<wire::tunnel::ConnectorState> for ConnectorState {
    fn from(state: wire::tunnel::ConnectorState) -> ConnectorState {
        match state {
            wire::tunnel::ConnectorState::Up => ConnectorState::Up,
            wire::tunnel::ConnectorState::Draining => ConnectorState::Draining,
            wire::tunnel::ConnectorState::OriginDown => ConnectorState::OriginDown,
            wire::tunnel::ConnectorState::Silent => ConnectorState::Silent,
        }
    }
}
