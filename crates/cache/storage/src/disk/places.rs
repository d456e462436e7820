//! Places: where on a disk the record of each key is, in 20 to 25 bytes of memory each.
//!
//! A record is found by the first word of its key, and read with its whole key. If two keys share
//! that word, which nobody can bring about, the later one replaces the other.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use ports::Ownership;

use crate::disk::format::{BLOCK, Layout};
use crate::disk::shares::Site;
use crate::table::Table;

const USES_BITS: u32 = 2;
const BLOCKS_BITS: u32 = 23;
const DUPLICATE: u64 = 1 << (BLOCKS_BITS + USES_BITS);
const AT_SHIFT: u32 = BLOCKS_BITS + USES_BITS + 1;

/// Where a record is, how long it is, whose it is, and how often it was read lately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place(NonZeroU64);

impl Place {
    /// The place of `blocks` blocks at the byte `at`.
    pub(crate) fn new(at: u64, blocks: u32) -> Place {
        Place::of((at / BLOCK) << AT_SHIFT | u64::from(blocks) << USES_BITS)
    }

    fn of(bits: u64) -> Place {
        Place(NonZeroU64::new(bits).expect("no record is at the start of a disk"))
    }

    /// Where it begins.
    pub(crate) fn at(self) -> u64 {
        (self.0.get() >> AT_SHIFT) * BLOCK
    }

    /// Bytes of the record.
    pub(crate) fn bytes(self) -> u64 {
        ((self.0.get() >> USES_BITS) & ((1 << BLOCKS_BITS) - 1)) * BLOCK
    }

    /// How often it was read, up to three times.
    pub(crate) fn uses(self) -> u64 {
        self.0.get() & ((1 << USES_BITS) - 1)
    }

    pub(crate) fn ownership(self) -> Ownership {
        if self.0.get() & DUPLICATE == 0 { Ownership::Owned } else { Ownership::Duplicate }
    }

    pub(crate) fn with_ownership(self, ownership: Ownership) -> Place {
        Place::of(self.0.get() & !DUPLICATE | (ownership as u64 * DUPLICATE))
    }

    /// The same place with as many uses.
    pub(crate) fn used(self, uses: u64) -> Place {
        Place::of(self.0.get() - self.uses() + uses.min((1 << USES_BITS) - 1))
    }
}

/// The places of all records on one disk.
pub(crate) struct Places {
    table: Table<Place>,
    layout: Layout,
    /// Bytes of all these records, by [`Ownership`].
    bytes: [AtomicU64; 2],
    /// The same for each segment.
    segments: Box<[[AtomicU64; 2]]>,
    /// The sites of those records that count towards a share. Reads never look here. It is only
    /// changed under the lock of the record in `table`.
    sites: Table<Arc<Site>>,
    has_sites: AtomicBool,
}

impl Places {
    pub(crate) fn new(layout: Layout) -> Places {
        Places {
            table: Table::default(),
            layout,
            bytes: Default::default(),
            segments: (0..layout.segments).map(|_| Default::default()).collect(),
            sites: Table::default(),
            has_sites: AtomicBool::new(false),
        }
    }

    /// The place of a record.
    pub(crate) fn get(&self, print: u64) -> Option<Place> {
        self.table.get(print, |place| Some(*place))
    }

    /// Notes that the record at `place` was read.
    pub(crate) fn note_use(&self, print: u64, place: Place) {
        self.table.update(print, |known| {
            if let Some(known) = known.as_mut().filter(|known| known.at() == place.at()) {
                *known = known.used(known.uses() + 1);
            }
        });
    }

    /// Notes where a record was written, in place of an older one.
    pub(crate) fn put(&self, print: u64, place: Place) {
        self.change(print, |known| known.replace(place));
    }

    /// Notes where a record is, unless a newer one is known.
    pub(crate) fn put_older(&self, print: u64, place: Place) {
        self.change(print, |known| *known = known.or(Some(place)));
    }

    /// Notes where the record at the byte `from` was copied to, unless it was forgotten meanwhile.
    pub(crate) fn put_copy(&self, print: u64, from: u64, place: Place) {
        self.change(print, |known| {
            *known = known.map(|it| if it.at() == from { place } else { it })
        });
    }

