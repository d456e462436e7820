//! `Marks`: a map from the marks of URLs, directories or tags to their last purge, with a Bloom
//! filter in front of it.
//!
//! Almost every look-up finds nothing, and finding nothing among a million entries costs several
//! cache misses of the processor. The filter answers most of these look-ups with one load. Its
//! blocks are single words (Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom
//! Filters", 2007): it takes two bytes for each entry of a full map, and about one in 200 absent
//! marks passes it. Clones of a map share the filter: a mark that only one clone has costs the
//! others a look-up, and nothing else.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use imbl::OrdMap;
use model::limits::EPOCHS_MAX;
use serde::{Deserialize, Serialize};

/// The smallest map with a filter: a look-up in a smaller one is as fast as the filter.
const FILTERED_MIN: usize = 32;
/// Entries for each word of a full filter.
const ENTRIES_PER_WORD: usize = 4;
/// A new filter has room for this many times the current entries, at 32 bytes for each of them at
/// most.
const GROWTH: usize = 16;
/// Marks looked up at once.
const BATCH: usize = 16;
/// Bits of a word that one mark sets.
const BITS: u32 = 4;

/// A map from marks to their last purge. Only the map is serialized, not the filter.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "BTreeMap<u64, P>", into = "OrdMap<u64, P>")]
pub(super) struct Marks<P: Clone> {
    map: OrdMap<u64, P>,
    filter: Option<Filter>,
}

impl<P: Clone> Default for Marks<P> {
    fn default() -> Self {
        Marks { map: OrdMap::new(), filter: None }
    }
}

impl<P: Clone + PartialEq> PartialEq for Marks<P> {
    fn eq(&self, other: &Self) -> bool {
        self.map == other.map
    }
}

impl<P: Clone> From<BTreeMap<u64, P>> for Marks<P> {
    fn from(read: BTreeMap<u64, P>) -> Self {
        let map = read.into();
        let filter = Filter::of(&map);
        Marks { map, filter }
    }
}

impl<P: Clone> From<Marks<P>> for OrdMap<u64, P> {
    fn from(marks: Marks<P>) -> Self {
        marks.map
    }
}

impl<P: Copy> Marks<P> {
    /// Number of entries.
    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    /// When the scope with this mark was last purged.
    pub(super) fn get(&self, mark: u64) -> Option<P> {
        match &self.filter {
            Some(filter) if !filter.may_hold(mark) => None,
            Some(_) | None => self.map.get(&mark).copied(),
        }
    }

    /// When any of the scopes with these marks was last purged.
    pub(super) fn latest(&self, mut marks: impl Iterator<Item = u64>) -> Option<P>
    where
        P: Ord,
    {
        if self.map.is_empty() {
            return None;
        }
        let Some(filter) = &self.filter else {
            return marks.filter_map(|mark| self.map.get(&mark).copied()).max();
        };
        let mut latest = None;
        let mut batch = [0; BATCH];
        loop {
            let mut filled = 0;
            for (place, mark) in batch.iter_mut().zip(&mut marks) {
                *place = mark;
                filled += 1;
            }
            let batch = &batch[..filled];
            // Without a branch between them, the loads overlap.
            let any = batch.iter().fold(false, |any, mark| any | filter.may_hold(*mark));
            if any {
                let held = batch.iter().filter_map(|mark| self.get(*mark));
                latest = latest.max(held.max());
            }
            if filled < BATCH {
                return latest;
            }
        }
    }

    /// Records a purge of the scope with this mark.
    pub(super) fn insert(&mut self, mark: u64, last: P) {
        self.map.insert(mark, last);
        match &self.filter {
            Some(filter) if self.map.len() <= filter.room() => filter.note(mark),
            Some(_) | None => self.filter = Filter::of(&self.map),
        }
    }
}

/// A Bloom filter of marks. Marks are hashes already, so their bits are used directly.
#[derive(Clone, Debug)]
struct Filter(Arc<[AtomicU64]>);

impl Filter {
    /// The filter for `map`, with room for more entries; none if the map is small.
    fn of<P: Clone>(map: &OrdMap<u64, P>) -> Option<Filter> {
        if map.len() < FILTERED_MIN {
            return None;
        }
        let room = (map.len() * GROWTH).min(EPOCHS_MAX).max(map.len());
        let words = room.div_ceil(ENTRIES_PER_WORD);
        let filter = Filter((0..words).map(|_| AtomicU64::new(0)).collect());
        map.keys().for_each(|mark| filter.note(*mark));
        Some(filter)
    }

