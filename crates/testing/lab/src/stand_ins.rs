//! The stand-in ports of one node: clock and tasks, replicated state, accounts.
//!
//! Each is a value behind a lock that the test can read. None of them makes decisions.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, SystemTime};

use arc_swap::{ArcSwap, Guard};
use bytes::Bytes;
use caching::Coding;
use control::{Changed, Pending, State, Tentative};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::{
    Attributes, CacheKey, Country, FieldLevelEncryption, Guessed, Invalidation, Level, LogPosition,
    Moment, NodeName, SiteKey, Tags,
};
use parking_lot::Mutex;
use policy::access::Claim;
use ports::{Account, Knowledge, Mesh, Noted, Purged};

use crate::origin::Gate;

/// Waits up to this pass at once.
const SHORT: Duration = Duration::from_millis(200);

/// A computation in the background.
pub(crate) type Job = Box<dyn FnOnce() + Send>;

/// The clock, which the test moves, and the spawned tasks.
#[derive(Default)]
pub(crate) struct Desk {
    pub(crate) now: Mutex<Duration>,
    /// What every random draw gives.
    pub(crate) dice: Mutex<u128>,
    /// Who sleeps, and until when.
    asleep: Mutex<Vec<(Duration, Gate)>>,
    pub(crate) spawned: Mutex<Vec<BoxFuture<'static, ()>>>,
    /// The computations that wait for the test, if it defers them.
    pub(crate) jobs: Mutex<Option<Vec<Job>>>,
    /// Otherwise each fill gets a task at once, which gives tests more steps to act between.
    pub(crate) runs_fills_inline: Mutex<bool>,
}

impl Desk {
    /// Moves the clock, and wakes those whose time has come.
    pub(crate) fn pass(&self, time: Duration) {
        let mut now = self.now.lock();
        *now += time;
        let due = |(until, _): &mut (Duration, Gate)| *until <= *now;
        self.asleep.lock().extract_if(.., due).for_each(|(_, gate)| gate.open());
    }
}

impl ports::Host for Desk {
    fn now(&self) -> Moment {
        Moment::at(*self.now.lock())
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        if time <= SHORT { ready(()).boxed() } else { self.tick(time) }
    }

    fn tick(&self, time: Duration) -> BoxFuture<'static, ()> {
        let gate = Gate::default();
        let until = *self.now.lock() + time;
        self.asleep.lock().push((until, gate.clone()));
        async move { gate.passed().await }.boxed()
    }

    fn dice(&self) -> u128 {
        *self.dice.lock()
    }

    fn wall(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(784_111_777) + *self.now.lock()
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.spawned.lock().push(task);
    }

    fn is_serving_hits(&self) -> bool {
        !*self.runs_fills_inline.lock()
    }

    fn compute(&self, job: Job) {
        match &mut *self.jobs.lock() {
            Some(deferred) => deferred.push(job),
            None => job(),
        }
    }
}

/// Viewers with addresses that begin with 198 are in Switzerland, those with 203 in Germany.
pub(crate) struct Atlas;

impl ports::Countries for Atlas {
    fn of(&self, viewer: IpAddr) -> Option<Country> {
        let IpAddr::V4(viewer) = viewer else { return None };
        match viewer.octets()[0] {
            198 => Country::parse("CH").ok(),
            203 => Country::parse("DE").ok(),
            _ => None,
        }
    }
}

/// A signature is correct if it begins with a certain word. An encrypted text has parentheses.
pub struct Stamps;

impl Stamps {
    /// What a correct signature begins with.
    pub const GOOD: &[u8] = b"good";
}

impl ports::SiteKeys for Stamps {
    fn has_signed(&self, _: &SiteKey, claim: &Claim) -> bool {
        claim.signature.starts_with(Stamps::GOOD)
    }

    fn encrypt(&self, _: &FieldLevelEncryption, _: &SiteKey, text: &[u8]) -> Option<Vec<u8>> {
        Some([b"(", text, b")"].concat())
    }
}

/// A stand-in encoder whose output can be read: it writes capital letters.
pub struct Capitals;

