//! Reads for viewers. They run on threads of their own, and are limited in number, bytes and time:
//! beyond that, an entry counts as missing.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use model::limits::SLICE_BYTES;
use model::{CacheKey, Fields, Object};
use ports::{CachedResponse, Entry};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::disk::Disk;
use crate::disk::device::CacheFile;
use crate::disk::format::print;
use crate::disk::places::Place;
use crate::disk::record::{Record, Start};
use crate::disk::volume::Volume;

/// Reads at once. More of them wait nowhere.
pub(super) const READS_MAX: usize = 256;
/// KiB of all reads in progress; a larger record is read alone. Others wait for their turn.
const READ_KIB_MAX: u32 = 16 * 1024;
/// How long a read may take before the next tier is asked instead, and how much longer for each
/// MiB.
const PATIENCE: Duration = Duration::from_millis(500);
const PATIENCE_PER_MIB: Duration = Duration::from_millis(20);

/// What is left for reads, in number and in KiB.
pub(super) struct Room([Arc<Semaphore>; 2]);

/// An object of which only the head was read.
pub(crate) struct Opened {
    /// The head, as a manifest.
    pub(crate) head: Arc<Entry>,
    start: Start,
    place: Place,
}

impl Disk {
    /// Reads the entry under `key`.
    pub(crate) async fn read(&self, key: CacheKey) -> Option<Entry> {
        let bytes = self.bytes_of(&key)?;
        self.entry_of(self.wait_for(key, bytes, move |volume| volume.read(&key)).await?)
    }

    /// Copies it if it is small, and the system has it in memory.
    pub(crate) fn read_now(&self, key: &CacheKey) -> Option<Entry> {
        let volume = self.shared.volume.load();
        self.entry_of(volume.as_ref().filter(|_| !self.shared.rests())?.read_now(key)?)
    }

    /// Reads the head of the object under `key`.
    pub(crate) async fn open(&self, key: CacheKey) -> Option<Opened> {
        let (start, place) = self.wait_for(key, 0, move |volume| volume.read_start(&key)).await?;
        let Entry::Object(head) = self.entry_of(start.record.clone())? else { return None };
        Some(Opened { head: Arc::new(Entry::Manifest(head)), start, place })
    }

    /// Reads slice `number` of its body.
    pub(crate) async fn read_slice(&self, opened: Arc<Opened>, number: u64) -> Option<Entry> {
        let (key, head) = (opened.start.record.key, opened.head.clone());
        let Entry::Manifest(whole) = &*head else { return None };
        let (_, bytes) = opened.start.slice(number)?;
        let read = move |volume: &Volume<_>| volume.read_slice(&opened.start, opened.place, number);
        let body = self.wait_for(key, SLICE_BYTES, read).await?;
        let Object { attributes, tags, head, .. } = whole.object.clone();
        let object = Object::restore(attributes, tags, head.with(Fields::default()), body, bytes);
        Some(Entry::Slice(CachedResponse::restore(object, whole.terms, whole.born_at)))
    }

    /// Has another thread `read` so many `bytes` of the record under `key`.
    async fn wait_for<T: Send + 'static>(
        &self,
        key: CacheKey,
        bytes: u64,
        read: impl FnOnce(&Volume<CacheFile>) -> io::Result<Option<T>> + Send + 'static,
    ) -> Option<T> {
        let volume =
            self.shared.volume.load_full().filter(|_| !self.shared.has_just_failed(&key))?;
        let patience = PATIENCE + PATIENCE_PER_MIB * (bytes >> 20) as u32;
        let room = timeout(patience, self.room.take(bytes)).await.ok()??;
        let reading = self.threads.call(move || (read(&volume), room));
        match timeout(patience, reading).await {
            Ok(Ok((Ok(found), _room))) => return found,
            Ok(Ok((Err(error), _))) => {
                // A part of the disk that is damaged must not cost a pause each time.
                self.forget(&key);
                self.shared.rest(format!("cannot read: {error}"));
            }
            Ok(Err(ended)) => self.shared.rest(format!("cannot read: {ended}")),
            Err(_) => self.shared.note_timeout(&key, patience),
        }
        None
    }

    /// Bytes of the record under `key`, if it probably has one.
    pub(crate) fn bytes_of(&self, key: &CacheKey) -> Option<u64> {
        let place = self.shared.volume.load().as_ref()?.places.get(print(key))?;
        (!self.shared.rests()).then(|| place.bytes())
    }

    fn entry_of(&self, record: Record) -> Option<Entry> {
        self.shared.reads.fetch_add(1, Relaxed);
        self.shared.context.read(record)
    }
}

impl Opened {
    /// What tells this body from all others.
    pub(crate) fn generation(&self) -> CacheKey {
        self.start.generation()
    }
}

impl Room {
    pub(super) fn new() -> Room {
        Room([READS_MAX, READ_KIB_MAX as usize].map(Semaphore::new).map(Arc::new))
    }

    async fn take(&self, bytes: u64) -> Option<[OwnedSemaphorePermit; 2]> {
        let [reads, kib] = self.0.clone();
        let read = reads.try_acquire_owned().ok()?;
        Some([read, kib.acquire_many_owned(READ_KIB_MAX.min((bytes >> 10) as u32)).await.ok()?])
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn reads_wait_for_bytes_and_are_refused_beyond_their_number() {
        let room = Room::new();
        let take = |kib: u32| room.take(u64::from(kib) << 10).now_or_never();
        let all = [READ_KIB_MAX - 1, 1].map(|kib| take(kib).unwrap().unwrap());
        assert!(take(1).is_none());
        drop(all);
        assert!(take(READ_KIB_MAX + 1).unwrap().is_some());
        let _all: Vec<_> = (0..READS_MAX).map(|_| take(1).unwrap().unwrap()).collect();
        assert!(take(1).unwrap().is_none());
    }
}
