//! The manifest of a large object: its head, its length and the keys of its slices.

use std::sync::Arc;

use caching::Validators;
use model::CacheKey;
use model::object::Head;
use ports::{CachedResponse, Entry, Outline};

/// The manifest of one version of a large object.
#[derive(Clone, Debug)]
pub(crate) struct Manifest {
    /// The key under which it is stored.
    pub(crate) key: CacheKey,
    /// The head of the whole object.
    pub(crate) head: Arc<Head>,
    version: CacheKey,
    entry: Arc<Entry>,
    pub(crate) outline: Option<Arc<Outline>>,
}

/// Whether more of this `response` may be fetched later. Only such a copy remembers the
/// member of its pool.
pub(crate) fn may_have_slices(response: &http::HeaderMap) -> bool {
    caching::stated_length(response).is_some_and(|bytes| caching::slice_of(bytes) > 0)
}

impl Manifest {
    /// The manifest in `entry`, if it is one.
    pub(crate) fn of(key: CacheKey, entry: &Arc<Entry>) -> Option<Manifest> {
        let Entry::Manifest(copy) = entry.as_ref() else { return None };
        let head = Arc::new(copy.object.head.unpacked());
        let version = caching::version(&key, &head.headers, copy.object.body_bytes)?;
        Some(Manifest { key, head, version, entry: entry.clone(), outline: None })
    }

    /// The manifest of the object that a disk has as a whole under `key`.
    pub(crate) fn on_disk(key: CacheKey, outline: Outline) -> Option<Manifest> {
        let (version, entry) = (outline.generation, outline.head.clone());
        let head = Arc::new(entry.copy()?.object.head.unpacked());
        Some(Manifest { key, head, version, entry, outline: Some(Arc::new(outline)) })
    }

    /// Whether its slices can only come from the disk.
    pub(crate) fn is_on_disk(&self) -> bool {
        self.outline.is_some()
    }

    /// The entry in the store.
    pub(crate) fn entry(&self) -> &Arc<Entry> {
        &self.entry
    }

    /// Its head, tags and terms, without a body.
    pub(crate) fn copy(&self) -> &CachedResponse {
        self.entry.copy().expect("a manifest is made of an entry that has a copy")
    }

    /// The size of the whole object in bytes.
    pub(crate) fn length(&self) -> u64 {
        self.copy().object.body_bytes
    }

    /// The number of its last slice.
    pub(crate) fn last_slice(&self) -> u64 {
        caching::slice_of(self.length().saturating_sub(1))
    }

    /// What identifies its content.
    pub(crate) fn version(&self) -> CacheKey {
        self.version
    }

    /// Whether only a date tells its version from others.
    pub(crate) fn is_dated(&self) -> bool {
        Validators::strong(&self.head.headers).is_none()
    }

    /// The key of slice `number`.
    pub(crate) fn slice_key(&self, number: u64) -> CacheKey {
        caching::slice_key(&self.version, number)
    }

    /// The size of slice `number` in bytes; zero after the end.
    pub(crate) fn slice_bytes(&self, number: u64) -> u64 {
        caching::slice_range(number, self.length()).map_or(0, |range| range.bytes())
    }
}
