//! The port to the cache: entries in memory, and those that a disk can bring there.

use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::CacheKey;

use crate::entry::Entry;

/// Some entries with their keys.
pub type Page = Vec<(CacheKey, Arc<Entry>)>;

/// The cache of this node. It may return purged entries; the gate decides what may be served.
pub trait Store: Send + Sync {
    /// The entry stored under `key`, if it is in memory.
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>>;
    /// The same, or else a small one from a disk, if that takes no waiting. It is for one response:
    /// it need not be in memory afterwards.
    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.find(key)
    }
    /// Loads the entry under `key` into memory from elsewhere, such as a disk; `None` if there is
    /// none. Afterwards it can be found, unless reading failed. Nothing is read before the future
    /// is polled.
    fn load(&self, _key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        None
    }
    /// Reads only the head of the object under `key`; `None` unless a disk has it, with a body of
    /// several slices.
    fn outline(&self, _key: &CacheKey) -> Option<BoxFuture<'static, Option<Outline>>> {
        None
    }
    /// Notes that `entry`, stored under `key`, answers a request.
    fn note_hit(&self, _key: &CacheKey, _entry: &Arc<Entry>) {}
    /// Where a file in memory has the first of `pieces`, if they are of a popular body.
    fn mirrored(&self, _pieces: &[Bytes]) -> Option<Mirrored> {
        None
    }
    /// Stores `entry`, and evicts others if necessary; it may refuse an entry that is too large.
    /// Evicted and refused entries that have readers are held as by [`Store::lend`].
    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: Demand);
    /// Notes whose the entry under `key` is now: owners change, and older records do not say.
    fn set_ownership(&self, _key: &CacheKey, _ownership: Ownership) {}
    /// Bytes that it can cache at the moment.
    fn capacity_bytes(&self) -> u64 {
        u64::MAX
    }
    /// Holds `entry`, which cannot be found in the store, for its readers, as long as there is
    /// room.
    fn lend(&self, entry: Arc<Entry>);
    /// Up to `max` entries that follow the key `after`, in an order that never changes.
    fn page(&self, after: Option<CacheKey>, max: usize) -> Page;
    /// The same for one `segment` of the disks, without bodies; `None` after the last one. An entry
    /// that was requested lately has a hit.
    fn disk_page(
        &self,
        _segment: u64,
        _after: Option<CacheKey>,
        _max: usize,
    ) -> BoxFuture<'static, io::Result<Option<Page>>> {
        Box::pin(std::future::ready(Ok(None)))
    }
    /// Whether an entry under `key` would evict hardly any that this node owns.
    fn has_room(&self, _key: &CacheKey) -> bool {
        true
    }
    /// Removes `entry`, if it is still stored under `key`.
    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>);
}

/// What the loss of a copy would cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    /// A far fetch: this node owns the key, or is far from its owner.
    Owned,
    /// A request to its owner, which is near.
    Duplicate,
}

/// Why an entry is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    /// Whose it is.
    pub ownership: Ownership,
    /// The requests that have waited for it; none if it is fetched in advance.
    pub requests: usize,
}

/// Bytes of a body in a file that never changes. The system sends them without a copy.
pub struct Mirrored {
    /// The file.
    pub file: Arc<OwnedFd>,
    /// Where they begin.
    pub at: u64,
    /// How many there are.
    pub bytes: usize,
}

/// An object on a disk, whose body can be read slice by slice.
pub struct Outline {
    /// Its head, as a manifest.
    pub head: Arc<Entry>,
    /// What tells this body from all others.
    pub generation: CacheKey,
    /// Loads the slice with a number into memory, under a key; otherwise like [`Store::load`].
    pub load: Box<dyn Fn(u64, CacheKey) -> BoxFuture<'static, ()> + Send + Sync>,
}

impl fmt::Debug for Outline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Outline").field(&self.generation).finish()
    }
}
