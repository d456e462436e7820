//! A volume: one cache on disk, as its readers share it.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

use arc_swap::ArcSwap;
use bytes::Bytes;
use model::CacheKey;
use ports::Ownership;

use crate::disk::device::{Device, Wait};
use crate::disk::format::{BLOCK, Layout, NoCache, Row, print};
use crate::disk::places::{Place, Places};
use crate::disk::record::{Head, Record, Start};
use crate::disk::shares::Sites;

/// Bytes at the start of a record in which usually everything is but a large body.
const START_BYTES: u64 = 2 * 1024;
/// Bytes of a record that a thread with other work may copy.
const COPIED_BYTES_MAX: u64 = 1024 * 1024;
/// Reads in a row that must not have needed the disk, before such a thread tries that.
pub(super) const STREAK_MIN: u32 = 64;
/// Duplicates are worth replacing where they have the space divided by this.
pub(super) const DUPLICATES_SHARE: u64 = 8;

/// One cache on disk.
pub(crate) struct Volume<D> {
    pub(super) device: D,
    pub(super) layout: Layout,
    pub(super) places: Places,
    /// The sites with a share.
    pub(super) sites: ArcSwap<Sites>,
    /// Whether every segment has been written, so that a new one replaces the oldest.
    pub(super) is_full: AtomicBool,
    /// How many small records in a row were in the machine's memory.
    streak: AtomicU32,
}

/// One segment, and how many others were written before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) place: u64,
}

impl<D: Device> Volume<D> {
    /// Reads the segments of `device`. If it has no cache that this program can read, a new one
    /// with the random number `id` is begun.
    pub(super) fn open(device: D, id: u64) -> io::Result<(Volume<D>, Vec<Segment>)> {
        let bytes = device.bytes();
        let head = device.read(0, BLOCK as usize)?;
        let layout = Layout::read(&head, bytes).unwrap_or_else(|why| {
            let cause = match why {
                NoCache::Empty => return Layout::new(id, bytes),
                NoCache::OtherVersion => "is of another version",
                NoCache::Damaged => "has a damaged header",
                NoCache::Shrunk => "was written for a much larger size",
            };
            tracing::warn!("the cache on this disk {cause}: beginning anew");
            Layout::new(id, bytes)
        });
        device.write(0, &layout.head())?;
        let mut segments = Vec::new();
        for place in 0..layout.segments {
            let head = device.read(layout.start_of(place), BLOCK as usize)?;
            let number = layout.segment_number(&head);
            segments.extend(number.map(|number| Segment { number, place }));
        }
        segments.sort_unstable();
        let is_full = AtomicBool::new(segments.len() as u64 == layout.segments);
        let places = Places::new(layout);
        let (sites, streak) = Default::default();
        Ok((Volume { device, layout, places, sites, is_full, streak }, segments))
    }

    /// Reads the record under `key`.
    pub(crate) fn read(&self, key: &CacheKey) -> io::Result<Option<Record>> {
        let Some(place) = self.places.get(print(key)) else { return Ok(None) };
        let record = match self.copy(place) {
            Some(record) => Some(record),
            None => self.record_at(place)?,
        };
        Ok(self.noted(key, place, record.filter(|record| record.key == *key)))
    }

    /// Reads it if that takes no longer than copying it: it is small, and in the machine's memory.
    /// That is not even tried while reads reach the disk, since a try starts one.
    pub(crate) fn read_now(&self, key: &CacheKey) -> Option<Record> {
        let place =
            self.places.get(print(key)).filter(|_| self.streak.load(Relaxed) >= STREAK_MIN)?;
        self.noted(key, place, Some(self.copy(place)?).filter(|record| record.key == *key))
    }

    /// Reads the start of the record under `key`.
    pub(super) fn read_start(&self, key: &CacheKey) -> io::Result<Option<(Start, Place)>> {
        let Some(place) = self.places.get(print(key)) else { return Ok(None) };
        let start = self.start_of(place)?.filter(|start| start.record.key == *key);
        Ok(self.noted(key, place, start).map(|start| (start, place)))
    }

