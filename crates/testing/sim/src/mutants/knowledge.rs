//! Mutants with wrong knowledge: a leader that does not ask a quorum, an inherited lease, a
//! snapshot without its map, and a cache that does not stop responses.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use adapters::Ledger;
use arc_swap::Guard;
use bytes::Bytes;
use control::{Command, Envelope, Fingerprint, State};
use follow::{Cache, Follow, Group, Pages, ProposeError, Purpose, Replica, Role};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::limits::COMMAND_BYTES_MAX;
use model::{Attributes, Guessed, Invalidation, Level, LogPosition, Moment, Tags};
use ports::{Knowledge, Noted, Purged};
use wire::codec;
use wire::exchange::{Finding, Sample};
use wire::log::Entry;

use crate::history::Records;
use crate::mutants::Mutant;

/// A leader that answers reads without asking a quorum.
pub(super) struct LeaseReader {
    /// The honest port.
    pub(super) inner: Arc<dyn Group>,
    /// What the node has applied.
    pub(super) replica: Arc<Replica>,
}

impl Group for LeaseReader {
    fn role(&self) -> Role {
        self.inner.role()
    }

    fn propose(
        &self,
        entry: Bytes,
        patience: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        self.inner.propose(entry, patience)
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
        let confirmed = match self.inner.role().leads {
            true => Ok(self.replica.applied()),
            false => Err(ProposeError::NotLeader),
        };
        ready(confirmed).boxed()
    }
}

/// A node that believes something else than it knows.
pub(super) struct Believer {
    /// The honest port.
    pub(super) honest: Ledger,
    /// What it believes.
    pub(super) belief: Belief,
    /// The mutant, which may also concern pending changes.
    pub(super) mutant: Option<Mutant>,
}

/// Turns what a node knows into what it believes.
pub(super) type Belief = Box<dyn Fn(&Follow, Knowledge) -> Knowledge + Send + Sync>;

/// Continues the lease of the former process, which ended at `last_lease`.
pub(super) fn inherited(last_lease: Moment) -> Belief {
    Box::new(move |_, known| {
        let valid_until = Some(known.valid_until.unwrap_or(last_lease).max(last_lease));
        Knowledge { valid_until, ..known }
    })
}

/// Behaves as if the log listed the process.
pub(super) fn listed(follow: &Follow, known: Knowledge) -> Knowledge {
    let before = || follow.host.now().before(Duration::from_millis(1));
    Knowledge { valid_until: known.valid_until.or_else(before), ..known }
}

/// Uses nothing from its disk before its first lease.
pub(super) fn empty_without_lease(_: &Follow, known: Knowledge) -> Knowledge {
    match known.valid_until {
        Some(_) => known,
        None => Knowledge { state: Guard::from_inner(Arc::default()), ..known },
    }
}

/// Goes on with the first state in which it knows a public key.
pub(super) fn old_keys() -> Belief {
    let first = OnceLock::new();
    Box::new(move |_, known| {
        if known.state.definitions().is_empty() {
            return known;
        }
        let first: &Arc<State> = first.get_or_init(|| Arc::clone(&known.state));
        Knowledge { state: Guard::from_inner(first.clone()), ..known }
    })
}

impl ports::Ledger for Believer {
    fn knowledge(&self) -> Knowledge {
        (self.belief)(&self.honest.0, self.honest.knowledge())
    }

    fn state(&self) -> Guard<Arc<State>> {
        match self.mutant {
            Some(Mutant::NeedsQuorum) => self.knowledge().state,
            Some(_) | None => self.honest.state(),
        }
    }

    fn reach(&self, position: LogPosition, patience: Duration) -> BoxFuture<'static, bool> {
        self.honest.reach(position, patience)
    }

    fn confirm(&self, patience: Duration) -> BoxFuture<'static, bool> {
        self.honest.confirm(patience)
    }

    fn purge(
        &self,
        purge: Invalidation,
        sender: ports::Purger,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Purged> {
        self.honest.purge(purge, sender, level, patience)
    }

    fn change(
        &self,
        purge: Invalidation,
        guessed: &[Guessed],
        patience: Duration,
    ) -> BoxFuture<'static, Option<Noted>> {
        self.honest.change(purge, guessed, patience)
    }

    fn has_pending_changes(&self) -> bool {
        self.mutant != Some(Mutant::NoPending) && self.honest.has_pending_changes()
    }

    fn pending_change(
        &self,
        url: &Attributes,
        tags: Option<&Tags>,
        timeout: Duration,
    ) -> Option<BoxFuture<'static, bool>> {
        let ignores_timeout = self.mutant == Some(Mutant::TimeoutApplied);
        let wait = self.honest.pending_change(url, tags, timeout)?;
        Some(wait.map(move |is_applied| is_applied || ignores_timeout).boxed())
    }

    fn may_serve_unproven(&self, state: &State) -> bool {
        self.mutant == Some(Mutant::NoFloor) || self.honest.may_serve_unproven(state)
    }

    fn applied_at(&self, moment: Moment) -> LogPosition {
        self.honest.applied_at(moment)
    }
}

/// Does not stop unfinished responses.
pub(super) struct Unstopped(pub(super) Arc<dyn Cache>);

impl Cache for Unstopped {
    fn stop_old(&self) -> u64 {
        0
    }

    fn search(&self, purge: &Invalidation, purpose: Purpose) -> Pages {
        self.0.search(purge, purpose)
    }

    fn judge(&self, sample: &Sample) -> Finding {
        self.0.judge(sample)
    }
}

/// A snapshot of the log up to `position` without any purges.
pub(crate) fn without_map(records: &Records, position: LogPosition) -> Bytes {
    let mut state = State::default();
    for (at, entry) in records.log.range(..=position) {
        let commands = Entry::decode(entry).map_or(Vec::new(), |entry| entry.0);
        let kept = commands.iter().filter_map(|command| {
            let read = codec::decode::<Envelope>(command, COMMAND_BYTES_MAX).ok()?;
            let is_purge = matches!(read.command, Command::Invalidate(_));
            (!is_purge).then(|| (read, Fingerprint::of(command)))
        });
        let kept: Vec<(Envelope, Fingerprint)> = kept.collect();
        state.apply(*at, &kept);
    }
    state.skip(position);
    codec::encode(&state)
}
