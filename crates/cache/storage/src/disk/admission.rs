//! Admission: whether a full disk evicts something for a new object.
//!
//! That pays if the new object is likelier to be requested again than the evicted one. For today's
//! news it pays at the first request, for a large archive only at the third, and for a crawl never.
//! So the disk watches three groups of keys: those that were requested once, twice, and those that
//! it has evicted. A group is admitted while its keys return more often than the evicted ones.
//! A repeat right after the first request is no return: memory serves it, and it says nothing of later ones.
//!
//! The slices of a file come and return together, so a group of them has only a few files, and its
//! rate is uncertain. While most misses are slices, a group may cover the whole disk and the credit
//! half of it, a first request needs a wider margin, and a second one is always admitted.

use std::collections::{HashSet, VecDeque};

use model::limits::SLICE_BYTES;

use crate::disk::history::History;

/// How much more often than evicted keys a group must return, since writing has its cost too.
const MARGIN: f32 = 2.0;
const SLICES_MARGIN: f32 = 3.0;
/// A group has the last of its keys: as many as would fill the disk, divided by this.
const GROUP_SHARE: usize = 8;
const GROUP_KEYS_MIN: usize = 128;
/// Of a larger group, only a sample is watched.
const GROUP_KEYS_MAX: usize = 1024;
/// A hit in memory is a repeat while its key is among the newest of a group, divided by this.
const REPEAT_SHARE: usize = 16;
/// Watched keys that may be admitted at their first request, for each one that has returned. So a
/// crawl stops being written soon, even if no viewer asks for what it evicts.
const CREDIT_PER_RETURN: usize = 16;
/// The history has at least this many keys for each object, since most of those are in it too.
const HISTORY_FACTOR: usize = 2;
/// The most objects that a disk is expected to hold before it does; it bounds the history's memory.
const EXPECTED_OBJECTS_MAX: u64 = 2 << 20;

/// What one disk knows of the requests for objects that it does not have.
#[derive(Default)]
pub(super) struct Admission {
    history: History,
    requested_once: Group,
    requested_twice: Group,
    evicted: Group,
    credit: usize,
    credit_max: usize,
    has_mostly_slices: bool,
    /// One key in two to the power of this is watched.
    sampling_bits: u32,
    group_keys: usize,
    /// The watched misses and their bytes. Like returns, they are halved regularly.
    misses: usize,
    missed_bytes: u64,
}

/// The last keys of one kind.
#[derive(Default)]
struct Group {
    order: VecDeque<u64>,
    /// Those that have not returned.
    waiting: HashSet<u64>,
    returns: f32,
}

impl Admission {
    /// Notes `requests` for an object of `bytes` that the disk lacks. Returns whether it is admitted.
    /// A hit in memory must have been noted first.
    pub(super) fn admits(&mut self, print: u64, bytes: u64, requests: usize) -> bool {
        self.note_return(print);
        let count = self.history.update(print, |count| count + requests) + requests;
        let margin = if self.has_mostly_slices { SLICES_MARGIN } else { MARGIN };
        let beats_evicted = |group: &Group| group.rate() >= margin * self.evicted.rate();
        let admits_first = self.credit > 0 && beats_evicted(&self.requested_once);
        let admits_second = self.has_mostly_slices || beats_evicted(&self.requested_twice);
        let is_admitted = admits_first || count > 2 || count == 2 && admits_second;
        if self.is_watched(print) {
            self.misses += 1;
            self.missed_bytes += bytes;
            if count == 1 {
                self.requested_once.add(print, self.group_keys);
                self.credit = self.credit.saturating_sub(1);
            } else if count == 2 {
                self.requested_twice.add(print, self.group_keys);
            }
        }
        is_admitted
    }

    /// Notes a request for a key that may be in a group.
    pub(super) fn note_return(&mut self, print: u64) {
        if self.is_watched(print) {
            if self.requested_once.note_return(print) {
                self.credit = (self.credit + CREDIT_PER_RETURN).min(self.credit_max);
            }
            self.requested_twice.note_return(print);
            self.evicted.note_return(print);
        }
    }

    /// Notes a request that memory has served. Unless it is a repeat, it is a return too: a large memory
    /// holds a whole group, and the disk would otherwise never learn that new keys return.
    pub(super) fn note_memory_hit(&mut self, print: u64) {
        self.requested_once.forget_if_new(print, self.group_keys / REPEAT_SHARE);
        self.note_return(print);
    }

    /// The next request for this key counts as its second.
    pub(super) fn note_eviction(&mut self, print: u64) {
        self.history.update(print, |_| 1);
        if self.is_watched(print) {
            self.evicted.add(print, self.group_keys);
        }
    }

    /// Whenever a group's worth of misses has passed, lets earlier ones count less, and adapts to
    /// the number of objects that a disk of `capacity` bytes holds, or would hold of such misses.
    pub(super) fn age(&mut self, capacity: u64, objects: impl FnOnce() -> usize) {
        // By bytes too, since the misses may be much larger than those that sized the groups.
        if self.misses < self.group_keys && self.missed_bytes << self.sampling_bits < capacity / 2 {
            return;
        }
        let expected = (capacity * self.misses as u64).checked_div(self.missed_bytes).unwrap_or(0);
        let objects = objects().max(expected.min(EXPECTED_OBJECTS_MAX) as usize);
        self.history.resize(HISTORY_FACTOR * objects);
        self.has_mostly_slices = self.missed_bytes > self.misses as u64 * SLICE_BYTES / 2;
        let slices = if self.has_mostly_slices { expected as usize } else { 0 };
        let keys_min = slices.clamp(GROUP_KEYS_MIN, GROUP_KEYS_MAX);
        self.credit_max = (slices / 2).clamp(GROUP_KEYS_MIN, GROUP_KEYS_MAX);
        let keys = (expected as usize / GROUP_SHARE).max(keys_min);
        self.sampling_bits = keys.div_ceil(GROUP_KEYS_MAX).next_power_of_two().ilog2();
        self.group_keys = keys >> self.sampling_bits;
        self.misses /= 2;
        self.missed_bytes /= 2;
        for group in [&mut self.requested_once, &mut self.requested_twice, &mut self.evicted] {
            // Down to nothing, so that a return of long ago decides nothing.
            group.returns = (group.returns / 2.0 - 0.1).max(0.0);
        }
    }

