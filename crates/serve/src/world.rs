//! The world of a node: its identity, its ports, and the work in progress.

pub mod load;
mod marks;
pub(crate) mod leftovers;
mod peer_limit;
pub mod fills;
pub mod changes;
pub mod cookies;
pub mod websockets;
pub mod flights;
pub mod signatures;
pub mod standing;
pub mod limiter;
pub mod key_sets;
pub mod rollouts;
pub mod rehearsals;

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use futures_util::future::BoxFuture;
use model::{CacheKey, NodeName, Origin, Region, Tiers};
use ports::{
    Authenticator, Body, Countries, Encoders, Functions, Host, Interim, Journal, Ledger, Members,
    Origins, Peers, SiteKeys, Store,
};
use wire::exchange::{Answer, Question};

use crate::manifest::Manifest;
use crate::world::changes::Changes;
use crate::world::fills::Fills;
use crate::world::flights::Flights;
use crate::world::key_sets::KeySets;
use crate::world::limiter::Limiter;
use crate::world::load::Load;
use crate::world::rehearsals::Rehearsals;
use crate::world::rollouts::RolloutCounts;
use crate::world::signatures::Signatures;
use crate::world::standing::Standings;
use crate::world::standing::limit::Limit;
use crate::world::websockets::WebSockets;

/// Answers a node's question to itself.
type AskSelf = fn(Arc<World>, Question, Option<Interim>) -> BoxFuture<'static, (Answer, Body)>;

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
    /// Answers what this node asks itself in another tier: [`crate::peer::answer_self`].
    pub ask_self: AskSelf,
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
    /// Checks passwords and tokens for rules, if this node does.
    pub authenticator: Option<Arc<dyn Authenticator>>,
    /// The keys of issuers of tokens.
    pub key_sets: KeySets,
    /// Counts requests for rate limits and budgets.
    pub limiter: Limiter,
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
    /// What this edge has counted for running rollouts.
    pub rollouts: RolloutCounts,
    /// The rehearsals on this edge.
    pub rehearsals: Rehearsals,
}

impl World {
    /// Seconds since 1970.
    pub fn date(&self) -> u64 {
        self.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
    }

    /// The read that loads the entry under `key` into memory; `None` if it is not on disk.
    pub fn load(&self, key: &CacheKey) -> Option<Load> {
        Some(self.fills.loads.begin(&*self.host, *key, self.store.load(key)?))
    }

    /// The read that loads slice `number` into memory; `None` if it is not on disk.
    pub(crate) fn load_slice(&self, manifest: &Manifest, number: u64) -> Option<Load> {
        let key = manifest.slice_key(number);
        let Some(outline) = &manifest.outline else { return self.load(&key) };
        Some(self.fills.loads.begin(&*self.host, key, (outline.load)(number, key)))
    }

    /// The limit on requests to `origin`, if it has one.
    pub fn limit(&self, origin: &Origin) -> Option<Arc<Limit>> {
        origin.requests_max?;
        let (mesh, state) = (self.members.mesh(), self.ledger.state());
        self.standings.limits.of(origin, &self.name, &mesh, &state, self.host.now())
    }
}
