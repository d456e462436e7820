//! The process's budget for bytes in transit: those between a source and a slower receiver.
//!
//! Every stage of a transfer may hold [`SMALL_BYTES`]. It reserves what it holds beyond that, and stays
//! small if the budget is used up. Half of the budget is for buffers, which only save CPU time. The
//! other half is for windows, which a fast viewer needs over a long distance: paused viewers fill the
//! buffers, and so cannot slow down others.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

/// What a stage may hold without a reservation.
pub const SMALL_BYTES: usize = 16 * 1024;

static BUFFERS: Budget = Budget::of(usize::MAX);
static WINDOWS: Budget = Budget::of(usize::MAX);
/// Zero unless memory is short.
static PAUSE_MS_MAX: AtomicU64 = AtomicU64::new(0);

/// Sets the size of the budget, which has no limit before.
pub fn set_budget(bytes: usize) {
    [&BUFFERS, &WINDOWS].iter().for_each(|half| half.bytes.store(bytes / 2, Relaxed));
}

/// Whether hardly any buffer is left.
pub fn is_used_up() -> bool {
    BUFFERS.used.load(Relaxed) > BUFFERS.bytes.load(Relaxed) / 4 * 3
}

/// Sets [`pause_max`].
pub fn set_pause_max(pause: Option<Duration>) {
    PAUSE_MS_MAX.store(pause.map_or(0, |it| it.as_millis() as u64), Relaxed);
}

/// The pause after which a viewer is disconnected, while even small buffers are too much for the memory.
pub fn pause_max() -> Option<Duration> {
    Some(Duration::from_millis(PAUSE_MS_MAX.load(Relaxed))).filter(|it| !it.is_zero())
}

#[derive(Debug)]
struct Budget {
    bytes: AtomicUsize,
    used: AtomicUsize,
}

impl Budget {
    const fn of(bytes: usize) -> Budget {
        Budget { bytes: AtomicUsize::new(bytes), used: AtomicUsize::new(0) }
    }
}

/// A part of the budget, until it is dropped. The default is an empty one for a buffer.
#[derive(Debug)]
pub struct Reservation {
    budget: &'static Budget,
    bytes: usize,
}

impl Default for Reservation {
    #[inline]
    fn default() -> Reservation {
        Reservation { budget: &BUFFERS, bytes: 0 }
    }
}

impl Reservation {
    /// An empty one for a window.
    pub fn for_window() -> Reservation {
        Reservation { budget: &WINDOWS, bytes: 0 }
    }

    /// One for `bytes` that are held whether the budget has them or not.
    pub fn forced(bytes: usize) -> Reservation {
        BUFFERS.used.fetch_add(bytes, Relaxed);
        Reservation { budget: &BUFFERS, bytes }
    }

    /// Its size.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes its size to `bytes`, unless the budget lacks them. Returns whether it has that size.
    pub fn resize(&mut self, bytes: usize) -> bool {
        let Budget { bytes: all, used } = self.budget;
        let next = |used: usize| {
            Some(used - self.bytes + bytes)
                .filter(|it| bytes < self.bytes || *it <= all.load(Relaxed))
        };
        if bytes != self.bytes && used.try_update(Relaxed, Relaxed, next).is_ok() {
            self.bytes = bytes;
        }
        self.bytes == bytes
    }
}

impl Drop for Reservation {
    #[inline]
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.budget.used.fetch_sub(self.bytes, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservations_never_exceed_the_budget_and_return_to_it() {
        static BUDGET: Budget = Budget::of(100);
        let [mut one, mut other] = [(); 2].map(|()| Reservation { budget: &BUDGET, bytes: 0 });
        assert!(one.resize(70) && !other.resize(31) && other.resize(30));
        assert!(!one.resize(71) && one.bytes() == 70);
        assert!(one.resize(10) && other.resize(90));
        drop((one, other));
        assert_eq!(BUDGET.used.load(Relaxed), 0);
    }

    #[test]
    fn a_reservation_shrinks_while_the_budget_is_overdrawn() {
        static BUDGET: Budget = Budget::of(100);
        let mut one = Reservation { budget: &BUDGET, bytes: 0 };
        assert!(one.resize(50));
        BUDGET.used.fetch_add(500, Relaxed);
        assert!(one.resize(50) && one.resize(20) && !one.resize(21));
    }
}
