//! Logs each distribution that is flushed because the memory for purge records is full.

use std::sync::Arc;

use control::{Flush, FlushReason};
use follow::Replica;

/// Logs the flushes that `replica` applies, for as long as the node runs.
pub(crate) async fn log(replica: Arc<Replica>) {
    loop {
        let flush = replica.changed().until(|| replica.flushes().take()).await;
        let Flush { distribution, position, reason } = flush;
        let cause = match reason {
            FlushReason::DistributionLimit => {
                "it has purged more URLs and tags than can be recorded"
            }
            FlushReason::Quota => "its purges exceed its share of mesh.purge_records",
            FlushReason::MeshLimit => "the mesh has too many records, and it had the most",
        };
        tracing::warn!(
            %distribution, %position,
            "site flushed, so its older copies count as purged: {cause}. Purging by \
             directory or by a shared tag needs fewer records (docs/guides/purging.md)"
        );
    }
}
