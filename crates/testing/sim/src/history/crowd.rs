//! The requests that are in progress at the origin.

use std::time::Duration;

/// The requests in progress at an origin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Crowd {
    now: usize,
    /// The most at once, and when.
    pub(crate) most: (usize, Duration),
}

impl Crowd {
    /// Counts one more.
    pub(crate) fn enter(&mut self, at: Duration) {
        self.now += 1;
        if self.now > self.most.0 {
            self.most = (self.now, at);
        }
    }

    /// Counts one less.
    pub(crate) fn leave(&mut self) {
        self.now -= 1;
    }
}
