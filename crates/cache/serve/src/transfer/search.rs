//! Asks the nodes that probably have an entry, all at once, and gets it from the first that does.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::origin::ShieldChoice;
use model::{CacheKey, Member, NodeName, Origin, Tier};
use placement::regions::NEAR;
use ports::{Entry, Mesh};
use wire::transfer::{Filter, Request, Response};

use super::targets::{COPIES, holders};
use super::{Timeouts, before, get};
use crate::cache_request::CacheRequest;
use crate::world::World;
use crate::world::searches::SearchKey;

/// The nodes that one search asks; twice as many for a file that the origin has lost.
const PEERS_MAX: usize = 8;
/// Of these, the ones that no ring names: any node of the region may have had a viewer for it.
const OTHERS_MIN: usize = 2;

/// What a fill does if no node has the entry. That decides how far it pays to ask.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fallback {
    /// It asks the next tier.
    Parent,
    /// It asks the origin.
    Origin,
    /// It computes the entry, and no viewer waits.
    Compute,
    /// It fails: the origin has lost the file.
    Nothing,
}

/// The nodes to ask.
pub(crate) struct Search {
    peers: Vec<NodeName>,
    /// Those of them that are only asked because they may have been the origin's shields.
    far_shields: Vec<NodeName>,
    origin: SearchKey,
    timeouts: Timeouts,
}

impl Search {
    /// The search for the entry of `request` under one of `keys`, if one is worth it. It leaves
    /// out the node `except`.
    pub(crate) fn plan(
        world: &World,
        request: &CacheRequest,
        keys: &[CacheKey],
        fallback: Fallback,
        except: Option<&NodeName>,
    ) -> Option<Search> {
        let mesh = world.members.mesh();
        if mesh.view.members().len() == 1 || !world.tiers.may_vote() {
            return None;
        }
        let origin = world.shielded_origin(&request.resolved)?;
        let id = (request.site().clone(), origin.id.clone());
        let searches = &world.fills.searches;
        searches.observe(&mesh, world.host.now());
        let is_lost = fallback == Fallback::Nothing;
        let of_key = |key| holders(world, key, Some(origin)).into_iter().take(COPIES);
        let mut peers = Vec::from_iter(keys.iter().filter(|_| is_lost).flat_map(of_key));
        peers.sort();
        peers.dedup();
        peers.retain(|it| *it != world.name);
        let mut far_shields = Vec::new();
        if searches.begin(&id, world.host.now()) {
            let mut keys = [keys, &[request.routing_key()]].concat();
            keys.dedup();
            keys.extend(request.slice.map(|number| placement::run_key(&request.key, number)));
            let pays = pays(world, &mesh, request, origin, fallback);
            let asks_far = fallback == Fallback::Origin
                && world.health.has_joined
                && searches.begin_far(&id, world.host.now());
            let is_far_shield =
                |peer: &Member| asks_far && peer.tiers.contains(Tier::Shield) && !pays(peer);
            add_candidates(
                &mut peers,
                world,
                &mesh,
                &keys,
                PEERS_MAX << usize::from(is_lost),
                &|peer| {
                    except != Some(&peer.name)
                        && (pays(peer) || is_far_shield(peer))
                        && !world.outliers.is_slow(&peer.name)
                        && !searches.backs_off_from(&peer.name, world.host.now())
                },
            );
            let far = mesh.view.members().iter().filter(|it| asks_far && peers.contains(&it.name));
            far_shields.extend(far.filter(|it| is_far_shield(it)).map(|it| it.name.clone()));
        }
        let timeouts = if is_lost { Timeouts::LONG } else { Timeouts::SHORT };
        (!peers.is_empty()).then_some(Search { peers, far_shields, origin: id, timeouts })
    }

    /// The first entry under one of `keys` that passes `filter`. It is not stored yet.
    pub(crate) async fn find(
        &self,
        world: &World,
        keys: &[CacheKey],
        filter: Filter,
    ) -> Option<(CacheKey, Arc<Entry>)> {
        let mut answers = FuturesUnordered::new();
        for peer in &self.peers {
            answers.push(self.first_key(world, peer, keys, filter).boxed());
        }
        while let Some(answer) = answers.next().await {
            if let Some((peer, key)) = answer
                && let Some(entry) = get(world, peer, key, filter, self.timeouts).await
            {
                let now = world.host.now();
                let age = entry.copy().map(|copy| copy.object.head.age_at(now));
                let age = age.unwrap_or_default();
                world.fills.searches.note_hit(&self.origin, peer.clone(), age, now);
                if self.far_shields.contains(peer) {
                    world.fills.searches.note_far_hit(&self.origin, age, now);
                }
                return Some((key, entry));
            }
        }
        if !self.far_shields.is_empty() {
            world.fills.searches.note_far_miss(&self.origin);
        }
        None
    }

