//! What a cache does in the background about its peers: it judges their speed, notices when
//! owners change, and restores the second copies of versioned files.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use control::shields::standby_key;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join3};
use model::{NodeName, Tier};

use crate::shields::Chosen;
use crate::world::World;
use crate::world::searches::SearchKey;
use crate::{transfer, versioned};

const TICK: Duration = Duration::from_secs(1);
/// A later tick shows that this node did not run.
const TICK_DELAY_MAX: Duration = Duration::from_millis(100);
/// An ejected peer must pass so many probes in a row. They span more than the time for which a
/// stalling node runs.
const PROBES: usize = 16;
const PROBE_PAUSE: Duration = Duration::from_millis(170);

/// Runs until the future is dropped.
pub fn upkeep(world: Arc<World>) -> BoxFuture<'static, ()> {
    async move { join3(judge_peers(&world), watch_owners(&world), versioned::repair(&world)).await.0 }
        .boxed()
}

async fn judge_peers(world: &Arc<World>) {
    loop {
        let due = world.host.now().plus(TICK);
        // A shared tick may come early, and so hide a delay for which peers would be blamed.
        let has_peers = world.members.mesh().view.members().len() > 1;
        if has_peers { world.host.sleep(TICK) } else { world.host.tick(TICK) }.await;
        let now = world.host.now();
        if now.since(due) > TICK_DELAY_MAX {
            world.outliers.discard_interval();
        }
        let mesh = world.members.mesh();
        let rtt = |peer: &NodeName| world.peers.rtt(peer);
        for (peer, timeout) in world.outliers.review(&mesh, now, rtt, |it| has_standby(world, it)) {
            world.host.spawn(probe(world.clone(), peer, timeout).boxed());
        }
    }
}

/// Whether `peer` is a shield in the nearest or the standby region of an origin that has both.
fn has_standby(world: &World, peer: &NodeName) -> bool {
    let view = &world.members.mesh().view;
    let member = view.seat_of(peer).map(|seat| view.member(seat));
    let Some(shield) = member.filter(|it| it.tiers.contains(Tier::Shield)) else { return false };
    let state = world.ledger.state();
    let mut origins = state.served_distributions().flat_map(|site| &site.origins);
    origins.any(|origin| {
        let standby = standby_key(origin).and_then(|key| state.nearest(&key));
        let is_nearest = || world.shields(origin) == Chosen::Of(shield.region.clone());
        standby.is_some_and(|it| *it == shield.region || is_nearest())
    })
}

async fn probe(world: Arc<World>, peer: NodeName, timeout: Duration) {
    let mut passed = 0;
    while passed < PROBES && transfer::probe(&world, &peer, timeout).await {
        passed += 1;
        world.host.sleep(PROBE_PAUSE).await;
    }
    world.outliers.note_probes(&peer, passed == PROBES, world.host.now());
}

/// Notices the changes that no miss sees: those that are undone before the next one, a pause of this
/// node, and other shields.
async fn watch_owners(world: &World) {
    let mut known = shields(world);
    while world.tiers.may_vote() {
        let due = world.host.now().plus(TICK);
        world.host.tick(TICK).await;
        let now = world.host.now();
        world.fills.searches.observe(&world.members.mesh(), now);
        let shields = shields(world);
        let has_other_shields =
            shields.iter().any(|(it, new)| known.get(it).is_some_and(|old| old != new));
        if has_other_shields || now.since(due) > TICK {
            world.fills.searches.restart(now);
            world.fills.needs_repair.store(true, Ordering::Relaxed);
        }
        known = shields;
    }
}

fn shields(world: &World) -> BTreeMap<SearchKey, Chosen> {
    if world.members.mesh().view.members().len() == 1 {
        return BTreeMap::new();
    }
    let state = world.ledger.state();
    let origins =
        state.distributions().flat_map(|site| site.origins.iter().map(|it| (&site.name, it)));
    origins.map(|(site, it)| ((site.clone(), it.id.clone()), world.shields(it))).collect()
}
