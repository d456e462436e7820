//! The world of a node: its identity, its ports, and the work in progress.

pub(crate) mod load;
pub(crate) mod marks;
pub(crate) mod leftovers;
mod peer_limit;
pub(crate) mod fills;
pub(crate) mod comparison;
pub(crate) mod flights;
pub(crate) mod permit;
pub(crate) mod refetches;
pub(crate) mod searches;
pub(crate) mod health;
pub(crate) mod limiter;
mod counts;
mod nearest;
pub(crate) mod versioned;
pub(crate) mod images;

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use model::{CacheKey, DistributionName, NodeName, Origin, Region, Tiers};
use ports::{
    Body, Encoders, Host, ImageProcessor, Interim, Journal, Ledger, Members, Peers, Store,
};
use wire::exchange::{Answer, Question};

use crate::manifest::Manifest;
use crate::outliers::Outliers;
use crate::shields::Chosen;
use crate::world::fills::Fills;
use crate::world::flights::Flights;
use crate::world::health::HealthTable;
use crate::world::health::limit::Limit;
use crate::world::limiter::Limiter;
use crate::world::load::Load;
use crate::world::permit::{OriginClient, OriginPermit};

/// Answers a node's question to itself.
type AskSelf = fn(Arc<World>, Question, Option<Interim>) -> BoxFuture<'static, (Answer, Body)>;

pub struct World {
    /// This node's name, as in its certificate.
    pub name: NodeName,
    /// The region in which it started. It may have moved since: see `View::region_of`.
    pub region: Region,
    pub tiers: Tiers,
    /// The port at which viewers reach this node with TLS, for redirects.
    pub https_port: u16,
    /// Clock and tasks.
    pub host: Arc<dyn Host>,
    pub store: Arc<dyn Store>,
    /// The connections to other nodes.
    pub peers: Arc<dyn Peers>,
    /// Which of them are slow. The connections measure that.
    pub outliers: Arc<Outliers>,
    /// Answers what this node asks itself in another tier: [`crate::peer::answer_self`].
    pub ask_self: AskSelf,
    /// The connections to origin servers.
    pub origins: OriginClient,
    /// The health of each of them.
    pub health: HealthTable,
    /// Counts requests for rate limits and budgets.
    pub limiter: Limiter,
    /// Makes encoders, if this node compresses.
    pub encoders: Option<Arc<dyn Encoders>>,
    /// Resizes images, if this node does.
    pub image_processor: Option<Arc<dyn ImageProcessor>>,
    /// The nodes of the mesh, and which of them are alive.
    pub members: Arc<dyn Members>,
    /// The replicated state.
    pub ledger: Arc<dyn Ledger>,
    /// Receives an account of every request.
    pub journal: Arc<dyn Journal>,
    /// The fills in progress, and what they share.
    pub fills: Fills,
    /// Responses that are being sent to viewers.
    pub flights: Flights,
}

impl World {
    /// The time against which an origin's `Date` gives an age. A slow clock is not corrected for
    /// that: the origin may run on the same machine.
    pub(crate) fn wall_for_ages(&self) -> SystemTime {
        self.host.wall().min(self.host.corrected_wall())
    }

    /// Seconds since 1970.
    pub fn date(&self) -> u64 {
        self.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
    }

    /// The read that loads the entry under `key` into memory; `None` if it is not on disk.
    pub(crate) fn load(&self, key: &CacheKey) -> Option<Load> {
        Some(self.fills.loads.begin(&*self.host, *key, self.store.load(key)?))
    }

    /// The read that loads slice `number` into memory; `None` if it is not on disk.
    pub(crate) fn load_slice(&self, manifest: &Manifest, number: u64) -> Option<Load> {
        let key = manifest.slice_key(number);
        let Some(outline) = &manifest.outline else { return self.load(&key) };
        Some(self.fills.loads.begin(&*self.host, key, (outline.load)(number, key)))
    }

    /// Whether `peer` is not asked for `key`, since it is slow.
    pub(crate) fn avoids(&self, peer: &NodeName, key: &CacheKey) -> bool {
        self.outliers.avoids(peer, key, || self.host.now())
    }

    /// The shields before `origin`.
    pub(crate) fn shields(&self, origin: &Origin) -> Chosen {
        Chosen::before(origin, &self.ledger.state(), &self.members.mesh().view)
    }

    /// The same, or the standby region while none of them is fit to fetch `key`.
    pub(crate) fn present_shields(&self, origin: &Origin, key: &CacheKey) -> Chosen {
        let is_slow =
            |peer: &NodeName| self.outliers.avoids_with_standby(peer, key, || self.host.now());
        self.shields(origin).or_standby(
            origin,
            &self.ledger.state(),
            &self.members.mesh(),
            &is_slow,
        )
    }

    /// Whether no member is known to speak a protocol before `N`.
    pub fn all_speak<const N: u16>(&self) -> bool {
        self.members.oldest_member_protocol().is_none_or(model::protocol::has::<N>)
    }

    /// The id of a request, which gets one if it has none yet.
    pub fn request_id<'a>(
        &self,
        account: &'a mut ports::Account,
    ) -> Option<&'a Arc<http::HeaderValue>> {
        if account.request_id.is_none() {
            account.request_id = self.journal.new_request_id().map(Arc::new);
        }
        account.request_id.as_ref()
    }

    /// The limit on requests of `site` to `origin`, if it has one and may send any.
    pub(crate) fn limit(&self, site: &DistributionName, origin: &Origin) -> Option<Arc<Limit>> {
        origin.requests_max?;
        let (mesh, state) = (self.members.mesh(), self.ledger.state());
        self.health.limits.of(
            OriginPermit::check(&*self.ledger, site, origin).ok()?,
            self.shields(origin),
            &self.name,
            &mesh,
            &state,
            self.host.now(),
        )
    }
}
