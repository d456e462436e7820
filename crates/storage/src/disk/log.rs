//! The log of a volume: writes records one after another, and makes room by overwriting the oldest
//! segment.
//!
//! Before a segment is overwritten, its records that were read lately, or that are also in memory,
//! are copied to the present one, each with one use less. So popular objects stay for as long as
//! they are popular, and an object that nobody requests again is written once. There is always one
//! segment ahead that may be overwritten at once. `eviction` has the rules for sites with a share.

mod eviction;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use model::CacheKey;

use crate::disk::device::Device;
use crate::disk::format::{BLOCK, Row, print};
use crate::disk::places::Place;
use crate::disk::record::Record;
use crate::disk::shares::Site;
use crate::disk::volume::{InMemory, Segment, Volume};
use eviction::{Plan, SiteOf};

/// Bytes that are collected before they are written.
const BUFFER_BYTES: usize = 1024 * 1024;
/// The part of a segment that may be filled with popular records of an older one: half of what
/// protected ones leave.
const COPIED_SHARE: u64 = 2;

/// The only writer of a volume.
pub(crate) struct Log<D> {
    volume: Arc<Volume<D>>,
    in_memory: InMemory,
    segment: Segment,
    rows: Vec<Row>,
    /// Bytes of the segment that are written.
    written: u64,
    /// The bytes that follow them.
    buffer: Vec<u8>,
    /// The places of the records in `buffer`, which readers must not know yet.
    unwritten: Vec<(u64, Place, Option<Arc<Site>>)>,
    /// How many segments after the present one are left as they are.
    skipped: u64,
    /// The places of the complete segments, by number.
    complete: BTreeMap<u64, u64>,
    /// The places of the segments whose records may not count towards their sites yet.
    unassigned: BTreeSet<u64>,
    site_of: SiteOf,
}

impl<D: Device> Log<D> {
    /// Continues after the last record on `device`, or begins a cache with the random number `id`.
    /// The volume knows no places until [`Log::recall`] has read them.
    pub(crate) fn open(device: D, id: u64, in_memory: InMemory) -> io::Result<(Log<D>, Recall)> {
        let (volume, mut segments) = Volume::open(device, id)?;
        let volume = Arc::new(volume);
        let last = segments.pop();
        let segment = last.unwrap_or(Segment { number: 1, place: 0 });
        let mut log = Log {
            volume: volume.clone(),
            in_memory,
            segment,
            rows: Vec::new(),
            written: 0,
            buffer: Vec::new(),
            unwritten: Vec::new(),
            skipped: 0,
            complete: BTreeMap::new(),
            unassigned: BTreeSet::new(),
            site_of: Box::new(|_| None),
        };
        if let Some(last) = last {
            let head = volume.device.read(volume.layout.start_of(last.place), BLOCK as usize)?;
            log.skipped = volume.layout.skipped_after(&head);
        }
        match last {
            None => log.begin(segment, 0),
            Some(last) => match volume.rows_of(last)? {
                Some(_) => {
                    segments.push(last);
                    // Shares are not known yet, so the segment after the next is given up.
                    log.begin(log.next(), 0);
                }
                None => log.resume(last)?,
            },
        }
        // The next segment was emptied before the last process ended.
        segments.retain(|segment| segment.place != log.next().place);
        segments.retain(|segment| segment.place != log.segment.place);
        log.complete = segments.iter().map(|segment| (segment.number, segment.place)).collect();
        Ok((log, Recall { left: segments }))
    }

    /// What the log writes to.
    pub(crate) fn volume(&self) -> &Arc<Volume<D>> {
        &self.volume
    }

    /// Goes on in a segment that a process has left behind.
    fn resume(&mut self, segment: Segment) -> io::Result<()> {
        (self.rows, self.written) = self.volume.scan(segment)?;
        for row in &self.rows {
            self.volume.places.put(row.print, self.volume.place_of(segment.place, row));
        }
        Ok(())
    }

    /// Reads the places of one more segment, the newest first. Returns whether there are more.
    pub(crate) fn recall(&self, recall: &mut Recall) -> io::Result<bool> {
        let Some(segment) = recall.left.pop() else { return Ok(false) };
        for row in self.rows_in(segment)? {
            self.volume.places.put_older(row.print, self.volume.place_of(segment.place, &row));
        }
        Ok(true)
    }

    fn rows_in(&self, segment: Segment) -> io::Result<Vec<Row>> {
        let mut rows = match self.volume.rows_of(segment)? {
            Some(rows) => rows,
            None => self.volume.scan(segment)?.0,
        };
        // Of two records with one key, the later one counts.
        rows.reverse();
        Ok(rows)
    }

    /// Whether there is a record under `key`, or will be after the next write.
    pub(crate) fn has(&self, key: &CacheKey) -> bool {
        let wanted = print(key);
        self.volume.places.get(wanted).is_some()
            || self.unwritten.iter().any(|(print, ..)| *print == wanted)
    }

