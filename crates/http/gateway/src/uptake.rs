//! How much a viewer reads from all streams of one connection, and how long a body waits for it.
//!
//! A viewer reads its streams in the order that suits it. So a body that does not move is only a
//! reason to give up if the viewer is not busy with others.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::Duration;

use crate::clock::{self, Clock, Pace};

/// Shared by the streams of a connection.
#[derive(Default)]
pub(crate) struct Uptake {
    taken: AtomicU64,
    bodies_waiting: AtomicU32,
}

impl Uptake {
    /// Records that the viewer read `bytes` more.
    pub(crate) fn take(&self, bytes: u64) {
        self.taken.fetch_add(bytes, Relaxed);
    }

    /// Bytes that the viewer has read so far.
    pub(crate) fn taken(&self) -> u64 {
        self.taken.load(Relaxed)
    }

    /// Whether the viewer has been busy with other streams since it had read `taken` bytes: it must
    /// have read as much as is required of one connection, times the number of waiting bodies.
    pub(crate) fn is_busy(&self, taken: u64, stall: Duration) -> bool {
        let waiting = u64::from(self.bodies_waiting.load(Relaxed));
        self.taken() - taken >= clock::bytes_in(stall).saturating_mul(waiting)
    }

    /// Registers a body that waits for the viewer, until the guard is dropped.
    pub(crate) fn wait(self: &Arc<Self>) -> Waiting {
        self.bodies_waiting.fetch_add(1, Relaxed);
        Waiting(Arc::clone(self))
    }
}

/// A body that waits for the viewer.
pub(crate) struct Waiting(Arc<Uptake>);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.bodies_waiting.fetch_sub(1, Relaxed);
    }
}

/// How long one body waits for its viewer.
pub(crate) struct Patience {
    uptake: Arc<Uptake>,
    stall: Duration,
    pace: Pace,
    delay: Option<Delay>,
}

/// State that is only needed once a body has to wait.
struct Delay {
    clock: Clock,
    /// Bytes that the viewer had taken from all streams when its speed was last sufficient.
    taken: u64,
    waiting: Option<Waiting>,
}

impl Patience {
    /// Waits for `stall` in total, unless enough moves.
    pub(crate) fn new(uptake: &Arc<Uptake>, stall: Duration) -> Patience {
        Patience { uptake: Arc::clone(uptake), stall, pace: Pace::default(), delay: None }
    }

    /// Whether the body has ever waited.
    pub(crate) fn has_waited(&self) -> bool {
        self.delay.is_some()
    }

    /// Records that `bytes` of the body moved.
    pub(crate) fn note_moved(&mut self, bytes: u64) {
        let is_good = self.pace.moved(bytes, self.stall);
        if let Some(delay) = &mut self.delay {
            delay.waiting = None;
            if is_good {
                delay.taken = self.uptake.taken();
            }
        }
    }

    /// Waits for the viewer until it is too slow.
    pub(crate) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Patience { uptake, stall, pace, delay } = self;
        let delay = delay.get_or_insert_with(|| {
            let clock = Clock::set(pace.due(*stall));
            Delay { clock, taken: uptake.taken(), waiting: None }
        });
        delay.waiting.get_or_insert_with(|| uptake.wait());
        while let Poll::Ready(period) = pace.poll_end(&mut delay.clock, *stall, cx) {
            if !uptake.is_busy(delay.taken, period) {
                return Poll::Ready(());
            }
            (*pace, delay.taken) = (Pace::default(), uptake.taken());
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL: Duration = Duration::from_secs(10);

    #[test]
    fn a_viewer_is_busy_if_it_reads_enough_for_all_waiting_bodies() {
        let uptake = Arc::new(Uptake::default());
        let waiting = [uptake.wait(), uptake.wait()];
        uptake.take(clock::bytes_in(STALL));
        assert!(!uptake.is_busy(0, STALL));
        uptake.take(clock::bytes_in(STALL));
        assert!(uptake.is_busy(0, STALL) && !uptake.is_busy(1, STALL));
        drop(waiting);
    }
}
