//! The pending changes of one node, in two queues of numbered batches.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use control::changes::{Prefix, Room, Widener, Widening, url_mark};
use control::{Changed, Command, Pending, State};
use model::limits::DISTRIBUTIONS_MAX;
use model::{
    Attributes, DistributionName, Guessed, Host, Invalidation, LogPosition, Moment, Path, Scope,
    Secret, Tags, Tier,
};

use super::{Noted, Queued, Ticket};

/// How the changes in a queue are logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Each URL, group or host by its own mark.
    Exact,
    /// By the path or directory of the URL.
    Widened,
}

/// Both queues, and what decides between them.
#[derive(Default)]
pub(super) struct Backlog {
    queues: [Queue; 2],
    wideners: BTreeMap<DistributionName, Widener>,
    /// The number of edges in this version of the roster.
    edges: (LogPosition, usize),
}

/// Changes of one kind.
#[derive(Default)]
pub(super) struct Queue {
    /// The next batch.
    next: Pending,
    /// All batches that were taken and are not applied, and when the first of them was taken.
    taken: Pending,
    taken_at: Option<Moment>,
    /// The numbers of the last batches that were taken, committed, and applied here.
    last_taken: u64,
    last_committed: u64,
    last_applied: u64,
    /// The position of the last applied batch, and its distributions with only one change.
    applied: Option<(LogPosition, BTreeSet<DistributionName>)>,
}

/// A batch on its way into the log.
pub(super) struct Batch {
    /// The commands that log it.
    pub(super) commands: Vec<Command>,
    /// The distributions with only one change in it.
    pub(super) changed_once: BTreeSet<DistributionName>,
}

impl Backlog {
    /// Queues `purge`, each URL by itself or under its widened prefix.
    pub(super) fn add(
        &mut self,
        state: &State,
        mut purge: Invalidation,
        guessed: &[Guessed],
        now: Moment,
    ) -> Queued {
        let name = purge.distribution.clone();
        let room = state.room_for_changes(&name, self.edges(state));
        if self.wideners.len() > DISTRIBUTIONS_MAX {
            self.wideners.retain(|name, _| state.distribution(name).is_some());
        }
        let has_dropped = self.wideners.entry(name.clone()).or_default().has_floor_risen(&room);
        let mut widenings = Vec::from_iter(has_dropped.then_some(Widening::Site));
        let mut kind = Kind::Exact;
        purge.scopes.retain(|scope| {
            let Scope::Url { host: Some(host), path } = scope else { return true };
            let mark = url_mark(state.secret(), host, path);
            let url = (&name, host, path, mark);
            let Some(prefix) = self.prefix_of(state, url, (&room, now), &mut widenings) else {
                return true;
            };
            let urls = vec![mark];
            let (distribution, tags, hosts) = (name.clone(), Vec::new(), Vec::new());
            kind = Kind::Widened;
            self.queue_mut(kind)
                .next
                .add(Changed { distribution, urls, tags, hosts }, Some(prefix));
            false
        });
        for one in guessed {
            let mark = one.mark(state.secret());
            let url = (&name, &one.host, &one.path, mark);
            // Only a directory can cover a path without a query, and then all below it too.
            let prefix = self.prefix_of(state, url, (&room, now), &mut widenings);
            let queue = self.queue_mut(if prefix.is_some() { Kind::Widened } else { Kind::Exact });
            queue.next.add_guessed(name.clone(), mark, prefix);
        }
        if !purge.scopes.is_empty() {
            self.queue_mut(Kind::Exact).next.add(Changed::of(state.secret(), &purge), None);
        }
        let mut widenings: Vec<_> = widenings.into_iter().map(|it| (name.clone(), it)).collect();
        for queue in &mut self.queues {
            for whole in queue.next.shrink() {
                widenings.push((whole, Widening::Site));
            }
        }
        Queued { ticket: self.next_ticket(kind), widenings }
    }

    /// The ticket of a change of this kind that is queued now.
    pub(super) fn next_ticket(&self, kind: Kind) -> Ticket {
        Ticket { kind, batch: self.queue(kind).next_batch() }
    }

    /// The number of queues with a batch to take.
    pub(super) fn waiting_batches(&self) -> usize {
        self.queues.iter().filter(|queue| queue.has_next()).count()
    }

