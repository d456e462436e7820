//! Lingering: values that were evicted, or never stored, while they are still being read.
//!
//! Readers of a large value do not own it, so it is held for them here. When the memory limit is
//! reached, values without readers are dropped first, then those whose readers have taken nothing
//! for the longest time. So viewers who stop reading cannot hold more memory than this limit, and
//! active readers are affected last.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::Weigh;

/// Values that are not in the store, but still held for their readers.
pub(crate) struct Lingering<V> {
    held: Mutex<Held<V>>,
    bytes_max: u64,
}

struct Held<V> {
    values: Vec<(Arc<V>, u64)>,
    bytes: u64,
}

/// Whether anybody except the caller holds `value`.
pub(crate) fn is_read<V>(value: &Arc<V>) -> bool {
    Arc::strong_count(value) > 1 || Arc::weak_count(value) > 0
}

impl<V: Weigh> Lingering<V> {
    /// Holds up to `bytes_max` bytes.
    pub(crate) fn new(bytes_max: u64) -> Lingering<V> {
        Lingering { held: Mutex::new(Held { values: Vec::new(), bytes: 0 }), bytes_max }
    }

    /// Holds `value` for its readers, unless they own it themselves.
    pub(crate) fn hold(&self, value: Arc<V>) {
        if !value.is_lent() {
            return;
        }
        let bytes = value.weight();
        let mut held = self.held.lock();
        held.values.push((value, bytes));
        held.bytes += bytes;
        let gone =
            if held.bytes > self.bytes_max { held.make_room(self.bytes_max) } else { vec![] };
        drop(held);
        // Freed after the lock is released, since that takes time for large values.
        drop(gone);
    }
}

impl<V: Weigh> Held<V> {
    fn make_room(&mut self, bytes_max: u64) -> Vec<(Arc<V>, u64)> {
        let mut gone: Vec<_> = self.values.extract_if(.., |(value, _)| !is_read(value)).collect();
        self.bytes -= gone.iter().map(|(_, bytes)| bytes).sum::<u64>();
        while self.bytes > bytes_max {
            let ages = self.values.iter().enumerate();
            let idlest = ages.min_by_key(|(_, (value, _))| value.read_at()).map(|(at, _)| at);
            let Some(idlest) = idlest else { break };
            let (value, bytes) = self.values.remove(idlest);
            self.bytes -= bytes;
            gone.push((value, bytes));
        }
        gone
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Film {
        read_at: u32,
    }

    impl Weigh for Film {
        fn weight(&self) -> u64 {
            10
        }

        fn is_lent(&self) -> bool {
            true
        }

        fn read_at(&self) -> u32 {
            self.read_at
        }
    }

    #[test]
    fn the_value_of_an_active_reader_outlives_that_of_a_stalled_one() {
        let lingering = Lingering::new(30);
        let readers: Vec<_> = [7, 1, 9, 2, 8, 3]
            .into_iter()
            .map(|read_at| {
                let film = Arc::new(Film { read_at });
                let reader = Arc::downgrade(&film);
                lingering.hold(film);
                reader
            })
            .collect();
        let left: Vec<u32> =
            readers.iter().filter_map(|reader| Some(reader.upgrade()?.read_at)).collect();
        assert_eq!((left, lingering.held.lock().bytes), (vec![7, 9, 8], 30));
    }

    #[test]
    fn values_without_readers_are_dropped_first() {
        let lingering = Lingering::new(20);
        let [film, other] = [1, 2].map(|read_at| Arc::new(Film { read_at }));
        let reader = Arc::downgrade(&film);
        lingering.hold(film);
        lingering.hold(other);
        let third = Arc::new(Film { read_at: 3 });
        let last = Arc::downgrade(&third);
        lingering.hold(third);
        assert!(reader.upgrade().is_some() && last.upgrade().is_some());
        assert_eq!(lingering.held.lock().bytes, 20);
    }
}
