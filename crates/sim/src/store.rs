//! The simulated store of a node: a map with a maximum size that removes the oldest entries first.
//!
//! It replaces the cache: it is lost with its process, or the next process finds it on its disk,
//! without proof of validation, and loads each entry before it uses it. Like any store, it does not
//! decide what may be served.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{CacheKey, Object};
use ports::{CachedResponse, Entry};

use crate::history::Kept;
use crate::setting::Setting;
use crate::viewers;

/// Longer than any lease.
const A_YEAR: Duration = Duration::from_secs(365 * 86_400);

/// One node's store.
pub(crate) struct Memory {
    entries_max: usize,
    kept: Arc<Mutex<Held>>,
}

/// The number of removed entries that are held for their readers.
const LENT_MAX: usize = 64;

#[derive(Default)]
struct Held {
    entries: BTreeMap<CacheKey, Arc<Entry>>,
    /// What a process before this one has left on the disk.
    on_disk: BTreeMap<CacheKey, Arc<Entry>>,
    order: VecDeque<CacheKey>,
    lent: VecDeque<Arc<Entry>>,
}

impl Held {
    fn lend(&mut self, entry: Option<Arc<Entry>>) {
        self.lent.extend(entry);
        while self.lent.len() > LENT_MAX {
            self.lent.pop_front();
        }
    }
}

impl Memory {
    /// An empty store with room for `entries_max` entries.
    pub(crate) fn new(entries_max: usize) -> Memory {
        Memory { entries_max, kept: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Held> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Memory {
    /// Loses everything.
    pub(crate) fn wipe(&self) {
        *self.lock() = Held::default();
    }

    /// Leaves everything on the disk when a process ends, without the proofs of validation, since
    /// nobody knows what was purged after.
    pub(crate) fn outlive(&self) {
        let forgetful = |copy: &CachedResponse| {
            let mut object = copy.object.clone();
            object.head.proof_age = A_YEAR;
            CachedResponse::restore(object, copy.terms, copy.born_at)
        };
        let mut kept = self.lock();
        let Held { entries, on_disk, order, .. } = &mut *kept;
        order.clear();
        for (key, entry) in std::mem::take(entries) {
            let forgotten = match entry.as_ref() {
                Entry::Varies(_) => {
                    on_disk.insert(key, entry);
                    continue;
                }
                Entry::Object(copy) => Entry::Object(forgetful(copy)),
                Entry::Manifest(copy) => Entry::Manifest(forgetful(copy)),
                Entry::Slice(copy) => Entry::Slice(forgetful(copy)),
                Entry::Encoded(copy) => Entry::Encoded(forgetful(copy)),
            };
            on_disk.insert(key, Arc::new(forgotten));
        }
    }

    fn insert(kept: &mut Held, entries_max: usize, key: CacheKey, entry: Arc<Entry>) {
        match kept.entries.insert(key, entry) {
            None => kept.order.push_back(key),
            before => kept.lend(before),
        }
        while kept.entries.len() > entries_max {
            let Some(oldest) = kept.order.pop_front() else { break };
            let gone = kept.entries.remove(&oldest);
            kept.lend(gone);
        }
    }
}

impl ports::Store for Memory {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.lock().entries.get(key).cloned()
    }

    /// Half of what is on the disk can be read without waiting.
    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        let is_at_hand = key.ring_point().is_multiple_of(2);
        self.find(key).or_else(|| self.lock().on_disk.get(key).filter(|_| is_at_hand).cloned())
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.lock().on_disk.get(key)?;
        let (kept, entries_max, key) = (self.kept.clone(), self.entries_max, *key);
        let load = async move {
            let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(entry) = kept.on_disk.remove(&key) {
                Memory::insert(&mut kept, entries_max, key, entry);
            }
        };
        Some(load.boxed())
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>) {
        let mut kept = self.lock();
        kept.on_disk.remove(&key);
        Memory::insert(&mut kept, self.entries_max, key, entry);
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.lock().lend(Some(entry));
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let kept = self.lock();
        let page = kept.entries.range((from, Bound::Unbounded)).take(max);
        page.map(|(key, entry)| (*key, entry.clone())).collect()
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        let mut kept = self.lock();
        if kept.entries.get(key).is_some_and(|held| Arc::ptr_eq(held, entry)) {
            let gone = kept.entries.remove(key);
            kept.lend(gone);
            kept.order.retain(|other| other != key);
        }
    }
}

/// A store that records its copies, so that the positions that they claim can be checked.
pub(crate) struct Watched {
    /// The store.
    pub(crate) inner: Arc<Memory>,
    /// The node.
    pub(crate) node: usize,
    /// The records.
    pub(crate) setting: Arc<Setting>,
}

impl ports::Store for Watched {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.inner.find(key)
    }

    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.inner.peek(key)
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.inner.load(key)
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>) {
        if let Entry::Object(copy) = entry.as_ref() {
            let Object { attributes, head, .. } = &copy.object;
            let mut pages = self.setting.scenario.site.pages.iter();
            let page = pages.position(|page| page.attributes == **attributes);
            let (at, node, as_of) = (self.setting.now(), self.node, head.as_of);
            if let Some((page, version)) = page.zip(viewers::version_of(&head.headers.unpack())) {
                let kept = Kept { at, node, as_of };
                self.setting.history.write().keep(page, version, kept);
            }
        }
        self.inner.keep(key, entry);
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.inner.lend(entry);
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        self.inner.page(after, max)
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        self.inner.drop_if(key, entry);
    }
}
