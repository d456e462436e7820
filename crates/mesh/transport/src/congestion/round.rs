//! Measures a connection once per round trip: delivery rate, RTT and loss.
//!
//! A round ends when a packet is acknowledged that was sent after the round began. So the packets
//! that one round acknowledges are those that the round before it sent.

use std::time::{Duration, Instant};

/// Fewer bytes overload no path: their acknowledgement is late for another reason.
const OVERLOAD_BYTES_MIN: u64 = 128 * 1024;

/// What one round measured.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// Bytes acknowledged per second.
    pub(super) rate: f64,
    /// The RTT of the first packet that the round sent.
    pub(super) rtt: Duration,
    /// The share of bytes that were lost, 0 to 1.
    pub(super) loss: f64,
    /// Whether the window or the path set the rate. If not, the sender had little to send.
    pub(super) is_limited: bool,
    /// Whether over a third was lost. Then `rate` is about all that the path can carry.
    pub(super) is_flooded: bool,
}

/// The current round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) began: Instant,
    pub(super) acked_bytes: u64,
    pub(super) lost_bytes: u64,
    /// Further lost bytes, for which the window was already cut.
    pub(super) answered_bytes: u64,
    /// Whether more was lost than random loss explains, in this round and in the one before.
    pub(super) is_lossy: bool,
    pub(super) follows_loss: bool,
    /// The window when the packets that are now acknowledged began to leave.
    pub(super) sent_window: u64,
    /// The window at the beginning of this round.
    window: u64,
}

impl Round {
    pub(super) fn new(now: Instant, window: u64) -> Round {
        Round {
            began: now,
            acked_bytes: 0,
            lost_bytes: 0,
            answered_bytes: 0,
            is_lossy: false,
            follows_loss: false,
            sent_window: window,
            window,
        }
    }

    /// The sample of this round, if the acknowledgement of a packet that left at `sent` ends it.
    /// An RTT above `queue_rtt` shows a queue.
    pub(super) fn sample(
        &self,
        now: Instant,
        sent: Instant,
        queue_rtt: Duration,
    ) -> Option<Sample> {
        let elapsed = now.saturating_duration_since(self.began);
        if sent < self.began || elapsed.is_zero() {
            return None;
        }
        let (rtt, bytes) =
            (now.saturating_duration_since(sent), self.acked_bytes + self.lost_bytes);
        // A window from better times is never filled, and still overloads the path.
        let is_flooded = bytes + self.answered_bytes >= OVERLOAD_BYTES_MIN
            && (self.lost_bytes + self.answered_bytes) * 2 > self.acked_bytes;
        let is_queued = bytes >= OVERLOAD_BYTES_MIN && rtt > queue_rtt;
        let is_full = bytes >= self.sent_window / 4 * 3;
        // After a pause, the round lasts much longer than its RTT.
        let is_limited = (is_full || is_queued) && elapsed < rtt * 2;
        Some(Sample {
            rate: self.acked_bytes as f64 / elapsed.as_secs_f64(),
            rtt,
            loss: self.lost_bytes as f64 / bytes.max(1) as f64,
            is_limited,
            is_flooded,
        })
    }

    /// Begins the next round, which sends with `window`.
    pub(super) fn restart(&mut self, now: Instant, window: u64) {
        *self = Round {
            sent_window: self.window,
            follows_loss: self.is_lossy,
            ..Round::new(now, window)
        };
    }
}
