//! A disk under the memory store: holds far more objects than memory, and still has them after a
//! crash.
//!
//! One thread writes what the cache offers (`writer`, `log`). It takes the entries from a queue,
//! and what does not fit into that is not written, so that no viewer ever waits for a disk. Others
//! read what viewers need (`reader`, `volume`). Everything that is read is checked: what was
//! written in part is missing, never wrong. Nobody decides here whether an entry may be served.
//!
//! When the disk fails or is slow, the cache goes on without it, and it is tried again after a
//! while.

mod admission;
mod blocks;
mod content;
mod device;
mod failures;
mod format;
pub mod fuzzing;
mod history;
mod log;
mod places;
mod reader;
mod record;
mod requests;
mod reservation;
mod shares;
mod status;
mod volume;
mod writer;
#[cfg(test)]
mod tests;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, Sender};
use std::time::Duration;
use std::{io, thread};

use arc_swap::{ArcSwap, ArcSwapOption};
use model::{CacheKey, DistributionName, Moment, Secret};
use parking_lot::{Mutex, MutexGuard};
use ports::{Entry, Host, Ownership};
use tokio::sync::oneshot;

use crate::occupancy::{MeanAge, Tally};
use admission::Admission;
use content::Context;
pub(crate) use content::{SEVERAL_PATHS, has_url, url_mark};
use device::CacheFile;
use failures::{Failure, Failures};
use format::{Row, print};
use reader::Room;
pub(crate) use shares::Shares;
pub use status::{Condition, DiskOptions, DiskStatus, Verified};
pub(crate) use volume::Records;
use volume::{InMemory, Volume};
pub(crate) use writer::{Erasure, Occasion};
use writer::{Offer, PAUSE_BYTES_MAX, Work};

/// How long a disk is left alone that has failed, or keeps timing out.
const REST: Duration = Duration::from_secs(5);
/// How long a disk does not count as capacity after it could not be opened or written. It is much
/// longer than [`REST`], so that keys do not move back and forth between nodes.
const PROBATION: Duration = Duration::from_secs(60);
/// Duplicates are written while at most the queue's size divided by this is waiting.
const DUPLICATES_QUEUE_SHARE: u64 = 4;

/// What all disks of a node need.
#[derive(Clone)]
pub struct Surroundings {
    /// The clocks.
    pub host: Arc<dyn Host>,
    /// The secret of the mesh that this node belongs to.
    pub secret: Arc<dyn Fn() -> Secret + Send + Sync>,
    /// Bytes that may wait to be written.
    pub queued_bytes_max: u64,
}

/// A disk of the cache.
pub(crate) struct Disk {
    shared: Arc<Shared>,
    room: Room,
    /// For all that reads it.
    pub(crate) threads: offload::Pool,
    queue: Mutex<Option<Sender<Work>>>,
    writer: Mutex<Option<thread::JoinHandle<()>>>,
}

struct Shared {
    options: DiskOptions,
    context: Context,
    began_at: Moment,
    volume: ArcSwapOption<Volume<CacheFile>>,
    shares: ArcSwap<Shares>,
    admission: Mutex<Admission>,
    /// By [`Ownership`].
    eviction_ages: Mutex<[MeanAge; 2]>,
    condition: Mutex<Condition>,
    failed_at: Mutex<Option<Moment>>,
    failed_reads: Mutex<Failures>,
    /// Until then it is not read, in nanoseconds.
    rests_until: AtomicU64,
    queued_bytes: AtomicU64,
    queued_bytes_max: u64,
    reads: AtomicU64,
    written_bytes: AtomicU64,
    dropped: AtomicU64,
}

impl Disk {
    /// Starts to use the disk. Until its places are read, it has only some of its entries.
    /// `in_memory` says whether an entry with this first word of its key is in memory.
    pub(crate) fn start(
        options: DiskOptions,
        surroundings: &Surroundings,
        in_memory: InMemory,
    ) -> io::Result<Disk> {
        let Surroundings { host, secret, queued_bytes_max } = surroundings.clone();
        let shared = Arc::new(Shared {
            options,
            began_at: host.now(),
            context: Context { host, secret, boot: boot() },
            volume: ArcSwapOption::empty(),
            shares: ArcSwap::default(),
            admission: Mutex::default(),
            eviction_ages: Mutex::default(),
            condition: Mutex::new(Condition::Loading),
            failed_at: Mutex::default(),
            failed_reads: Mutex::default(),
            rests_until: AtomicU64::new(0),
            queued_bytes: AtomicU64::new(0),
            queued_bytes_max,
            reads: AtomicU64::new(0),
            written_bytes: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
        });
        let (queue, offers) = mpsc::channel();
        let thread = thread::Builder::new().name("cache-disk".into());
        let writer = thread.spawn({
            let shared = shared.clone();
            move || shared.write_until_closed(&offers, &in_memory)
        })?;
        let (queue, writer) = (Mutex::new(Some(queue)), Mutex::new(Some(writer)));
        let threads = offload::Pool::new("cache-read", reader::READS_MAX);
        Ok(Disk { shared, room: Room::new(), threads, queue, writer })
    }

