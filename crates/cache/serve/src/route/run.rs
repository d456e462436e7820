//! The route of a slice: to the owners of its run, in each tier.
//!
//! The owner of a run first asks the cache of the object's owner in the same tier. That node has
//! what a download brought, and what it stored before runs were spread. So neither leaves the
//! origin again. In turn, the object's owner gets a missing slice from the owner of its run.
//!
//! There are no loops, whatever the views are. Within a tier, a question for an object may lead to
//! one in `Mode::Run`, and that to one in `Mode::Cached`, which leads to no other in that tier.

use model::Tier;
use wire::exchange::Mode;

use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::route::{Route, Upstream};
use crate::world::World;

impl Route {
    /// The hops for slice `number` of `manifest`.
    pub(crate) fn of_slice(
        world: &World,
        request: &CacheRequest,
        manifest: &Manifest,
        number: u64,
    ) -> Route {
        match request.mode != Mode::Run && placement::is_spread(number, manifest.last_slice()) {
            true => Route::of_run(world, request, number, below(request.tier)),
            false => Route::plan(world, request),
        }
    }

    /// The owners of the run with slice `number` in the tiers above `tier`, and the origin.
    pub(super) fn of_run(world: &World, request: &CacheRequest, number: u64, tier: Tier) -> Route {
        let route = Route::of_key(world, request, &placement::run_key(&request.key, number), tier);
        let rank = route.rank();
        let owns_run = route.begins_at_owner(request);
        let first = owns_run.then(|| Route::of_key(world, request, &request.key, below(rank)));
        let object_owner = match first.and_then(|mut route| route.next()) {
            Some(Upstream::Parent(name, tier)) if tier == rank => Some(name),
            Some(_) | None => None,
        };
        Route { mode: Mode::Run, object_owner, ..route }
    }
}

/// The tier from which a walk includes the owners in `tier`.
fn below(tier: Tier) -> Tier {
    match tier {
        Tier::Edge | Tier::Regional => Tier::Edge,
        Tier::Shield => Tier::Regional,
    }
}
