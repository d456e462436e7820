//! The receive window of an HTTP/2 connection: small at first, and large while a large upload is
//! being read.
//!
//! The window applies to all streams of a connection, and data sent into it stays in memory until
//! it is read. So streams that nobody reads must not get the large window that an upload over a
//! long distance needs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use http_core::h2_body::{Bodies, SMALL_FRAME_BYTES};
use model::limits::UNREAD_BODY_BYTES_MAX;
use model::limits::streams::{VIEWER_UPLOAD_WINDOW, VIEWER_WINDOW};
use model::transit::Reservation;

/// Small frames after which nothing more is read until they are joined.
const SMALL_FRAMES_MAX: u32 = 512;
/// What h2 may hold of small frames: those, and the many more of the read that has passed the limit.
pub(crate) const FRAME_BUDGET_BYTES: usize = 16 * SMALL_FRAMES_MAX as usize * SMALL_FRAME_BYTES;

/// The uploads on one connection.
#[derive(Default)]
pub(crate) struct Intake {
    large_ones_read: AtomicU32,
    pub(crate) bodies: Bodies,
    /// The small DATA frames since those of the bodies were last joined.
    small_frames: AtomicU32,
}

impl Intake {
    /// The receive window of each stream, in bytes.
    pub(crate) fn window(&self) -> u32 {
        if self.large_ones_read.load(Relaxed) == 0 { VIEWER_WINDOW } else { VIEWER_UPLOAD_WINDOW }
    }

    pub(crate) fn note_small_frames(&self, count: u32) {
        self.small_frames.store(self.small_frames.load(Relaxed) + count, Relaxed);
    }

    /// Whether frames must be joined before more are read.
    pub(crate) fn must_join(&self) -> bool {
        self.small_frames.load(Relaxed) >= SMALL_FRAMES_MAX
    }

    pub(crate) fn join_frames(&self) {
        self.bodies.join_frames();
        self.small_frames.store(0, Relaxed);
    }

    /// Registers the reader of a body.
    pub(crate) fn begin(self: &Arc<Self>) -> Reading {
        Reading { intake: Arc::clone(self), bytes: 0, window: Reservation::for_window() }
    }
}

/// A body that is being read, until this value is dropped.
pub(crate) struct Reading {
    intake: Arc<Intake>,
    bytes: u64,
    /// Empty until it is large, and the budget has its window.
    window: Reservation,
}

impl Reading {
    /// Records that `bytes` more were read.
    pub(crate) fn note(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        let is_due = self.bytes > UNREAD_BODY_BYTES_MAX / 2 && !self.is_large();
        if is_due && self.window.resize(VIEWER_UPLOAD_WINDOW as usize) {
            self.intake.large_ones_read.fetch_add(1, Relaxed);
        }
    }

    fn is_large(&self) -> bool {
        self.window.bytes() > 0
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        if self.is_large() {
            self.intake.large_ones_read.fetch_sub(1, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_is_wide_while_a_large_body_is_read() {
        let intake = Arc::new(Intake::default());
        let (mut small, mut large) = (intake.begin(), intake.begin());
        small.note(9);
        large.note(9);
        assert_eq!(intake.window(), VIEWER_WINDOW);
        large.note(40_000);
        large.note(40_000);
        drop(small);
        assert_eq!(intake.window(), VIEWER_UPLOAD_WINDOW);
        drop(large);
        assert_eq!(intake.window(), VIEWER_WINDOW);
    }
}
