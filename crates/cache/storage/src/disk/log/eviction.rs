//! Eviction: which segment is overwritten next, and which of its records are copied before.
//!
//! First comes space that costs no owned record: a segment that is empty, or that has enough
//! duplicates and removed records. Otherwise segments take turns (CLOCK). Records that were read
//! lately, or that are also in memory, get another round with one use less: they are copied, or
//! their segment is skipped if it has little else.

use std::cmp::Reverse;
use std::io;
use std::sync::Arc;

use ports::Ownership;

use crate::disk::device::Device;
use crate::disk::format::Row;
use crate::disk::log::{Log, Reason};
use crate::disk::places::Place;
use crate::disk::record::Record;
use crate::disk::shares::Site;
use crate::disk::volume::DUPLICATES_SHARE;

/// Percent of a segment that may be copied for records that must stay.
const PROTECTED_PERCENT_MAX: u64 = 75;
/// A sparse disk has a segment whose owned records fill at most so many percent of it.
const SPARSE_PERCENT_MAX: u64 = 70;
/// Percent of the rest that may be copied for popular ones.
const POPULAR_PERCENT_MAX: u64 = 67;
/// Segments in a row that are passed over for their owned or popular records, since that takes
/// reading their rows.
const SKIPS_MAX: usize = 16;

/// A segment to empty.
pub(super) struct Plan {
    pub(super) place: u64,
    records: Vec<Resident>,
}

/// What emptying a segment has evicted.
#[derive(Default)]
pub(crate) struct Evictions {
    pub(crate) prints: Vec<(u64, Ownership)>,
    /// One of the records without its body, by [`Ownership`].
    pub(crate) samples: [Option<Record>; 2],
}

/// A record in such a segment.
struct Resident {
    print: u64,
    place: Place,
    priority: Priority,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    None,
    Popular,
    Protected,
}

impl<D: Device> Log<D> {
    /// Chooses the segment to empty into one that begins with `bytes` of `writer`.
    pub(super) fn plan(&mut self, bytes: u64, writer: Option<&Arc<Site>>) -> io::Result<Plan> {
        let room = self.volume.layout.record_bytes_max() - bytes;
        let protected_max = room.min(self.percent(PROTECTED_PERCENT_MAX));
        let paying = writer.filter(|site| self.must_pay(site));
        for index in self.spare_segments(room.min(self.percent(SPARSE_PERCENT_MAX))) {
            let mut plan = self.survey(self.queue[index], paying)?;
            let is_cheap = plan.bytes(Priority::Protected) <= protected_max;
            let owned =
                plan.records.iter_mut().filter(|it| it.place.ownership() == Ownership::Owned);
            owned.for_each(|record| record.priority = Priority::Protected);
            if is_cheap && plan.bytes(Priority::Protected) <= room {
                self.queue.remove(index);
                return Ok(plan);
            }
        }
        let mut skips = SKIPS_MAX.min(self.queue.len() / 2);
        for paying in paying.map(Some).into_iter().chain([None, None]) {
            for _ in 0..self.queue.len() {
                let plan = self.survey(self.queue[0], paying)?;
                if plan.bytes(Priority::Protected) <= protected_max {
                    if skips == 0 || plan.bytes(Priority::Popular) <= self.copied_max(&plan) {
                        self.queue.pop_front();
                        return Ok(plan);
                    }
                    skips -= 1;
                    plan.records.iter().for_each(|it| self.volume.places.forget_uses(it.print, 1));
                }
                self.queue.rotate_left(1);
            }
            skips = 0;
        }
        // The new record leaves no room for the protected ones of any segment. Some are lost.
        let place = self.queue.pop_front().expect("a disk has more than two segments");
        self.survey(place, None)
    }

    /// Copies the records that stay into the present segment, and forgets the others.
    pub(super) fn empty(&mut self, mut plan: Plan) -> io::Result<()> {
        let mut room = self.copied_max(&plan);
        self.evictions = Evictions::default();
        plan.records.reverse();
        plan.records.sort_by_key(|it| Reverse((it.priority, it.place.uses())));
        for Resident { print, place, priority } in plan.records {
            let places = &self.volume.places;
            let Some(place) = places.get(print).filter(|now| now.at() == place.at()) else {
                continue;
            };
            let bytes = place.bytes() + Row::BYTES;
            if priority > Priority::None
                && bytes <= room
                && self.has_room(place.bytes())
                && let Some(record) = self.volume.record_at(place)?
            {
                room -= bytes;
                let sums = record.body_sums(self.volume.layout.id);
                self.push(&record, &sums, place.ownership(), Reason::Copy(place))?;
                continue;
            }
            places.remove_at(print, place.at());
            self.evictions.prints.push((print, place.ownership()));
            let sample = &mut self.evictions.samples[place.ownership() as usize];
            if sample.is_none() {
                *sample = self.volume.start_of(place)?.map(|start| start.record);
            }
        }
        Ok(())
    }

    /// What was evicted since the last call, if that was after the last record.
    pub(crate) fn take_evictions(&mut self) -> Evictions {
        std::mem::take(&mut self.evictions)
    }

    /// Where the queue has segments that make room although all their owned records are copied.
    fn spare_segments(&self, copied_max: u64) -> Vec<usize> {
        let bytes =
            |index: &usize, ownership| self.volume.places.bytes_in(self.queue[*index], ownership);
        let mut indexes = Vec::from_iter(0..self.queue.len());
        if self.volume.is_sparse() || bytes(&0, Ownership::Owned) == 0 {
            indexes.retain(|it| bytes(it, Ownership::Owned) <= copied_max);
        } else {
            let bytes_min = self.volume.layout.segment_bytes / DUPLICATES_SHARE;
            indexes.retain(|it| bytes(it, Ownership::Duplicate) >= bytes_min);
            indexes.sort_by_cached_key(|it| bytes(it, Ownership::Owned));
        }
        indexes.truncate(SKIPS_MAX);
        indexes
    }

    /// Reads which records the segment at `place` has.
    fn survey(&mut self, place: u64, paying: Option<&Arc<Site>>) -> io::Result<Plan> {
        self.assign(place)?;
        let mut is_protected = self.protection(paying);
        let records = self.volume.rows_at(place)?.into_iter().filter_map(|row| {
            let place = self.volume.live_place(place, &row)?;
            let is_popular = place.uses() > 0 || (self.in_memory)(row.print);
            let priority = if is_protected(row.print, place) {
                Priority::Protected
            } else if is_popular && self.volume.accepts(place.ownership()) {
                Priority::Popular
            } else {
                Priority::None
            };
            Some(Resident { print: row.print, place, priority })
        });
        Ok(Plan { place, records: records.collect() })
    }

    /// Bytes that may be copied: the protected records, and a part of what these leave.
    fn copied_max(&self, plan: &Plan) -> u64 {
        let protected = plan.bytes(Priority::Protected);
        protected + self.percent(100).saturating_sub(protected) * POPULAR_PERCENT_MAX / 100
    }

    /// So many percent of the bytes of a segment.
    fn percent(&self, percent: u64) -> u64 {
        self.volume.layout.segment_bytes * percent / 100
    }
}

impl Plan {
    /// Bytes of the records with at least this `priority`, and of their rows.
    fn bytes(&self, priority: Priority) -> u64 {
        let records = self.records.iter().filter(|record| record.priority >= priority);
        records.map(|record| record.place.bytes() + Row::BYTES).sum()
    }
}