impl ports::Encoders for Capitals {
    fn begin(&self, _: Coding) -> io::Result<Box<dyn ports::Encoder>> {
        Ok(Box::new(Capitals))
    }

    fn decode(&self, _: Coding, body: &[u8], _: usize) -> io::Result<Vec<u8>> {
        Ok(body.to_ascii_lowercase())
    }

    /// What follows the start that both have in common.
    fn delta(&self, dictionary: &[u8], content: &[u8]) -> io::Result<Vec<u8>> {
        let common = dictionary.iter().zip(content).take_while(|(old, new)| old == new).count();
        Ok(content[common..].to_vec())
    }
}

impl ports::Encoder for Capitals {
    fn push(&mut self, piece: &[u8]) -> io::Result<Bytes> {
        Ok(piece.to_ascii_uppercase().into())
    }

    fn flush(&mut self) -> io::Result<Bytes> {
        Ok(Bytes::new())
    }

    fn finish(self: Box<Self>) -> io::Result<Bytes> {
        Ok(Bytes::new())
    }
}

/// What one node knows of the log, and how fresh that is.
pub(crate) struct Facts {
    pub(crate) desk: Arc<Desk>,
    pub(crate) state: ArcSwap<State>,
    pub(crate) tentative: ArcSwap<Tentative>,
    /// The purges that viewers have requested.
    pub(crate) purged: Mutex<Vec<Invalidation>>,
    /// Viewers' changes that are not applied here.
    pub(crate) pending: Mutex<Pending>,
    /// Opens when they are. Without it, waiting for them times out at once.
    pub(crate) changes_applied: Mutex<Option<Gate>>,
    /// The log positions, and when each was applied.
    pub(crate) history: Mutex<Vec<(Moment, LogPosition)>>,
    pub(crate) lease: Mutex<Granted>,
    /// Whether the voters confirm. They answer when the gate is open.
    pub(crate) voters: Mutex<(bool, Gate)>,
}

/// The lease of one node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Granted {
    /// It is always renewed.
    Always,
    /// It ends at this time.
    Until(Moment),
    /// There was none since the process started.
    Never,
}

impl Facts {
    /// A node with an empty state and a lease.
    pub(crate) fn new(desk: &Arc<Desk>) -> Facts {
        let gate = Gate::default();
        gate.open();
        Facts {
            purged: Mutex::default(),
            pending: Mutex::default(),
            changes_applied: Mutex::default(),
            desk: desk.clone(),
            state: ArcSwap::from_pointee(State::default()),
            tentative: ArcSwap::from_pointee(Tentative::default()),
            history: Mutex::default(),
            lease: Mutex::new(Granted::Always),
            voters: Mutex::new((true, gate)),
        }
    }

    fn await_changes(&self) -> BoxFuture<'static, bool> {
        let Some(gate) = self.changes_applied.lock().clone() else {
            return ready(false).boxed();
        };
        async move { gate.passed().await }.map(|()| true).boxed()
    }

    /// Replaces the state.
    pub(crate) fn apply(&self, state: State) {
        let now = ports::Host::now(&*self.desk);
        self.history.lock().push((now, state.applied()));
        self.state.store(Arc::new(state));
    }
}

impl ports::Ledger for Facts {
    fn knowledge(&self) -> Knowledge {
        let lease = self.state.load().lease();
        let valid_until = match *self.lease.lock() {
            Granted::Always => Some(ports::Host::now(&*self.desk).plus(lease)),
            Granted::Until(moment) => Some(moment),
            Granted::Never => None,
        };
        Knowledge { valid_until, state: self.state.load(), tentative: self.tentative.load() }
    }

    fn state(&self) -> Guard<Arc<State>> {
        self.state.load()
    }

