//! One voter: its disk, the state of its process, and its answers. These are pure state changes;
//! nothing here waits.

mod anew;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::{ProposeError, Replica};
use model::LogPosition;

use crate::executor::Owner;

/// A voter that has heard from its leader within this time votes for no other.
const LOYALTY: Duration = Duration::from_millis(900);
/// The number of entries whose outcomes are kept.
const OUTCOMES_MAX: usize = 64;

/// A leader's message: entries that follow the one at `before`, and the commit index.
#[derive(Clone)]
pub(super) struct Append {
    /// Its term.
    pub(super) term: u64,
    /// Index and term of the entry before the first.
    before: (u64, u64),
    entries: Vec<(u64, Bytes)>,
    commit: u64,
}

/// A candidate's request for a vote.
#[derive(Clone, Copy)]
pub(super) struct Vote {
    term: u64,
    /// Term and index of its last entry.
    last: (u64, u64),
}

/// A voter's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// Its log matches the leader's up to this index; or it grants its vote.
    Kept(u64),
    /// Entries are missing: its log may match up to this index.
    Behind(u64),
    /// It refuses, and has this term.
    Refused(u64),
}

/// One voter, or a former one.
#[derive(Default)]
pub(super) struct Voter {
    /// Whether it belongs to the group.
    pub(super) votes: bool,
    /// The mesh epoch of its log.
    pub(super) epoch: u16,
    term: u64,
    voted: Option<usize>,
    log: Vec<(u64, Bytes)>,
    snapshot: Option<(u64, Bytes)>,
    /// The state that is lost with the process.
    pub(super) running: Option<Running>,
}

/// The state of a voter's process.
pub(super) struct Running {
    owner: Owner,
    replica: Arc<Replica>,
    leads: bool,
    leader: Option<usize>,
    heard_at: Duration,
    commit: u64,
    applied: u64,
    /// For each voter: the last index that was sent.
    sent: Vec<u64>,
    /// For each voter: the last index that it certainly has.
    matched: Vec<u64>,
    outcomes: BTreeMap<u64, Bytes>,
}

impl Running {
    /// A new process.
    pub(super) fn new(owner: Owner, replica: Arc<Replica>, now: Duration) -> Running {
        Running {
            owner,
            replica,
            leads: false,
            leader: None,
            heard_at: now,
            commit: 0,
            applied: 0,
            sent: Vec::new(),
            matched: Vec::new(),
            outcomes: BTreeMap::new(),
        }
    }

    fn follow(&mut self, leader: Option<usize>) {
        self.leads = false;
        self.leader = leader;
    }
}

impl Voter {
    /// A voter whose log begins with `founding`, in the first term.
    pub(super) fn founded(founding: &[Bytes]) -> Voter {
        let log = founding.iter().map(|entry| (1, entry.clone())).collect();
        let (votes, epoch, term) = (true, 0, 1);
        Voter { votes, epoch, term, voted: None, log, snapshot: None, running: None }
    }

    /// Starts a process from the last snapshot.
    pub(super) fn start(&mut self, running: Running) {
        self.running = Some(running);
        self.begin();
    }

    fn begin(&mut self) {
        let Some(running) = &mut self.running else { return };
        if let Some((index, snapshot)) = &self.snapshot {
            let installed = running.replica.install(snapshot);
            debug_assert!(installed.is_ok(), "a disk holds what this build wrote: {installed:?}");
            (running.commit, running.applied) = (*index, *index);
        }
    }

    /// The running process.
    pub(super) fn owner(&self) -> Option<Owner> {
        self.running.as_ref().map(|running| running.owner)
    }

    /// Whether it leads, and when it last heard from a leader.
    pub(super) fn outlook(&self) -> Option<(bool, Duration)> {
        self.running.as_ref().map(|running| (running.leads, running.heard_at))
    }

    /// Whether it leads, the known leader, and the term.
    pub(super) fn view(&self) -> (bool, Option<usize>, u64) {
        let known = self.running.as_ref().map(|running| (running.leads, running.leader));
        let (leads, leader) = known.unwrap_or_default();
        (leads, leader, self.term)
    }

    /// Whether it leads in that term.
    pub(super) fn leads_in(&self, term: u64) -> bool {
        self.term == term && self.running.as_ref().is_some_and(|running| running.leads)
    }

    fn last(&self) -> (u64, u64) {
        (self.log.last().map_or(0, |(term, _)| *term), self.log.len() as u64)
    }

