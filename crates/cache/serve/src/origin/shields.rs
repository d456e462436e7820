//! Finds the living shields before an origin.

use control::State;
use model::limits::TIER_ATTEMPTS_MAX;
use model::{CacheKey, NodeName, Origin, Region, Tier};
use placement::{Seat, Shields};
use ports::{Members, Mesh};

use crate::shields::Chosen;
use crate::world::World;

/// The shields before `origin` in a word: `all`, `off`, or the region.
pub fn shields_before(world: &World, origin: &Origin) -> String {
    match world.shields(origin) {
        Chosen::All => "all".to_owned(),
        Chosen::Of(region) => region.to_string(),
        Chosen::Nobody => "off".to_owned(),
    }
}

/// The region of the shields before `origin`, if they are those of one.
pub fn shield_region(origin: &Origin, state: &State, members: &dyn Members) -> Option<Region> {
    match Chosen::before(origin, state, &members.mesh().view) {
        Chosen::Of(region) => Some(region),
        Chosen::All | Chosen::Nobody => None,
    }
}

/// The other shields before `origin` that own `key` and seem alive, in their order; none if this
/// node is such a shield itself.
pub(crate) fn relays(world: &World, origin: &Origin, key: &CacheKey) -> Vec<NodeName> {
    let mesh = world.members.mesh();
    let chosen = world.present_shields(origin, key);
    let is_here = match &chosen {
        Chosen::Of(region) => {
            let own = mesh.view.region_of(&world.name).unwrap_or(&world.region);
            mesh.view.shields_near(region).is_none_or(|near| near == own)
        }
        Chosen::All | Chosen::Nobody => true,
    };
    if chosen == Chosen::Nobody || is_here && world.tiers.contains(Tier::Shield) {
        return Vec::new();
    }
    let owners = living(world, &mesh, chosen.as_shields(), key);
    let mut owners = Vec::from_iter(owners.map(|seat| mesh.view.member(seat).name.clone()));
    owners.sort_by_cached_key(|name| world.avoids(name, key));
    owners.truncate(TIER_ATTEMPTS_MAX);
    owners
}

/// The living owners of `key` among the shields before `origin`, or among all if it has none.
pub(crate) fn owners(world: &World, origin: &Origin, key: &CacheKey) -> Vec<NodeName> {
    let mesh = world.members.mesh();
    let chosen = world.shields(origin);
    let shields = match chosen.as_shields() {
        Shields::Nobody => Shields::All,
        shields => shields,
    };
    living(world, &mesh, shields, key).map(|seat| mesh.view.member(seat).name.clone()).collect()
}

/// The living owners of `key` among `shields`, in their order. This node counts as alive.
pub(crate) fn living<'a>(
    world: &World,
    mesh: &'a Mesh,
    shields: Shields<'_>,
    key: &CacheKey,
) -> impl Iterator<Item = Seat> + use<'a> {
    let me = mesh.view.seat_of(&world.name);
    let alive = move |seat| Some(seat) == me || mesh.is_alive(seat);
    mesh.view.shield_owners(shields, key, alive).into_iter().filter(move |seat| alive(*seat))
}
