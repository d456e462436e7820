//! What a connection knows about its path: bandwidth, RTT without a queue, and random loss.

use std::time::{Duration, Instant};

use super::round::Sample;

/// The bandwidth is the highest delivery rate of so many rounds, which includes one probe.
const RATE_ROUNDS: usize = 10;
/// How long the minimum RTT is valid unless a sample confirms it.
const MIN_RTT_LIFETIME: Duration = Duration::from_secs(5);
/// More loss than this is always congestion.
const RANDOM_LOSS_MAX: f64 = 0.08;
/// Loss beyond the random loss that counts as congestion.
const CONGESTION_LOSS: f64 = 0.01;
/// Below this RTT, rates vary too much to show that a path is full. A queue does.
const SHORT_RTT: Duration = Duration::from_millis(5);

/// The estimates for one direction of a path.
#[derive(Clone, Debug)]
pub(super) struct Path {
    /// Delivery rates in bytes per second, the newest first.
    rates: [f64; RATE_ROUNDS],
    pub(super) min_rtt: Duration,
    min_rtt_confirmed: Instant,
    /// The minimum of all time. `min_rtt` is above it while other flows keep a queue.
    lowest_rtt: Duration,
    random_loss: f64,
}

impl Path {
    pub(super) fn new(now: Instant) -> Path {
        let rates = [0.0; RATE_ROUNDS];
        let (min_rtt, lowest_rtt) = (Duration::MAX, Duration::MAX);
        Path { rates, min_rtt, min_rtt_confirmed: now, lowest_rtt, random_loss: 0.0 }
    }

    /// Bytes per second.
    pub(super) fn bandwidth(&self) -> f64 {
        self.rates.into_iter().fold(0.0, f64::max)
    }

    /// A sender that had little to send can only raise the estimate.
    pub(super) fn add_rate(&mut self, sample: &Sample) {
        if sample.is_limited || sample.rate > self.bandwidth() {
            self.rates.rotate_right(1);
            self.rates[0] = sample.rate;
        }
    }

    pub(super) fn set_bandwidth(&mut self, bytes_per_second: f64) {
        self.rates = [0.0; RATE_ROUNDS];
        self.rates[0] = bytes_per_second;
    }

    /// A new minimum is confirmed: flows that see it together later probe together. So is one that
    /// is near the lowest RTT, unless the buffer `overflows` and every sample may have a queue.
    pub(super) fn add_rtt(&mut self, now: Instant, rtt: Duration, overflows: bool) {
        self.lowest_rtt = self.lowest_rtt.min(rtt);
        let is_lowest = rtt <= self.lowest_rtt + self.lowest_rtt / 12 + Duration::from_millis(1);
        if rtt < self.min_rtt || (is_lowest && !overflows) {
            self.min_rtt = self.min_rtt.min(rtt);
            self.min_rtt_confirmed = now;
        }
    }

    pub(super) fn is_min_rtt_expired(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.min_rtt_confirmed) > MIN_RTT_LIFETIME
    }

    /// Replaces the minimum by an RTT that was measured without a queue of our own.
    pub(super) fn set_min_rtt(&mut self, now: Instant, rtt: Duration) {
        (self.min_rtt, self.min_rtt_confirmed) = (rtt, now);
    }

    /// Loss counts as random only if the path was not full: the sender `has_headroom`, or less
    /// than the bandwidth arrived. Call before [`Path::add_rate`].
    pub(super) fn add_loss(&mut self, sample: &Sample, has_headroom: bool) {
        let is_below_bandwidth = has_headroom || sample.rate < self.bandwidth() * 0.97;
        let has_queue = self.min_rtt < SHORT_RTT && sample.rtt > self.min_rtt * 3 / 2;
        if (is_below_bandwidth && !has_queue) || sample.loss < self.random_loss {
            let loss = sample.loss.min(RANDOM_LOSS_MAX * 2.0);
            self.random_loss += (loss - self.random_loss) / 4.0;
            self.random_loss = self.random_loss.min(RANDOM_LOSS_MAX);
        }
    }

    /// How many of `packets` may be lost without congestion: three standard deviations above the
    /// random loss, and a margin.
    pub(super) fn tolerated_loss(&self, packets: f64) -> f64 {
        let expected = packets * self.random_loss;
        expected + 3.0 * expected.sqrt() + (packets * CONGESTION_LOSS).max(2.0)
    }
}
