//! The nodes that should have an entry.
//!
//! A variant or a slice does not say under which key it is requested. So an entry goes to the
//! owners of its own key, which every search asks too.

use model::{CacheKey, NodeName, Origin, Tier};
use placement::Seat;
use ports::resolved::Resolved;
use ports::{Entry, Mesh};

use crate::shields::Chosen;
use crate::world::World;

/// The nodes that have a versioned file.
pub(super) const COPIES: usize = 2;

/// The nodes for the copies of a versioned file, in their order: the shields before its `origin`,
/// other shields, and then any regional.
pub(super) fn holders(world: &World, key: &CacheKey, origin: Option<&Origin>) -> Vec<NodeName> {
    let mesh = without_drained(world);
    let region = mesh.view.region_of(&world.name).unwrap_or(&world.region);
    let shields = origin.map_or(Chosen::All, |it| {
        world.shields(it).or_standby(it, &world.ledger.state(), &mesh, &|_| false)
    });
    let first = mesh.view.shield_owners(shields.as_shields(), key, |it| mesh.is_alive(it));
    let seats = first.into_iter().chain(mesh.view.owners(Tier::Shield, region, key));
    names(&mesh, seats.chain(mesh.view.previous_owners(region, &[*key])))
}

/// The nodes that take this one's role for `key`. The last regional of a region has only the shields.
pub(super) fn successors(world: &World, key: &CacheKey, origin: Option<&Origin>) -> Vec<NodeName> {
    let mesh = without_drained(world);
    let region = mesh.view.region_of(&world.name).unwrap_or(&world.region);
    let is_before_origin = match origin.map_or(Chosen::All, |it| world.shields(it)) {
        Chosen::All => true,
        Chosen::Of(chosen) => mesh.view.shields_near(&chosen) == Some(region),
        Chosen::Nobody => false,
    };
    let regionals = names(&mesh, mesh.view.owners(Tier::Regional, region, key).into_iter());
    match is_before_origin && world.tiers.contains(Tier::Shield) || regionals.is_empty() {
        true => holders(world, key, origin),
        false => regionals,
    }
}

/// The origin of `entry`, as far as its URL tells. A derived object has none.
pub(super) fn origin_of(world: &World, entry: &Entry) -> Option<Origin> {
    let state = world.ledger.state();
    let site = state
        .distribution(entry.distribution()?)
        .filter(|_| !matches!(entry, Entry::Derived(_)))?;
    let resolved = entry.copy().map(|it| Resolved::of(site.clone(), it.object.attributes.clone()));
    site.origin_of(resolved.as_ref().map_or(&site.default_cache_behavior, Resolved::behavior))
        .cloned()
}

/// The mesh as it will be when the drained nodes have stopped.
fn without_drained(world: &World) -> Mesh {
    let Mesh { view, alive, lacks } = &**world.members.mesh();
    let stays = view
        .members()
        .iter()
        .zip(alive)
        .map(|(it, is_alive)| *is_alive && !view.is_drained(&it.name));
    Mesh { view: view.clone(), alive: stays.collect(), lacks: lacks.clone() }
}

fn names(mesh: &Mesh, seats: impl Iterator<Item = Seat>) -> Vec<NodeName> {
    let mut names = Vec::new();
    for name in seats.filter(|it| mesh.is_alive(*it)).map(|it| &mesh.view.member(it).name) {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    names
}
