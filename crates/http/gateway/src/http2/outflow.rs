//! The output of one HTTP/2 connection: how many bytes are in h2 but not yet in the socket.
//!
//! h2 buffers whatever a stream passes to it, even if the viewer does not read. So the streams stay
//! only a little ahead of the socket: data that they still have can be held back when a purge
//! covers it.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use model::limits::streams::OUTFLOW_BYTES_MAX;

use crate::uptake::Uptake;

/// Shared by the socket and the streams.
#[derive(Default)]
pub(crate) struct Outflow {
    /// Bytes in h2, approximately: frame headers are not counted.
    held: AtomicU64,
    /// What the viewer reads.
    pub(crate) uptake: Arc<Uptake>,
    streams: Mutex<Vec<Waker>>,
}

impl Outflow {
    /// Waits until more may be passed to h2.
    pub(crate) fn poll_room(&self, cx: &Context<'_>) -> Poll<()> {
        if self.held.load(SeqCst) < OUTFLOW_BYTES_MAX {
            return Poll::Ready(());
        }
        let mut streams = self.streams();
        if !streams.iter().any(|waker| waker.will_wake(cx.waker())) {
            streams.push(cx.waker().clone());
        }
        drop(streams);
        // Check again: the socket may have taken everything before the waker was registered.
        if self.held.load(SeqCst) < OUTFLOW_BYTES_MAX { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Records that a stream passed `bytes` to h2.
    pub(crate) fn hand_over(&self, bytes: u64) {
        self.held.fetch_add(bytes, SeqCst);
    }

    /// Records that the socket took `bytes`.
    pub(crate) fn take(&self, bytes: u64) {
        self.uptake.take(bytes);
        self.keep(|held| held.saturating_sub(bytes));
    }

    /// Records that the socket has taken everything from h2.
    pub(crate) fn run_dry(&self) {
        self.keep(|_| 0);
    }

    fn keep(&self, change: impl Fn(u64) -> u64) {
        let before = self.held.fetch_update(SeqCst, SeqCst, |held| Some(change(held)));
        let before = before.unwrap_or_else(|held| held);
        if before >= OUTFLOW_BYTES_MAX && change(before) < OUTFLOW_BYTES_MAX {
            std::mem::take(&mut *self.streams()).into_iter().for_each(Waker::wake);
        }
    }

    fn streams(&self) -> MutexGuard<'_, Vec<Waker>> {
        self.streams.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_stay_only_a_little_ahead_of_the_socket() {
        let (outflow, cx) = (Outflow::default(), Context::from_waker(Waker::noop()));
        outflow.hand_over(OUTFLOW_BYTES_MAX - 1);
        assert!(outflow.poll_room(&cx).is_ready());
        outflow.hand_over(2);
        assert!(outflow.poll_room(&cx).is_pending());
        assert!(!outflow.streams().is_empty());
        outflow.take(2);
        assert!(outflow.streams().is_empty() && outflow.poll_room(&cx).is_ready());
        outflow.hand_over(OUTFLOW_BYTES_MAX);
        outflow.run_dry();
        assert!(outflow.poll_room(&cx).is_ready());
    }
}