    fn is_watched(&self, print: u64) -> bool {
        print.trailing_zeros() >= self.sampling_bits
    }
}

impl Group {
    fn add(&mut self, print: u64, keys_max: usize) {
        self.waiting.insert(print);
        self.order.push_back(print);
        for oldest in self.order.drain(..self.order.len().saturating_sub(keys_max)) {
            self.waiting.remove(&oldest);
        }
    }

    /// Stops waiting for a key that is among the `newest`.
    fn forget_if_new(&mut self, print: u64, newest: usize) {
        if self.waiting.contains(&print)
            && self.order.iter().rev().take(newest).any(|it| *it == print)
        {
            self.waiting.remove(&print);
        }
    }

    fn note_return(&mut self, print: u64) -> bool {
        let is_member = self.waiting.remove(&print);
        self.returns += f32::from(is_member);
        is_member
    }

    /// Recent returns for each key that could return.
    fn rate(&self) -> f32 {
        self.returns / (self.waiting.len() + 1) as f32
    }
}

#[cfg(test)]
mod tests {
    use model::CacheKey;

    use super::*;

    const OBJECTS: u64 = 4_000;
    const SLICES: u64 = 1_000;

    fn print(number: u64) -> u64 {
        CacheKey::of(&[&number.to_le_bytes()]).ring_point()
    }

    /// How many of these requests are admitted, for objects of which the disk could hold `OBJECTS`.
    fn admitted(admission: &mut Admission, numbers: impl IntoIterator<Item = u64>) -> usize {
        let admits = |number: &u64| {
            admission.age(OBJECTS, || 10);
            admission.admits(print(*number), 1, 1)
        };
        numbers.into_iter().filter(admits).count()
    }

    #[test]
    fn second_request_counts_for_as_long_as_the_disk_keeps_objects() {
        let admission = &mut Admission::default();
        assert!(admitted(admission, 0..OBJECTS / 2) <= 2);
        assert!(admitted(admission, 0..OBJECTS / 2) >= 1_900);
        assert!(admitted(admission, OBJECTS..20 * OBJECTS) <= 200);
        assert!(admitted(admission, 0..OBJECTS / 2) <= 5);
    }

    #[test]
    fn first_request_is_admitted_while_such_keys_return_and_not_during_a_crawl() {
        let admission = &mut Admission::default();
        assert_eq!(admitted(admission, (0..2_000).map(|number| number / 2)), 1_999);
        assert!(admitted(admission, OBJECTS..3 * OBJECTS) <= GROUP_KEYS_MIN + 5);
    }

    #[test]
    fn repeats_in_memory_do_not_get_a_crawl_admitted() {
        let admission = &mut Admission::default();
        let mut firsts = 0;
        for number in 0..OBJECTS {
            firsts += admitted(admission, [number]);
            if number % 10 == 0 {
                admission.note_memory_hit(print(number));
                assert_eq!(admitted(admission, [number]), 1, "it is the second request");
            }
        }
        assert!(firsts <= 5, "{firsts}");
    }

    #[test]
    fn later_hits_in_memory_get_first_requests_admitted() {
        let admission = &mut Admission::default();
        let mut firsts = 0;
        for number in 0..OBJECTS {
            firsts += admitted(admission, [number]);
            if number >= 100 && number % 10 == 0 {
                admission.note_memory_hit(print(number - 100));
            }
        }
        assert!(firsts >= 3_800, "{firsts}");
    }

    /// The same for slices, of which the disk could hold `SLICES`.
    fn admitted_slices(admission: &mut Admission, numbers: impl Iterator<Item = u64>) -> usize {
        let admits = |number: &u64| {
            admission.age(SLICES * SLICE_BYTES, || SLICES as usize);
            admission.admits(print(*number), SLICE_BYTES, 1)
        };
        numbers.filter(admits).count()
    }

    #[test]
    fn files_that_return_get_a_dozen_new_ones_admitted_and_no_whole_crawl() {
        let admission = &mut Admission::default();
        admitted_slices(admission, (0..640).chain(0..64));
        let crawled = admitted_slices(admission, SLICES..10 * SLICES);
        assert!((12 * 32..=SLICES as usize / 2 + 5).contains(&crawled), "{crawled}");
    }

    #[test]
    fn second_request_for_a_slice_is_admitted_while_evicted_keys_return() {
        let admission = &mut Admission::default();
        for number in 0..1_000 {
            admission.note_eviction(print(number));
            admitted_slices(admission, [number, SLICES + number].into_iter());
        }
        assert_eq!([9_000; 2].map(|it| admitted_slices(admission, it..it + 1)), [0, 1]);
    }

    #[test]
    fn only_the_third_request_is_admitted_while_evicted_keys_return() {
        let admission = &mut Admission::default();
        for number in 0..1_000 {
            admission.note_eviction(print(number));
            admitted(admission, [number, OBJECTS + number]);
        }
        assert_eq!([9_000; 3].map(|number| admitted(admission, [number])), [0, 0, 1]);
        assert!(admission.admits(print(9_001), 1, 3), "collapsed requests count");
    }
}
