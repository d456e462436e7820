//! Search: counts what a purge covers in this node's memory, for the people who type it.
//!
//! The purge neither waits for this nor needs it: nodes check every copy before they serve it. A
//! node searches page by page, for one purge at a time and for a limited time, so that viewers do
//! not notice.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{Either, select};
use model::test_switches::scaled;
use model::{Invalidation, LogPosition};
use wire::caches::{COUNT_TIME, Found, PLAN_TIME};

use crate::Follow;

/// Pages searched without a pause: all of a small cache.
const BURST: usize = 8;
/// The pause after these.
const PAUSE: Duration = Duration::from_millis(1);

/// What a search is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To know what a purge would remove. Nothing changes.
    Plan,
    /// To know what the purge at this position of the log has removed. Copies are deleted from
    /// memory while they are counted, so that no later purge counts them again.
    Count(LogPosition),
}

impl Purpose {
    /// How long a node searches its memory, and then its disks.
    pub fn time_limit(self) -> Duration {
        match self {
            Purpose::Plan => PLAN_TIME,
            Purpose::Count(_) => scaled(COUNT_TIME),
        }
    }
}

/// The pages of a cache: how many copies are covered on each, and their bytes.
pub type Pages = Box<dyn Iterator<Item = (u64, u64)> + Send>;

/// Whether a search is running on this node.
#[derive(Default)]
pub(crate) struct Searching(AtomicBool);

/// The running search. Dropping it lets the next one begin.
struct Turn<'a>(&'a Searching);

impl Searching {
    fn begin(&self) -> Option<Turn<'_>> {
        (!self.0.swap(true, Ordering::AcqRel)).then_some(Turn(self))
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.0.store(false, Ordering::Release);
    }
}

/// Searches this node's memory. If another search is running, finds nothing.
pub async fn search(node: &Follow, purge: &Invalidation, purpose: Purpose) -> Found {
    let deadline = node.host.now().plus(purpose.time_limit());
    if let Purpose::Count(position) = purpose {
        let applied = pin!(node.replica.reach(position));
        if let Either::Right(_) = select(applied, node.host.sleep(purpose.time_limit())).await {
            return Found::default();
        }
    }
    let Some(_turn) = node.searching.begin() else { return Found::default() };
    let mut found = Found::default();
    for (number, (copies, bytes)) in (1..).zip(node.cache.search(purge, purpose)) {
        found.copies += copies;
        found.bytes += bytes;
        if number % BURST == 0 {
            node.host.sleep(PAUSE).await;
        }
        if node.left_until(deadline) == Duration::ZERO {
            return found;
        }
    }
    Found { whole: true, ..found }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::tests::quiet;

    #[test]
    fn a_node_searches_for_one_purge_at_a_time() {
        let node = quiet();
        let scopes = vec![model::Scope::All];
        let purge = Invalidation {
            distribution: "shop".parse().unwrap(),
            scopes,
            effect: model::Effect::Hard,
        };
        let search = || search(&node, &purge, Purpose::Plan).now_or_never().unwrap();
        assert!(search().whole);
        let turn = node.searching.begin();
        assert!(!search().whole);
        drop(turn);
        assert!(search().whole);
    }
}
