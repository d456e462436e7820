//! A volume: one cache on disk, as its readers share it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use model::CacheKey;

use crate::disk::device::{Device, Wait};
use crate::disk::format::{BLOCK, Layout, Record, Row, print};
use crate::disk::places::{Place, Places};

/// Bytes at the start of a record in which usually everything is but a large body.
const START_BYTES: u64 = 2 * 1024;
/// Bytes of a record that a thread with other work may copy.
const COPIED_BYTES_MAX: u64 = 256 * 1024;

/// One cache on disk.
pub(crate) struct Volume<D> {
    pub(super) device: D,
    pub(super) layout: Layout,
    pub(super) places: Places,
    /// Whether every segment has been written, so that a new one replaces the oldest.
    pub(super) is_full: AtomicBool,
}

/// One segment, and how many others were written before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) place: u64,
}

impl<D: Device> Volume<D> {
    /// Reads the segments of `device`. If it has no cache that this program can read, a new one
    /// with the random number `id` is begun; then the reason is the last value.
    pub(super) fn open(device: D, id: u64) -> io::Result<(Volume<D>, Vec<Segment>)> {
        let bytes = device.bytes();
        let head = device.read(0, BLOCK as usize)?;
        let layout = Layout::read(&head, bytes).unwrap_or_else(|| {
            if head.iter().any(|byte| *byte != 0) {
                tracing::warn!("the cache on this disk is of another version: beginning anew");
            }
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
        Ok((Volume { device, layout, places: Places::default(), is_full }, segments))
    }

    /// Reads the record under `key`.
    pub(crate) fn read(&self, key: &CacheKey) -> io::Result<Option<Record>> {
        let Some(place) = self.places.get(print(key)) else { return Ok(None) };
        Ok(self.checked(key, place, self.record_at(place)?))
    }

    /// Reads it if that takes no longer than copying it: it is small, and in the machine's memory.
    pub(crate) fn read_now(&self, key: &CacheKey) -> Option<Record> {
        let place =
            self.places.get(print(key)).filter(|place| place.bytes() <= COPIED_BYTES_MAX)?;
        self.checked(key, place, self.load(place, Wait::Never).ok()?)
    }

    fn checked(&self, key: &CacheKey, place: Place, record: Option<Record>) -> Option<Record> {
        let record = record.filter(|record| record.key == *key);
        match &record {
            Some(_) => self.places.note_use(print(key), place),
            // It was overwritten, or never completely written.
            None => drop(self.places.remove_at(print(key), place.at())),
        }
        record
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
    }

    /// The records of a segment that is full; `None` if it is not.
    pub(super) fn rows_of(&self, segment: Segment) -> io::Result<Option<Vec<Row>>> {
        let end = self.layout.start_of(segment.place + 1);
        let tail = self.device.read(end - BLOCK, BLOCK as usize)?;
        let Some((count, sum)) = self.layout.rows_before(segment.number, &tail) else {
            return Ok(None);
        };
        let bytes = count.saturating_mul(Row::BYTES);
        if bytes > self.layout.segment_bytes {
            return Ok(None);
        }
        Ok(Row::read_all(&self.device.read(end - BLOCK - bytes, bytes as usize)?, sum))
    }

    /// The intact records of a segment that was not completed, and where the next one begins.
    pub(super) fn scan(&self, segment: Segment) -> io::Result<(Vec<Row>, u64)> {
        let (start, mut at, mut rows) = (self.layout.start_of(segment.place), BLOCK, Vec::new());
        while at + BLOCK <= self.layout.segment_bytes {
            let head = self.device.read(start + at, BLOCK as usize)?;
            let bytes = Record::bytes_after(&head, segment.number);
            let Some(bytes) = bytes.filter(|bytes| at + bytes <= self.layout.segment_bytes) else {
                break;
            };
            let (blocks, row_at) = ((bytes / BLOCK) as u32, (at / BLOCK) as u32);
            if let Some(record) = self.record_at(Place::new(start + at, blocks))? {
                let (print, url) = (print(&record.key), record.url);
                rows.push(Row { print, url, at: row_at, blocks });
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

    /// Whether new records replace hardly any that are still wanted.
    pub(crate) fn has_room(&self) -> bool {
        let bytes = self.layout.segment_bytes * self.layout.segments;
        !self.is_full.load(Relaxed) || self.places.bytes() < bytes / 3 * 2
    }

    /// Forgets the records of the segment at `place` that `is_gone` selects by what they are,
    /// without their body. Then they are not copied on, and their space is free once the segment is
    /// overwritten. Returns how many there were.
    pub(crate) fn sweep(&self, place: u64, is_gone: impl Fn(Record) -> bool) -> io::Result<usize> {
        let mut swept = 0;
        for row in self.rows_at(place)? {
            let there = self.place_of(place, &row);
            let is_present = self.places.get(row.print).is_some_and(|now| now.at() == there.at());
            if is_present && self.start_of(there)?.is_some_and(&is_gone) {
                swept += usize::from(self.places.remove_at(row.print, there.at()).is_some());
            }
        }
        Ok(swept)
    }

    /// A record without its body and without the proof that it is intact.
    fn start_of(&self, place: Place) -> io::Result<Option<Record>> {
        let content = self.device.read(place.at(), place.bytes().min(START_BYTES) as usize)?;
        match Record::read_start(content) {
            Ok(record) => Ok(Some(record)),
            Err(bytes) if bytes as u64 <= place.bytes() => {
                Ok(Record::read_start(self.device.read(place.at(), bytes)?).ok())
            }
            Err(_) => Ok(None),
        }
    }
}

/// Whether an entry with this first word of its key is in memory.
pub(crate) type InMemory = Arc<dyn Fn(u64) -> bool + Send + Sync>;
