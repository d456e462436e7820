//! Lets go of the viewers of an edge that drains, once resolvers have forgotten it: their
//! connections end after what they are doing, and the next ones lead elsewhere.

use std::sync::Arc;
use std::time::Duration;

use follow::Follow;
use gateway::Shutdown;
use machine::Machine;

const LOOK: Duration = Duration::from_secs(1);
/// How long a connection may last that comes all the same.
const AGAIN: Duration = Duration::from_secs(10);

/// Does so for as long as the node runs.
pub(crate) async fn keep(follow: Arc<Follow>, connections: Shutdown) {
    let (mut since, mut last) = (None, None);
    loop {
        Machine.tick(LOOK).await;
        let now = Machine.now();
        let patience = {
            let state = follow.replica.state();
            let ttl = state.dns_ttl_seconds().unwrap_or(0);
            let drains = state.draining_since(&follow.name).is_some();
            drains.then(|| Duration::from_secs(ttl.into()))
        };
        let Some(patience) = patience else {
            (since, last) = (None, None);
            continue;
        };
        let is_forgotten = now.since(*since.get_or_insert(now)) >= patience;
        if is_forgotten && last.is_none_or(|last| now.since(last) >= AGAIN) {
            last = Some(now);
            connections.part();
        }
    }
}
