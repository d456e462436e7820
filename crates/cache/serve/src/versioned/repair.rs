//! Restores the second copies of versioned files, after a node has gone or has evicted them.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::NodeName;
use wire::transfer::{Cursor, HandOver};

use crate::transfer::offer::{self, Reason};
use crate::world::World;

const TICK: Duration = Duration::from_secs(1);
/// How long a repair waits after a node has gone, which may only restart, or after a failure.
const REPAIR_DELAY: Duration = Duration::from_secs(60);
/// The longest wait after failures, and between two refreshes.
const REPAIR_INTERVAL: Duration = Duration::from_secs(60 * 60);
const REPAIR_BYTES_PER_TICK: u64 = 8 << 20;

/// Sees to it that no versioned file is only in the memory of this process, which is about to end.
/// In a rolling restart, the node with the second copy may just have come back without it.
pub fn prepare_stop(world: &World) -> BoxFuture<'_, bool> {
    offer_versioned(world, Reason::Stop, Duration::ZERO).boxed()
}

/// Runs until the future is dropped.
pub(crate) async fn repair(world: &World) {
    let mut known = BTreeMap::new();
    let mut due = None;
    let mut back_off = REPAIR_DELAY;
    let mut refreshed_at = world.host.now();
    while world.tiers.may_vote() {
        world.host.tick(TICK).await;
        let now = world.host.now();
        let running = running_owners(world);
        if running.iter().any(|(name, process)| known.get(name) != Some(process)) {
            due = Some(now);
        } else if running != known || world.fills.needs_repair.swap(false, Ordering::Relaxed) {
            due = due.into_iter().chain([now.plus(REPAIR_DELAY)]).min();
        }
        known = running;
        // The other caches evict about as fast as this one.
        let has_evicted =
            world.fills.stored_bytes.load(Ordering::Relaxed) > world.store.capacity_bytes() / 2;
        // A repair that keeps failing must not hold up the refreshes.
        let may_be_restart = due.is_some() && back_off == REPAIR_DELAY;
        if due.is_some_and(|due| due <= now) {
            let is_done = offer_versioned(world, Reason::Repair, TICK).await;
            due = (!is_done).then(|| world.host.now().plus(back_off));
            back_off = if is_done {
                REPAIR_DELAY
            } else {
                model::duration::back_off(back_off, 1, REPAIR_INTERVAL)
            };
        } else if !may_be_restart && (has_evicted || now.since(refreshed_at) > REPAIR_INTERVAL) {
            world.fills.stored_bytes.store(0, Ordering::Relaxed);
            refreshed_at = now;
            offer_versioned(world, Reason::Refresh, TICK).await;
        }
    }
}

/// The regionals and shields that can hold copies, with the ids of their processes. A new process
/// may have an empty cache.
fn running_owners(world: &World) -> BTreeMap<NodeName, u64> {
    let mesh = world.members.mesh();
    let state = world.ledger.state();
    let owners = mesh.view.members().iter().filter(|it| it.tiers.may_vote()).map(|it| &it.name);
    let running = owners.filter(|name| mesh.lives(name) && !mesh.view.is_drained(name));
    running.filter_map(|name| Some((name.clone(), state.processes().of(name)?))).collect()
}

/// Offers versioned files to the nodes that should have them. Returns whether they do.
async fn offer_versioned(world: &World, reason: Reason, pause: Duration) -> bool {
    if !offer::has_versioned_files(world) || world.members.mesh().view.members().len() == 1 {
        return true;
    }
    let mut request = HandOver { cursor: Cursor::default(), bytes_max: REPAIR_BYTES_PER_TICK };
    let mut is_done = true;
    loop {
        let step = offer::step(world, request, reason).await;
        is_done &= step.failed == 0;
        let Some(cursor) = step.next else { return is_done };
        request.cursor = cursor;
        world.host.sleep(pause).await;
    }
}
