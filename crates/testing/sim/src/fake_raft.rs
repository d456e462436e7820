//! The simulated Raft group: a minimal implementation of the paper, for long and numerous runs.
//!
//! Terms, votes, quorums, deposed leaders and lost entries are as in a real group, with the same
//! simulated network and faults. The log is never truncated after a snapshot, and a read is
//! confirmed by a round that begins after it was requested. This log is correct, so any error found
//! with it is in the nodes.

mod recovery;
mod voter;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::{ProposeError, Replica, Signal};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, select};
use model::LogPosition;
use parking_lot::{Mutex, MutexGuard};

use crate::dice::Dice;
use crate::executor::Owner;
use crate::network::{Network, Way};
use crate::setting::Setting;

pub(crate) use recovery::Epoch;
use voter::{Reply, Running, Voter};

/// The pause between two messages of a leader to each voter.
const HEARTBEAT: Duration = Duration::from_millis(300);
/// How long a voter waits for a leader before it starts an election, in milliseconds.
const ELECTION_MS: std::ops::RangeInclusive<usize> = 1_000..=2_000;
/// The duration of a disk sync.
const SYNC: Duration = Duration::from_millis(1);

/// All voters of one run, and what they have on disk.
pub(crate) struct FakeRaft {
    setting: Arc<Setting>,
    network: Arc<Network>,
    all: Mutex<Vec<Voter>>,
    dice: Mutex<Dice>,
    changed: Signal,
}

/// One round of messages to all other voters.
#[derive(Default)]
struct Round(Mutex<usize>);

impl Round {
    fn agreed(&self) -> usize {
        *self.0.lock()
    }

    fn agree(&self) {
        *self.0.lock() += 1;
    }
}