    /// The first of `keys` that `peer` has.
    async fn first_key<'a>(
        &self,
        world: &World,
        peer: &'a NodeName,
        keys: &[CacheKey],
        filter: Filter,
    ) -> Option<(&'a NodeName, CacheKey)> {
        let timeout = self.timeouts.of(world, peer, 0);
        let all =
            join_all(keys.iter().map(|key| world.peers.transfer(peer, Request::Has(*key, filter))));
        let answers = before(world, timeout, all.map(Some).boxed()).await;
        world.fills.searches.note_answer(peer, answers.is_some(), world.host.now());
        let at = answers?.iter().position(|it| matches!(it, Some((Response::Present, _))))?;
        Some((peer, keys[at]))
    }
}

/// Whether it pays to ask a node.
fn pays<'a>(
    world: &'a World,
    mesh: &'a Mesh,
    request: &CacheRequest,
    origin: &Origin,
    fallback: Fallback,
) -> impl Fn(&Member) -> bool + use<'a> {
    let latency = world.health.sight(request.site(), origin, world.host.now()).latency;
    let rtt_max = rtt_max(fallback, latency.map(|[median, _]| median));
    let asks_all_shields = asks_all_shields(fallback, origin);
    move |peer| {
        let is_near = || match world.peers.rtt(&peer.name) {
            Some(rtt) => rtt <= rtt_max,
            None => mesh.view.region_of(&world.name) == Some(&peer.region),
        };
        let is_asked_anyway =
            fallback == Fallback::Nothing || asks_all_shields && peer.tiers.contains(Tier::Shield);
        // A shield is asked next in any case, and streams its answer.
        let is_sibling = peer.tiers.contains(Tier::Regional)
            && mesh.view.region_of(&world.name) == Some(&peer.region);
        (fallback != Fallback::Parent || is_sibling) && (is_asked_anyway || is_near())
    }
}

/// Two nodes of a region are up to twice [`NEAR`] apart. A farther one pays if its two round trips
/// take half as long as the origin does.
fn rtt_max(fallback: Fallback, origin_latency: Option<Duration>) -> Duration {
    let latency = origin_latency.filter(|_| fallback == Fallback::Origin);
    (NEAR * 2).max(latency.unwrap_or_default() / 4)
}

/// Whether distance does not count: the site has chosen to spare its origin instead.
fn asks_all_shields(fallback: Fallback, origin: &Origin) -> bool {
    match fallback {
        Fallback::Parent => false,
        Fallback::Origin => {
            origin.requests_max.is_some() || origin.shield == Some(ShieldChoice::All)
        }
        Fallback::Compute | Fallback::Nothing => true,
    }
}

/// Adds the previous owners of `keys`, the last node that had a copy, and some others of the region.
fn add_candidates(
    peers: &mut Vec<NodeName>,
    world: &World,
    mesh: &Mesh,
    keys: &[CacheKey],
    max: usize,
    pays: &dyn Fn(&Member) -> bool,
) {
    let view = &mesh.view;
    let region = view.region_of(&world.name).unwrap_or(&world.region);
    let is_source = |it: &&Member| {
        it.name != world.name && it.tiers.may_vote() && mesh.lives(&it.name) && pays(it)
    };
    if !view.members().iter().any(|it| is_source(&it)) {
        return;
    }
    let owners = view.previous_owners(region, keys).into_iter().map(|seat| view.member(seat));
    let last = world.fills.searches.last_source().and_then(|name| view.seat_of(&name));
    let mut others = Vec::from_iter(view.members().iter().filter(|it| it.region == *region));
    others
        .sort_by_cached_key(|it| CacheKey::of(&[it.name.as_str().as_bytes(), keys[0].as_bytes()]));
    let others = last.map(|seat| view.member(seat)).into_iter().chain(others).filter(is_source);
    for Member { name, .. } in owners.filter(is_source).take(max - OTHERS_MIN).chain(others) {
        if peers.len() >= max {
            break;
        } else if !peers.contains(name) {
            peers.push(name.clone());
        }
    }
}
