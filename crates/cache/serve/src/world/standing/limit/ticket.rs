//! A ticket of the queue before an origin: whoever waits learns from it whether its turn has come.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use futures_util::future::poll_fn;

use crate::world::standing::limit::RequestPermit;

/// What becomes of one request in the queue. If nobody takes the place in it, the place is free
/// again when the ticket is dropped.
#[derive(Default)]
pub(super) struct Ticket(Mutex<Fate>);

#[derive(Default)]
struct Fate {
    decided: Option<Option<RequestPermit>>,
    waker: Option<Waker>,
}

impl Ticket {
    fn lock(&self) -> MutexGuard<'_, Fate> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the request a place, or sends it away.
    pub(super) fn decide(&self, place: Option<RequestPermit>) {
        let mut fate = self.lock();
        fate.decided = Some(place);
        fate.waker.take().into_iter().for_each(Waker::wake);
    }

    /// Waits for the decision.
    pub(super) async fn result(&self) -> Option<RequestPermit> {
        poll_fn(|context| {
            let mut fate = self.lock();
            if let Some(place) = fate.decided.take() {
                return Poll::Ready(place);
            }
            fate.waker = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }
}