    /// The prefix under which a URL is logged. One that has a record already needs none.
    fn prefix_of(
        &mut self,
        state: &State,
        (name, host, path, mark): (&DistributionName, &Host, &Path, u64),
        (room, now): (&Room, Moment),
        widenings: &mut Vec<Widening>,
    ) -> Option<Prefix> {
        let Queue { next, taken, .. } = self.queue(Kind::Exact);
        if state.holds_change(name, mark) || next.holds(name, mark) || taken.holds(name, mark) {
            return None;
        }
        let widener = self.wideners.get_mut(name)?;
        let prefix = widener.prefix_of((host, path, mark), room, now);
        if prefix.is_none() {
            widenings.extend(widener.count(host, path, room, now).map(Widening::Prefix));
        }
        prefix
    }

    /// The number of edges in the mesh; at least this one.
    pub(super) fn edges(&mut self, state: &State) -> usize {
        if self.edges.0 != state.roster_version() {
            let edges = state.roster().filter(|member| member.tiers.contains(Tier::Edge));
            self.edges = (state.roster_version(), edges.count());
        }
        self.edges.1.max(1)
    }

    /// The batch that is applied last, of those that cover a response for `url` with `tags`.
    pub(super) fn covering(
        &self,
        secret: &Secret,
        url: &Attributes,
        tags: Option<&Tags>,
    ) -> Option<Ticket> {
        [Kind::Widened, Kind::Exact].into_iter().find_map(|kind| {
            let Queue { next, taken, last_taken, .. } = self.queue(kind);
            let mut batches = [(next, last_taken + 1), (taken, *last_taken)].into_iter();
            let (_, batch) = batches.find(|(pending, _)| pending.covers(secret, url, tags))?;
            Some(Ticket { kind, batch })
        })
    }

    /// Whether no change is pending.
    pub(super) fn is_empty(&self) -> bool {
        self.queues.iter().all(|queue| !queue.has_next() && queue.taken_at.is_none())
    }

    /// Whether the log has every change.
    pub(super) fn is_committed(&self) -> bool {
        let is_committed =
            |queue: &Queue| !queue.has_next() && queue.last_committed == queue.last_taken;
        self.queues.iter().all(is_committed)
    }

    /// The queue of this kind.
    pub(super) fn queue(&self, kind: Kind) -> &Queue {
        &self.queues[kind as usize]
    }

    /// The same, to change it.
    pub(super) fn queue_mut(&mut self, kind: Kind) -> &mut Queue {
        &mut self.queues[kind as usize]
    }
}

impl Queue {
    /// The number of the next batch.
    pub(super) fn next_batch(&self) -> u64 {
        self.last_taken + 1
    }

    /// Whether there is a batch to take.
    pub(super) fn has_next(&self) -> bool {
        !self.next.is_empty()
    }

    /// Takes the next batch. Its changes stay pending until [`Queue::note_applied`].
    pub(super) fn take(&mut self, secret: &Secret, now: Moment) -> Batch {
        let next = mem::take(&mut self.next);
        let batch = Batch { commands: next.commands(secret), changed_once: next.changed_once() };
        self.taken.merge(next);
        // This only makes more requests wait here: the commands are made already.
        self.taken.shrink();
        self.taken_at.get_or_insert(now);
        self.last_taken += 1;
        batch
    }

    /// Notes that the log has all batches that were taken.
    pub(super) fn note_committed(&mut self) {
        self.last_committed = self.last_taken;
    }

    /// Notes that all batches that were taken are applied here, the last one at `position`.
    pub(super) fn note_applied(&mut self, position: LogPosition, once: BTreeSet<DistributionName>) {
        (self.taken, self.taken_at) = Default::default();
        (self.last_applied, self.applied) = (self.last_taken, Some((position, once)));
    }

    /// Whether the batch with this number is applied here.
    pub(super) fn has_applied(&self, batch: u64) -> bool {
        batch <= self.last_applied
    }

    /// When the oldest batch that is not applied here was taken.
    pub(super) fn taken_at(&self) -> Option<Moment> {
        self.taken_at
    }

    /// The place in the log of a change in this batch, if that is the last one applied.
    pub(super) fn noted(&self, batch: u64, distribution: &DistributionName) -> Option<Noted> {
        let (position, once) = self.applied.as_ref().filter(|_| batch == self.last_applied)?;
        Some(Noted { position: *position, is_alone: once.contains(distribution) })
    }
}
