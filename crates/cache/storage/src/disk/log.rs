//! The log of a volume: writes records one after another, and makes room by overwriting a segment.
//!
//! There is always one segment ahead that may be overwritten at once. `eviction` chooses and empties
//! it, and `site_shares` has the rules for sites with a share.

mod eviction;
mod site_shares;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use model::CacheKey;
use ports::Ownership;

use crate::disk::device::Device;
use crate::disk::format::{BLOCK, Row, print};
use crate::disk::places::Place;
use crate::disk::record::{BodySums, Record};
use crate::disk::shares::Site;
use crate::disk::volume::{InMemory, Segment, Volume};
pub(crate) use eviction::Evictions;
use site_shares::SiteOf;

/// Bytes that are collected before they are written.
const BUFFER_BYTES: usize = 1024 * 1024;

/// The only writer of a volume.
pub(crate) struct Log<D> {
    volume: Arc<Volume<D>>,
    in_memory: InMemory,
    segment: Segment,
    rows: Vec<Row>,
    /// Bytes of the segment that are written.
    written: u64,
    /// The bytes that follow them, shared with the cache in memory.
    buffer: Vec<Bytes>,
    buffered_bytes: usize,
    /// The places of the records in `buffer`, which readers must not know yet.
    unwritten: Vec<(u64, Place, Reason)>,
    /// Whether the rest of the segment may still have bytes of evicted records.
    has_old_bytes: bool,
    /// How many segments after the present one are left as they are.
    skipped: u64,
    /// The places of all other segments, in the order in which they have their turn.
    queue: VecDeque<u64>,
    evictions: Evictions,
    appended_bytes: u64,
    /// The places of the complete segments, by number.
    complete: BTreeMap<u64, u64>,
    /// The places of the segments whose records may not count towards their sites yet.
    unassigned: BTreeSet<u64>,
    site_of: SiteOf,
}

/// Why a record is written.
enum Reason {
    /// It is new, and counts towards the share of this site.
    New(Option<Arc<Site>>),
    /// It is copied from this place, where readers find it until then.
    Copy(Place),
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
            buffered_bytes: 0,
            unwritten: Vec::new(),
            has_old_bytes: last.is_some_and(|last| last.number > 1),
            skipped: 0,
            queue: VecDeque::new(),
            evictions: Evictions::default(),
            appended_bytes: 0,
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
        let written = || segments.iter().map(|segment| segment.place);
        let taken: BTreeSet<u64> = written().chain([log.segment.place, log.next().place]).collect();
        let unused = (0..volume.layout.segments).filter(|place| !taken.contains(place));
        log.queue = unused.chain(written()).collect();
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
    pub(crate) fn append(
        &mut self,
        record: &Record,
        site: Option<Arc<Site>>,
        ownership: Ownership,
    ) -> io::Result<bool> {
        self.append_summed(record, &record.body_sums(self.volume.layout.id), site, ownership)
    }

    /// The same with the `sums` of its body. Those for an earlier cache are computed again.
    pub(crate) fn append_summed(
        &mut self,
        record: &Record,
        sums: &BodySums,
        site: Option<Arc<Site>>,
        ownership: Ownership,
    ) -> io::Result<bool> {
        if sums.id != self.volume.layout.id {
            return self.append(record, site, ownership);
        }
        let (bytes, max) = (record.bytes(), site.as_ref().map_or(u64::MAX, |site| site.max()));
        if bytes > self.volume.layout.record_bytes_max().min(max) {
            return Ok(false);
        }
        if let Some(site) = &site {
            self.make_room_for(site, bytes)?;
        }
        if self.has_room(bytes) {
            return self.push(record, sums, ownership, Reason::New(site)).map(|()| true);
        }
        self.complete()?;
        let next = self.next();
        let plan = self.plan(bytes, site.as_ref())?;
        let segments = self.volume.layout.segments;
        self.has_old_bytes = self.number_at(next.place)?.is_some();
        self.begin(next, (plan.place + segments - next.place - 1) % segments);
        self.push(record, sums, ownership, Reason::New(site))?;
        // Otherwise an older version of it could be copied behind it, and replace it.
        self.flush()?;
        if let Some(number) = self.number_at(plan.place)? {
            self.volume.is_full.store(true, Relaxed);
            self.complete.remove(&number);
        }
        self.empty(plan)?;
        Ok(true)
    }