    /// Reads a slice of the record whose `start` was at `place`, and may have been copied on since.
    pub(super) fn read_slice(
        &self,
        start: &Start,
        place: Place,
        number: u64,
    ) -> io::Result<Option<Vec<Bytes>>> {
        let Some((at, bytes)) = start.slice(number) else { return Ok(None) };
        let read = |place: Place| {
            let blocks = self.device.read_blocks(place.at() + at, bytes as usize, Wait::ForDisk)?;
            Ok(start.checked(self.layout.id, number, blocks))
        };
        if let Some(slice) = read(place)? {
            return Ok(Some(slice));
        }
        let print = print(&start.record.key);
        self.places.remove_at(print, place.at());
        self.places.get(print).filter(|now| now.bytes() == place.bytes()).map_or(Ok(None), read)
    }

    fn copy(&self, place: Place) -> Option<Record> {
        let copied = (place.bytes() <= COPIED_BYTES_MAX).then(|| self.load(place, Wait::Never))?;
        let streak = if copied.is_ok() { self.streak.load(Relaxed) + 1 } else { 0 };
        if streak <= STREAK_MIN {
            self.streak.store(streak, Relaxed);
        }
        copied.ok()?
    }

    /// Notes what was found at the `place` of `key`.
    fn noted<T>(&self, key: &CacheKey, place: Place, found: Option<T>) -> Option<T> {
        match &found {
            Some(_) => self.places.note_use(print(key), place),
            // It was overwritten, or never completely written.
            None => drop(self.places.remove_at(print(key), place.at())),
        }
        found
    }

    /// The record at `place`, if it is intact.
    pub(super) fn record_at(&self, place: Place) -> io::Result<Option<Record>> {
        self.load(place, Wait::ForDisk)
    }

    fn load(&self, place: Place, wait: Wait) -> io::Result<Option<Record>> {
        let content = self.device.read_blocks(place.at(), place.bytes() as usize, wait)?;
        Ok(Record::read(self.layout.id, content))
    }

    /// Where the record in `row` of the segment at `segment` is.
    pub(super) fn place_of(&self, segment: u64, row: &Row) -> Place {
        Place::new(self.layout.start_of(segment) + u64::from(row.at) * BLOCK, row.blocks)
            .with_ownership(row.ownership)
    }

    /// The records of a segment that is full; `None` if it is not.
    pub(super) fn rows_of(&self, segment: Segment) -> io::Result<Option<Vec<Row>>> {
        let end = self.layout.start_of(segment.place + 1);
        let tail = self.device.read(end - BLOCK, BLOCK as usize)?;
        let Some((count, sum)) = self.layout.rows_before(segment.number, &tail) else {
            return Ok(None);
        };
        let bytes = count.saturating_mul(Row::BYTES);
        let Some(records_end) = (self.layout.segment_bytes - BLOCK).checked_sub(bytes) else {
            return Ok(None);
        };
        let rows = Row::read_all(&self.device.read(end - BLOCK - bytes, bytes as usize)?, sum);
        Ok(rows.filter(|rows| rows.iter().all(|row| row.ends_before(records_end))))
    }

    /// The intact records of a segment that was not completed, and where the next one begins.
    pub(super) fn scan(&self, segment: Segment) -> io::Result<(Vec<Row>, u64)> {
        let (start, mut at, mut rows) = (self.layout.start_of(segment.place), BLOCK, Vec::new());
        while at + BLOCK <= self.layout.segment_bytes {
            let head = self.device.read(start + at, BLOCK as usize)?;
            let head = Head::read(&head).filter(|head| head.segment == segment.number);
            let bytes = head.map(|head| head.lengths.record());
            let Some(bytes) = bytes.filter(|bytes| at + bytes <= self.layout.segment_bytes) else {
                break;
            };
            let (blocks, row_at) = ((bytes / BLOCK) as u32, (at / BLOCK) as u32);
            if let Some(record) = self.record_at(Place::new(start + at, blocks))? {
                let (print, url) = (print(&record.key), record.url);
                rows.push(Row { print, url, at: row_at, blocks, ownership: Ownership::Owned });
            }
            at += bytes;
        }
        Ok((rows, at))
    }

    /// The records of the segment at `place`, older versions included.
    pub(super) fn rows_at(&self, place: u64) -> io::Result<Vec<Row>> {
        let head = self.device.read(self.layout.start_of(place), BLOCK as usize)?;
        let Some(number) = self.layout.segment_number(&head) else { return Ok(Vec::new()) };
        let segment = Segment { number, place };
        Ok(match self.rows_of(segment)? {
            Some(rows) => rows,
            None => self.scan(segment)?.0,
        })
    }

