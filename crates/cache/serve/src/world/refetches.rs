//! Estimates how much less a larger cache would fetch from origins.
//!
//! It remembers the last fetch of a sample of keys. If one is fetched again although that copy would
//! still be good, the cache was too small. What was fetched in between says by how much.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use model::{CacheKey, LogPosition, Moment};
use parking_lot::Mutex;
use wire::caches::Refetched;

/// Keys in the sample.
const KEYS_MAX: usize = 1024;
/// At so many fetches, the earlier ones begin to count half.
const SAMPLES_MAX: u64 = 1024;

/// The fetches of one node.
#[derive(Default)]
pub struct Refetches {
    /// One key in two to the power of this is in the sample.
    sampling_bits: AtomicU32,
    sample: Mutex<Sample>,
}

/// A copy that has come from the origin.
#[derive(Clone, Copy)]
pub(crate) struct Fetched {
    pub(crate) bytes: u64,
    pub(crate) as_of: LogPosition,
    pub(crate) fresh_until: Moment,
}

#[derive(Default)]
struct Sample {
    /// The last fetch of each key, with its serial number.
    last: BTreeMap<u64, (u64, Fetched)>,
    serial: u64,
    totals: Refetched,
}

impl Refetches {
    /// The estimate for recent fetches.
    pub fn totals(&self) -> Refetched {
        self.sample.lock().totals
    }

    pub(crate) fn watches(&self, key: &CacheKey) -> bool {
        key.ring_point().trailing_zeros() >= self.sampling_bits.load(Relaxed)
    }

    /// Notes the fetch of a key that it watches, into a cache of `capacity` bytes.
    pub(crate) fn note(
        &self,
        key: &CacheKey,
        fetched: Fetched,
        capacity: u64,
        is_good: impl FnOnce(&Fetched) -> bool,
    ) {
        let sample = &mut *self.sample.lock();
        let bits = self.sampling_bits.load(Relaxed);
        // About half of what was fetched in between has stayed in today's cache too.
        let reaches = Refetched::FACTORS
            .map(|factor| ((capacity >> bits) / 2).saturating_mul(2 * u64::from(factor) - 1));
        sample.serial += 1;
        let earlier = sample.last.insert(key.ring_point(), (sample.serial, fetched));
        let distance = earlier.filter(|(_, it)| is_good(it)).map(|(it, _)| sample.bytes_after(it));
        sample.count(
            fetched.bytes << bits,
            reaches.map(|reach| distance.is_some_and(|it| it <= reach)),
        );
        if sample.last.len() > KEYS_MAX {
            let mut serials: Vec<u64> = sample.last.values().map(|(serial, _)| *serial).collect();
            let oldest = *serials.select_nth_unstable(KEYS_MAX / 4).1;
            if sample.bytes_after(oldest) > reaches[1] {
                sample.last.retain(|_, (serial, _)| *serial > oldest);
            } else {
                self.sampling_bits.store(bits + 1, Relaxed);
                sample.last.retain(|print, _| print.trailing_zeros() > bits);
            }
        }
    }
}

impl Sample {
    fn bytes_after(&self, serial: u64) -> u64 {
        self.last.values().filter(|(other, _)| *other > serial).map(|(_, it)| it.bytes).sum()
    }

    fn count(&mut self, bytes: u64, is_avoidable: [bool; 2]) {
        let totals = &mut self.totals;
        let divisor = if totals.samples < SAMPLES_MAX { 1 } else { 2 };
        totals.samples = totals.samples / divisor + 1;
        totals.bytes = totals.bytes / divisor + bytes;
        for (total, is_avoidable) in totals.avoidable_bytes.iter_mut().zip(is_avoidable) {
            *total = *total / divisor + bytes * u64::from(is_avoidable);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loop_is_avoidable_with_a_cache_that_holds_it_unless_its_copies_expire() {
        for (objects, is_good, expected) in [
            (12_000_u32, true, [true, true]),
            (30_000, true, [false, true]),
            (50_000, true, [false, false]),
            (12_000, false, [false, false]),
        ] {
            let refetches = Refetches::default();
            let keys = Vec::from_iter((0..objects).map(|it| CacheKey::of(&[&it.to_le_bytes()])));
            for key in keys.repeat(5).iter().filter(|key| refetches.watches(key)) {
                let fetched =
                    Fetched { bytes: 100, as_of: LogPosition::ZERO, fresh_until: Moment::START };
                refetches.note(key, fetched, 1_000_000, |_| is_good);
            }
            let Refetched { bytes, avoidable_bytes, .. } = refetches.totals();
            assert_eq!(avoidable_bytes.map(|it| it > bytes / 2), expected, "{objects}");
            assert!(refetches.sample.lock().last.len() <= KEYS_MAX);
        }
    }
}
