//! The background task that removes purged copies from a simulated node's cache.

use std::sync::Arc;
use std::time::Duration;

use follow::Replica;
use model::LogPosition;
use serve::World;

use crate::executor::Clock;

/// The pause between two sweeps of a cache.
const SWEEP: Duration = Duration::from_secs(5);

/// Frees the memory of purged copies, as the real node does.
pub(super) async fn sweep(clock: Clock, world: Arc<World>, replica: Arc<Replica>) {
    let mut swept_at = LogPosition::ZERO;
    loop {
        clock.sleep(SWEEP).await;
        let applied = replica.applied();
        let mut after = None;
        while applied != swept_at {
            after = serve::sweep(&world, &world.ledger.state(), after).next;
            if after.is_none() {
                swept_at = applied;
            }
        }
    }
}
