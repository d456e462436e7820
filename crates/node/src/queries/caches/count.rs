//! Counts the copies that a purge covers and that are only on disk. `follow::search` counts those
//! in memory.

use std::time::Duration;

use follow::{Found, Purpose};
use model::{Invalidation, LogPosition, NodeName};
use serve::Search;
use tokio::task::spawn_blocking;
use transport::Links;
use wire::caches::{Ask, Told};

use super::{Caches, ask_others};
use crate::host::Machine;

/// How long a node reads its disks for a plan.
const PLAN_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a receipt, which somebody waits for with each purge.
const RECEIPT_TIMEOUT: Duration = Duration::from_millis(250);
/// The additional time for the answer of a peer to arrive.
pub(super) const GRACE: Duration = Duration::from_millis(500);

/// How long a node reads its disks for the purge at `position`, or for a planned one.
pub(super) fn timeout(position: Option<LogPosition>) -> Duration {
    position.map_or(PLAN_TIMEOUT, |_| RECEIPT_TIMEOUT)
}

impl Caches {
    /// Adds the copies on disk to what the nodes have `found` in memory.
    pub(crate) async fn add_disk_counts(
        &self,
        links: &Links,
        (purge, purpose): (Invalidation, Purpose),
        found: &mut [(NodeName, Option<Found>)],
    ) {
        let position = match purpose {
            Purpose::Plan => None,
            Purpose::Count(position) => Some(position),
        };
        let others =
            found.iter().filter(|(name, found)| found.is_some() && *name != self.world.name);
        let others = others.map(|(name, _)| name.clone()).collect();
        let mut told = self.ask_all(links, others, Ask::CountOnDisks { purge, position }).await;
        // Earlier versions do not know this question. Without disks, they have counted everything.
        let silent =
            told.extract_if(.., |(_, told)| told.is_none()).map(|(name, _)| name).collect();
        told.extend(ask_others(links, silent, &Ask::Stat).await);
        for (name, found) in found {
            let told = told.iter().find(|(of, _)| of == name).and_then(|(_, told)| told.as_ref());
            *found = found.map(|in_memory| sum(in_memory, told));
        }
    }

    /// Counts on this node. Purged copies are forgotten, so that no later purge counts them again.
    pub(super) async fn count_on_disks(
        &self,
        purge: Invalidation,
        position: Option<LogPosition>,
    ) -> Told {
        let nothing = |whole| Told::Counted { copies: 0, bytes: 0, whole };
        if self.store.disks().is_empty() {
            return nothing(true);
        }
        let deadline = Machine.now().plus(timeout(position));
        let turn = tokio::time::timeout(timeout(position), self.counting.clone().lock_owned());
        let Ok(turn) = turn.await else { return nothing(false) };
        let (world, store) = (self.world.clone(), self.store.clone());
        let count = move || {
            let search = match position {
                None => Search::of_plan(world.clone(), &purge),
                Some(position) => Search::of_purge(world.clone(), &purge, position),
            };
            let (mut copies, mut bytes) = (0, 0);
            let whole = store.visit_disks(
                || Machine.now() >= deadline,
                |entry| {
                    let counted = search.count_entry(&world.ledger.state(), entry);
                    let (count, size, is_gone) = counted.unwrap_or_default();
                    (copies, bytes) = (copies + count, bytes + size);
                    is_gone
                },
            );
            drop(turn);
            Told::Counted { copies, bytes, whole }
        };
        spawn_blocking(count).await.unwrap_or(nothing(false))
    }
}

/// What a node has found in memory, and what it has `told` of its disks.
fn sum(in_memory: Found, told: Option<&Told>) -> Found {
    if let Some(&Told::Counted { copies, bytes, whole }) = told {
        return Found {
            copies: in_memory.copies.saturating_add(copies),
            bytes: in_memory.bytes.saturating_add(bytes),
            whole: in_memory.whole && whole,
        };
    }
    let has_no_disks = matches!(told, Some(Told::Stat(stat)) if stat.disks.is_empty());
    Found { whole: in_memory.whole && has_no_disks, ..in_memory }
}

#[cfg(test)]
mod tests {
    use wire::caches::{DiskStat, Stat};

    use super::*;

    #[test]
    fn a_count_is_whole_only_if_all_disks_were_read() {
        let counted = |whole| Some(Told::Counted { copies: 2, bytes: 20, whole });
        let stat = |disks| {
            Some(Told::Stat(Stat { disks: vec![DiskStat::default(); disks], ..Stat::default() }))
        };
        for (told, copies, whole) in [
            (counted(true), 3, true),
            (counted(false), 3, false),
            (stat(0), 1, true),
            (stat(1), 1, false),
            (None, 1, false),
        ] {
            let found = sum(Found { copies: 1, bytes: 10, whole: true }, told.as_ref());
            assert_eq!(found, Found { copies, bytes: 10 * copies, whole }, "{told:?}");
        }
    }
}