    pub(crate) fn set_ownership(&self, print: u64, ownership: Ownership) {
        if self.get(print).is_some_and(|place| place.ownership() != ownership) {
            self.change(print, |known| *known = known.map(|it| it.with_ownership(ownership)));
        }
    }

    /// The site towards whose share a record counts.
    pub(crate) fn site(&self, print: u64) -> Option<Arc<Site>> {
        self.sites.get(print, |site| Some(site.clone()))
    }

    /// Counts a record, and later ones under its key, towards the share of `site`.
    pub(crate) fn assign(&self, print: u64, site: &Arc<Site>) {
        self.has_sites.store(true, Relaxed);
        self.table.update(print, |known| {
            let Some(bytes) = known.map(Place::bytes) else { return };
            site.bytes.fetch_add(bytes, Relaxed);
            if let Some(before) = self.sites.update(print, |slot| slot.replace(site.clone())) {
                before.bytes.fetch_sub(bytes, Relaxed);
            }
        });
    }

    /// Forgets so many of the times that a record was read.
    pub(crate) fn forget_uses(&self, print: u64, uses: u64) {
        let less = |place: Place| place.used(place.uses().saturating_sub(uses));
        self.table.update(print, |known| *known = known.map(less));
    }

    /// Forgets a record.
    pub(crate) fn remove(&self, print: u64) {
        self.change(print, Option::take);
    }

    /// Forgets the record that begins at the byte `at`, and returns its place, if it is still the
    /// one under its key.
    pub(crate) fn remove_at(&self, print: u64, at: u64) -> Option<Place> {
        self.change(print, |known| known.take_if(|known| known.at() == at))
    }

    /// Bytes of all records.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes_of(Ownership::Owned) + self.bytes_of(Ownership::Duplicate)
    }

    /// Bytes of those with this `ownership`.
    pub(crate) fn bytes_of(&self, ownership: Ownership) -> u64 {
        self.bytes[ownership as usize].load(Relaxed)
    }

    /// The same in the segment at `place`.
    pub(crate) fn bytes_in(&self, place: u64, ownership: Ownership) -> u64 {
        self.segments[place as usize][ownership as usize].load(Relaxed)
    }

    /// The number of records.
    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    fn change<T>(&self, print: u64, how: impl FnOnce(&mut Option<Place>) -> T) -> T {
        self.table.update(print, |known| {
            let before = *known;
            let result = how(known);
            known.inspect(|place| self.count(*place, place.bytes()));
            before.inspect(|place| self.count(*place, place.bytes().wrapping_neg()));
            let growth = known.map_or(0, Place::bytes).wrapping_sub(before.map_or(0, Place::bytes));
            if growth != 0 && self.has_sites.load(Relaxed) {
                self.sites.update(print, |site| {
                    site.iter().for_each(|site| _ = site.bytes.fetch_add(growth, Relaxed));
                    site.take_if(|_| known.is_none());
                });
            }
            result
        })
    }

    fn count(&self, place: Place, growth: u64) {
        for bytes in [&self.bytes, &self.segments[self.layout.place_at(place.at()) as usize]] {
            bytes[place.ownership() as usize].fetch_add(growth, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_holds_the_largest_record_at_the_end_of_the_largest_disk() {
        let (at, blocks) = ((1 << 44) - BLOCK, (1 << BLOCKS_BITS) - 1);
        let place = Place::new(at, blocks);
        assert_eq!((place.at(), place.bytes(), place.uses()), (at, u64::from(blocks) * BLOCK, 0));
        let used = place.used(9).with_ownership(Ownership::Duplicate);
        assert_eq!([place, used].map(Place::ownership), [Ownership::Owned, Ownership::Duplicate]);
        assert_eq!((used.at(), used.bytes(), used.uses()), (at, u64::from(blocks) * BLOCK, 3));
    }

    #[test]
    fn only_the_record_that_is_meant_is_forgotten() {
        let places = Places::new(Layout::new(1, 1 << 20));
        places.put(7, Place::new(64, 1));
        places.put_older(7, Place::new(128, 1));
        assert_eq!(places.get(7), Some(Place::new(64, 1)));
        places.put(7, Place::new(192, 1));
        assert_eq!(places.remove_at(7, 64), None);
        places.note_use(7, Place::new(64, 1));
        assert_eq!(places.remove_at(7, 192), Some(Place::new(192, 1)));
        assert_eq!((places.len(), places.bytes()), (0, 0));
    }
}
