//! Tracks the activity of one HTTP/2 connection, to tell a useless connection from one that waits
//! for us.
//!
//! h2 tolerates viewers that stop reading or never send a request. So the socket and the exchanges
//! record their activity here at little cost, and the connection's task checks it regularly. A
//! request that waits for us is never interrupted.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::clock::Pace;
use crate::http2::aliases::Aliases;
use crate::http2::intake::Intake;
use crate::http2::outflow::Outflow;
use crate::limits::Limits;

/// The shortest time between two checks, however short the limits are.
const LOOK_AGAIN_MIN: Duration = Duration::from_millis(10);
/// How long a viewer may be silent before it gets a ping, and how long its answer may take.
const PING: Duration = Duration::from_secs(20);
const PONG: Duration = Duration::from_secs(10);

/// The activity of a connection. Times are in milliseconds since it was accepted; 0 means "not
/// now".
pub(crate) struct Pulse {
    accepted: Instant,
    exchanges: AtomicU32,
    quiet_since: AtomicU64,
    heard_at: AtomicU64,
    asked_at: AtomicU64,
    /// How fast the viewer reads from the socket, for all streams together.
    reading: Mutex<Pace>,
    /// How long a body may wait for the viewer.
    pub(crate) stall: Duration,
    /// The receive window for uploads.
    pub(crate) intake: Arc<Intake>,
    /// The output of all streams.
    pub(crate) outflow: Outflow,
    /// The paths for which h2 got an alias.
    pub(crate) aliases: Aliases,
    /// Whether it must end at once, to free memory.
    pub(crate) is_shed: AtomicBool,
}

/// What to do about a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Nothing; check again after this time.
    Wait(Duration),
    /// It was silent for long: send a ping.
    Ask,
    /// It was idle for too long: close it with GOAWAY.
    Retire,
    /// The viewer does not read or answer: drop the connection.
    Cut(&'static str),
}

impl Pulse {
    pub(crate) fn begin(stall: Duration) -> Arc<Pulse> {
        Arc::new(Pulse {
            accepted: Instant::now(),
            exchanges: AtomicU32::new(0),
            quiet_since: AtomicU64::new(1),
            heard_at: AtomicU64::new(1),
            asked_at: AtomicU64::new(0),
            reading: Mutex::default(),
            stall,
            intake: Arc::default(),
            outflow: Outflow::default(),
            aliases: Aliases::default(),
            is_shed: AtomicBool::new(false),
        })
    }

    pub(crate) fn verdict(&self, limits: &Limits) -> Verdict {
        let now = Duration::from_millis(self.now());
        let left = |since: u64, allowed: Duration| {
            let due = Duration::from_millis(since).saturating_add(allowed);
            due.checked_sub(now).filter(|left| !left.is_zero())
        };
        let mut wait = (limits.head / 4).max(LOOK_AGAIN_MIN);
        if let Some(due) = self.reading().due_if_waiting(self.stall) {
            match due.checked_duration_since(Instant::now()).filter(|left| !left.is_zero()) {
                Some(rest) => wait = wait.min(rest),
                None => return Verdict::Cut("the viewer reads too little"),
            }
        }
        let (heard, asked) = (self.heard_at.load(Relaxed), self.asked_at.load(Relaxed));
        let silent = if asked == 0 { left(heard, PING) } else { left(asked, PONG) };
        match (silent, asked) {
            (Some(rest), _) => wait = wait.min(rest),
            (None, 0) => return Verdict::Ask,
            (None, _) => return Verdict::Cut("the viewer does not answer a ping"),
        }
        if self.exchanges.load(Relaxed) > 0 {
            return Verdict::Wait(wait);
        }
        match left(self.quiet_since.load(Relaxed), limits.idle) {
            Some(rest) => Verdict::Wait(wait.min(rest)),
            None => Verdict::Retire,
        }
    }

    /// Records a write to the socket.
    pub(crate) fn note_written(&self, bytes: u64) {
        self.reading().moved(bytes, self.stall);
        self.outflow.uptake.take(bytes);
    }

    /// Records whether the connection waits for its socket.
    pub(crate) fn note_blocked(&self, is_blocked: bool) {
        match is_blocked {
            true => _ = self.reading().due(self.stall),
            false => self.reading().pause(),
        }
    }

    fn reading(&self) -> MutexGuard<'_, Pace> {
        self.reading.lock()
    }

    /// Records that the viewer sent something.
    pub(crate) fn note_read(&self) {
        self.heard_at.store(self.now(), Relaxed);
        self.asked_at.store(0, Relaxed);
    }

    /// Records that a ping was sent.
    pub(crate) fn note_asked(&self) {
        self.asked_at.store(self.now(), Relaxed);
    }

    fn now(&self) -> u64 {
        1 + u64::try_from(self.accepted.elapsed().as_millis()).unwrap_or(u64::MAX - 1)
    }
}

/// Held from a request's head to its response's last frame.
pub(crate) struct Exchange {
    pulse: Arc<Pulse>,
}

impl Exchange {
    pub(crate) fn begin(pulse: &Arc<Pulse>) -> Exchange {
        pulse.exchanges.fetch_add(1, Relaxed);
        Exchange { pulse: Arc::clone(pulse) }
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        if self.pulse.exchanges.fetch_sub(1, Relaxed) == 1 {
            self.pulse.quiet_since.store(self.pulse.now(), Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn after(seconds: u64, pulse: &Pulse, limits: &Limits) -> Verdict {
        tokio::time::advance(Duration::from_secs(seconds)).await;
        pulse.verdict(limits)
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_viewer_gets_a_ping_and_is_then_dropped() {
        let limits = Limits::default();
        let pulse = Pulse::begin(limits.stall);
        let _running = Exchange::begin(&pulse);
        assert!(matches!(after(19, &pulse, &limits).await, Verdict::Wait(_)));
        assert_eq!(after(1, &pulse, &limits).await, Verdict::Ask);
        pulse.note_asked();
        assert!(matches!(after(9, &pulse, &limits).await, Verdict::Wait(_)));
        assert!(matches!(after(1, &pulse, &limits).await, Verdict::Cut(_)));
    }

    #[tokio::test(start_paused = true)]
    async fn any_data_from_a_viewer_counts_as_an_answer() {
        let limits = Limits::default();
        let pulse = Pulse::begin(limits.stall);
        let _running = Exchange::begin(&pulse);
        assert_eq!(after(20, &pulse, &limits).await, Verdict::Ask);
        pulse.note_asked();
        pulse.note_read();
        assert!(matches!(after(19, &pulse, &limits).await, Verdict::Wait(_)));
        assert_eq!(after(1, &pulse, &limits).await, Verdict::Ask);
    }
}
