//! Leases: how long a node may serve copies without news of the log, and when the mesh knows that
//! no node can still serve what a purge covers.
//!
//! The leader makes a [`Token`] after a round to a quorum (R6). Every parent in the log tree passes
//! it on to its children with its age (R7, R8), and records who got it ([`Holders`], R11). Children
//! acknowledge what they have applied; a parent acknowledges the minimum of its own position and
//! theirs (R12). So a position that the leader has seen acknowledged was applied by everybody who
//! holds a token. All types here are plain values: time comes in as [`Moment`]s of one node's own
//! clock, and nodes exchange only ages.

use std::collections::BTreeMap;
use std::time::Duration;

use model::limits::HOLDERS_MAX;
use model::{LogPosition, Moment, NodeName};

/// How much faster or slower than real time a clock may run: one part in this many (10 %).
const DRIFT: u32 = 10;

/// How long to wait until every lease of this length that was granted before has expired, even if
/// its holder's clock is slow and ours is fast: `T (1 + ρ) / (1 − ρ)`.
pub fn wait_for(lease: Duration) -> Duration {
    lease * (DRIFT + 1) / (DRIFT - 1)
}

/// States: every entry committed `age` ago or earlier is at or before the position `through`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token {
    /// The leader's term.
    pub term: u64,
    /// The position up to which its holder must have applied the log.
    pub through: LogPosition,
    /// How old it is; never too low.
    pub age: Duration,
    /// How old it may become (R19).
    pub lease: Duration,
}

/// Why a node does not accept a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Untaken {
    /// The node has not applied the log up to `through` (R7, R9).
    Behind,
    /// The node has a token that is valid for as long or longer.
    NotFresher,
}

/// The token that a node holds. It is only in memory, so a new process has none (R10).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lease(Option<Held>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Held {
    term: u64,
    through: LogPosition,
    asked_at: Moment,
    age: Duration,
    lease: Duration,
}

impl Held {
    fn age_at(&self, now: Moment) -> Duration {
        self.age.saturating_add(now.since(self.asked_at))
    }
}

impl Lease {
    /// Accepts `token`, the answer to a request sent at `asked_at`, on a node that has applied the
    /// log up to `applied`. The token's age counts from `asked_at` (R8).
    pub fn take(
        &mut self,
        token: Token,
        asked_at: Moment,
        applied: LogPosition,
    ) -> Result<(), Untaken> {
        let Token { term, through, age, lease } = token;
        if applied < through {
            return Err(Untaken::Behind);
        }
        let taken = Held { term, through, asked_at, age, lease };
        let fresher = |held: Held| taken.valid_until() > held.valid_until();
        if !self.0.is_none_or(fresher) {
            return Err(Untaken::NotFresher);
        }
        self.0 = Some(taken);
        Ok(())
    }

    /// The last moment at which copies may be served because of this token (R9); none without a
    /// token.
    pub fn valid_until(&self) -> Option<Moment> {
        self.0.and_then(|held| held.valid_until())
    }

    /// The age of the token; none without one.
    pub fn age_at(&self, now: Moment) -> Option<Duration> {
        self.0.map(|held| held.age_at(now))
    }

    /// The token for a child that asks `now`, unless it has expired. The child gets its age too,
    /// which is never reset (R8).
    pub fn grant(&self, now: Moment) -> Option<Token> {
        let held = self.0?;
        let age = held.age_at(now);
        let Held { term, through, lease, .. } = held;
        (age <= lease).then_some(Token { term, through, age, lease })
    }

    /// Drops the token.
    pub fn drop_token(&mut self) {
        self.0 = None;
    }
}

impl Held {
    /// None if the token had expired when it was asked for.
    fn valid_until(&self) -> Option<Moment> {
        self.lease.checked_sub(self.age).map(|left| self.asked_at.plus(left))
    }
}

/// A process that was granted tokens: a node, and the number that the process drew when it started.
/// A restarted node is another holder (R11).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Holder {
    /// The node.
    pub node: NodeName,
    /// Drawn at random by each process.
    pub incarnation: u64,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    granted_at: Moment,
    lease: Duration,
    asked: u64,
    acked: LogPosition,
}

impl Entry {
    fn is_over_at(&self, now: Moment) -> bool {
        now.since(self.granted_at) > wait_for(self.lease)
    }
}

/// The processes that this one has granted tokens that may still be in use, with the positions that
/// they have acknowledged.
#[derive(Clone, Debug, Default)]
pub struct Holders(BTreeMap<Holder, Entry>);

