//! The world of a node: its identity, its ports, and the work in progress.

use std::sync::Arc;

use model::{CacheKey, NodeName, Region, Tiers};

use crate::cache::load::Load;
use crate::enforce::signed::Signatures;
use crate::fetch::fills::Fills;
use crate::origin::Standings;
use crate::pass::running::Changes;
use crate::pass::websocket::WebSockets;
use crate::ports::{
    Countries, Encoders, Functions, Host, Journal, Ledger, Members, Origins, Peers, SiteKeys, Store,
};
use crate::respond::flights::Flights;

/// A node's identity, its ports, and the work in progress.
pub struct World {
    /// This node's name, as in its certificate.
    pub name: NodeName,
    /// The region it is in.
    pub region: Region,
    /// The tiers it serves.
    pub tiers: Tiers,
    /// The port at which viewers reach this node with TLS, for redirects.
    pub https_port: u16,
    /// Clock and tasks.
    pub host: Arc<dyn Host>,
    /// The cache.
    pub store: Arc<dyn Store>,
    /// The connections to other nodes.
    pub peers: Arc<dyn Peers>,
    /// The connections to origin servers.
    pub origins: Arc<dyn Origins>,
    /// What this node thinks of each of them.
    pub standings: Standings,
    /// Finds the country of a viewer.
    pub countries: Arc<dyn Countries>,
    /// Verifies and encrypts with the public keys of sites.
    pub site_keys: Arc<dyn SiteKeys>,
    /// Signatures of viewers that were correct.
    pub signatures: Signatures,
    /// Makes encoders, if this node compresses.
    pub encoders: Option<Arc<dyn Encoders>>,
    /// Runs the functions of sites, if this node does.
    pub functions: Option<Arc<dyn Functions>>,
    /// The nodes of the mesh, and which of them are alive.
    pub members: Arc<dyn Members>,
    /// The replicated state.
    pub ledger: Arc<dyn Ledger>,
    /// Receives an account of every request.
    pub journal: Arc<dyn Journal>,
    /// Fetches in progress.
    pub fills: Fills,
    /// Requests in progress that change something at an origin.
    pub changes: Changes,
    /// The open WebSockets.
    pub websockets: WebSockets,
    /// Responses that are being sent to viewers.
    pub flights: Flights,
}

impl World {
    /// The read that loads the entry under `key` into memory; `None` if it is not on disk.
    pub(crate) fn load(&self, key: &CacheKey) -> Option<Load> {
        Some(self.fills.loads.begin(&*self.host, *key, self.store.load(key)?))
    }
}