    /// Number of entries that it has room for.
    fn room(&self) -> usize {
        self.0.len() * ENTRIES_PER_WORD
    }

    /// The word of a mark, chosen by its upper half, and the bits that it sets there, chosen by its
    /// lower half.
    fn place(&self, mark: u64) -> (&AtomicU64, u64) {
        let at = ((mark >> 32) * self.0.len() as u64) >> 32;
        let bits = (0..BITS).map(|bit| 1 << ((mark >> (6 * bit)) & 63));
        (&self.0[at as usize], bits.fold(0, |all, bit: u64| all | bit))
    }

    /// Relaxed order suffices: a thread only gets a map with this mark after this call.
    fn note(&self, mark: u64) {
        let (word, bits) = self.place(mark);
        word.fetch_or(bits, Ordering::Relaxed);
    }

    fn may_hold(&self, mark: u64) -> bool {
        let (word, bits) = self.place(mark);
        word.load(Ordering::Relaxed) & bits == bits
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    fn mark(number: u64) -> u64 {
        xxh3_64(&number.to_le_bytes())
    }

    fn filled(entries: u64) -> Marks<u64> {
        let mut marks = Marks::default();
        (0..entries).for_each(|number| marks.insert(mark(number), number));
        marks
    }

    #[test]
    fn every_recorded_mark_is_found_at_every_size() {
        for entries in [0, 1, 31, 32, 33, 512, 513, 8_208, 8_209, 131_344, 200_000] {
            let marks = filled(entries);
            assert_eq!(marks.filter.is_some(), entries >= 32, "{entries}");
            for number in 0..entries {
                assert_eq!(marks.get(mark(number)), Some(number), "of {entries}");
            }
            assert!((entries..entries + 1_000).all(|number| marks.get(mark(number)).is_none()));
        }
    }

    #[test]
    fn the_latest_of_many_marks_is_found_at_any_place_in_a_batch() {
        for entries in [10, 5_000] {
            let marks = filled(entries);
            for count in [0, 1, 15, 16, 17, 32, 40] {
                let unknown = (0..count).map(|number| mark(1_000_000 + number));
                assert_eq!(marks.latest(unknown.clone()), None, "{count} of {entries}");
                for at in 0..count as usize {
                    let mut sought: Vec<u64> = unknown.clone().collect();
                    sought[at] = mark(7);
                    assert_eq!(marks.latest(sought.into_iter()), Some(7), "{at} of {count}");
                }
            }
            assert_eq!(marks.latest([mark(3), mark(9), mark(5)].into_iter()), Some(9));
        }
    }

    #[test]
    fn a_full_filter_lets_few_absent_marks_pass() {
        let marks = filled(EPOCHS_MAX as u64);
        let filter = marks.filter.as_ref().unwrap();
        let others = EPOCHS_MAX as u64..EPOCHS_MAX as u64 + 100_000;
        let passed = others.filter(|number| filter.may_hold(mark(*number))).count();
        assert!((1..1_000).contains(&passed), "{passed} of 100,000");
        assert!(filter.room() >= EPOCHS_MAX && filter.0.len() * 8 <= 2 * EPOCHS_MAX);
    }

    #[test]
    fn clones_that_diverge_keep_their_own_marks() {
        let mut one = filled(2_000);
        let mut other = one.clone();
        one.insert(mark(10_000), 1);
        other.insert(mark(20_000), 2);
        assert_eq!((one.get(mark(10_000)), one.get(mark(20_000))), (Some(1), None));
        assert_eq!((other.get(mark(10_000)), other.get(mark(20_000))), (None, Some(2)));
    }

    #[test]
    fn a_map_that_was_serialized_finds_the_same_marks() {
        let marks = filled(3_000);
        let map: OrdMap<u64, u64> = marks.clone().into();
        let written = serde_json::to_string(&marks).unwrap();
        assert_eq!(written, serde_json::to_string(&map).unwrap());
        let read: Marks<u64> = serde_json::from_str(&written).unwrap();
        assert_eq!(read, marks);
        assert!(read.filter.is_some());
        assert!((0..3_000).all(|number| read.get(mark(number)) == Some(number)));
    }
}
