//! Decides when an HTTP/2 connection flushes, so that responses from origins share a write.
//!
//! They become ready one by one, and a write for each costs a TLS record and a system call. So if
//! one has ended and others still wait, the flush waits for one turn of the runtime: until the
//! thread has run its other tasks, or 61 of them, and has looked for I/O. No timer is involved, and
//! an idle thread comes back at once. Responses that join do not extend the wait.

use std::pin::pin;
use std::task::Context;

use tokio::task::yield_now;

use crate::http2::alarm::Alarm;

/// The state of a connection's next flush.
#[derive(Default)]
pub(crate) struct Deferral {
    /// Rings after the runtime's turn.
    alarm: Alarm,
    is_deferred: bool,
}

impl Deferral {
    /// Defers the flush, unless it is deferred already.
    pub(crate) fn begin(&mut self) {
        if !self.is_deferred {
            self.is_deferred = true;
            self.alarm.has_rung();
            // Its first poll hands the waker to the runtime, which is all that is needed of it.
            let _ = pin!(yield_now()).poll(&mut self.alarm.context());
        }
    }

    /// Ends the wait early.
    pub(crate) fn cancel(&mut self) {
        if self.is_deferred {
            self.is_deferred = false;
            self.alarm.mute();
        }
    }

    /// Whether to flush now. If not, the task of `cx` is woken when it is time.
    pub(crate) fn is_over(&mut self, cx: &Context<'_>) -> bool {
        if self.is_deferred {
            self.alarm.set(cx);
            self.is_deferred = !self.alarm.has_rung();
        }
        !self.is_deferred
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::task::Poll;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn flush_is_due_although_responses_keep_joining_and_the_thread_is_never_idle() {
        let polls = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&polls);
        let connection = tokio::spawn(async move {
            let busy = tokio::spawn(poll_fn(move |cx| {
                counted.fetch_add(1, SeqCst);
                cx.waker().wake_by_ref();
                Poll::<()>::Pending
            }));
            let mut deferral = Deferral::default();
            poll_fn(|cx| {
                deferral.begin();
                cx.waker().wake_by_ref();
                if deferral.is_over(cx) { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
            busy.abort();
        });
        connection.await.unwrap();
        assert!((1..=61).contains(&polls.load(SeqCst)));
    }
}
