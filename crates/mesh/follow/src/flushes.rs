//! Counts the flushes that this node applies, and keeps them until they are logged.

use std::collections::VecDeque;

use control::{Flush, FlushReason};
use model::limits::DISTRIBUTIONS_MAX;
use parking_lot::Mutex;

/// Flushes that wait to be logged: one of every distribution. Further ones are only counted.
const UNLOGGED_MAX: usize = DISTRIBUTIONS_MAX;

/// The flushes that one replica has applied.
#[derive(Default)]
pub struct Flushes(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    counts: [u64; 3],
    unlogged: VecDeque<Flush>,
}

impl Flushes {
    /// How many there were for a distribution's own limit, for the quota, and for the mesh's limit.
    pub fn counts(&self) -> [u64; 3] {
        self.0.lock().counts
    }

    /// Takes the oldest one that was not logged yet.
    pub fn take(&self) -> Option<Flush> {
        self.0.lock().unlogged.pop_front()
    }

    pub(crate) fn note(&self, flush: Flush) {
        let mut noted = self.0.lock();
        let [distribution_limit, quota, mesh_limit] = &mut noted.counts;
        *match flush.reason {
            FlushReason::DistributionLimit => distribution_limit,
            FlushReason::Quota => quota,
            FlushReason::MeshLimit => mesh_limit,
        } += 1;
        if noted.unlogged.len() < UNLOGGED_MAX {
            noted.unlogged.push_back(flush);
        }
    }

    /// Forgets all of them.
    pub(crate) fn clear(&self) {
        *self.0.lock() = Noted::default();
    }
}

#[cfg(test)]
mod tests {
    use model::LogPosition;

    use super::*;

    #[test]
    fn flushes_beyond_the_queue_are_still_counted() {
        let flushes = Flushes::default();
        let (distribution, position) = ("shop".parse().unwrap(), LogPosition::ZERO);
        let flush = Flush { distribution, position, reason: FlushReason::Quota };
        (0..=UNLOGGED_MAX).for_each(|_| flushes.note(flush.clone()));
        assert_eq!(flushes.counts(), [0, UNLOGGED_MAX as u64 + 1, 0]);
        assert_eq!(std::iter::from_fn(|| flushes.take()).count(), UNLOGGED_MAX);
    }
}
