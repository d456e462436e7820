//! Measures the delays that are a peer's own: neither its distance, nor an origin or a viewer.

use std::mem;
use std::time::Duration;

use model::limits::{ADMISSION_DELAY, CHUNK_BYTES_MAX};
use parking_lot::Mutex;
use wire::gossip::Slowness;

/// What an admission may take with one lost packet, and a frame in slow start.
const ADMISSION_RTTS: u32 = 3;
const FRAME_RTTS: u32 = 4;
const BUSY_BYTES: usize = 2 << 20;

/// What is measured.
#[derive(Clone, Copy)]
pub(super) enum Signal {
    /// The time in which [`CHUNK_BYTES_MAX`] arrive.
    Throughput,
    /// The time until the peer admits a request, which it does without waiting for the origin.
    Latency,
}

/// What was measured in one interval.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Interval {
    /// The mean of each [`Signal`].
    pub(super) delays: [Option<Duration>; 2],
    /// Whether the peer has sent so much that its bodies only wait for each other.
    pub(super) is_busy: bool,
}

impl Signal {
    pub(super) const ALL: [Signal; 2] = [Signal::Throughput, Signal::Latency];

    /// A shorter delay is not worth the copies that an ejection costs.
    pub(super) fn floor(self) -> Duration {
        Duration::from_millis(match self {
            Signal::Throughput => 50,
            Signal::Latency => 20,
        })
    }

    pub(super) fn slowness(self, delay: Duration) -> Slowness {
        let ms = delay.as_millis() as u32;
        match self {
            Signal::Throughput => Slowness::Throughput(8 * CHUNK_BYTES_MAX as u32 / ms.max(1)),
            Signal::Latency => Slowness::Latency(ms),
        }
    }
}

/// The exchanges with one peer in the present interval.
#[derive(Default)]
pub struct PeerMeter(Mutex<Sums>);

#[derive(Default)]
struct Sums {
    /// The lowest that was seen. Nothing counts before it is known.
    rtt: Option<Duration>,
    admissions: u32,
    admission_delay: Duration,
    bytes: usize,
    frame_delay: Duration,
}

impl PeerMeter {
    /// Notes that the peer has admitted a request after `time`, or has not within it.
    pub fn note_admission(&self, time: Duration) {
        let mut sums = self.0.lock();
        let Some(rtt) = sums.rtt else { return };
        sums.admissions += 1;
        sums.admission_delay += time.saturating_sub(ADMISSION_DELAY + rtt * ADMISSION_RTTS);
    }

    /// Notes the `time` between the first and the last of `bytes` that the peer has sent at once.
    pub fn note_frame(&self, bytes: usize, time: Duration) {
        let mut sums = self.0.lock();
        let Some(rtt) = sums.rtt else { return };
        sums.bytes += bytes;
        sums.frame_delay += time.saturating_sub(rtt * FRAME_RTTS);
    }

    pub(super) fn set_rtt(&self, rtt: Duration) {
        self.0.lock().rtt = Some(rtt);
    }

    /// The time for a request and one frame, of which `delay` is the peer's own.
    pub(super) fn probe_timeout(&self, delay: Duration) -> Duration {
        delay + self.0.lock().rtt.unwrap_or_default() * (ADMISSION_RTTS + FRAME_RTTS)
    }

    /// Ends the interval.
    pub(super) fn take(&self) -> Interval {
        let mut sums = self.0.lock();
        let Sums { rtt, admissions, admission_delay, bytes, frame_delay } = mem::take(&mut *sums);
        sums.rtt = rtt;
        let chunks = (bytes as f64 / CHUNK_BYTES_MAX as f64).max(1.0);
        let per_chunk = (bytes > 0).then(|| frame_delay.div_f64(chunks));
        Interval {
            delays: [per_chunk, admission_delay.checked_div(admissions)],
            is_busy: bytes >= BUSY_BYTES,
        }
    }
}
