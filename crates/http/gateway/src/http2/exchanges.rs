//! The exchanges of a connection. They run in its task, and only those that were woken are polled.
//!
//! Each runs in a slot that has its waker and its queue of interim responses. The next exchange
//! uses the slot again, so a request allocates neither, and its first poll has the right waker.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;
use ports::Interim;

use crate::caller::Caller;
use crate::http2::exchange::Exchange;
use crate::http2::pulse::{self, Pulse};
use crate::interims::Interims;
use crate::places::Busy;

/// Makes a connection count as busy until it is dropped.
pub(crate) type Running = (pulse::Exchange, Busy);

/// h2's limit of streams bounds their number.
#[derive(Default)]
pub(crate) struct Exchanges {
    slots: Vec<Slot>,
    /// The slots without an exchange.
    free: Vec<usize>,
    queue: Arc<Mutex<Queue>>,
    /// Changes places with the list in `queue`, so that neither is allocated again.
    woken: Vec<usize>,
}

/// What a call of [`Exchanges::run`] did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Progress {
    /// No exchange was woken.
    Idle,
    /// Some were polled, and all of them wait again.
    Polled,
    /// At least one has ended.
    Ended,
}

struct Slot {
    exchange: Option<Box<(Exchange, Running)>>,
    interims: Interims,
    entry: Arc<Entry>,
    waker: Waker,
}

#[derive(Default)]
struct Queue {
    /// Each slot at most once.
    woken: Vec<usize>,
    /// None while the task runs, or has been woken already.
    task: Option<Waker>,
}

/// Puts a slot into the queue.
struct Entry {
    slot: usize,
    is_queued: AtomicBool,
    queue: Arc<Mutex<Queue>>,
}

impl Exchanges {
    /// Runs the exchange that `begin` makes. If it has to wait, which most hits do not, it takes
    /// `running` with it.
    pub(crate) fn start(
        &mut self,
        (caller, pulse): (&Caller, &Pulse),
        running: Running,
        begin: impl FnOnce(Interim) -> Exchange,
    ) -> Option<Running> {
        let index = self.free.pop().unwrap_or_else(|| self.add_slot());
        let slot = &mut self.slots[index];
        let mut exchange = begin(slot.interims.teller());
        let cx = &mut Context::from_waker(&slot.waker);
        if exchange.poll(&slot.interims, caller, pulse, cx).is_ready() {
            self.free.push(index);
            return Some(running);
        }
        slot.exchange = Some(Box::new((exchange, running)));
        None
    }

    /// Polls each that was woken, once. They wake nobody until the next [`Exchanges::is_due`].
    pub(crate) fn run(&mut self, caller: &Caller, pulse: &Pulse) -> Progress {
        {
            let mut queue = self.queue.lock();
            queue.task = None;
            mem::swap(&mut queue.woken, &mut self.woken);
        }
        let mut progress = Progress::Idle;
        for index in self.woken.drain(..) {
            let slot = &mut self.slots[index];
            slot.entry.is_queued.swap(false, SeqCst);
            let Some((exchange, _)) = slot.exchange.as_deref_mut() else { continue };
            let cx = &mut Context::from_waker(&slot.waker);
            match exchange.poll(&slot.interims, caller, pulse, cx) {
                Poll::Pending => progress = progress.max(Progress::Polled),
                Poll::Ready(()) => {
                    slot.exchange = None;
                    self.free.push(index);
                    progress = Progress::Ended;
                }
            }
        }
        progress
    }

    /// Whether any was woken since [`Exchanges::run`]. If not, the next one wakes the task of `cx`.
    pub(crate) fn is_due(&self, cx: &Context<'_>) -> bool {
        let mut queue = self.queue.lock();
        let is_due = !queue.woken.is_empty();
        if !is_due {
            queue.task = Some(cx.waker().clone());
        }
        is_due
    }

    /// Whether none waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.free.len() == self.slots.len()
    }

    /// Frees the slots of an idle connection.
    pub(crate) fn shrink(&mut self) {
        if self.is_empty() && !self.slots.is_empty() {
            // With a new queue, since wakers of the old slots may still be around.
            *self = Exchanges::default();
        }
    }

    fn add_slot(&mut self) -> usize {
        let slot = self.slots.len();
        let queue = Arc::clone(&self.queue);
        let entry = Arc::new(Entry { slot, is_queued: AtomicBool::new(false), queue });
        let waker = Arc::clone(&entry).into();
        self.slots.push(Slot { exchange: None, interims: Interims::default(), entry, waker });
        slot
    }
}

impl Drop for Exchanges {
    fn drop(&mut self) {
        // A waker that outlives the connection must not keep its task in memory.
        self.queue.lock().task = None;
    }
}

impl Wake for Entry {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.is_queued.swap(true, SeqCst) {
            return;
        }
        let mut queue = self.queue.lock();
        queue.woken.push(self.slot);
        let task = queue.task.take();
        drop(queue);
        if let Some(task) = task {
            task.wake();
        }
    }
}
