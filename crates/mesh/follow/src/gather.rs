//! Gather: purges that viewers cause by changing something at an origin wait on their edge, and
//! enter the log in batches (rule R26).
//!
//! Nobody waits for that, except requests for what they cover. A change is pending from before its
//! response is sent until this node has applied it, however long the log cannot be reached. Each
//! batch costs every voter a disk sync, so one that is not urgent follows the last after a second.
//! URLs that would take too much memory are logged as a path or a directory (R27), in a queue of
//! their own and less often.

mod backlog;
mod commit;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use control::changes::Widening;
use futures_util::future::{Either, select};
use model::{Attributes, DistributionName, Guessed, Invalidation, LogPosition, Scope, Tags};
use parking_lot::{RwLock, RwLockReadGuard};

use crate::Follow;
use crate::signal::Signal;

use backlog::{Backlog, Kind};
pub(crate) use commit::{flush, gather};

/// The place of a change in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Noted {
    /// The position of its command.
    pub position: LogPosition,
    /// Whether its command has no other change in this distribution.
    pub is_alone: bool,
}

/// The batch that a pending change is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket {
    kind: Kind,
    batch: u64,
}

/// A change that was queued.
#[derive(Debug)]
pub struct Queued {
    /// Its batch.
    pub ticket: Ticket,
    /// What was widened because of it.
    pub widenings: Vec<(DistributionName, Widening)>,
}

/// The pending changes of one node.
#[derive(Default)]
pub(crate) struct Gathered {
    backlog: RwLock<Backlog>,
    /// Whether the backlog has any: all that a hit reads while it has none.
    has_pending: AtomicBool,
    /// The number of the last batch of exact changes that is urgent.
    urgent_batch: AtomicU64,
    /// Notified when a batch gets its first change or becomes urgent, and when the node stops.
    queued: Signal,
    /// Notified when a batch is committed, and when it is applied.
    progressed: Signal,
    /// Widenings to a path, to a directory, and to a site.
    widenings: [AtomicU64; 3],
}

impl Gathered {
    fn read(&self) -> RwLockReadGuard<'_, Backlog> {
        self.backlog.read()
    }

    fn update<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        let mut backlog = self.backlog.write();
        let result = change(&mut backlog);
        self.has_pending.store(!backlog.is_empty(), Ordering::Release);
        result
    }

    /// Lets the batch of `ticket` leave without the usual delay.
    fn make_urgent(&self, Ticket { kind, batch }: Ticket) {
        if kind == Kind::Exact && self.urgent_batch.fetch_max(batch, Ordering::AcqRel) < batch {
            self.queued.notify();
        }
    }

    /// Whether the next batch of exact changes is urgent.
    fn is_urgent(&self) -> bool {
        self.urgent_batch.load(Ordering::Acquire) >= self.read().queue(Kind::Exact).next_batch()
    }
}

/// Queues the purge of what a viewer changed. It is pending when this returns.
pub fn change(node: &Follow, purge: &Invalidation, guessed: &[Guessed]) -> Queued {
    let (state, now) = (node.replica.state(), node.host.now());
    let mut purge = purge.clone();
    if state.distribution(&purge.distribution).is_some_and(|known| known.merge_slashes) {
        purge.scopes.iter_mut().for_each(|scope| *scope = scope.with_slashes_merged());
    }
    // A tag covers many pages, and keeps all misses of its site on this edge waiting.
    let is_urgent = purge.scopes.iter().any(|scope| !matches!(scope, Scope::Url { .. }));
    let (queued, exact, begins_batch) = node.gathered.update(|backlog| {
        let before = backlog.waiting_batches();
        let queued = backlog.add(&state, purge, guessed, now);
        (queued, backlog.next_ticket(Kind::Exact), backlog.waiting_batches() > before)
    });
    if is_urgent {
        node.gathered.make_urgent(exact);
    }
    if begins_batch {
        node.gathered.queued.notify();
    }
    for (_, widening) in &queued.widenings {
        let [path, directory, site] = &node.gathered.widenings;
        let counter = match widening {
            Widening::Prefix(prefix) if prefix.is_path() => path,
            Widening::Prefix(_) => directory,
            Widening::Site => site,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
    queued
}

impl Follow {
    /// Whether any change by a viewer of this node is not applied here yet.
    pub fn has_pending_changes(&self) -> bool {
        self.gathered.has_pending.load(Ordering::Acquire)
    }

    /// The last batch with a pending change that covers a response for `url` with `tags`, or with
    /// any tags if they are not known.
    pub fn pending_change(&self, url: &Attributes, tags: Option<&Tags>) -> Option<Ticket> {
        self.gathered.read().covering(self.replica.state().secret(), url, tags)
    }

    /// Waits until the batch of `ticket` and all before it are applied here, for up to `timeout`.
    /// Returns whether they are. The batch becomes urgent. It does not wait in vain: not for widened
    /// changes, and not while a batch has been on its way for longer than `timeout`.
    pub async fn await_change(&self, ticket: Ticket, timeout: Duration) -> bool {
        let Ticket { kind, batch } = ticket;
        let is_applied = || self.gathered.read().queue(kind).has_applied(batch);
        self.gathered.make_urgent(ticket);
        let taken_at = self.gathered.read().queue(kind).taken_at();
        let is_stalled = taken_at.is_some_and(|it| self.host.now().since(it) >= timeout);
        if kind == Kind::Widened || is_stalled {
            return false;
        }
        let applied = self.gathered.progressed.until(|| is_applied().then_some(()));
        matches!(select(applied, self.host.sleep(timeout)).await, Either::Left(_))
    }

    /// The place in the log of the change of `distribution` in the batch of `ticket`, if that is
    /// the last one applied.
    pub fn noted(&self, ticket: Ticket, distribution: &DistributionName) -> Option<Noted> {
        self.gathered.read().queue(ticket.kind).noted(ticket.batch, distribution)
    }

    /// How often viewers' changes were widened to a path, to a directory, and to a whole site.
    pub fn widenings(&self) -> [u64; 3] {
        self.gathered.widenings.each_ref().map(|count| count.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests;
