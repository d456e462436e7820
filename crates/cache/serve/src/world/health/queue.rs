//! Requests that wait for their turn at an origin, under a fixed or an adaptive limit.

use std::sync::Arc;

use flow::{Priority, Queue};
use futures_channel::oneshot;
use futures_util::future::{BoxFuture, Either, select};
use model::limits::origins::ORIGIN_QUEUE_MAX;
use model::{Moment, Party};
use parking_lot::{Mutex, MutexGuard};
use ports::{Host, OriginError};

use crate::buffer::FillBuffer;

/// Decides whether another request may be sent.
pub(crate) trait Capacity: Default {
    /// What it needs to know when that request ends.
    type Token: Copy;

    fn take(&mut self, now: Moment) -> Option<Self::Token>;

    fn release(&mut self, now: Moment, token: Self::Token);
}

/// A capacity with its queue.
pub(crate) struct OriginQueue<C: Capacity>(Mutex<State<C>>);

pub(crate) struct State<C: Capacity> {
    pub(super) capacity: C,
    queue: Queue<Waiter<C>>,
    pub(super) refused: u64,
    /// All requests that have entered the queue, less those that it has admitted.
    pub(super) excess: u64,
    /// When a request has last had to wait, and has last done so in vain.
    pub(super) queued_at: Option<Moment>,
    pub(super) refused_at: Option<Moment>,
}

/// The fill that a request to an origin is for.
#[derive(Clone)]
pub(crate) struct FillDemand {
    pub(crate) fill: Arc<FillBuffer>,
    /// How many of its readers are no viewers.
    pub(crate) own_readers: usize,
}

struct Waiter<C: Capacity> {
    demand: Option<FillDemand>,
    sender: oneshot::Sender<Permit<C>>,
}

/// Counts a request as in progress until it is dropped.
pub(crate) struct Permit<C: Capacity> {
    queue: Arc<OriginQueue<C>>,
    host: Arc<dyn Host>,
    pub(super) token: C::Token,
}

impl<C: Capacity> Default for OriginQueue<C> {
    fn default() -> Self {
        OriginQueue(Mutex::new(State {
            capacity: C::default(),
            queue: Queue::new(ORIGIN_QUEUE_MAX, Waiter::priority),
            refused: 0,
            excess: 0,
            queued_at: None,
            refused_at: None,
        }))
    }
}

impl<C: Capacity> OriginQueue<C> {
    /// A permit, if there is one without waiting.
    pub(crate) fn try_take(self: &Arc<Self>, host: &Arc<dyn Host>) -> Option<Permit<C>> {
        let mut state = self.lock();
        let token = state.queue.is_empty().then(|| state.capacity.take(host.now()))??;
        Some(Permit { queue: self.clone(), host: host.clone(), token })
    }

    /// Waits for the turn of a request of `party`.
    pub(crate) async fn wait(
        self: &Arc<Self>,
        host: &Arc<dyn Host>,
        party: Party,
        demand: Option<FillDemand>,
        timeout: BoxFuture<'_, ()>,
    ) -> Result<Permit<C>, OriginError> {
        let (sender, permit) = oneshot::channel();
        self.lock().push(host.now(), party, Waiter { demand, sender });
        self.admit(host);
        if let Either::Left((Ok(permit), _)) = select(permit, timeout).await {
            return Ok(permit);
        }
        let mut state = self.lock();
        state.refused += 1;
        state.refused_at = Some(host.now());
        Err(OriginError::Overloaded)
    }

    /// Wakes those whose turn it is.
    pub(crate) fn admit(self: &Arc<Self>, host: &Arc<dyn Host>) {
        loop {
            let Some((next, token)) = self.lock().next(&**host) else { return };
            drop(next.sender.send(Permit { queue: self.clone(), host: host.clone(), token }));
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State<C>> {
        self.0.lock()
    }
}

impl<C: Capacity> State<C> {
    /// The requests that still wait.
    pub(super) fn waiting(&mut self) -> u32 {
        self.drop_cancelled();
        self.queue.len() as u32
    }

    fn push(&mut self, now: Moment, party: Party, waiter: Waiter<C>) {
        self.drop_cancelled();
        self.queue.push(party, waiter);
        self.queued_at = Some(now);
        self.excess += 1;
    }

    fn next(&mut self, host: &dyn Host) -> Option<(Waiter<C>, C::Token)> {
        let token = (self.waiting() > 0).then(|| self.capacity.take(host.now()))??;
        self.excess -= 1;
        Some((self.queue.pop()?, token))
    }

    fn drop_cancelled(&mut self) {
        self.queue.retain(|waiter| !waiter.sender.is_canceled());
    }
}

impl<C: Capacity> Waiter<C> {
    fn priority(&self) -> Priority {
        let viewers = |it: &FillDemand| it.fill.readers().saturating_sub(it.own_readers);
        match self.demand.as_ref().map(viewers) {
            None => Priority::Pass,
            Some(0) => Priority::Background,
            Some(viewers) => Priority::Fill(viewers),
        }
    }
}

impl<C: Capacity> Drop for Permit<C> {
    fn drop(&mut self) {
        self.queue.lock().capacity.release(self.host.now(), self.token);
        self.queue.admit(&self.host);
    }
}