    fn term_at(&self, index: u64) -> u64 {
        let at = usize::try_from(index).ok().and_then(|index| index.checked_sub(1));
        at.and_then(|at| self.log.get(at)).map_or(0, |(term, _)| *term)
    }

    fn slice(&self, after: u64, through: u64) -> &[(u64, Bytes)] {
        let at = |index: u64| usize::try_from(index).unwrap_or(usize::MAX).min(self.log.len());
        &self.log[at(after)..at(through)]
    }

    /// Enters a later term, and stops leading.
    pub(super) fn defer_to(&mut self, term: u64) {
        if term > self.term {
            (self.term, self.voted) = (term, None);
            if let Some(running) = &mut self.running {
                running.follow(None);
            }
        }
    }

    /// The next message to that voter, if this one leads.
    pub(super) fn append_for(&self, to: usize) -> Option<Append> {
        let running = self.running.as_ref().filter(|running| running.leads)?;
        let sent = running.sent[to];
        Some(Append {
            term: self.term,
            before: (sent, self.term_at(sent)),
            entries: self.slice(sent, u64::MAX).to_vec(),
            commit: running.commit,
        })
    }

    /// Handles a leader's message.
    pub(super) fn take_append(&mut self, leader: usize, append: Append, now: Duration) -> Reply {
        let Append { term, before: (before, before_term), entries, commit } = append;
        if term < self.term {
            return Reply::Refused(self.term);
        }
        self.defer_to(term);
        let (_, length) = self.last();
        let agrees = before <= length && self.term_at(before) == before_term;
        if agrees {
            self.splice(before, entries.clone());
        }
        let through = before + entries.len() as u64;
        let Some(running) = &mut self.running else { return Reply::Refused(term) };
        running.follow(Some(leader));
        running.heard_at = now;
        if !agrees {
            return Reply::Behind(length.min(before.saturating_sub(1)));
        }
        running.commit = running.commit.max(commit.min(through));
        Reply::Kept(through)
    }

    /// Stores entries. An entry that conflicts with them is removed, with all entries after it.
    fn splice(&mut self, before: u64, entries: Vec<(u64, Bytes)>) {
        for (index, (term, entry)) in (before + 1..).zip(entries) {
            if self.term_at(index) == term {
                continue;
            }
            self.log.truncate(usize::try_from(index - 1).unwrap_or(usize::MAX));
            self.log.push((term, entry));
        }
    }

    /// Handles a voter's answer to this leader. Returns whether it still leads in that term.
    pub(super) fn heed(&mut self, from: usize, term: u64, reply: Reply, voters: &[usize]) -> bool {
        if let Reply::Refused(later) = reply {
            self.defer_to(later);
        }
        if !self.leads_in(term) {
            return false;
        }
        let Some(running) = &mut self.running else { return false };
        match reply {
            Reply::Kept(through) => {
                running.matched[from] = running.matched[from].max(through);
                running.sent[from] = running.sent[from].max(through);
            }
            Reply::Behind(hint) => running.sent[from] = hint.max(running.matched[from]),
            Reply::Refused(_) => return false,
        }
        self.commit(voters);
        true
    }

    /// Commits the entries that a majority of `voters` has, including this leader, once one of its
    /// own term is among them.
    pub(super) fn commit(&mut self, voters: &[usize]) {
        let (length, term) = (self.log.len() as u64, self.term);
        let Some(running) = self.running.as_ref().filter(|running| running.leads) else { return };
        let has = |voter: &usize| match Some(*voter) == running.leader {
            true => length,
            false => running.matched[*voter],
        };
        let mut matched: Vec<u64> = voters.iter().map(has).collect();
        matched.sort_unstable();
        let kept = matched[(matched.len() - 1) / 2];
        let (known, current) = (running.commit, self.term_at(kept) == term);
        if let Some(running) = self.running.as_mut().filter(|_| current && kept > known) {
            running.commit = kept;
        }
    }

    /// Starts an election as `me`.
    pub(super) fn stand(&mut self, me: usize, now: Duration) -> Vote {
        (self.term, self.voted) = (self.term + 1, Some(me));
        if let Some(running) = &mut self.running {
            running.follow(None);
            running.heard_at = now;
        }
        Vote { term: self.term, last: self.last() }
    }

