//! Fence: until when this node may serve copies, to which nodes it has granted leases, and, while
//! it leads, which positions are fenced.
//!
//! The rules are in `control::lease`; this file holds the state of one process and wakes those who
//! wait for a change. The state is in memory only: a new process has no lease and knows no holder
//! (R10).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use control::lease::{Untaken, wait_for};
use control::{Holder, Holders, Known, Lease, Office, State, Timeline, Times, Token};
use model::limits::UNHEARD_MAX;
use model::position::Watermark;
use model::{LogPosition, Moment, NodeName};
use parking_lot::Mutex;
use wire::log::Grant;

use crate::ports::Role;
use crate::signal::Signal;

/// The number of lease requests that may be unanswered; older ones are forgotten.
const ASKED_MAX: usize = 16;
/// Resolution and length of the timeline of commits.
const COMMITTED: (Duration, usize) = (Duration::from_millis(5), 16_384);
/// Resolution and length of the timeline of when positions were fenced.
const FENCED: (Duration, usize) = (Duration::from_millis(1), 4_096);
/// Resolution and length of the timeline of applied positions, for responses with an `Age`: more
/// than an hour.
const HISTORY: (Duration, usize) = (Duration::from_secs(1), 4_096);

/// The lease of one process, and those that it granted.
pub(crate) struct Fence {
    inner: Mutex<Inner>,
    valid_until: AtomicU64,
    acknowledged: Watermark,
    fenced: Watermark,
    /// Notified when a lease was taken, a holder acknowledged, a child asked for a lease, or an
    /// early purge came.
    pub(crate) changed: Signal,
    /// Notified when a position was fenced.
    pub(crate) risen: Signal,
}

struct Inner {
    /// The mesh epoch. Tokens of earlier ones are refused.
    epoch: u16,
    lease: Lease,
    source: Option<NodeName>,
    /// What the source had applied when it granted the first lease taken from it.
    joined_at: LogPosition,
    asked: BTreeMap<u64, Moment>,
    next: u64,
    holders: Holders,
    office: Option<Office>,
    /// The position from which the list of processes is in doubt, and when this process applied it
    /// (R25).
    doubted: (LogPosition, Moment),
    history: Timeline,
    committed: Timeline,
    fenced: Timeline,
}

impl Default for Fence {
    fn default() -> Self {
        let timeline = |(grain, max)| Timeline::new(grain, max);
        let inner = Inner {
            epoch: 0,
            lease: Lease::default(),
            source: None,
            joined_at: LogPosition::ZERO,
            asked: BTreeMap::new(),
            next: 0,
            holders: Holders::default(),
            office: None,
            doubted: (LogPosition::ZERO, Moment::START),
            history: timeline(HISTORY),
            committed: timeline(COMMITTED),
            fenced: timeline(FENCED),
        };
        Fence {
            inner: Mutex::new(inner),
            valid_until: AtomicU64::new(0),
            acknowledged: Watermark::default(),
            fenced: Watermark::default(),
            changed: Signal::default(),
            risen: Signal::default(),
        }
    }
}

impl Fence {
    /// Until when copies may be served, or `None` without a lease. Costs one atomic load.
    pub(crate) fn valid_until(&self) -> Option<Moment> {
        match self.valid_until.load(Ordering::Acquire) {
            0 => None,
            nanos => Some(Moment::at(Duration::from_nanos(nanos))),
        }
    }

    /// The age of this node's token.
    pub(crate) fn token_age(&self, now: Moment) -> Option<Duration> {
        self.inner.lock().lease.age_at(now)
    }

    /// Enters `epoch`, which a forced recovery began: leases from earlier epochs are void (R17).
    pub(crate) fn enter(&self, epoch: u16) {
        let mut inner = self.inner.lock();
        if inner.epoch < epoch {
            inner.epoch = epoch;
            self.let_go(&mut inner);
        }
    }

    fn let_go(&self, inner: &mut Inner) {
        inner.lease.drop_token();
        inner.source = None;
        inner.asked.clear();
        self.valid_until.store(0, Ordering::Release);
        self.changed.notify();
    }

