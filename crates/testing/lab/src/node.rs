//! One node in memory. The simulator gives it other ports than a [`crate::Lab`] does.

use std::sync::Arc;

use edge::Edge;
use model::Member;
use serve::{Fills, HealthTable, World};

use crate::credentials::GoodCredentials;
use crate::functions::RequiredHeader;
use crate::images::TextImages;
use crate::stand_ins::{Atlas, Stamps};

/// Enough for any test, and few enough to reach.
const WEBSOCKETS_MAX: usize = 1_000;

/// What differs between the kinds of nodes in memory.
pub struct NodeParts {
    /// Clock and tasks.
    pub host: Arc<dyn ports::Host>,
    /// The cache.
    pub store: Arc<dyn ports::Store>,
    /// The other nodes.
    pub peers: Arc<dyn ports::Peers>,
    /// The origins.
    pub origins: Arc<dyn ports::Origins>,
    /// Which nodes are alive.
    pub members: Arc<dyn ports::Members>,
    /// The replicated state.
    pub ledger: Arc<dyn ports::Ledger>,
    /// Gets the accounts.
    pub journal: Arc<dyn ports::Journal>,
    /// Compression, if there is any.
    pub encoders: Option<Arc<dyn ports::Encoders>>,
    /// What it knows of origins at its start.
    pub health: HealthTable,
    /// How many bytes of arriving bodies it can collect.
    pub retained_bytes_max: u64,
}

/// The node `member`. Its signatures are [`Stamps`], and the only right password is `good`.
pub fn node(member: &Member, parts: NodeParts) -> Arc<Edge> {
    let world = World {
        name: member.name.clone(),
        region: member.region.clone(),
        tiers: member.tiers,
        https_port: 443,
        host: parts.host,
        store: parts.store,
        peers: parts.peers,
        ask_self: serve::peer::answer_self,
        origins: serve::OriginClient::new(parts.origins),
        health: parts.health,
        members: parts.members,
        ledger: parts.ledger,
        journal: parts.journal,
        encoders: parts.encoders,
        image_processor: Some(Arc::new(TextImages)),
        fills: Fills::new(parts.retained_bytes_max),
        flights: Default::default(),
        limiter: Default::default(),
        outliers: Default::default(),
    };
    let ports = edge::Ports {
        countries: Arc::new(Atlas),
        certificates: Some(Arc::new(SecureHosts)),
        site_keys: Arc::new(Stamps),
        authenticator: Some(Arc::new(GoodCredentials)),
        functions: Some(Arc::new(RequiredHeader)),
    };
    Edge::new(Arc::new(world), ports, WEBSOCKETS_MAX)
}

/// Certificates for the hosts that begin with `secure.`.
struct SecureHosts;

impl ports::ViewerCertificates for SecureHosts {
    fn cover(&self, host: &str) -> bool {
        host.starts_with("secure.")
    }
}