    /// Whether it probably has an entry under `key`.
    pub(crate) fn has(&self, key: &CacheKey) -> bool {
        self.bytes_of(key).is_some()
    }

    /// Whose the entry under `key` is.
    pub(crate) fn ownership(&self, key: &CacheKey) -> Ownership {
        let place = self.shared.volume.load().as_ref().and_then(|it| it.places.get(print(key)));
        place.map_or(Ownership::Owned, |place| place.ownership())
    }

    pub(crate) fn set_ownership(&self, key: &CacheKey, ownership: Ownership) {
        if let Some(volume) = &*self.shared.volume.load() {
            volume.places.set_ownership(print(key), ownership);
        }
    }

    /// What it is filled with, by [`Ownership`].
    pub(crate) fn tallies(&self) -> [Tally; 2] {
        let volume = self.shared.volume.load();
        [Ownership::Owned, Ownership::Duplicate].map(|ownership| Tally {
            bytes: volume.as_ref().map_or(0, |volume| volume.places.bytes_of(ownership)),
            eviction_age: self.shared.eviction_ages.lock()[ownership as usize],
        })
    }

    pub(crate) fn is_copy_on_write(&self) -> bool {
        self.shared.volume.load().as_ref().is_some_and(|volume| volume.device.is_copy_on_write)
    }

    /// Gives these sites their shares, and all others none.
    pub(crate) fn set_shares(&self, shares: Arc<Shares>) {
        if self.shared.shares.swap(shares.clone()) != shares {
            let queue = self.queue.lock();
            queue.iter().for_each(|queue| drop(queue.send(Work::SetShares)));
        }
    }

    /// Bytes of the records of each site that has a share, as far as they are counted.
    pub(crate) fn usage(&self) -> Vec<(DistributionName, u64)> {
        let Some(volume) = self.shared.volume.load_full() else { return Vec::new() };
        volume.sites.load().iter().map(|(name, site)| (name.clone(), site.bytes())).collect()
    }

    /// Bytes that it reserves.
    pub(crate) fn bytes(&self) -> u64 {
        self.shared.options.bytes
    }

    /// The same, or none if it has failed lately.
    pub(crate) fn usable_bytes(&self) -> u64 {
        let is_recent = |moment| self.shared.context.host.now().since(moment) < PROBATION;
        if self.shared.failed_at.lock().is_some_and(is_recent) { 0 } else { self.bytes() }
    }

    /// Writes `entry` soon, unless too much is waiting.
    pub(crate) fn offer(
        &self,
        key: CacheKey,
        entry: &Entry,
        ownership: Ownership,
        occasion: Occasion,
    ) {
        let (shared, bytes) = (&self.shared, entry.weight());
        let share = entry.distribution().and_then(|name| shared.shares.load().get(name).copied());
        if share.is_some_and(|share| share.max == 0) {
            return;
        }
        // A disk that falls behind must not drop owned copies for duplicates.
        let is_behind =
            shared.queued_bytes.load(Relaxed) > shared.queued_bytes_max / DUPLICATES_QUEUE_SHARE;
        if is_behind && ownership == Ownership::Duplicate {
            shared.dropped.fetch_add(1, Relaxed);
            return;
        }
        let Some(id) = shared.volume.load().as_ref().map(|it| it.layout.id) else { return };
        let Some(record) = shared.context.write(key, entry) else { return };
        let queued = shared.queued_bytes.fetch_add(bytes, Relaxed) + bytes;
        let is_taken = queued <= shared.queued_bytes_max && {
            let sums = record.body_sums(id);
            let site = entry.distribution().cloned();
            let offer = Box::new(Offer { record, sums, site, bytes, ownership, occasion });
            self.queue.lock().as_ref().is_some_and(|queue| queue.send(Work::Write(offer)).is_ok())
        };
        if !is_taken {
            shared.queued_bytes.fetch_sub(bytes, Relaxed);
            shared.dropped.fetch_add(1, Relaxed);
        } else if (queued - bytes..queued).contains(&PAUSE_BYTES_MAX) {
            self.writer.lock().iter().for_each(|writer| writer.thread().unpark());
        }
    }