impl FakeRaft {
    /// A group of voters whose logs begin with `founding`.
    pub(crate) fn new(
        setting: Arc<Setting>,
        network: Arc<Network>,
        (voters, founding): (usize, &[Bytes]),
        dice: Dice,
    ) -> Arc<FakeRaft> {
        let all = (0..voters).map(|_| Voter::founded(founding)).collect();
        let (all, dice) = (Mutex::new(all), Mutex::new(dice));
        Arc::new(FakeRaft { setting, network, all, dice, changed: Signal::default() })
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Voter>> {
        self.all.lock()
    }

    /// The voters.
    fn voters(&self) -> Vec<usize> {
        let all = self.lock();
        (0..all.len()).filter(|voter| all[*voter].votes).collect()
    }

    fn others(&self, node: usize) -> impl Iterator<Item = usize> {
        self.voters().into_iter().filter(move |other| *other != node)
    }

    fn majority(&self) -> usize {
        self.voters().len() / 2 + 1
    }

    /// Adds a process of `node`, which continues from its disk.
    pub(crate) fn open(self: &Arc<Self>, node: usize, owner: Owner, replica: &Arc<Replica>) {
        let now = self.setting.now();
        let mut all = self.lock();
        let Some(voter) = all.get_mut(node) else { return };
        voter.start(Running::new(owner, replica.clone(), now));
        let votes = voter.votes;
        drop(all);
        if votes {
            self.attend(node, owner);
        }
    }

    fn attend(self: &Arc<Self>, node: usize, owner: Owner) {
        let raft = self.clone();
        self.setting.clock.spawn(owner, async move { raft.take_part(node, owner).await });
    }

    /// Removes the process of `node`.
    pub(crate) fn leave(&self, node: usize) {
        if let Some(voter) = self.lock().get_mut(node) {
            voter.running = None;
        }
    }

    /// Runs one voter: it leads, or follows and starts an election if it hears no leader.
    async fn take_part(self: Arc<Self>, node: usize, owner: Owner) {
        loop {
            let Some((leads, heard_at)) = self.lock()[node].outlook() else { return };
            if leads {
                self.round(node, owner);
                self.setting.clock.sleep(HEARTBEAT).await;
                continue;
            }
            let patience = {
                let mut dice = self.dice.lock();
                dice.millis(ELECTION_MS)
            };
            self.setting.clock.sleep_until(heard_at + patience).await;
            let silent = self.lock()[node].outlook() == Some((false, heard_at));
            if silent {
                self.campaign(node, owner).await;
            }
        }
    }

    /// Sends the missing entries to all other voters.
    fn round(self: &Arc<Self>, node: usize, owner: Owner) -> Arc<Round> {
        let round = Arc::new(Round::default());
        for to in self.others(node) {
            let Some(append) = self.lock()[node].append_for(to) else { continue };
            let (raft, round, term) = (self.clone(), round.clone(), append.term);
            self.setting.clock.spawn(Owner::WORLD, async move {
                let handle = move |voter: &mut Voter, now| voter.take_append(node, append, now);
                let Some(reply) = raft.call((node, owner), to, handle).await else { return };
                let agrees = !matches!(reply, Reply::Refused(_));
                let voters = raft.voters();
                let leads = raft.lock()[node].heed(to, term, reply, &voters);
                if leads && agrees {
                    round.agree();
                }
                raft.apply(node);
                raft.changed.notify();
            });
        }
        round
    }

    /// Starts an election.
    async fn campaign(self: &Arc<Self>, node: usize, owner: Owner) {
        let now = self.setting.now();
        let (vote, count) = {
            let mut all = self.lock();
            (all[node].stand(node, now), all.len())
        };
        let round = Arc::new(Round::default());
        for to in self.others(node) {
            let (raft, round) = (self.clone(), round.clone());
            self.setting.clock.spawn(Owner::WORLD, async move {
                let handle = move |voter: &mut Voter, now| voter.take_vote(node, vote, now);
                match raft.call((node, owner), to, handle).await {
                    Some(Reply::Kept(_)) => round.agree(),
                    Some(Reply::Refused(term)) => raft.lock()[node].defer_to(term),
                    Some(Reply::Behind(_)) | None => {}
                }
                raft.changed.notify();
            });
        }
        let majority = self.majority();
        let elected = || (round.agreed() + 1 >= majority).then_some(());
        let timeout = self.setting.clock.sleep(Duration::from_millis(*ELECTION_MS.start() as u64));
        if let Either::Left(_) = select(self.changed.until(elected), timeout).await {
            let Some(term) = self.lock()[node].take_office(vote, count) else { return };
            self.commit(node);
            let name = self.setting.name(node);
            self.setting.note(format_args!("{name} leads in term {term}"));
        }
    }

    /// Sends a message to a voter and returns the answer. Both are lost if the link or a process
    /// fails.
    async fn call(
        &self,
        (from, owner): (usize, Owner),
        to: usize,
        handle: impl FnOnce(&mut Voter, Duration) -> Reply,
    ) -> Option<Reply> {
        let clock = &self.setting.clock;
        if clock.is_stopped(owner) {
            return None;
        }
        let (way, epoch) = (Way { from, to }, self.lock()[from].epoch);
        clock.sleep_until(self.network.arrival(way)?).await;
        let callee = self.lock()[to].owner()?;
        clock.going(callee).await;
        // A voter that was restarted, wiped or recovered meanwhile does not belong to this group
        // any more.
        let hears =
            |voter: &Voter| voter.owner() == Some(callee) && voter.votes && voter.epoch == epoch;
        if !hears(&self.lock()[to]) {
            return None;
        }
        let reply = handle(&mut self.lock()[to], self.setting.now());
        self.apply(to);
        clock.sleep(SYNC).await;
        clock.sleep_until(self.network.arrival(way.back())?).await;
        clock.going(owner).await;
        (self.lock()[from].owner() == Some(owner)).then_some(reply)
    }

    /// Applies entries that are committed, but not yet applied.
    fn apply(&self, node: usize) {
        let Some((replica, first, entries)) = self.lock()[node].unapplied() else { return };
        self.setting.history.write().agree(self.setting.now(), node, (first, &entries));
        let applied = replica.apply(first, &entries);
        let outcomes = applied.unwrap_or_else(|_| vec![Bytes::new(); entries.len()]);
        let every = self.setting.scenario.timings.snapshot_every_entries;
        self.lock()[node].note_applied(first.index(), outcomes, every);
    }

    /// Commits the new entries if the leader is the only voter.
    fn commit(&self, node: usize) {
        let voters = self.voters();
        if voters == [node] {
            self.lock()[node].commit(&voters);
            self.apply(node);
            self.changed.notify();
        }
    }

    async fn confirm(self: Arc<Self>, node: usize, patience: Duration) -> Confirmed {
        let timeout = self.setting.clock.sleep(patience);
        let quorum = std::pin::pin!(self.clone().quorum(node));
        match select(quorum, timeout).await {
            Either::Left((confirmed, _)) => confirmed,
            Either::Right(_) => Err(ProposeError::NoQuorum("no majority answered".into())),
        }
    }

    /// Returns the last committed position, after a round that begins now has reached a majority.
    async fn quorum(self: Arc<Self>, node: usize) -> Confirmed {
        let in_office = || match self.lock()[node].reading() {
            Ok(Some(reading)) => Some(Ok(reading)),
            Ok(None) => None,
            Err(refused) => Some(Err(refused)),
        };
        let (owner, term, position) = self.changed.until(in_office).await?;
        let (round, majority) = (self.round(node, owner), self.majority());
        let ended = || match self.lock()[node].leads_in(term) {
            false => Some(Err(ProposeError::NotLeader)),
            true => (round.agreed() + 1 >= majority).then_some(Ok(position)),
        };
        self.changed.until(ended).await
    }

    async fn propose(
        self: Arc<Self>,
        node: usize,
        entry: Bytes,
        patience: Duration,
    ) -> Result<(LogPosition, Bytes), ProposeError> {
        let (owner, term, position) = self.lock()[node].write(entry)?;
        self.setting.clock.sleep(SYNC).await;
        self.round(node, owner);
        self.commit(node);
        let fate = || self.lock()[node].fate(term, position);
        match select(self.changed.until(fate), self.setting.clock.sleep(patience)).await {
            Either::Left((fate, _)) => fate.map(|said| (position, said)),
            Either::Right(_) => Err(ProposeError::NoQuorum("no majority answered".into())),
        }
    }
}

type Confirmed = Result<LogPosition, ProposeError>;

/// The group, as seen by one node.
pub(crate) struct FakeGroup {
    /// All voters.
    pub(crate) raft: Arc<FakeRaft>,
    /// The node.
    pub(crate) node: usize,
}

impl FakeGroup {
    fn votes(&self) -> bool {
        self.raft.lock().get(self.node).is_some_and(|voter| voter.votes)
    }
}

impl follow::Group for FakeGroup {
    fn role(&self) -> follow::Role {
        let all = self.raft.lock();
        let voter = all.get(self.node).filter(|voter| voter.votes);
        let Some(voter) = voter else { return follow::Role::default() };
        let (leads, leader, term) = voter.view();
        let members = &self.raft.setting.scenario.members;
        let leader = leader.map(|leader| members[leader].instance);
        follow::Role { votes: true, leads, leader, term, founded: false }
    }

    fn propose(
        &self,
        entry: Bytes,
        patience: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        let (raft, node, votes) = (self.raft.clone(), self.node, self.votes());
        async move {
            match votes {
                true => raft.propose(node, entry, patience).await,
                false => Err(ProposeError::NotLeader),
            }
        }
        .boxed()
    }

    fn confirm(&self, patience: Duration) -> BoxFuture<'static, Confirmed> {
        let (raft, node, votes) = (self.raft.clone(), self.node, self.votes());
        async move {
            match votes {
                true => raft.confirm(node, patience).await,
                false => Err(ProposeError::NotLeader),
            }
        }
        .boxed()
    }
}