    /// Notes the position that has been applied by now.
    pub(crate) fn note_applied(&self, state: &State, now: Moment) {
        let mut inner = self.inner.lock();
        inner.history.note(state.applied(), now);
        inner.committed.note(state.applied(), now);
        let doubted_at = state.processes().doubted_at();
        if doubted_at > inner.doubted.0 {
            inner.doubted = (doubted_at, now);
        }
    }

    /// A position that was certainly applied at `moment` (R13).
    pub(crate) fn applied_at(&self, moment: Moment) -> LogPosition {
        self.inner.lock().history.reached_by(moment)
    }

    /// Returns the number for a lease request that is sent at `now`.
    pub(crate) fn ask(&self, now: Moment) -> u64 {
        let mut inner = self.inner.lock();
        inner.next += 1;
        let number = inner.next;
        inner.asked.insert(number, now);
        if inner.asked.len() > ASKED_MAX {
            inner.asked.pop_first();
        }
        number
    }

    /// The number of the last lease request.
    pub(crate) fn last_asked(&self) -> u64 {
        self.inner.lock().next
    }

    /// Takes the lease that `parent` granted, if it answers a request of ours and this node has
    /// applied what the parent had (R7).
    pub(crate) fn take(&self, parent: &NodeName, grant: Grant, applied: LogPosition) {
        let mut inner = self.inner.lock();
        let Some(asked_at) = inner.asked.remove(&grant.asked) else { return };
        if applied < grant.applied {
            return;
        }
        let Grant { term, through, age, lease, .. } = grant;
        let token = Token { term, through, age, lease };
        self.hold(&mut inner, token, asked_at, grant.applied, Some(parent));
    }

    /// Uses `token` from `source`. Both `source` and this node have applied `applied`.
    fn hold(
        &self,
        inner: &mut Inner,
        token: Token,
        asked_at: Moment,
        applied: LogPosition,
        source: Option<&NodeName>,
    ) {
        if token.through.epoch() < inner.epoch {
            return;
        }
        match inner.lease.take(token, asked_at, applied) {
            Ok(()) => {}
            Err(Untaken::Behind | Untaken::NotFresher) => return,
        }
        if inner.source.as_ref() != source {
            (inner.source, inner.joined_at) = (source.cloned(), applied);
        }
        let until = inner.lease.valid_until().map_or(Duration::ZERO, Moment::since_start);
        let nanos = u64::try_from(until.as_nanos()).unwrap_or(u64::MAX);
        self.valid_until.store(nanos, Ordering::Release);
        self.changed.notify();
    }

    /// Renews the leader's own lease: a quorum confirmed `through` in a round that began at `began`
    /// (R6).
    pub(crate) fn mint(&self, term: u64, through: LogPosition, began: Moment, lease: Duration) {
        let mut inner = self.inner.lock();
        let token = Token { term, through, age: Duration::ZERO, lease };
        self.hold(&mut inner, token, began, through, None);
    }

    /// Gives up the lease for good: this process serves no more copies.
    pub(crate) fn give_up(&self) {
        self.let_go(&mut self.inner.lock());
    }

    /// Whether neither this node nor any below it depends on a lease from `parent`. For that, this
    /// node's lease must come from another parent, and it must have `acknowledged` what the new
    /// parent had applied by then, since that one may have acknowledged it to its own parents.
    pub(crate) fn has_left(&self, parent: &NodeName, acknowledged: LogPosition) -> bool {
        let inner = self.inner.lock();
        inner.source.as_ref() != Some(parent) && acknowledged >= inner.joined_at
    }

    /// Grants a lease to `holder`, which was sent everything up to `applied`. The grant is recorded
    /// before it is sent (R11).
    pub(crate) fn grant(
        &self,
        holder: &Holder,
        asked: u64,
        applied: LogPosition,
        now: Moment,
    ) -> Option<Grant> {
        let mut inner = self.inner.lock();
        let Token { term, through, age, lease } = inner.lease.grant(now)?;
        let noted = inner.holders.grant(holder.clone(), asked, now, lease, applied);
        noted.then_some(Grant { asked, term, through, applied, age, lease })
    }

