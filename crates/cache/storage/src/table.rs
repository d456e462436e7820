//! The table in which memory and disks find their entries, by the first word of a key.
//!
//! It is a hash table whose entries stay in the order of their hashes (ordered linear probing). So
//! it can be listed page by page while it changes, and grows by a quarter instead of doubling: it
//! is 64 to 80 % full when it has the most entries. Hashes depend on a random number, so nobody
//! can choose URLs that crowd one place.

use std::mem;

use parking_lot::{RwLock, RwLockReadGuard};

/// The first bits of a hash select a part. Each has its own lock, and grows alone.
const PART_BITS: u32 = 8;
/// Slots behind the last home, for entries that were pushed there.
const OVERFLOW: usize = 8;

/// Values by the first word of their key, which is called its print.
pub(crate) struct Table<V> {
    parts: Box<[RwLock<Part<V>>]>,
    /// It is odd, so two prints never have the same hash.
    multiplier: u64,
}

struct Part<V> {
    /// Hashes and values. Each is at its home, or behind it without a free slot between.
    slots: Vec<(u64, Option<V>)>,
    homes: usize,
    len: usize,
}

impl<V> Default for Table<V> {
    fn default() -> Self {
        let parts = (0..1 << PART_BITS).map(|_| RwLock::new(Part::with(0))).collect();
        Table { parts, multiplier: rand::random::<u64>() | 1 }
    }
}

impl<V> Table<V> {
    /// What `see` makes of the value with this print.
    pub(crate) fn get<T>(&self, print: u64, see: impl FnOnce(&V) -> Option<T>) -> Option<T> {
        let (part, hash) = self.locate(print);
        let part = self.read(part);
        part.slots[part.search(hash).ok()?].1.as_ref().and_then(see)
    }

    /// Lets `change` insert, change or remove the value with this print.
    pub(crate) fn update<T>(&self, print: u64, change: impl FnOnce(&mut Option<V>) -> T) -> T {
        let (part, hash) = self.locate(print);
        let mut part = self.parts[part].write();
        let found = part.search(hash);
        let mut value = found.ok().and_then(|at| part.slots[at].1.take());
        let result = change(&mut value);
        match (found, value) {
            (Ok(at), None) => part.close_gap(at),
            (Ok(at), value) => part.slots[at].1 = value,
            (Err(at), Some(value)) => part.insert(at, hash, value),
            (Err(_), None) => {}
        }
        result
    }

    /// What `see` makes of up to `max` values that follow the print `after`.
    pub(crate) fn page<T>(&self, after: Option<u64>, max: usize, see: impl Fn(&V) -> T) -> Vec<T> {
        let (first, mut after) = after.map(|print| self.locate(print)).unzip();
        let mut page = Vec::new();
        for part in first.unwrap_or(0)..self.parts.len() {
            let part = self.read(part);
            let from = match after.take().map(|hash| part.search(hash)) {
                Some(Ok(at)) => at + 1,
                Some(Err(at)) => at,
                None => 0,
            };
            let values = part.slots[from..].iter().filter_map(|(_, value)| value.as_ref());
            page.extend(values.take(max - page.len()).map(&see));
            if page.len() == max {
                break;
            }
        }
        page
    }

    /// The number of values.
    pub(crate) fn len(&self) -> usize {
        (0..self.parts.len()).map(|part| self.read(part).len).sum()
    }

    /// The part for `print`, and its hash there.
    fn locate(&self, print: u64) -> (usize, u64) {
        let hash = print.wrapping_mul(self.multiplier);
        ((hash >> (u64::BITS - PART_BITS)) as usize, hash << PART_BITS)
    }

    fn read(&self, part: usize) -> RwLockReadGuard<'_, Part<V>> {
        self.parts[part].read()
    }
}

impl<V> Part<V> {
    fn with(homes: usize) -> Part<V> {
        Part { slots: (0..homes).map(|_| (0, None)).collect(), homes, len: 0 }
    }

    fn home(&self, hash: u64) -> usize {
        ((u128::from(hash) * self.homes as u128) >> u64::BITS) as usize
    }

    /// Where `hash` is, or else where it belongs.
    fn search(&self, hash: u64) -> Result<usize, usize> {
        let mut at = self.home(hash);
        loop {
            match self.slots.get(at) {
                Some((there, Some(_))) if *there < hash => at += 1,
                Some((there, Some(_))) if *there == hash => return Ok(at),
                Some(_) | None => return Err(at),
            }
        }
    }

    fn insert(&mut self, at: usize, hash: u64, value: V) {
        let free = at + self.slots[at..].iter().take_while(|(_, value)| value.is_some()).count();
        self.fill(free, (hash, Some(value)));
        self.slots[at..=free].rotate_right(1);
        if self.len * 5 > self.homes * 4 {
            self.grow();
        }
    }

    fn fill(&mut self, free: usize, slot: (u64, Option<V>)) {
        if free == self.slots.len() {
            self.slots.reserve_exact(OVERFLOW);
            self.slots.resize_with(free + OVERFLOW, || (0, None));
        }
        self.slots[free] = slot;
        self.len += 1;
    }

    fn close_gap(&mut self, mut gap: usize) {
        while let Some((hash, Some(_))) = self.slots.get(gap + 1)
            && self.home(*hash) <= gap
        {
            self.slots.swap(gap, gap + 1);
            gap += 1;
        }
        self.len -= 1;
    }

    fn grow(&mut self) {
        let old = mem::replace(self, Part::with(self.homes + self.homes / 4 + 4));
        let mut free = 0;
        for slot in old.slots.into_iter().filter(|(_, value)| value.is_some()) {
            free = free.max(self.home(slot.0));
            self.fill(free, slot);
            free += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::num::NonZeroU64;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_value_of_eight_bytes_takes_less_than_32_in_all() {
        let table = Table::default();
        for count in 1..=100_000 {
            table.update(rand::random(), |slot| *slot = Some(NonZeroU64::MIN));
            if count >= 20_000 && count % 1_000 == 0 {
                let bytes = |part| size_of_val(&table.read(part).slots[..]);
                assert!((0..table.parts.len()).map(bytes).sum::<usize>() < 28 * count, "{count}");
            }
        }
    }

    proptest! {
        #[test]
        fn it_finds_and_lists_what_an_ordered_map_does(
            // Most of these share a part, and some a home.
            steps in proptest::collection::vec((0..200_u64, any::<Option<u8>>()), 0..400),
            shift in 44..52_u32,
        ) {
            let (table, mut map) = (Table { multiplier: 1, ..Table::default() }, BTreeMap::new());
            for (number, value) in steps {
                let print = !(number << shift);
                let before = table.update(print, |slot| mem::replace(slot, value));
                prop_assert_eq!(before, map.insert(print, value).flatten());
                prop_assert_eq!(table.get(print, |value| Some(*value)), value);
                let later = map.range(print..).skip(1).filter_map(|(_, value)| *value).take(5);
                prop_assert!(later.eq(table.page(Some(print), 5, u8::clone)));
            }
            let all: Vec<u8> = map.into_values().flatten().collect();
            prop_assert_eq!((table.len(), table.page(None, 999, u8::clone)), (all.len(), all));
        }
    }
}
