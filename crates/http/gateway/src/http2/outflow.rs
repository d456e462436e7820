//! The output of one HTTP/2 connection: how much the streams may pass to h2 before the kernel has it.
//!
//! What is below the scheduler can neither be overtaken nor be held back by a purge. So the streams
//! pass one *batch* at a time, and the kernel keeps about as much unsent. A batch is one TLS record
//! on a slow link, and grows while the socket takes it at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use model::limits::streams::OUTFLOW_BYTES_MAX;

use crate::http2::header_blocks::QueuedHeads;
use crate::scheduler::Scheduler;
use crate::uptake::Uptake;

pub(crate) const BATCH_BYTES_MIN: u64 = 16 * 1024;
/// About how long the link should need for a batch.
const BATCH_TIME: Duration = Duration::from_millis(8);
/// Quick batches in a row after which their size doubles. The first ones only fill buffers.
const QUICK_BATCHES: u32 = 4;

/// Shared by the connection and its streams, which run in one task.
pub(crate) struct Outflow {
    /// Bytes that are left of the batch. Frame headers are not counted.
    room: AtomicU64,
    pub(crate) heads: QueuedHeads,
    pub(crate) scheduler: Arc<Scheduler>,
    /// What the viewer reads.
    pub(crate) uptake: Arc<Uptake>,
}

/// The size of a connection's batches.
#[derive(Clone, Copy)]
pub(crate) struct BatchSize {
    pub(crate) bytes: u64,
    quick: u32,
}

impl Default for Outflow {
    fn default() -> Outflow {
        Outflow {
            room: BATCH_BYTES_MIN.into(),
            heads: QueuedHeads::default(),
            scheduler: Arc::default(),
            uptake: Arc::default(),
        }
    }
}

impl Outflow {
    /// Bytes that a stream may pass to h2. A small body is not split.
    pub(crate) fn room(&self) -> usize {
        match self.room.load(Relaxed) {
            0 => 0,
            bytes => bytes.max(BATCH_BYTES_MIN) as usize,
        }
    }

    /// Records that a stream passed `bytes` to h2.
    pub(crate) fn hand_over(&self, bytes: u64) {
        self.room.store(self.room.load(Relaxed).saturating_sub(bytes), Relaxed);
    }

    /// Begins the next batch, since the kernel has the last one.
    pub(crate) fn begin_batch(&self, size: BatchSize) {
        let was_full = self.room() == 0;
        self.room.store(size.bytes, Relaxed);
        if was_full {
            self.scheduler.wake_first();
        }
    }
}

impl BatchSize {
    pub(crate) const FIRST: BatchSize = BatchSize { bytes: BATCH_BYTES_MIN, quick: 0 };

    /// The size after a full batch for which the socket was `blocked` so long.
    pub(crate) fn after(self, blocked: Duration) -> BatchSize {
        let bytes = if blocked > BATCH_TIME * 2 {
            ((self.bytes as f64 * BATCH_TIME.div_duration_f64(blocked)) as u64).next_power_of_two()
        } else if blocked > BATCH_TIME / 2 {
            self.bytes
        } else if self.quick + 1 < QUICK_BATCHES {
            return BatchSize { quick: self.quick + 1, ..self };
        } else {
            self.bytes * 2
        };
        BatchSize { bytes: bytes.clamp(BATCH_BYTES_MIN, OUTFLOW_BYTES_MAX), quick: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_follows_the_speed_of_the_link() {
        let mut size = BatchSize::FIRST;
        for (mbits, batches, kib) in [(10, 50, 16), (50, 50, 32), (1_000, 12, 128), (2, 1, 16)] {
            for _ in 0..batches {
                size = size.after(Duration::from_micros(size.bytes * 8 / mbits));
            }
            assert_eq!(size.bytes, kib * 1024, "{mbits} Mbit/s");
        }
    }
}
