//! The sources of a fill. It asks one after another, until one has answered.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{CacheKey, NodeName, Tier, Tiers};
use ports::{Body, DerivedKind};
use wire::exchange::Failure;

use crate::buffer::download::DownloadPart;
use crate::cache_request::CacheRequest;
use crate::lineage::Lineage;
use crate::origin::server::ServerRules;
use crate::route::{Route, Upstream};
use crate::transfer::search::Search;
use crate::upstream::UpstreamResponse;
use crate::world::World;

/// All sources, in their order. Each fill has some of them.
pub(crate) enum FillSource {
    /// A response that is arriving with many slices.
    Download(DownloadPart),
    /// The cache of an object's owner, for the owner of one of its runs.
    OwnerCache(NodeName),
    /// The caches of the nodes that had the key before the mesh changed.
    PreviousOwners(Search),
    /// The owner in a higher tier.
    Parent(NodeName, Tier),
    /// This node as a shield, since all before it have failed. Other nodes now ask it too, and all
    /// of them share one request.
    OwnShield,
    /// The cached original of an image, in the size that is wanted.
    Resize(Resize),
    /// The computation of a derived object.
    Recipe(BoxFuture<'static, Option<Computed>>),
    /// The origin, or the server to which that has redirected the viewer.
    Server(&'static ServerRules),
}

/// Gets the original and resizes it. That takes a request of its own, so `obtain` supplies it.
pub(crate) type Resize =
    fn(Arc<World>, CacheRequest) -> BoxFuture<'static, Result<Box<UpstreamResponse>, Failure>>;

/// The result of a recipe.
pub(crate) struct Computed {
    /// Where it is stored. That may only be known from its inputs.
    pub(crate) key: CacheKey,
    pub(crate) kind: DerivedKind,
    pub(crate) lineage: Lineage,
    pub(crate) body: Body,
}

/// The sources that a fill has not asked yet.
#[derive(Default)]
pub(crate) struct Sources {
    pub(super) route: Option<Route>,
    /// Ends the route in place of the origin.
    pub(super) resize: Option<Resize>,
    /// A download or a recipe, which needs no route.
    local: Option<FillSource>,
    /// Whether the previous owners have had their turn, which [`super::previous`] decides.
    pub(super) has_searched: bool,
    has_restarted: bool,
}

impl Sources {
    pub(crate) fn on(route: Route, resize: Option<Resize>) -> Sources {
        Sources { route: Some(route), resize, ..Sources::default() }
    }

    pub(crate) fn local(source: FillSource) -> Sources {
        Sources { local: Some(source), ..Sources::default() }
    }

    /// The next source for `request` on a node with these `tiers`, apart from the previous owners.
    pub(super) fn next(&mut self, tiers: Tiers, request: &CacheRequest) -> Option<FillSource> {
        let Some(route) = &mut self.route else { return self.local.take() };
        if let Some(owner) = route.object_owner.take() {
            return Some(FillSource::OwnerCache(owner));
        }
        Some(match route.next()? {
            Upstream::Parent(name, tier) => FillSource::Parent(name, tier),
            Upstream::Origin if route.lost_shield && tiers.contains(Tier::Shield) => {
                FillSource::OwnShield
            }
            Upstream::Origin => match self.resize.filter(|_| request.server().is_of_site) {
                Some(resize) => FillSource::Resize(resize),
                None => FillSource::Server(request.server()),
            },
        })
    }

    /// Begins again with `route`, unless it has done so before.
    pub(super) fn restart(&mut self, route: Route) -> bool {
        self.route = Some(route);
        !std::mem::replace(&mut self.has_restarted, true)
    }
}

impl fmt::Display for FillSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FillSource::Download(_) => f.write_str("download"),
            FillSource::OwnerCache(name) => write!(f, "cache of {name}"),
            FillSource::PreviousOwners(_) => f.write_str("previous owners"),
            FillSource::Parent(name, tier) => write!(f, "{tier} {name}"),
            FillSource::OwnShield => f.write_str("this node as a shield"),
            FillSource::Resize(_) => f.write_str("resize"),
            FillSource::Recipe(_) => f.write_str("recipe"),
            FillSource::Server(rules) => f.write_str(rules.name),
        }
    }
}