    /// Appends `record`, which counts towards the share of `site`. Returns whether it was small
    /// enough.
    pub(crate) fn append(&mut self, record: &Record, site: Option<Arc<Site>>) -> io::Result<bool> {
        let (bytes, max) = (record.bytes(), site.as_ref().map_or(u64::MAX, |site| site.max()));
        if bytes > self.volume.layout.record_bytes_max().min(max) {
            return Ok(false);
        }
        if let Some(site) = &site {
            self.make_room_for(site, bytes)?;
        }
        if self.has_room(bytes) {
            return self.push(record, 0, site).map(|()| true);
        }
        self.complete()?;
        let next = self.next();
        let plan = self.plan_after(next, bytes, site.as_ref())?;
        self.begin(next, plan.skipped);
        self.push(record, 0, site)?;
        // Otherwise an older version of it could be copied behind it, and replace it.
        self.flush()?;
        self.empty(self.next(), &plan)?;
        Ok(true)
    }

    fn end(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    fn has_room(&self, bytes: u64) -> bool {
        let after = self.end() + bytes + Row::end_bytes(self.rows.len() + 1);
        after <= self.volume.layout.segment_bytes
    }

    fn push(&mut self, record: &Record, uses: u64, site: Option<Arc<Site>>) -> io::Result<()> {
        let blocks = (record.bytes() / BLOCK) as u32;
        let at = (self.end() / BLOCK) as u32;
        let row = Row { print: print(&record.key), url: record.url, at, blocks };
        let place = self.volume.place_of(self.segment.place, &row).used(uses);
        for piece in record.write(self.volume.layout.id, self.segment.number) {
            if self.buffer.len() + piece.len() > BUFFER_BYTES {
                self.flush()?;
            }
            self.buffer.extend_from_slice(&piece);
        }
        self.rows.push(row);
        self.unwritten.push((row.print, place, site));
        Ok(())
    }

    /// Writes what was collected. Only then is it found.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let start = self.volume.layout.start_of(self.segment.place);
        self.volume.device.write(start + self.written, &self.buffer)?;
        self.written = self.end();
        self.buffer.clear();
        for (print, place, site) in self.unwritten.drain(..) {
            self.volume.places.put(print, place);
            site.inspect(|site| self.volume.places.assign(print, site));
        }
        Ok(())
    }

    /// Overwrites all records of a URL, older versions included, and returns their number. Their
    /// first blocks stay, so that later records are still found.
    pub(crate) fn erase(&mut self, url: u64) -> io::Result<u64> {
        self.flush()?;
        let (volume, mut erased) = (&self.volume, 0);
        for segment in 0..volume.layout.segments {
            for row in volume.rows_at(segment)?.iter().filter(|row| row.url == url) {
                let place = volume.place_of(segment, row);
                volume.places.remove_at(row.print, place.at());
                let zeros = vec![0; (place.bytes() - BLOCK) as usize];
                volume.device.write(place.at() + BLOCK, &zeros)?;
                erased += 1;
            }
        }
        Ok(erased)
    }

    /// Writes the end of the present segment.
    fn complete(&mut self) -> io::Result<()> {
        self.flush()?;
        let layout = self.volume.layout;
        self.complete.insert(self.segment.number, self.segment.place);
        let end = layout.segment_end(self.segment.number, &self.rows);
        self.volume.device.write(layout.start_of(self.segment.place + 1) - end.len() as u64, &end)
    }

    fn next(&self) -> Segment {
        let Segment { number, place } = self.segment;
        Segment {
            number: number + 1,
            place: (place + 1 + self.skipped) % self.volume.layout.segments,
        }
    }

    fn begin(&mut self, segment: Segment, skipped: u64) {
        (self.segment, self.written, self.skipped) = (segment, 0, skipped);
        self.rows.clear();
        self.buffer.extend_from_slice(&self.volume.layout.segment_head(segment.number, skipped));
    }

    /// Forgets the records of the segment that is overwritten next, except those that the `plan`
    /// protects, and those that are worth another round.
    fn empty(&mut self, next: Segment, plan: &Plan) -> io::Result<()> {
        let layout = self.volume.layout;
        let head = self.volume.device.read(layout.start_of(next.place), BLOCK as usize)?;
        let Some(number) = layout.segment_number(&head) else { return Ok(()) };
        self.volume.is_full.store(true, Relaxed);
        let old = Segment { number, place: next.place };
        self.complete.remove(&number);
        let mut room = (layout.segment_bytes - plan.bytes) / COPIED_SHARE;
        let mut rows = self.rows_in(old)?;
        rows.sort_by_key(|row| !plan.protected.contains(&row.at));
        for row in rows {
            let (at, site) =
                (self.volume.place_of(old.place, &row).at(), self.volume.places.site(row.print));
            let Some(place) = self.volume.places.remove_at(row.print, at) else { continue };
            let is_popular = place.uses() > 0 || (self.in_memory)(row.print);
            let is_protected = plan.protected.contains(&row.at);
            let stays = is_protected || (is_popular && place.bytes() <= room);
            if !stays || !self.has_room(place.bytes()) {
                continue;
            }
            if let Some(record) = self.volume.record_at(place)? {
                room -= if is_protected { 0 } else { place.bytes() };
                self.push(&record, place.uses().saturating_sub(1), site)?;
            }
        }
        Ok(())
    }
}

/// The segments whose places are still to be read.
#[derive(Debug)]
pub(crate) struct Recall {
    left: Vec<Segment>,
}
