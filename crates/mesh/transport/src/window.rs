//! Memory for the windows of large bodies: one budget for all streams of a node in one direction.
//!
//! Every stream has [`BASE_BYTES`]. A long link needs more, and takes it from the budget: at most
//! an equal share, and at most half of what is free, so that something is left for the next stream.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

/// The window of a stream that gets nothing from the budget: 3 MB/s at 160 ms.
pub(crate) const BASE_BYTES: u64 = 512 * 1024;

/// What all windows together may have beyond [`BASE_BYTES`] each.
#[derive(Debug)]
pub(crate) struct Budget {
    bytes: u64,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    bytes: u64,
    windows: u64,
}

impl Budget {
    pub(crate) fn new(bytes: u64) -> Arc<Budget> {
        Arc::new(Budget { bytes, usage: Mutex::default() })
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock()
    }
}

/// The window of one stream. Its memory returns to the budget when it is dropped.
#[derive(Debug)]
pub(crate) struct Window {
    budget: Arc<Budget>,
    reserved: u64,
    /// The offset up to which the body may be sent. It never decreases.
    limit: u64,
}

impl Window {
    pub(crate) fn new(budget: &Arc<Budget>) -> Window {
        budget.usage().windows += 1;
        Window { budget: Arc::clone(budget), reserved: 0, limit: BASE_BYTES }
    }

    /// Moves the window to the `consumed` offset, with `wanted` bytes if the budget has them.
    /// Returns the new limit.
    pub(crate) fn advance(&mut self, consumed: u64, wanted: u64) -> u64 {
        let mut usage = self.budget.usage();
        let free = self.budget.bytes - usage.bytes;
        let extra = wanted
            .saturating_sub(BASE_BYTES)
            .min(self.budget.bytes / usage.windows)
            .min(self.reserved + free / 2);
        let base = consumed.saturating_add(BASE_BYTES);
        self.limit = self.limit.max(base.saturating_add(extra));
        // The second bound holds even if a peer reports a lower offset than before.
        let reserved = (self.limit - base).min(self.reserved + free);
        usage.bytes = usage.bytes - self.reserved + reserved;
        self.reserved = reserved;
        self.limit
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        let mut usage = self.budget.usage();
        usage.bytes -= self.reserved;
        usage.windows -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn lone_stream_gets_what_it_wants() {
        let mut window = Window::new(&Budget::new(16 * MIB));
        assert_eq!(window.advance(MIB, 8 * MIB), 9 * MIB);
    }

    #[test]
    fn stalled_streams_stay_within_the_budget() {
        let budget = Budget::new(16 * MIB);
        let mut windows = Vec::new();
        let mut beyond_base = 0;
        for _ in 0..300 {
            let mut window = Window::new(&budget);
            beyond_base += window.advance(0, 8 * MIB) - BASE_BYTES;
            windows.push(window);
        }
        assert!(beyond_base <= 16 * MIB, "{beyond_base}");
        drop(windows);
        assert_eq!(budget.usage().bytes, 0);
    }

    #[test]
    fn windows_become_equal_as_streams_are_read() {
        let budget = Budget::new(8 * MIB);
        let mut windows = vec![Window::new(&budget)];
        windows[0].advance(0, 8 * MIB);
        windows.extend((0..3).map(|_| Window::new(&budget)));
        for consumed in (1..20).map(|step| step * MIB) {
            for window in &mut windows {
                window.advance(consumed, 8 * MIB);
            }
        }
        let shares: Vec<u64> = windows.iter().map(|window| window.reserved).collect();
        assert!(shares.iter().all(|share| (MIB * 19 / 10..=2 * MIB).contains(share)), "{shares:?}");
    }
}