    /// Bytes of the new and the copied records since the last call.
    pub(crate) fn take_appended_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.appended_bytes)
    }

    /// The number of the segment at `place`, if one was written there.
    fn number_at(&self, place: u64) -> io::Result<Option<u64>> {
        let head = self.volume.device.read(self.volume.layout.start_of(place), BLOCK as usize)?;
        Ok(self.volume.layout.segment_number(&head))
    }

    fn end(&self) -> u64 {
        self.written + self.buffered_bytes as u64
    }

    fn has_room(&self, bytes: u64) -> bool {
        let after = self.end() + bytes + Row::end_bytes(self.rows.len() + 1);
        after <= self.volume.layout.segment_bytes
    }

    fn push(
        &mut self,
        record: &Record,
        sums: &BodySums,
        ownership: Ownership,
        reason: Reason,
    ) -> io::Result<()> {
        let blocks = (record.bytes() / BLOCK) as u32;
        let at = (self.end() / BLOCK) as u32;
        let row = Row { print: print(&record.key), url: record.url, at, blocks, ownership };
        let place = self.volume.place_of(self.segment.place, &row);
        for piece in record.write(sums, self.segment.number) {
            if self.buffered_bytes + piece.len() > BUFFER_BYTES {
                self.flush()?;
            }
            self.collect(piece);
        }
        self.appended_bytes += place.bytes();
        self.rows.push(row);
        self.unwritten.push((row.print, place, reason));
        Ok(())
    }

    fn collect(&mut self, piece: Bytes) {
        self.buffered_bytes += piece.len();
        self.buffer.push(piece);
    }

    /// Writes what was collected. Only then is it found.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let start = self.volume.layout.start_of(self.segment.place);
        self.volume.device.write_pieces(start + self.written, &self.buffer)?;
        self.written = self.end();
        self.buffer.clear();
        self.buffered_bytes = 0;
        let places = &self.volume.places;
        for (print, place, reason) in self.unwritten.drain(..) {
            match reason {
                Reason::New(site) => {
                    places.put(print, place);
                    site.inspect(|site| places.assign(print, site));
                }
                Reason::Copy(old) => {
                    places.put_copy(print, old.at(), place.used(old.uses().saturating_sub(1)));
                }
            }
        }
        Ok(())
    }

    /// Overwrites all records with the marks of these `urls`, older versions included, and returns
    /// their number. Their first blocks stay, so that later records are still found. It waits for
    /// the device.
    ///
    /// With a `filter`, for a mark that several URLs share, a record that can be read is only
    /// overwritten and counted if that selects it.
    pub(crate) fn erase(
        &mut self,
        urls: &BTreeSet<u64>,
        filter: Option<&dyn Fn(Record) -> bool>,
    ) -> io::Result<u64> {
        self.flush()?;
        self.zero_rest()?;
        self.zero_cut_segment()?;
        let (volume, mut erased) = (&self.volume, 0);
        for segment in 0..volume.layout.segments {
            for row in volume.rows_at(segment)?.iter().filter(|row| urls.contains(&row.url)) {
                let place = volume.place_of(segment, row);
                let is_selected = match filter {
                    Some(filter) => volume.record_at(place)?.map(filter),
                    None => Some(true),
                };
                if is_selected == Some(false) {
                    continue;
                }
                volume.places.remove_at(row.print, place.at());
                let zeros = vec![0; (place.bytes() - BLOCK) as usize];
                volume.device.write(place.at() + BLOCK, &zeros)?;
                erased += u64::from(is_selected.is_some());
            }
        }
        volume.device.sync()?;
        Ok(erased)
    }

    /// Overwrites what evicted records have left behind the last one. No row says whose it is.
    fn zero_rest(&mut self) -> io::Result<()> {
        let layout = self.volume.layout;
        let start = layout.start_of(self.segment.place) + self.written;
        if self.has_old_bytes {
            self.zero(start..layout.start_of(self.segment.place + 1))?;
        }
        self.has_old_bytes = false;
        Ok(())
    }

    /// The same for a segment that has lost its end, since the disk has shrunk.
    fn zero_cut_segment(&self) -> io::Result<()> {
        let place = self.volume.layout.segments;
        let rest = self.volume.layout.start_of(place)..self.volume.device.bytes();
        if rest.start + BLOCK <= rest.end && self.number_at(place)?.is_some() {
            self.zero(rest)?;
        }
        Ok(())
    }

    fn zero(&self, range: Range<u64>) -> io::Result<()> {
        range.clone().step_by(BUFFER_BYTES).try_for_each(|at| {
            self.volume.device.write(at, &vec![0; BUFFER_BYTES.min((range.end - at) as usize)])
        })
    }

    /// Writes the end of the present segment.
    fn complete(&mut self) -> io::Result<()> {
        self.flush()?;
        self.zero_rest()?;
        let layout = self.volume.layout;
        self.queue.push_back(self.segment.place);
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
        self.collect(Bytes::copy_from_slice(
            &self.volume.layout.segment_head(segment.number, skipped),
        ));
    }
}

/// The segments whose places are still to be read.
#[derive(Debug)]
pub(crate) struct Recall {
    left: Vec<Segment>,
}
