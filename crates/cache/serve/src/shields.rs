//! The shields that stand before an origin: all of them, those of one region, or none.
//!
//! All nodes reach the same result from the distribution, the roster and the log.

use control::State;
use control::shields::{DEFAULT_KEY, nearest_key, standby_key};
use model::origin::ShieldChoice;
use model::{CacheKey, Member, NodeName, Origin, Region, Tier};
use placement::{Shields, View};
use ports::Mesh;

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

impl Chosen {
    /// The shields before `origin`.
    pub(crate) fn before(origin: &Origin, state: &State, view: &View) -> Chosen {
        let measured = || state.nearest(&nearest_key(origin)?);
        let region = match &origin.shield {
            Some(ShieldChoice::Off) => return Chosen::Nobody,
            Some(ShieldChoice::All) => None,
            Some(ShieldChoice::In(region)) => Some(region),
            Some(ShieldChoice::Auto) => measured().or_else(|| any_region(&origin.server(), view)),
            // Shares of a limit are fixed. With most of it in one region, the others would have too
            // little for their writes, and for all misses while that region is down.
            None if origin.requests_max.is_some() => None,
            None if view.shield_regions().nth(1).is_none() => None,
            None => measured().or_else(|| via_region(origin, view)).or(state.nearest(DEFAULT_KEY)),
        };
        region.cloned().map_or(Chosen::All, Chosen::Of)
    }

    /// The same, or the second nearest region while the chosen one has no live shield. That region
    /// also takes over from shields that are all drained or slow, if one of its own is neither.
    pub(crate) fn or_standby(
        self,
        origin: &Origin,
        state: &State,
        mesh: &Mesh,
        is_slow: &dyn Fn(&NodeName) -> bool,
    ) -> Chosen {
        let Chosen::Of(region) = &self else { return self };
        let is_fit = |name: &NodeName| !mesh.view.is_drained(name) && !is_slow(name);
        if live_shields(mesh, region).any(is_fit) {
            return self;
        }
        let is_down = live_shields(mesh, region).next().is_none();
        let standby = standby_key(origin).and_then(|key| state.nearest(&key));
        let standby = standby.filter(|it| is_down || live_shields(mesh, it).any(is_fit));
        standby.cloned().map_or(self, Chosen::Of)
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

fn live_shields<'a>(mesh: &'a Mesh, region: &'a Region) -> impl Iterator<Item = &'a NodeName> {
    let is_there = move |it: &Member| it.tiers.contains(Tier::Shield) && it.region == *region;
    let members = mesh.view.members().iter().zip(&mesh.alive);
    members.filter(move |(it, is_alive)| **is_alive && is_there(it)).map(|(it, _)| &it.name)
}

/// The region that `server` uses until it is known which one reaches it fastest.
fn any_region<'a>(server: &str, view: &'a View) -> Option<&'a Region> {
    let point = |region: &&Region| {
        CacheKey::of(&[server.as_bytes(), region.as_str().as_bytes()]).ring_point()
    };
    view.shield_regions().max_by_key(point)
}

/// The region of the first entry of `via` that has shields beside it.
fn via_region<'a>(origin: &Origin, view: &'a View) -> Option<&'a Region> {
    origin.via.iter().find_map(|name| {
        let of_node = view.seat_of(name).map(|seat| &view.member(seat).region);
        view.shield_regions().find(|it| Some(*it) == of_node || it.as_str() == name.as_str())
    })
}
