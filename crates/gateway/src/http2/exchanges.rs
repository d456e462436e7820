//! The exchanges of a connection that had to wait. They run in its task.

use std::task::{Context, Poll, Waker};

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};

use crate::http2::alarm::Alarm;

/// h2's limit of streams bounds their number.
#[derive(Default)]
pub(crate) struct Exchanges {
    waiting: FuturesUnordered<BoxFuture<'static, ()>>,
    alarm: Alarm,
}

impl Exchanges {
    /// Runs `exchange`, and returns whether it has to wait, which most hits do not. Then it needs
    /// an [`Exchanges::run`] to be woken.
    pub(crate) fn start(&mut self, mut exchange: BoxFuture<'static, ()>) -> bool {
        let waits = exchange.poll_unpin(&mut Context::from_waker(Waker::noop())).is_pending();
        if waits {
            self.waiting.push(exchange);
        }
        waits
    }

    /// Runs those that were woken. They wake nobody until the next [`Exchanges::is_due`].
    pub(crate) fn run(&mut self) {
        self.alarm.mute();
        // The set wakes itself after it has polled all of them, so a second call tells more.
        for _ in 0..2 {
            self.alarm.has_rung();
            while self.waiting.poll_next_unpin(&mut self.alarm.context()) == Poll::Ready(Some(())) {
            }
            if !self.alarm.has_rung() {
                return;
            }
        }
        self.alarm.context().waker().wake_by_ref();
    }

    /// Whether any was woken since [`Exchanges::run`]. From now on, they wake the task of `cx`.
    pub(crate) fn is_due(&self, cx: &Context<'_>) -> bool {
        self.alarm.set(cx);
        self.alarm.has_rung()
    }
}