    /// Forgets what it has under `key`.
    pub(crate) fn forget(&self, key: &CacheKey) {
        if let Some(volume) = &*self.shared.volume.load() {
            volume.places.remove(print(key));
        }
    }

    /// Overwrites all that it has of some URLs, and counts the records.
    pub(crate) async fn erase(&self, erasure: Arc<Erasure>) -> io::Result<u64> {
        let (answer, erased) = oneshot::channel();
        let queue = self.queue.lock().clone();
        let is_sent = queue.is_some_and(|queue| queue.send(Work::Erase(erasure, answer)).is_ok());
        let gone = || io::Error::other("the node stops");
        if is_sent { erased.await.map_err(|_| gone())? } else { Err(gone()) }
    }

    /// Up to `max` entries that `wants` selects. `marks` are those of their URL, if they have one
    /// in common; without it, everything on the disk is read. This blocks.
    pub(crate) fn search(
        &self,
        marks: Option<[u64; 2]>,
        max: usize,
        wants: impl Fn(&Entry) -> bool,
    ) -> io::Result<Vec<Entry>> {
        let mut found = Vec::new();
        let Some(volume) = self.shared.volume.load_full() else { return Ok(found) };
        for segment in 0..volume.segments() {
            if found.len() == max {
                break;
            }
            let is_of = |row: &Row| marks.is_none_or(|marks| marks.contains(&row.url));
            volume.visit(segment, is_of, |record| {
                let entry = record.and_then(|record| self.shared.context.read(record));
                found.extend(entry.filter(&wants));
                found.len() < max
            })?;
        }
        Ok(found)
    }

    /// Calls `see` with all entries, without their bodies, until it breaks. Returns whether it has
    /// seen all. This blocks.
    pub(crate) fn visit(
        &self,
        records: Records,
        mut see: impl FnMut(&CacheKey, &Entry) -> ControlFlow<()>,
    ) -> io::Result<bool> {
        let Some(volume) = self.shared.volume.load_full() else { return Ok(false) };
        let is_ready = *self.shared.condition() == Condition::Ready;
        for segment in 0..volume.segments() {
            let seen = volume.visit_starts(segment, records, |record| {
                let (key, entry) = (record.key, self.shared.context.read(record));
                entry.map_or(ControlFlow::Continue(()), |entry| see(&key, &entry))
            })?;
            if seen.is_break() {
                return Ok(false);
            }
        }
        Ok(is_ready)
    }

    pub(crate) fn has_room(&self) -> bool {
        self.shared.volume.load().as_ref().is_some_and(|it| it.has_room(Ownership::Owned))
    }

    /// The number of its segments; none if it has failed.
    pub(crate) fn segments(&self) -> io::Result<u64> {
        if *self.shared.condition() == Condition::Loading {
            return Err(io::Error::other("its index is still loading"));
        }
        Ok(self.shared.volume.load().as_ref().map_or(0, |volume| volume.segments()))
    }

    /// See [`ports::Store::disk_page`]. This blocks.
    pub(crate) fn page(
        &self,
        segment: u64,
        after: Option<CacheKey>,
        max: usize,
    ) -> io::Result<ports::Page> {
        let mut page = Vec::new();
        let Some(volume) = self.shared.volume.load_full() else { return Ok(page) };
        let mut rows = volume.rows_at(segment)?;
        rows.retain(|row| Some(row.print) > after.as_ref().map(print));
        rows.sort_by_key(|row| row.print);
        for place in rows.iter().filter_map(|row| volume.live_place(segment, row)) {
            let Some(start) = volume.start_of(place)? else { continue };
            let key = start.record.key;
            let Some(entry) = self.shared.context.read(start.record) else { continue };
            if place.uses() > 0 {
                entry.note_hit();
            }
            page.push((key, Arc::new(entry)));
            if page.len() == max {
                break;
            }
        }
        Ok(page)
    }

