//! Shares: limits how much one viewer address may have in progress at once at one site, so that a
//! greedy client leaves room for others, and a hanging origin does not block other sites.
//!
//! Beyond the limit, a request waits until an earlier one of the same address has ended. It waits
//! before it starts a fetch, so no other request ever has to wait for it.
//!
//! Event streams, long polls and long downloads have a limit of their own, so that they do not
//! block the address's pages. A request counts against it once it has run for [`FETCH_TO_STREAM`],
//! or from the start if it asks for an event stream.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::{Poll, Waker};

use futures_util::future::{Either, poll_fn, select};
use model::limits::FETCH_TO_STREAM;
use model::{Moment, Party};
use parking_lot::{Mutex, MutexGuard};
use ports::{Body, Host};

/// What is in progress, by viewer address.
#[derive(Debug)]
pub struct Shares {
    max: usize,
    streams_max: usize,
    taken: Mutex<BTreeMap<Party, Taken>>,
}

/// When a share was taken; `None` if it counts as a stream from the start.
type Began = Option<Moment>;

#[derive(Debug, Default)]
struct Taken {
    began: Vec<Began>,
    /// When the address last asked for a share, or waited for one.
    now: Moment,
    queue: VecDeque<Arc<Turn>>,
}

impl Taken {
    fn streams(&self) -> usize {
        let is_long = |began: Moment| self.now.since(began) >= FETCH_TO_STREAM;
        self.began.iter().filter(|began| began.is_none_or(is_long)).count()
    }
}

/// A place in the queue, which is told when its turn comes.
#[derive(Debug, Default)]
struct Turn(Mutex<Called>);

#[derive(Debug, Default)]
struct Called {
    due_at: Began,
    waker: Option<Waker>,
}

/// One thing in progress. It no longer counts once this is dropped.
#[derive(Debug)]
pub struct Share {
    shares: Arc<Shares>,
    party: Party,
    began: Began,
}

impl Shares {
    /// Allows `max` shares for each address.
    pub fn new(max: usize) -> Arc<Shares> {
        Shares::with_streams(max, 0)
    }

    /// The same, with up to `streams_max` streams besides.
    pub(crate) fn with_streams(max: usize, streams_max: usize) -> Arc<Shares> {
        Arc::new(Shares { max: max.max(1), streams_max, taken: Mutex::default() })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Party, Taken>> {
        self.taken.lock()
    }

    /// The number of shares that `party` has.
    pub fn taken_by(&self, party: Party) -> usize {
        self.lock().get(&party).map_or(0, |taken| taken.began.len())
    }

    /// Takes a share for `party`, if one is left.
    pub fn try_take(self: &Arc<Self>, party: Party, now: Moment) -> Option<Share> {
        self.take_if(party, now, Some(now), |taken| taken.queue.is_empty() && self.has_room(taken))
    }

    pub(crate) fn try_take_stream(self: &Arc<Self>, party: Party, now: Moment) -> Option<Share> {
        self.take_if(party, now, None, |taken| taken.streams() < self.streams_max.max(1))
    }

    fn take_if(
        self: &Arc<Self>,
        party: Party,
        now: Moment,
        began: Began,
        fits: impl Fn(&Taken) -> bool,
    ) -> Option<Share> {
        let mut all = self.lock();
        let taken = all.entry(party).or_default();
        taken.now = now;
        self.admit(taken);
        fits(taken).then(|| {
            taken.began.push(began);
            Share { shares: self.clone(), party, began }
        })
    }

    fn has_room(&self, taken: &Taken) -> bool {
        let beyond = taken.began.len().saturating_sub(self.max - 1);
        beyond == 0 || beyond <= self.streams_max && beyond <= taken.streams()
    }

    /// Takes a share for `party`, as soon as one is left.
    pub(crate) async fn take(self: &Arc<Self>, host: &dyn Host, party: Party) -> Share {
        if let Some(share) = self.try_take(party, host.now()) {
            return share;
        }
        let turn = Arc::new(Turn::default());
        self.lock().entry(party).or_default().queue.push_back(turn.clone());
        let mut waiting = Waiting { shares: self, party, turn: Some(turn) };
        loop {
            if let Some(taken) = self.lock().get_mut(&party) {
                taken.now = host.now();
                self.admit(taken);
            }
            let called = poll_fn(|context| waiting.poll(context.waker()));
            if let Either::Left((share, _)) = select(called, host.sleep(FETCH_TO_STREAM)).await {
                return share;
            }
        }
    }

    /// Gives the shares that are left to those who wait.
    fn admit(&self, taken: &mut Taken) {
        while !taken.queue.is_empty() && self.has_room(taken) {
            // If a waiter has left, only the queue still held its turn.
            if let Some(next) = taken.queue.pop_front().filter(|next| Arc::strong_count(next) > 1) {
                taken.began.push(Some(taken.now));
                next.call(taken.now);
            }
        }
    }

    /// Returns a share, or passes it to the next in the queue.
    fn give_back(&self, party: Party, began: Began) {
        let mut all = self.lock();
        let Some(taken) = all.get_mut(&party) else { return };
        if let Some(at) = taken.began.iter().position(|other| *other == began) {
            taken.began.swap_remove(at);
        }
        self.admit(taken);
        if taken.began.is_empty() {
            all.remove(&party);
        }
    }
}

impl Share {
    /// Attaches the share to `body`, until that has arrived or is dropped.
    pub fn during(self, body: Body) -> Body {
        body.holding(self, |_, _| {})
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.shares.give_back(self.party, self.began);
    }
}

impl Turn {
    fn lock(&self) -> MutexGuard<'_, Called> {
        self.0.lock()
    }

    fn call(&self, now: Moment) {
        let mut called = self.lock();
        called.due_at = Some(now);
        called.waker.take().into_iter().for_each(Waker::wake);
    }
}

/// A request in the queue.
struct Waiting<'a> {
    shares: &'a Arc<Shares>,
    party: Party,
    turn: Option<Arc<Turn>>,
}

impl Waiting<'_> {
    fn poll(&mut self, waker: &Waker) -> Poll<Share> {
        let turn = self.turn.as_ref().expect("nobody is polled after its turn");
        let mut called = turn.lock();
        let began = called.due_at;
        if began.is_none() {
            called.waker = Some(waker.clone());
            return Poll::Pending;
        }
        drop(called);
        self.turn = None;
        Poll::Ready(Share { shares: self.shares.clone(), party: self.party, began })
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let Some(turn) = self.turn.take() else { return };
        // It may be dropped after its turn has come. Turns are only called under this lock.
        let began = {
            let _all = self.shares.lock();
            let began = turn.lock().due_at;
            drop(turn);
            began
        };
        if began.is_some() {
            self.shares.give_back(self.party, began);
        }
    }
}
