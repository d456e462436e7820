//! Tells the store which distributions have a share of it.

use std::sync::Arc;
use std::time::Duration;

use control::CacheShares;
use follow::Replica;
use offload::spawn_blocking;
use storage::Store;

/// The pause after a change. Each one goes through all of the memory, so those that come in a row
/// are applied together.
const PAUSE: Duration = Duration::from_millis(500);

/// Applies the shares in the log, for as long as the node runs.
pub(crate) async fn keep(store: Arc<Store>, replica: Arc<Replica>) {
    let mut applied = CacheShares::default();
    loop {
        let change = || {
            let state = replica.state();
            (*state.cache_shares() != applied).then(|| state.cache_shares().clone())
        };
        applied = replica.changed().until(change).await;
        let shares: Vec<_> = applied.iter().map(|(name, share)| (name.clone(), *share)).collect();
        let store = store.clone();
        if let Err(error) = spawn_blocking(move || store.set_shares(&shares)).await {
            tracing::error!(%error, "cache shares are not applied: restart this node");
        }
        tokio::time::sleep(PAUSE).await;
    }
}