    /// Notes that `holder` acknowledges `through` for itself and all nodes below it.
    pub(crate) fn hear(&self, holder: &Holder, through: LogPosition) {
        self.inner.lock().holders.acknowledge(holder, through);
        self.changed.notify();
    }

    /// Notes that `holder` no longer uses the leases that it asked for up to number `asked`.
    pub(crate) fn release(&self, holder: &Holder, asked: u64) {
        self.inner.lock().holders.release(holder, asked);
        self.changed.notify();
    }

    /// The position that this node may acknowledge, having settled `settled` itself. It never
    /// falls.
    pub(crate) fn acknowledged(&self, settled: LogPosition, now: Moment) -> LogPosition {
        let mut inner = self.inner.lock();
        inner.holders.expire(now);
        self.acknowledged.raise(inner.holders.acknowledged(settled, now));
        drop(inner);
        self.acknowledged.reached()
    }

    /// Whether no other node holds a lease granted here.
    pub(crate) fn feeds_nobody(&self, now: Moment) -> bool {
        let mut inner = self.inner.lock();
        inner.holders.expire(now);
        inner.holders.next_end().is_none()
    }

    /// Notes whether this node leads, according to `role`, and since when. Returns whether it does.
    pub(crate) fn preside(&self, role: Role, now: Moment) -> bool {
        let mut inner = self.inner.lock();
        let known = inner.office.map(|office| office.term);
        if !role.leads {
            inner.office = None;
        } else if known != Some(role.term) {
            let follows_another = !(role.founded && role.term <= FIRST_TERM);
            inner.office = Some(Office { term: role.term, since: now, follows_another });
        }
        role.leads
    }

    /// While this node leads: returns the last fenced position, up to which no node can serve what
    /// a purge covers. This node has settled `own`, and all processes listed in the log have
    /// settled `by_all`.
    pub(crate) fn fenced_through(
        &self,
        (own, by_all): (LogPosition, LogPosition),
        times: Times,
        now: Moment,
    ) -> LogPosition {
        let mut inner = self.inner.lock();
        inner.holders.expire(now);
        let Some(office) = inner.office else { return LogPosition::ZERO };
        let before = |time: Duration| {
            let then = now.before(wait_for(time));
            then.map_or(LogPosition::ZERO, |then| inner.committed.reached_by(then))
        };
        let known = Known {
            by_all: if inner.is_in_doubt(times, now) { LogPosition::ZERO } else { by_all },
            by_holders: inner.holders.acknowledged(own, now),
            before_a_recheck: before(times.recheck()),
            before_a_lease: before(times.lease()),
        };
        let fenced = office.fenced_through(known, times.lease(), now);
        inner.fenced.note(fenced, now);
        drop(inner);
        if fenced > self.fenced.reached() {
            self.fenced.raise(fenced);
            self.risen.notify();
        }
        fenced
    }

    /// The last position found to be fenced while this node led. It stays fenced.
    pub(crate) fn fenced(&self) -> LogPosition {
        self.fenced.reached()
    }

    /// When a position was committed and when it was fenced, if this node noted it.
    pub(crate) fn times(&self, position: LogPosition) -> (Option<Moment>, Option<Moment>) {
        let inner = self.inner.lock();
        (inner.committed.when(position), inner.fenced.when(position))
    }
}

impl Inner {
    /// Whether an unlisted process may still believe that it is listed. It can do so for a limited
    /// time after its last lease, which it got no later than the doubt began (R25).
    fn is_in_doubt(&self, times: Times, now: Moment) -> bool {
        let (position, since) = self.doubted;
        let relies_for = wait_for(times.lease() + UNHEARD_MAX);
        position > LogPosition::ZERO && now.since(since) <= relies_for
    }
}

/// The first term of a mesh. Its founder leads in it, and nobody led before.
const FIRST_TERM: u64 = 1;

#[cfg(test)]
mod tests {
    use control::{Command, CommandId, Envelope, Fingerprint};
    use model::{Instance, Member, Secret, Tiers};

    use super::*;

    /// A mesh of one node, `a`.
    struct Log(State);