    /// Decides whether to vote for that candidate.
    pub(super) fn take_vote(&mut self, candidate: usize, vote: Vote, now: Duration) -> Reply {
        let loyal = self.running.as_ref().is_some_and(|running| {
            running.leader.is_some() && (running.leads || running.heard_at + LOYALTY > now)
        });
        if vote.term < self.term || loyal {
            return Reply::Refused(self.term);
        }
        self.defer_to(vote.term);
        let free = self.voted.is_none_or(|voted| voted == candidate);
        if !free || vote.last < self.last() {
            return Reply::Refused(self.term);
        }
        self.voted = Some(candidate);
        if let Some(running) = &mut self.running {
            running.heard_at = now;
        }
        Reply::Kept(0)
    }

    /// Becomes the leader, unless something has changed since the election began. Writes an entry
    /// of its own term.
    pub(super) fn take_office(&mut self, vote: Vote, count: usize) -> Option<u64> {
        let me = self.voted?;
        let running = self.running.as_mut().filter(|_| self.term == vote.term)?;
        let length = self.log.len() as u64;
        (running.leads, running.leader) = (true, Some(me));
        (running.sent, running.matched) = (vec![length; count], vec![0; count]);
        self.log.push((self.term, Bytes::new()));
        Some(self.term)
    }

    /// The log position of the entry at `index`.
    fn position(&self, index: u64) -> LogPosition {
        LogPosition::new(self.epoch, index)
    }

    /// The entries that are committed but not applied, with their replica and first position.
    pub(super) fn unapplied(&self) -> Option<(Arc<Replica>, LogPosition, Vec<Bytes>)> {
        let running = self.running.as_ref()?;
        let entries = self.slice(running.applied, running.commit);
        let entries: Vec<Bytes> = entries.iter().map(|(_, entry)| entry.clone()).collect();
        let (replica, first) = (running.replica.clone(), self.position(running.applied + 1));
        (!entries.is_empty()).then_some((replica, first, entries))
    }

    /// Notes that entries from `first` on were applied, and stores a snapshot every `every`
    /// entries.
    pub(super) fn note_applied(&mut self, first: u64, outcomes: Vec<Bytes>, every: u64) {
        let Some(running) = &mut self.running else { return };
        running.applied = running.applied.max(first + outcomes.len() as u64 - 1);
        running.outcomes.extend((first..).zip(outcomes));
        while running.outcomes.len() > OUTCOMES_MAX {
            running.outcomes.pop_first();
        }
        let kept = self.snapshot.as_ref().map_or(0, |(index, _)| *index);
        if running.applied >= kept + every {
            let (position, snapshot) = running.replica.snapshot();
            // The replica may be ahead, since it is also fed by a parent. A snapshot must not go
            // beyond the committed log.
            if position.index() <= running.commit {
                self.snapshot = Some((position.index(), snapshot));
            }
        }
    }

    /// The committed position, with the leader's process and term; `None` before an entry of its
    /// own term is committed.
    pub(super) fn reading(&self) -> Result<Option<(Owner, u64, LogPosition)>, ProposeError> {
        let running = self.running.as_ref().filter(|running| running.leads);
        let running = running.ok_or(ProposeError::NotLeader)?;
        let own = self.term_at(running.commit) == self.term;
        Ok(own.then_some((running.owner, self.term, self.position(running.commit))))
    }

    /// Appends an entry to the leader's log. Returns its process, its term, and the position of the
    /// entry.
    pub(super) fn write(
        &mut self,
        entry: Bytes,
    ) -> Result<(Owner, u64, LogPosition), ProposeError> {
        let leading = self.running.as_ref().filter(|running| running.leads);
        let owner = leading.ok_or(ProposeError::NotLeader)?.owner;
        self.log.push((self.term, entry));
        Ok((owner, self.term, self.position(self.log.len() as u64)))
    }

    /// The outcome of the entry at `index`, once it is known.
    pub(super) fn fate(
        &self,
        term: u64,
        position: LogPosition,
    ) -> Option<Result<Bytes, ProposeError>> {
        let (running, index) = (self.running.as_ref()?, position.index());
        if !self.leads_in(term) {
            return Some(Err(ProposeError::NoQuorum("another leads by now".into())));
        }
        (running.applied >= index).then(|| {
            let said = running.outcomes.get(&index).cloned();
            said.ok_or_else(|| ProposeError::NoQuorum("its outcome is forgotten".into()))
        })
    }
}