    /// Forgets the entries in one segment that `is_gone` selects; their bodies may be missing.
    /// Returns whether there are more segments. This blocks.
    pub(crate) fn sweep(&self, segment: u64, is_gone: impl Fn(&Entry) -> bool) -> io::Result<bool> {
        let Some(volume) = self.shared.volume.load_full() else { return Ok(false) };
        let read = |record| self.shared.context.read(record);
        let swept = volume.sweep(segment, |record| read(record).is_some_and(|it| is_gone(&it)))?;
        if swept > 0 {
            tracing::debug!(segment, swept, "purged objects leave the disk");
        }
        Ok(segment + 1 < volume.segments())
    }

    /// Reads one segment, and returns how many records are intact and how many are damaged; `None`
    /// after the last. This blocks.
    pub(crate) fn verify(&self, segment: u64) -> io::Result<Option<Verified>> {
        let Some(volume) = self.shared.volume.load_full() else {
            return Err(io::Error::other("the disk does not work"));
        };
        if segment >= volume.segments() {
            return Ok(None);
        }
        let mut verified = Verified { segments: volume.segments(), ..Verified::default() };
        volume.visit(
            segment,
            |_| true,
            |record| {
                verified.intact += u64::from(record.is_some());
                verified.damaged += u64::from(record.is_none());
                true
            },
        )?;
        Ok(Some(verified))
    }

    /// Its state and counters.
    pub(crate) fn status(&self) -> DiskStatus {
        let shared = &self.shared;
        let volume = shared.volume.load();
        DiskStatus {
            directory: shared.options.directory.clone(),
            condition: shared.condition().clone(),
            bytes: shared.options.bytes,
            entries: volume.as_ref().map_or(0, |volume| volume.places.len() as u64),
            reads: shared.reads.load(Relaxed),
            written_bytes: shared.written_bytes.load(Relaxed),
            uptime: shared.context.host.now().since(shared.began_at),
            dropped: shared.dropped.load(Relaxed),
        }
    }

    /// Writes what is waiting, and ends.
    pub(crate) fn close(&self) {
        drop(self.queue.lock().take());
        let writer = self.writer.lock().take();
        writer.map(thread::JoinHandle::join);
    }
}

impl Shared {
    fn condition(&self) -> MutexGuard<'_, Condition> {
        self.condition.lock()
    }

    /// Changes the condition, and logs that.
    fn change_to(&self, next: Condition) {
        let mut condition = self.condition();
        let directory = self.options.directory.display();
        match (&*condition, &next) {
            (before, now) if before == now => return,
            (Condition::Resting(_), Condition::Resting(_)) => {}
            (_, Condition::Resting(reason)) => {
                tracing::warn!(%directory, reason, "the cache goes on without this disk");
            }
            (Condition::Resting(_), _) => tracing::info!(%directory, "the cache uses this disk"),
            (Condition::Loading | Condition::Ready, _) => {}
        }
        *condition = next;
    }

    fn rests(&self) -> bool {
        let until = self.rests_until.load(Relaxed);
        until > 0 && self.context.host.now() < Moment::at(Duration::from_nanos(until))
    }

    fn has_just_failed(&self, key: &CacheKey) -> bool {
        self.failed_reads.lock().has(print(key), self.context.host.now())
    }

    /// Notes a read that was given up after `timeout`.
    fn note_timeout(&self, key: &CacheKey, timeout: Duration) {
        let reason = format!("a read took more than {} ms", timeout.as_millis());
        let failure = self.failed_reads.lock().add(print(key), self.context.host.now());
        let directory = self.options.directory.display();
        match failure {
            Failure::Counted => {}
            Failure::Single => tracing::warn!(%directory, reason, "a read of the cache timed out"),
            Failure::Persistent => self.rest(format!("reads keep timing out: {reason}")),
        }
    }

    /// Leaves the disk alone for a while.
    fn rest(&self, reason: String) {
        let until = self.context.host.now().plus(REST).since_start();
        self.rests_until.store(until.as_nanos() as u64, Relaxed);
        self.change_to(Condition::Resting(reason));
    }
}

/// A number that changes whenever the machine is started; a random one if it does not say.
fn boot() -> u64 {
    let id = std::fs::read("/proc/sys/kernel/random/boot_id");
    id.map_or_else(|_| rand::random(), |id| twox_hash::XxHash3_64::oneshot(&id))
}