    impl Default for Log {
        fn default() -> Log {
            let founder = Member {
                name: "a".parse().unwrap(),
                instance: Instance(1),
                region: "eu".parse().unwrap(),
                tiers: Tiers::ALL,
                capacity: 100,
                address: "127.0.0.1:1".parse().unwrap(),
            };
            let mut log = Log(State::default());
            let (times, secret) = (Times::default(), Secret::default());
            log.say(Command::Form { mesh: "m".into(), founder, times, secret });
            log
        }
    }

    impl Log {
        fn say(&mut self, command: Command) {
            let next = self.0.applied().index() + 1;
            let envelope = Envelope::new(CommandId(next.into()), command);
            let outcomes = self.0.apply(at(next), &[(envelope, Fingerprint::default())]);
            assert_eq!(outcomes[0].verdict, Ok(()));
        }
    }

    fn at(index: u64) -> LogPosition {
        LogPosition::new(0, index)
    }

    fn second(seconds: u64) -> Moment {
        Moment::START.plus(Duration::from_secs(seconds))
    }

    fn role(term: u64, leads: bool, founded: bool) -> Role {
        Role { votes: true, leads, leader: None, term, founded }
    }

    const LEASE: Duration = Duration::from_secs(10);

    /// The last fenced position for a leader that has settled `index` itself, while a listed
    /// process is silent.
    fn fenced(leader: &Fence, index: u64, now: Moment) -> LogPosition {
        leader.fenced_through((at(index), LogPosition::ZERO), Times::default(), now)
    }

    fn apply(node: &Fence, index: u64, now: Moment) {
        let mut state = State::default();
        state.skip(at(index));
        node.note_applied(&state, now);
    }

    #[test]
    fn a_later_epoch_ends_every_lease_of_those_before_it() {
        let [leader, child] = [Fence::default(), Fence::default()];
        leader.preside(role(4, true, false), second(100));
        leader.mint(4, at(900), second(100), LEASE);
        let holder = Holder { node: "c".parse().unwrap(), incarnation: 7 };
        let parent: NodeName = "l".parse().unwrap();
        let grant = |asked| leader.grant(&holder, asked, at(900), second(101)).unwrap();
        child.take(&parent, grant(child.ask(second(50))), at(900));
        assert!(child.valid_until().is_some());
        let late = grant(child.ask(second(51)));

        child.enter(1);
        assert_eq!(child.valid_until(), None, "what it held");
        child.take(&parent, late, LogPosition::new(1, 20));
        child.take(&parent, grant(child.ask(second(52))), LogPosition::new(1, 20));
        assert_eq!(child.valid_until(), None, "what was on its way, and what came later");
        leader.enter(1);
        leader.mint(4, at(901), second(102), LEASE);
        let none = leader.grant(&holder, 9, at(901), second(102));
        assert_eq!((leader.valid_until(), none), (None, None), "nor is any minted or granted");

        let new = Fence::default();
        new.mint(2, LogPosition::new(1, 20), second(100), LEASE);
        let asked = child.ask(second(53));
        let given = new.grant(&holder, asked, LogPosition::new(1, 20), second(100)).unwrap();
        child.take(&parent, given, LogPosition::new(1, 20));
        assert_eq!(
            child.valid_until(),
            Some(second(63)),
            "an earlier term of a later epoch counts"
        );
    }

    #[test]
    fn a_lease_goes_down_the_tree_and_acknowledgements_come_up() {
        let [leader, child] = [Fence::default(), Fence::default()];
        assert!(leader.preside(role(1, true, true), second(100)));
        leader.mint(1, at(5), second(100), LEASE);
        assert_eq!(leader.valid_until(), Some(second(110)));

        let holder = Holder { node: "c".parse().unwrap(), incarnation: 7 };
        let asked = child.ask(second(50));
        let grant = leader.grant(&holder, asked, at(5), second(102)).unwrap();
        let parent: NodeName = "l".parse().unwrap();
        child.take(&parent, grant, at(4));
        assert_eq!(child.valid_until(), None, "it has not applied what the parent has");
        let asked = child.ask(second(50));
        child.take(&parent, Grant { asked, ..grant }, at(5));
        assert_eq!(child.valid_until(), Some(second(58)));
        assert!(!child.has_left(&parent, at(9)));

        apply(&leader, 9, second(102));
        assert_eq!(fenced(&leader, 9, second(104)), at(5), "it holds a lease");
        leader.hear(&holder, at(9));
        assert_eq!(fenced(&leader, 9, second(103)), at(0), "others may have asked just before");
        assert_eq!(fenced(&leader, 9, second(104)), at(9));
    }