    fn reach(&self, position: LogPosition, _patience: Duration) -> BoxFuture<'static, bool> {
        ready(self.state.load().applied() >= position).boxed()
    }

    fn confirm(&self, _patience: Duration) -> BoxFuture<'static, bool> {
        let (answers, gate) = self.voters.lock().clone();
        async move {
            gate.passed().await;
            answers
        }
        .boxed()
    }

    fn purge(
        &self,
        purge: Invalidation,
        _: ports::Purger,
        level: Level,
        _: Duration,
    ) -> BoxFuture<'static, Purged> {
        self.purged.lock().push(purge);
        ready(Purged::Reached { id: "7".into(), level }).boxed()
    }

    fn change(
        &self,
        purge: Invalidation,
        guessed: &[Guessed],
        _: Duration,
    ) -> BoxFuture<'static, Option<Noted>> {
        let state = self.state.load();
        let mut pending = self.pending.lock();
        pending.add(Changed::of(state.secret(), &purge), None);
        for one in guessed {
            pending.add_guessed(purge.distribution.clone(), one.mark(state.secret()), None);
        }
        self.purged.lock().push(purge);
        let position = LogPosition::new(state.applied().epoch(), state.applied().index() + 1);
        let noted = Noted { position, is_alone: true };
        self.await_changes().map(move |is_applied| is_applied.then_some(noted)).boxed()
    }

    fn has_pending_changes(&self) -> bool {
        !self.pending.lock().is_empty()
    }

    fn pending_change(
        &self,
        url: &Attributes,
        tags: Option<&Tags>,
        _: Duration,
    ) -> Option<BoxFuture<'static, bool>> {
        let covers = self.pending.lock().covers(self.state.load().secret(), url, tags);
        covers.then(|| self.await_changes())
    }

    fn applied_at(&self, moment: Moment) -> LogPosition {
        let history = self.history.lock();
        let before = history.iter().rev().find(|(from, _)| *from <= moment);
        before.map_or(LogPosition::ZERO, |(_, position)| *position)
    }
}

/// The members, which of them seem alive to one node, and which it doubted.
pub(crate) struct Roster {
    pub(crate) mesh: ArcSwap<Mesh>,
    pub(crate) doubted: Mutex<Vec<NodeName>>,
    pub(crate) oldest_protocol: Mutex<Option<u16>>,
}

impl Roster {
    /// Makes the node `name` count as dead from now on.
    pub(crate) fn leave_out(&self, name: &NodeName) {
        self.set_alive(name, false);
    }

    /// Sets whether the node `name` counts as alive.
    pub(crate) fn set_alive(&self, name: &NodeName, is_alive: bool) {
        let mesh = self.mesh.load();
        let seat = mesh.view.seat_of(name).expect("only members are asked");
        let mut alive = mesh.alive.clone();
        alive[seat.index()] = is_alive;
        self.mesh.store(Arc::new(Mesh::new(mesh.view.clone(), alive)));
    }
}

impl ports::Members for Roster {
    fn mesh(&self) -> Guard<Arc<Mesh>> {
        self.mesh.load()
    }

    fn oldest_protocol(&self) -> Option<u16> {
        *self.oldest_protocol.lock()
    }

    fn doubt(&self, node: &NodeName) {
        self.doubted.lock().push(node.clone());
        self.leave_out(node);
    }
}

/// The accounts of one node.
#[derive(Default)]
pub(crate) struct Notes {
    pub(crate) accounts: Mutex<Vec<Account>>,
    /// The servers to which redirects were not followed.
    pub(crate) unfollowed: Mutex<Vec<String>>,
    /// Set for benches, which would measure the recording too.
    pub(crate) is_off: AtomicBool,
    /// For how many other requests each sample stands.
    pub(crate) others: AtomicU32,
}

impl ports::Journal for Notes {
    fn record(&self, account: Box<Account>) {
        if !self.is_off.load(Ordering::Relaxed) {
            self.accounts.lock().push(*account);
        }
    }

    fn redirect_not_followed(&self, _: &model::DistributionName, server: &str, _: &str) {
        self.unfollowed.lock().push(server.to_owned());
    }

    fn wants_clue(&self, _: u64, _: &CacheKey, _: Moment) -> Option<u32> {
        (!self.is_off.load(Ordering::Relaxed)).then(|| 1 + self.others.load(Ordering::Relaxed))
    }

    fn wants_sample(&self) -> bool {
        false
    }

    fn sample(&self, _: NodeName, _: wire::exchange::Sample) {}
}
