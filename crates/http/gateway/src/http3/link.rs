//! What all streams of one connection share.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::task::{Context, Waker};
use std::time::Duration;

use model::limits::streams::{
    VIEWER_SEND_WINDOW_MAX, VIEWER_SEND_WINDOW_MIN, VIEWER_WASTED_MAX, VIEWER_WASTED_PER_SECOND,
};
use model::transit::Reservation;
use parking_lot::Mutex;
use quinn::SendStream;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::caller::Caller;
use crate::http3::code::Code;
use crate::scheduler::Scheduler;
use crate::terms::Terms;
use crate::uptake::Uptake;

/// A viewer's connection, as its streams see it.
pub(crate) struct Link {
    pub(crate) terms: Arc<Terms>,
    pub(crate) caller: Caller,
    pub(crate) quic: quinn::Connection,
    /// The requests under way.
    pub(crate) exchanges: TaskTracker,
    pub(crate) scheduler: Arc<Scheduler>,
    /// Counts the changes of the stream that writes.
    pub(crate) turns: AtomicU32,
    pub(crate) uptake: Arc<Uptake>,
    /// Our control stream, once it has our settings.
    pub(crate) control: tokio::sync::Mutex<Option<SendStream>>,
    /// What QUIC may hold beyond the smallest window.
    send_window: Mutex<Reservation>,
    wasted: Mutex<Wasted>,
}

impl Link {
    pub(crate) fn new(terms: Arc<Terms>, caller: Caller, quic: quinn::Connection) -> Link {
        Link {
            terms,
            caller,
            quic,
            exchanges: TaskTracker::new(),
            scheduler: Arc::default(),
            turns: AtomicU32::new(0),
            uptake: Arc::default(),
            control: None.into(),
            send_window: Mutex::new(Reservation::for_window()),
            wasted: Mutex::new(Wasted::new(Instant::now())),
        }
    }

    /// Ends the connection because the viewer broke its rules.
    pub(crate) fn fail(&self, code: Code) {
        tracing::debug!(viewer = %self.caller, ?code, "connection closed");
        self.quic.close(code.into(), b"");
    }

    /// Bytes that QUIC may hold for the viewer.
    pub(crate) fn send_window(&self) -> u64 {
        VIEWER_SEND_WINDOW_MIN + self.send_window.lock().bytes() as u64
    }

    /// Whether no stream can write. If so, `waker` is woken when that changes. quinn does not say
    /// which window blocks a stream, but only the connection's blocks the control stream.
    pub(crate) fn is_full(&self, waker: &Waker) -> bool {
        let Ok(mut control) = self.control.try_lock() else { return false };
        control.as_mut().is_some_and(|it| {
            pin!(it.write(&[])).poll(&mut Context::from_waker(waker)).is_pending()
        })
    }

    /// Lets QUIC hold twice as much as the network carries at the moment. That keeps the viewer
    /// busy, and what it has not sent yet can still be overtaken or held back.
    pub(crate) fn fit_send_window(&self) {
        let carried = self.quic.stats().path.cwnd;
        let window = carried.saturating_mul(2);
        self.set_send_window(window.clamp(VIEWER_SEND_WINDOW_MIN, VIEWER_SEND_WINDOW_MAX));
    }

    /// Changes the window, if the budget allows that.
    pub(crate) fn set_send_window(&self, window: u64) {
        let mut reserved = self.send_window.lock();
        let bytes = (window - VIEWER_SEND_WINDOW_MIN) as usize;
        if bytes != reserved.bytes() && reserved.resize(bytes) {
            self.quic.set_send_window(window);
        }
    }

    /// Counts a request that was work for nothing: malformed, or cancelled before its response.
    pub(crate) fn note_wasted(&self) {
        let mut wasted = self.wasted.lock();
        if !wasted.allows_one_more(Instant::now()) {
            drop(wasted);
            self.fail(Code::ExcessiveLoad);
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.quic.close(Code::NoError.into(), b"");
    }
}

/// How many requests were work for nothing lately.
struct Wasted {
    count: u32,
    since: Instant,
}

impl Wasted {
    fn new(now: Instant) -> Wasted {
        Wasted { count: 0, since: now }
    }

    /// Counts one more at `now`, and returns whether it is still allowed.
    fn allows_one_more(&mut self, now: Instant) -> bool {
        let each = Duration::from_secs(1) / VIEWER_WASTED_PER_SECOND;
        let forgiven = now.duration_since(self.since).as_nanos() / each.as_nanos();
        let forgiven = u32::try_from(forgiven).unwrap_or(u32::MAX);
        if forgiven >= self.count {
            *self = Wasted::new(now);
        } else {
            self.count -= forgiven;
            self.since += each * forgiven;
        }
        self.count += 1;
        self.count <= VIEWER_WASTED_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_cancelled_requests_are_forgotten_and_a_flood_is_not() {
        let begun = Instant::now();
        let mut wasted = Wasted::new(begun);
        let each = Duration::from_secs(1) / VIEWER_WASTED_PER_SECOND;
        for at in 0..1_000 {
            assert!(wasted.allows_one_more(begun + each * at));
        }
        let later = begun + each * 2_000;
        for _ in 0..VIEWER_WASTED_MAX {
            assert!(wasted.allows_one_more(later));
        }
        assert!(!wasted.allows_one_more(later));
        assert!(wasted.allows_one_more(later + each * 2));
    }
}
