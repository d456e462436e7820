//! Counts the copies that a purge covers: first those in memory, then those that are only on disk.

use std::sync::Arc;

use follow::{Found, Purpose};
use machine::Machine;
use model::Invalidation;
use offload::spawn_blocking;
use serve::Search;
use tokio::time::timeout;
use wire::caches::COUNT_GRACE;

use crate::queries::Sources;

pub(super) async fn covered(node: Arc<Sources>, purge: Invalidation, purpose: Purpose) -> Found {
    let in_memory = follow::search(&node.follow, &purge, purpose).await;
    if node.store.disks().is_empty() {
        return in_memory;
    }
    // A stalled disk must not keep the count of the memory from arriving in time.
    let limit = purpose.time_limit() + COUNT_GRACE / 2;
    sum(in_memory, timeout(limit, on_disks(node, purge, purpose)).await.unwrap_or_default())
}

/// Purged copies are forgotten, so that no later purge counts them again.
async fn on_disks(node: Arc<Sources>, purge: Invalidation, purpose: Purpose) -> Found {
    let deadline = Machine.now().plus(purpose.time_limit());
    let turn = timeout(purpose.time_limit(), node.counting.clone().lock_owned());
    let Ok(turn) = turn.await else { return Found::default() };
    let count = move || {
        let search = match purpose {
            Purpose::Plan => Search::of_plan(node.world.clone(), &purge),
            Purpose::Count(position) => Search::of_purge(node.world.clone(), &purge, position),
        };
        let (mut copies, mut bytes) = (0, 0);
        let whole = node.store.visit_disks(
            || Machine.now() >= deadline,
            |entry| {
                let counted = search.count_entry(&node.world.ledger.state(), entry);
                let (count, size, is_gone) = counted.unwrap_or_default();
                (copies, bytes) = (copies + count, bytes + size);
                is_gone
            },
        );
        drop(turn);
        Found { copies, bytes, whole }
    };
    spawn_blocking(count).await.unwrap_or_default()
}

fn sum(one: Found, other: Found) -> Found {
    Found {
        copies: one.copies + other.copies,
        bytes: one.bytes + other.bytes,
        whole: one.whole && other.whole,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_whole_only_if_memory_and_all_disks_were_read() {
        let found = |copies, whole| Found { copies, bytes: 10 * copies, whole };
        assert_eq!(sum(found(1, true), found(2, true)), found(3, true));
        assert_eq!(sum(found(1, true), found(2, false)), found(3, false));
        assert_eq!(sum(found(1, false), found(2, true)), found(3, false));
        assert_eq!(sum(found(1, true), Found::default()), found(1, false));
    }
}
