//! What this node is to a copy: its owner, or a node that can get it from its owner nearby.

use model::{CacheKey, Tier};
use placement::regions::NEAR;
use ports::{Entry, Ownership};

use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::route::{Route, Upstream};
use crate::world::World;

/// A node's role for one key, in the order of what a miss there costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// It owns the key in no tier, and the node that it would ask is near.
    NearOwner,
    /// It is the regional owner, or is far from the node that it would ask.
    Intermediate,
    /// It would ask the origin.
    BeforeOrigin,
}

impl Role {
    pub(crate) fn of_object(world: &World, request: &CacheRequest) -> Role {
        Role::of_key(world, request, &request.routing_key())
    }

    /// A node that may own a run of the object needs the manifest to find its slices.
    pub(crate) fn of_manifest(world: &World, request: &CacheRequest) -> Role {
        match world.tiers.contains(Tier::Regional) || world.tiers.contains(Tier::Shield) {
            true => Role::Intermediate,
            false => Role::of_object(world, request),
        }
    }

    pub(crate) fn of_slice(
        world: &World,
        request: &CacheRequest,
        manifest: &Manifest,
        number: u64,
    ) -> Role {
        match placement::is_spread(number, manifest.last_slice()) {
            true => Role::of_key(world, request, &placement::run_key(&request.key, number)),
            false => Role::of_object(world, request),
        }
    }

    pub(crate) fn ownership(self) -> Ownership {
        match self {
            Role::NearOwner => Ownership::Duplicate,
            Role::Intermediate | Role::BeforeOrigin => Ownership::Owned,
        }
    }

    /// The same for `entry`. A versioned file on a regional or shield may be the second copy.
    pub(crate) fn ownership_of(self, world: &World, entry: &Entry) -> Ownership {
        let is_versioned = matches!(entry, Entry::Object(copy) if copy.object.tags.is_versioned());
        if is_versioned && world.tiers.may_vote() { Ownership::Owned } else { self.ownership() }
    }

    fn of_key(world: &World, request: &CacheRequest, key: &CacheKey) -> Role {
        let mesh = world.members.mesh();
        if mesh.view.members().len() == 1 {
            return Role::BeforeOrigin;
        }
        let mut route = Route::of_key(world, request, key, Tier::Edge);
        let Some(Upstream::Parent(owner, _)) = route.next() else { return Role::BeforeOrigin };
        let is_near = || match world.peers.rtt(&owner) {
            Some(rtt) => rtt <= NEAR,
            None => mesh.view.region_of(&owner) == mesh.view.region_of(&world.name),
        };
        if Route::of_key(world, request, key, Tier::Regional).rank() == Tier::Shield {
            Role::BeforeOrigin
        } else if route.rank() == Tier::Edge && is_near() {
            Role::NearOwner
        } else {
            Role::Intermediate
        }
    }
}
