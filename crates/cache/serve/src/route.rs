//! The route to the origin: the owners of a key in the tiers above, without dead and slow nodes.

mod run;

use std::sync::Arc;

use model::{CacheKey, Member, Need, NodeName, Tier};
use placement::{Hop, Walk};
use ports::Mesh;
use ports::account::Source;
use wire::exchange::Mode;

use crate::cache_request::CacheRequest;
use crate::shields::Chosen;
use crate::world::World;

/// The hops that remain for one fetch.
pub(crate) struct Route {
    mesh: Arc<Mesh>,
    hops: Walk,
    /// Whether a shield was asked, and did not answer completely.
    pub(crate) lost_shield: bool,
    pub(crate) mode: Mode,
    pub(crate) hedge_id: Option<u64>,
    /// The owner of the object, if this node owns a run of it. Its cache is asked first.
    pub(crate) object_owner: Option<NodeName>,
}

impl Route {
    /// The hops above `request`'s tier: its owners on the ring, without dead nodes, and the origin.
    pub(crate) fn plan(world: &World, request: &CacheRequest) -> Route {
        Route::above(world, request, request.tier)
    }

    /// The same above `tier`, which is at least that of `request`.
    pub(crate) fn above(world: &World, request: &CacheRequest, tier: Tier) -> Route {
        match (request.mode, request.slice) {
            (Mode::Run, Some(number)) => Route::of_run(world, request, number, tier),
            _ => Route::of_key(world, request, &request.routing_key(), tier),
        }
    }

    /// The owners of `key` in the tiers above `tier`, and the origin.
    pub(crate) fn of_key(
        world: &World,
        request: &CacheRequest,
        key: &CacheKey,
        tier: Tier,
    ) -> Route {
        let mesh = world.members.mesh();
        let me = mesh.view.seat_of(&world.name);
        let origin = world.shielded_origin(&request.resolved);
        let shields = origin.map_or(Chosen::All, |origin| world.present_shields(origin, key));
        let shares = origin.and_then(|origin| Some(world.limit(request.site(), origin)?.shares()));
        let may_ask = |seat| shares.as_ref().is_none_or(|shares| shares.entitle(seat));
        // A slow shield may be the only node with a share of the origin's limit.
        let is_slow = |seat, tier| {
            world.avoids(&mesh.view.member(seat).name, key)
                && (tier != Tier::Shield || me.is_none_or(may_ask))
        };
        let need = origin.and_then(|origin| origin.access.as_ref()).map(Need::of);
        let last_tier = if shields == Chosen::Nobody { Tier::Regional } else { Tier::Shield };
        let able = |seat, tier| {
            (Some(seat) == me || mesh.is_alive(seat) && !is_slow(seat, tier))
                && (tier != Tier::Shield || may_ask(seat))
                && need.is_none_or(|need| tier != last_tier || !mesh.lacks(seat, need))
        };
        let region = me.map_or(&world.region, |seat| &mesh.view.member(seat).region);
        let shields = shields.as_shields();
        let hops = placement::walk(&mesh.view, me, region, tier, key, shields, able);
        Route {
            hops,
            mesh: mesh.clone(),
            lost_shield: false,
            mode: Mode::Collapse,
            hedge_id: None,
            object_owner: None,
        }
    }

    /// The same hops, none of which lets the request wait for another one's fetch.
    pub(crate) fn alone(self) -> Route {
        Route { mode: if self.mode == Mode::Run { Mode::Run } else { Mode::Alone }, ..self }
    }

    /// The same hops for one of two questions that have this `hedge_id`.
    pub(crate) fn hedged_as(self, hedge_id: Option<u64>) -> Route {
        Route { hedge_id, ..self }
    }

    /// The tier in which this node handles `request`: the one in which it was asked, or a higher
    /// one that it owns itself. Requests of viewers and of other nodes share a fetch there.
    pub(crate) fn rank(&self) -> Tier {
        self.hops.rank()
    }

    /// Whether this node owns the key, in the tier of `request` or in a higher one.
    pub(crate) fn begins_at_owner(&self, request: &CacheRequest) -> bool {
        self.rank() >= request.tier.max(Tier::Regional)
    }

    /// Whether no peer is left.
    pub(crate) fn is_at_origin(&self) -> bool {
        self.hops.clone().next() == Some(Hop::Origin)
    }

    /// A route that only contains the origin.
    pub(crate) fn straight(world: &World, request: &CacheRequest) -> Route {
        let mut route = Route::plan(world, request);
        let peers = route.hops.clone().take_while(|hop| *hop != Hop::Origin).count();
        route.hops.by_ref().take(peers).for_each(drop);
        Route { object_owner: None, ..route }
    }

    /// Notes that a response broke off, which came from `source`.
    pub(crate) fn note_broken(&mut self, source: &Source) {
        self.lost_shield |= matches!(source, Source::Peer(_, Tier::Shield));
    }

    /// The first shield on the route, if it is another node.
    pub(crate) fn shield(mut self) -> Option<NodeName> {
        while let Some(Upstream::Parent(name, tier)) = self.next() {
            if tier == Tier::Shield {
                return Some(name);
            }
        }
        None
    }

    /// The next regional owner, if there is another one.
    pub(crate) fn successor(&mut self) -> Option<NodeName> {
        match self.hops.clone().next()? {
            Hop::Peer { tier: Tier::Regional, .. } => match self.next()? {
                Upstream::Parent(name, _) => Some(name),
                Upstream::Origin => None,
            },
            Hop::Peer { .. } | Hop::Origin => None,
        }
    }

    /// The next owner, or the origin.
    pub(crate) fn next(&mut self) -> Option<Upstream> {
        Some(match self.hops.next()? {
            Hop::Origin => Upstream::Origin,
            Hop::Peer { seat, tier } => {
                let Member { name, .. } = self.mesh.view.member(seat);
                Upstream::Parent(name.clone(), tier)
            }
        })
    }
}

/// A hop of a route.
pub(crate) enum Upstream {
    /// The owner in a higher tier.
    Parent(NodeName, Tier),
    Origin,
}