    /// Calls `see` with the records of the segment at `place` that can be found and that `wants`
    /// selects, until it returns false.
    pub(crate) fn visit(
        &self,
        place: u64,
        wants: impl Fn(&Row) -> bool,
        mut see: impl FnMut(Option<Record>) -> bool,
    ) -> io::Result<()> {
        for row in self.rows_at(place)?.iter().filter(|row| wants(row)) {
            let there = self.place_of(place, row);
            let is_present = self.places.get(row.print).is_some_and(|now| now.at() == there.at());
            if is_present && !see(self.record_at(there)?) {
                break;
            }
        }
        Ok(())
    }

    /// Number of segments.
    pub(crate) fn segments(&self) -> u64 {
        self.layout.segments
    }

    /// Whether new records with this `ownership` replace hardly any that are as valuable.
    pub(crate) fn has_room(&self, ownership: Ownership) -> bool {
        let capacity = self.layout.capacity();
        let has_duplicates =
            self.places.bytes_of(Ownership::Duplicate) >= capacity / DUPLICATES_SHARE;
        !self.is_full.load(Relaxed)
            || match ownership {
                Ownership::Owned => self.is_sparse() || has_duplicates,
                Ownership::Duplicate => self.places.bytes() < capacity / 3 * 2,
            }
    }

    /// Whether owned records are so few that none has to be evicted.
    pub(super) fn is_sparse(&self) -> bool {
        self.places.bytes_of(Ownership::Owned) < self.layout.capacity() / 3 * 2
    }

    /// Whether it writes such records at all. Each duplicate makes it copy owned records, which
    /// costs too much once these fill half of it.
    pub(crate) fn accepts(&self, ownership: Ownership) -> bool {
        ownership == Ownership::Owned
            || self.places.bytes_of(Ownership::Owned) < self.layout.capacity() / 2
    }

    /// Forgets the records of the segment at `place` that `is_gone` selects by what they are,
    /// without their body. Then they are not copied on, and their space is free once the segment is
    /// overwritten. Returns how many there were.
    pub(crate) fn sweep(&self, place: u64, is_gone: impl Fn(Record) -> bool) -> io::Result<usize> {
        let mut swept = 0;
        for row in self.rows_at(place)? {
            let there = self.place_of(place, &row);
            let is_present = self.places.get(row.print).is_some_and(|now| now.at() == there.at());
            if is_present && self.start_of(there)?.is_some_and(|start| is_gone(start.record)) {
                swept += usize::from(self.places.remove_at(row.print, there.at()).is_some());
            }
        }
        Ok(swept)
    }

    /// Calls `see` with the records of the segment at `place`, without their bodies, until it
    /// breaks.
    pub(crate) fn visit_starts(
        &self,
        place: u64,
        records: Records,
        mut see: impl FnMut(Record) -> ControlFlow<()>,
    ) -> io::Result<ControlFlow<()>> {
        for row in self.rows_at(place)? {
            let there = match records {
                Records::Live => self.live_place(place, &row),
                Records::All => Some(self.place_of(place, &row)),
            };
            if let Some(there) = there
                && let Some(start) = self.start_of(there)?
                && see(start.record).is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The place of the record in `row` of the segment at `segment`, if it is still found there.
    pub(super) fn live_place(&self, segment: u64, row: &Row) -> Option<Place> {
        self.places.get(row.print).filter(|now| now.at() == self.place_of(segment, row).at())
    }

    /// The start of the record at `place`, if it is intact.
    pub(super) fn start_of(&self, place: Place) -> io::Result<Option<Start>> {
        let read = |bytes: u64| self.device.read(place.at(), place.bytes().min(bytes) as usize);
        let mut content = read(START_BYTES)?;
        if let Some(head) = Head::read(&content).filter(|head| head.lengths.start() > START_BYTES) {
            content = read(head.lengths.start())?;
        }
        Ok(Start::take(self.layout.id, &mut [content.into()]))
    }
}

/// Which records of a disk are meant.
#[derive(Clone, Copy)]
pub(crate) enum Records {
    /// Those that a look-up finds.
    Live,
    /// Also those that were dropped or replaced, and are not overwritten yet.
    All,
}

/// Whether an entry with this first word of its key is in memory.
pub(crate) type InMemory = Arc<dyn Fn(u64) -> bool + Send + Sync>;