    #[test]
    fn a_parent_is_left_once_all_below_have_what_the_next_one_had() {
        let child = Fence::default();
        let [old, new] = ["old", "new"].map(|name| name.parse::<NodeName>().unwrap());
        let grant = |asked, applied| Grant {
            asked,
            term: 1,
            through: at(5),
            applied,
            age: Duration::ZERO,
            lease: LEASE,
        };
        assert!(child.has_left(&old, at(0)), "it never came");
        child.take(&old, grant(child.ask(second(50)), at(5)), at(5));
        child.take(&new, grant(child.ask(second(51)), at(7)), at(8));
        child.take(&new, grant(child.ask(second(52)), at(8)), at(8));
        assert!(!child.has_left(&new, at(8)));
        assert!(!child.has_left(&old, at(6)), "somebody below rests on the old lease");
        assert!(child.has_left(&old, at(7)));
    }

    #[test]
    fn an_answer_that_nobody_asked_for_is_not_taken() {
        let child = Fence::default();
        let grant = Grant {
            asked: 1,
            term: 1,
            through: at(1),
            applied: at(1),
            age: Duration::ZERO,
            lease: LEASE,
        };
        child.take(&"l".parse().unwrap(), grant, at(1));
        assert_eq!(child.valid_until(), None);
    }

    #[test]
    fn a_silent_holder_delays_a_purge_until_its_lease_is_surely_over() {
        let leader = Fence::default();
        leader.preside(role(1, true, true), second(100));
        leader.mint(1, at(5), second(100), LEASE);
        let holder = Holder { node: "c".parse().unwrap(), incarnation: 7 };
        leader.grant(&holder, 1, at(5), second(100)).unwrap();
        apply(&leader, 6, second(101));
        assert_eq!(fenced(&leader, 6, second(112)), at(5));
        assert_eq!(fenced(&leader, 6, second(113)), at(6));
    }

    #[test]
    fn a_second_leader_waits_and_one_who_lost_office_says_nothing() {
        let leader = Fence::default();
        leader.preside(role(2, true, true), second(100));
        apply(&leader, 6, second(100));
        assert_eq!(fenced(&leader, 6, second(112)), LogPosition::ZERO);
        assert_eq!(fenced(&leader, 6, second(113)), at(6));
        assert!(!leader.preside(role(3, false, true), second(114)));
        assert_eq!(fenced(&leader, 6, second(120)), LogPosition::ZERO);
    }

    #[test]
    fn what_all_have_applied_is_fenced_at_once_unless_somebody_was_deleted_while_it_ran() {
        let node: NodeName = "a".parse().unwrap();
        let leader = Fence::default();
        leader.preside(role(2, true, false), second(100));
        let by_all = |now| leader.fenced_through((at(9), at(8)), Times::default(), now);
        assert_eq!(by_all(second(100)), at(8), "whoever led before");
        let mut log = Log::default();
        log.say(Command::Start { node: node.clone(), instance: Instance(1), incarnation: 6 });
        log.say(Command::Leave { name: node, instance: Instance(1) });
        leader.note_applied(&log.0, second(100));
        assert_eq!(by_all(second(101)), LogPosition::ZERO);
        let a_day_and_a_lease = UNHEARD_MAX + LEASE;
        let surely_over = second(100).plus(wait_for(a_day_and_a_lease));
        assert_eq!(by_all(surely_over), at(3), "as committed a lease ago");
        assert_eq!(by_all(surely_over.plus(Duration::from_millis(1))), at(8));
    }

    #[test]
    fn who_gave_up_its_lease_serves_nothing_and_takes_no_late_answer() {
        let node = Fence::default();
        node.mint(1, at(5), second(100), LEASE);
        node.give_up();
        assert_eq!(node.valid_until(), None);
    }
}
