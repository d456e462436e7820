//! The shields that stand before an origin: all of them, those of one region, or none.
//!
//! All nodes reach the same result from the distribution, the roster and the log.

use control::State;
use model::limits::TIER_ATTEMPTS_MAX;
use model::origin::ShieldChoice;
use model::{CacheKey, NodeName, Origin, Region, Tier};
use placement::{Seat, Shields, View};

use crate::ports::Mesh;
use crate::world::World;

/// The shields before one origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Chosen {
    /// All shields of the mesh.
    All,
    /// Those of this region, or of the next one that has any.
    Of(Region),
    /// None.
    Nobody,
}

/// The shields before `origin` in a word: `all`, `off`, or the region.
pub fn shields_before(world: &World, origin: &Origin) -> String {
    let mesh = world.members.mesh();
    match Chosen::before(origin, &world.ledger.state(), &mesh.view) {
        Chosen::All => "all".to_owned(),
        Chosen::Of(region) => region.to_string(),
        Chosen::Nobody => "off".to_owned(),
    }
}

impl Chosen {
    /// The shields before `origin`.
    pub(crate) fn before(origin: &Origin, state: &State, view: &View) -> Chosen {
        match &origin.shield {
            None => Chosen::All,
            Some(ShieldChoice::Off) => Chosen::Nobody,
            Some(ShieldChoice::In(region)) => Chosen::Of(region.clone()),
            Some(ShieldChoice::Auto) => {
                let server = origin.server();
                let region = state.nearest(&server).or_else(|| any_region(&server, view));
                region.cloned().map_or(Chosen::All, Chosen::Of)
            }
        }
    }

    /// The same for a walk.
    pub(crate) fn as_shields(&self) -> Shields<'_> {
        match self {
            Chosen::All => Shields::All,
            Chosen::Of(region) => Shields::Of(region),
            Chosen::Nobody => Shields::Nobody,
        }
    }
}

/// The other shields before `origin` that own `key` and seem alive, in their order; none if this
/// node is such a shield itself.
pub(crate) fn relays(world: &World, origin: &Origin, key: &CacheKey) -> Vec<NodeName> {
    let mesh = world.members.mesh();
    let chosen = Chosen::before(origin, &world.ledger.state(), &mesh.view);
    let is_here = match &chosen {
        Chosen::Of(region) => {
            mesh.view.shields_near(region).is_none_or(|near| *near == world.region)
        }
        Chosen::All | Chosen::Nobody => true,
    };
    if chosen == Chosen::Nobody || is_here && world.tiers.contains(Tier::Shield) {
        return Vec::new();
    }
    let owners = living(world, &mesh, chosen.as_shields(), key).take(TIER_ATTEMPTS_MAX);
    owners.map(|seat| mesh.view.member(seat).name.clone()).collect()
}

/// The living owners of `key` among `shields`, in their order. This node counts as alive.
pub(super) fn living<'a>(
    world: &World,
    mesh: &'a Mesh,
    shields: Shields<'_>,
    key: &CacheKey,
) -> impl Iterator<Item = Seat> + use<'a> {
    let me = mesh.view.seat_of(&world.name);
    let alive = move |seat| Some(seat) == me || mesh.is_alive(seat);
    mesh.view.shield_owners(shields, key, alive).iter().copied().filter(move |seat| alive(*seat))
}

/// The region that `server` uses until it is known which one reaches it fastest.
fn any_region<'a>(server: &str, view: &'a View) -> Option<&'a Region> {
    let point = |region: &&Region| {
        CacheKey::of(&[server.as_bytes(), region.as_str().as_bytes()]).ring_point()
    };
    view.shield_regions().max_by_key(point)
}