impl Holders {
    /// Records a grant, before it is sent, that answers the request numbered `asked`. A new holder
    /// can only use its token once it has applied what this node had (R7), so that position counts
    /// as acknowledged. Returns `false` if the table is full: then nothing may be granted.
    #[must_use]
    pub fn grant(
        &mut self,
        holder: Holder,
        asked: u64,
        now: Moment,
        lease: Duration,
        applied: LogPosition,
    ) -> bool {
        if self.0.len() >= HOLDERS_MAX && !self.0.contains_key(&holder) {
            return false;
        }
        let new = Entry { granted_at: now, lease, asked, acked: applied };
        let entry = self.0.entry(holder).or_insert(new);
        entry.granted_at = now;
        entry.asked = asked.max(entry.asked);
        entry.lease = lease.max(entry.lease);
        true
    }

    /// Records that `holder`, and everybody to whom it granted tokens, have applied `position`.
    pub fn acknowledge(&mut self, holder: &Holder, position: LogPosition) {
        if let Some(entry) = self.0.get_mut(holder) {
            entry.acked = entry.acked.max(position);
        }
    }

    /// Removes `holder`, which has dropped every token that it asked for with numbers up to
    /// `asked`, and now uses another parent's. If a later request overtook this message, nothing is
    /// removed.
    pub fn release(&mut self, holder: &Holder, asked: u64) {
        if self.0.get(holder).is_some_and(|entry| entry.asked <= asked) {
            self.0.remove(holder);
        }
    }

    /// Removes and returns the holders whose last token has expired.
    pub fn expire(&mut self, now: Moment) -> Vec<Holder> {
        let over = self.0.iter().filter(|(_, entry)| entry.is_over_at(now));
        let over: Vec<Holder> = over.map(|(holder, _)| holder.clone()).collect();
        for holder in &over {
            self.0.remove(holder);
        }
        over
    }

    /// The position that every holder with a token in use has acknowledged, and `own` at most. This
    /// is what the node may acknowledge itself (R12).
    pub fn acknowledged(&self, own: LogPosition, now: Moment) -> LogPosition {
        let live = self.0.values().filter(|entry| !entry.is_over_at(now));
        live.map(|entry| entry.acked).fold(own, LogPosition::min)
    }

    /// When the next entry may expire, if there is one.
    pub fn next_end(&self) -> Option<Moment> {
        let ends = self.0.values();
        ends.map(|entry| entry.granted_at.plus(wait_for(entry.lease))).min()
    }

    /// Holders with a token in use that have not acknowledged `position`.
    pub fn silent(&self, position: LogPosition, now: Moment) -> Vec<NodeName> {
        let silent = self.0.iter().filter(|(_, e)| !e.is_over_at(now) && e.acked < position);
        silent.map(|(holder, _)| holder.node.clone()).collect()
    }
}

/// What a leader knows about all processes, as log positions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// What every process listed in the log has applied, by its own report; zero while the list may
    /// be incomplete (R25).
    pub by_all: LogPosition,
    /// What every process has applied that may hold a lease granted under this leader (R12).
    pub by_holders: LogPosition,
    /// The last position committed at least [`wait_for`] a recheck ago: validations from before it
    /// can no longer be used without a lease.
    pub before_a_recheck: LogPosition,
    /// The last position committed at least [`wait_for`] a lease ago: leases from before it have
    /// expired, and such validations too.
    pub before_a_lease: LogPosition,
}

/// A leader's term: what it may conclude about all other processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Office {
    /// Its term.
    pub term: u64,
    /// When it learned that it leads.
    pub since: Moment,
    /// Whether an earlier leader may have granted tokens that this one does not know about (R12).
    /// Only the process that formed the mesh has no predecessor.
    pub follows_another: bool,
}

impl Office {
    /// The last position whose purges are fenced: nobody can still serve what they cover. One of
    /// three reasons suffices (R25). All running processes have applied it. Or all that may hold a
    /// lease have, and validations made before it have expired; a new leader can only tell once its
    /// predecessor's leases have expired. Or it was committed more than a lease ago.
    pub fn fenced_through(&self, known: Known, lease: Duration, now: Moment) -> LogPosition {
        let Known { by_all, by_holders, before_a_recheck, before_a_lease } = known;
        let knows_holders = !self.follows_another || now.since(self.since) > wait_for(lease);
        let but_the_silent = match knows_holders {
            true => by_holders.min(before_a_recheck),
            false => LogPosition::ZERO,
        };
        by_all.max(but_the_silent).max(before_a_lease)
    }
}

#[cfg(test)]
mod tests;
