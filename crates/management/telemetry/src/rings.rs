//! One ring for each thread that answers requests, so that none of them waits for another.

use std::cell::RefCell;
use std::num::NonZero;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use ports::Account;
use rtrb::{Consumer, Producer, RingBuffer};

/// Accounts in one ring, which need about a megabyte if it is full. They are read every few milliseconds.
const RING: usize = 2_048;
/// Those in the rings of all threads; machines with many processors have smaller rings.
const ALL: usize = 32 * 1024;

/// Tells several [`Rings`] apart, which only tests have.
static NEXT: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// This thread's end of its ring.
    static OWN: RefCell<Option<(u64, Producer<Box<Account>>)>> = const { RefCell::new(None) };
}

/// The rings of all threads.
pub(crate) struct Rings {
    id: u64,
    ends: Mutex<Vec<Consumer<Box<Account>>>>,
    lost: AtomicU64,
}

impl Rings {
    pub(crate) fn new() -> Rings {
        let id = NEXT.fetch_add(1, Relaxed);
        Rings { id, ends: Mutex::default(), lost: AtomicU64::new(0) }
    }

    /// Adds an account to this thread's ring, or counts it as lost if the ring is full.
    pub(crate) fn push(&self, account: Box<Account>) {
        let is_full = OWN.with_borrow_mut(|own| {
            if own.as_ref().is_none_or(|(id, _)| *id != self.id) {
                *own = Some((self.id, self.join()));
            }
            own.as_mut().is_none_or(|(_, end)| end.push(account).is_err())
        });
        if is_full {
            self.lost.fetch_add(1, Relaxed);
        }
    }

    /// Takes all accounts that are there.
    pub(crate) fn drain(&self, mut take: impl FnMut(Box<Account>)) {
        let mut ends = self.lock();
        for end in ends.iter_mut() {
            // A thread that goes on pushing must not keep the others waiting.
            for _ in 0..RING {
                let Ok(account) = end.pop() else { break };
                take(account);
            }
        }
        ends.retain(|end| !end.is_abandoned() || !end.is_empty());
    }

    /// Accounts that were lost since the start.
    pub(crate) fn lost(&self) -> u64 {
        self.lost.load(Relaxed)
    }

    fn join(&self) -> Producer<Box<Account>> {
        let threads = thread::available_parallelism().map_or(1, NonZero::get);
        let (producer, consumer) = RingBuffer::new(RING.min(ALL / threads));
        self.lock().push(consumer);
        producer
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Consumer<Box<Account>>>> {
        self.ends.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use http::Method;
    use model::{Moment, Tier};

    use super::*;

    fn account() -> Box<Account> {
        Box::new(Account::open(Moment::START, Tier::Edge, Method::GET))
    }

    #[test]
    fn every_account_arrives_once_or_is_counted_as_lost() {
        let rings = Arc::new(Rings::new());
        let push = |_| {
            let rings = rings.clone();
            thread::spawn(move || (0..RING + 10).for_each(|_| rings.push(account())))
        };
        let threads: Vec<_> = (0..4).map(push).collect();
        threads.into_iter().for_each(|thread| thread.join().unwrap());
        let mut arrived = 0;
        rings.drain(|_| arrived += 1);
        assert_eq!((arrived, rings.lost()), (4 * RING, 40));
        assert!(rings.lock().is_empty(), "the rings of ended threads are gone");
    }

    #[test]
    fn what_a_thread_has_pushed_elsewhere_is_not_lost() {
        let [one, other] = [Rings::new(), Rings::new()];
        one.push(account());
        other.push(account());
        one.push(account());
        for (rings, expect) in [(one, 2), (other, 1)] {
            let mut arrived = 0;
            rings.drain(|_| arrived += 1);
            assert_eq!(arrived, expect);
        }
    }
}
