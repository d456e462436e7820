//! Timeouts for viewers: one timer per connection, and a measure of how fast a viewer reads or
//! sends.
//!
//! The timer is only reset when it fires or when an earlier deadline is needed, so an ordinary
//! request does not touch the runtime's timers.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use model::limits::PACE_BYTES_PER_SECOND_MIN;
use model::transit::{self, Reservation};
use tokio::time::{Instant, Sleep, sleep_until};

/// How long a viewer reads nothing before it counts as paused.
const PAUSE: Duration = Duration::from_secs(1);
/// A viewer that has gone on after a pause may take so many times as long. TCP shows the progress of a
/// slow one only every few seconds.
const RESUMED_FACTOR: u32 = 10;
/// About what a paused viewer holds in the small buffers of all stages.
const PAUSED_BYTES: usize = 4 * transit::SMALL_BYTES;

/// The timer of a connection.
pub(crate) struct Clock(Pin<Box<Sleep>>);

impl Clock {
    /// A timer for the deadline `due`.
    pub(crate) fn set(due: Instant) -> Clock {
        Clock(Box::pin(sleep_until(due)))
    }

    /// Waits for `due`.
    pub(crate) fn poll_due(&mut self, due: Instant, cx: &mut Context<'_>) -> Poll<()> {
        if due < self.0.deadline() {
            self.0.as_mut().reset(due);
        }
        while self.0.as_mut().poll(cx).is_ready() {
            if due <= Instant::now() {
                return Poll::Ready(());
            }
            self.0.as_mut().reset(due);
        }
        Poll::Pending
    }
}

/// How fast a viewer reads or sends a body, measured only while we wait for it. The same rule
/// applies to both directions and both versions of HTTP.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    waited: Duration,
    waiting_since: Option<Instant>,
    bytes: u64,
    /// Set once the viewer has paused.
    paused: Option<Reservation>,
    /// Whether it has ever gone on after a pause.
    has_resumed: bool,
}

impl Pace {
    /// Records moved bytes. Returns whether enough have moved; then the measurement starts again.
    pub(crate) fn moved(&mut self, bytes: u64, stall: Duration) -> bool {
        if let Some(since) = self.waiting_since.take() {
            self.waited += since.elapsed();
        }
        self.bytes += bytes;
        self.has_resumed |= self.paused.is_some() && bytes > 0;
        let is_good = self.bytes >= bytes_in(stall);
        if is_good {
            *self = Pace { has_resumed: self.has_resumed, ..Pace::default() };
        }
        is_good
    }

    /// Records that we wait for the viewer, and returns the deadline for it to move enough.
    pub(crate) fn due(&mut self, stall: Duration) -> Instant {
        let since = *self.waiting_since.get_or_insert_with(Instant::now);
        since + stall.saturating_sub(self.waited)
    }

    /// Waits for a viewer to read, until it is too slow, or has paused while memory is short. Returns
    /// the time in which it has read too little.
    pub(crate) fn poll_end(
        &mut self,
        clock: &mut Clock,
        stall: Duration,
        cx: &mut Context<'_>,
    ) -> Poll<Duration> {
        let due = self.due(stall);
        loop {
            let waited = self.waiting_since.map_or(Duration::ZERO, |since| since.elapsed());
            if waited >= PAUSE {
                self.paused.get_or_insert_with(|| Reservation::forced(PAUSED_BYTES));
                let factor = if self.has_resumed { RESUMED_FACTOR } else { 1 };
                if transit::pause_max().is_some_and(|it| waited >= it * factor) {
                    return Poll::Ready(PAUSE);
                }
            }
            let next = self
                .waiting_since
                .map_or(due, |since| since + PAUSE * (waited.as_secs() as u32 + 1));
            ready!(clock.poll_due(due.min(next), cx));
            if due <= next {
                return Poll::Ready(stall);
            }
        }
    }

    /// The deadline, if we wait for the viewer.
    pub(crate) fn due_if_waiting(&self, stall: Duration) -> Option<Instant> {
        Some(self.waiting_since? + stall.saturating_sub(self.waited))
    }

    /// Records that we no longer wait for the viewer.
    pub(crate) fn pause(&mut self) {
        if let Some(since) = self.waiting_since.take() {
            self.waited += since.elapsed();
        }
    }
}

/// Bytes that must move within `stall`; at least one.
pub(crate) fn bytes_in(stall: Duration) -> u64 {
    let bytes = stall.as_millis() * u128::from(PACE_BYTES_PER_SECOND_MIN) / 1000;
    u64::try_from(bytes).unwrap_or(u64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn a_trickle_does_not_extend_the_deadline() {
        let mut pace = Pace::default();
        let begun = Instant::now();
        // One byte a second does not extend the deadline.
        for _ in 0..9 {
            assert_eq!(pace.due(STALL), begun + STALL);
            tokio::time::advance(Duration::from_secs(1)).await;
            pace.moved(1, STALL);
        }
        assert_eq!(pace.due(STALL), begun + STALL);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_time_that_we_wait_for_the_viewer_counts() {
        let mut pace = Pace::default();
        pace.due(STALL);
        tokio::time::advance(Duration::from_secs(4)).await;
        pace.pause();
        tokio::time::advance(Duration::from_secs(100)).await;
        assert_eq!(pace.due(STALL), Instant::now() + Duration::from_secs(6));
        pace.moved(bytes_in(STALL), STALL);
        assert_eq!(pace.due(STALL), Instant::now() + STALL);
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_fires_at_the_last_deadline_that_was_asked_for() {
        let begun = Instant::now();
        let mut clock = Clock::set(begun + Duration::from_secs(1));
        for seconds in [5, 2, 9] {
            let due = Instant::now() + Duration::from_secs(seconds);
            std::future::poll_fn(|cx| clock.poll_due(due, cx)).await;
            assert_eq!(Instant::now(), due);
        }
    }
}
