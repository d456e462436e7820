//! A node's store: a map that evicts the oldest entries first, with a disk behind it. Like any
//! store, it does not decide what may be served.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::limits::SLICE_BYTES;
use model::{CacheKey, Object};
use parking_lot::{Mutex, MutexGuard};
use ports::{CachedResponse, Demand, Entry, Outline};

use crate::origin::Gate;

/// Longer than any lease.
const A_YEAR: Duration = Duration::from_secs(365 * 86_400);
/// Evicted entries that a bounded store holds for their readers.
const LENT_MAX: usize = 64;

/// One node's store.
#[derive(Clone)]
pub struct MemoryStore {
    held: Arc<Mutex<Held>>,
    /// Whether every read from the disk waits for [`MemoryStore::disk_gate`]. Otherwise half of
    /// them take no waiting, and all read whole entries.
    is_gated: bool,
    /// Reads from the disk wait until this is open.
    pub disk_gate: Gate,
}

#[derive(Default)]
struct Held {
    entries_max: usize,
    lent_max: usize,
    entries: BTreeMap<CacheKey, Arc<Entry>>,
    on_disk: BTreeMap<CacheKey, Arc<Entry>>,
    /// The keys in memory, oldest first.
    order: VecDeque<CacheKey>,
    lent: VecDeque<Arc<Entry>>,
    demands: Vec<Demand>,
    hits: usize,
    lookups: usize,
    disk_reads: usize,
}

impl MemoryStore {
    /// A store without a limit, whose disk waits for a gate.
    pub fn gated() -> MemoryStore {
        let held = Held { entries_max: usize::MAX, lent_max: usize::MAX, ..Held::default() };
        MemoryStore { held: Arc::new(Mutex::new(held)), is_gated: true, disk_gate: Gate::default() }
    }

    /// A store with room for `entries_max` entries.
    pub fn bounded(entries_max: usize) -> MemoryStore {
        let held = Held { entries_max, lent_max: LENT_MAX, ..Held::default() };
        let disk_gate = Gate::default();
        disk_gate.open();
        MemoryStore { held: Arc::new(Mutex::new(held)), is_gated: false, disk_gate }
    }

    /// How often an entry was searched in memory.
    pub fn lookups(&self) -> usize {
        self.lock().lookups
    }

    /// Why each entry was stored, in their order.
    pub fn demands(&self) -> Vec<Demand> {
        self.lock().demands.clone()
    }

    /// How many hits it has been told of.
    pub fn hits(&self) -> usize {
        self.lock().hits
    }

    /// How many reads from the disk have begun.
    pub fn disk_reads(&self) -> usize {
        self.lock().disk_reads
    }

    /// Loses everything.
    pub fn wipe(&self) {
        let mut held = self.lock();
        *held = Held { entries_max: held.entries_max, lent_max: held.lent_max, ..Held::default() };
    }

    /// Drops the entries that are only held for their readers.
    pub fn drop_lent(&self) {
        self.lock().lent.clear();
    }

    /// Moves all entries from memory to the disk.
    pub fn leave_memory(&self) {
        self.move_to_disk(|entry| entry);
    }

    /// The same when a process ends: without the proofs of validation, since nobody knows what was
    /// purged after.
    pub fn outlive(&self) {
        let unproven = |copy: &CachedResponse| {
            let mut object = copy.object.clone();
            object.head.proof_age = A_YEAR;
            CachedResponse::restore(object, copy.terms, copy.born_at)
        };
        self.move_to_disk(|entry| match entry.as_ref() {
            Entry::Varies(_) => entry,
            Entry::Object(copy) => Arc::new(Entry::Object(unproven(copy))),
            Entry::Manifest(copy) => Arc::new(Entry::Manifest(unproven(copy))),
            Entry::Slice(copy) => Arc::new(Entry::Slice(unproven(copy))),
            Entry::Derived(it) => Arc::new(Entry::Derived(it.with_copy(unproven(&it.copy)))),
        });
    }

    fn move_to_disk(&self, change: impl Fn(Arc<Entry>) -> Arc<Entry>) {
        let mut held = self.lock();
        held.order.clear();
        let entries = mem::take(&mut held.entries);
        held.on_disk.extend(entries.into_iter().map(|(key, entry)| (key, change(entry))));
    }

    /// Brings into memory what `read` finds, once the gate is open.
    fn read(
        &self,
        key: CacheKey,
        read: impl FnOnce(&mut Held) -> Option<Arc<Entry>> + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let store = self.clone();
        let load = async move {
            store.lock().disk_reads += 1;
            store.disk_gate.passed().await;
            let mut held = store.lock();
            if let Some(entry) = read(&mut held) {
                held.insert(key, entry);
            }
        };
        load.boxed()
    }

    fn lock(&self) -> MutexGuard<'_, Held> {
        self.held.lock()
    }
}

impl ports::Store for MemoryStore {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        let mut held = self.lock();
        held.lookups += 1;
        held.entries.get(key).cloned()
    }

    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        let is_readable = !self.is_gated && key.ring_point().is_multiple_of(2);
        self.find(key).or_else(|| self.lock().on_disk.get(key).filter(|_| is_readable).cloned())
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.lock().on_disk.get(key)?;
        let key = *key;
        Some(self.read(key, move |held| held.on_disk.remove(&key)))
    }

    fn outline(&self, key: &CacheKey) -> Option<BoxFuture<'static, Option<Outline>>> {
        let whole = self.lock().on_disk.get(key).filter(|_| self.is_gated).cloned()?;
        let copy = whole.copy().filter(|_| whole.content_bytes() > SLICE_BYTES)?;
        let object = copy.object.clone();
        let terms = copy.terms;
        let head = Arc::new(Entry::Manifest(CachedResponse::new(object.clone(), terms)));
        let body = object.body().concat();
        let store = self.clone();
        let load = move |number, key| {
            let slice = body.chunks(SLICE_BYTES as usize).nth(number as usize).unwrap().to_vec();
            let Object { attributes, tags, head, .. } = object.clone();
            let slice = Object::new(attributes, tags, &head.unpacked(), vec![slice.into()]);
            store
                .read(key, move |_| Some(Arc::new(Entry::Slice(CachedResponse::new(slice, terms)))))
        };
        Some(ready(Some(Outline { head, generation: *key, load: Box::new(load) })).boxed())
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: Demand) {
        let mut held = self.lock();
        held.demands.extend(self.is_gated.then_some(demand));
        held.on_disk.remove(&key);
        held.insert(key, entry);
    }

    fn note_hit(&self, _: &CacheKey, entry: &Arc<Entry>) {
        entry.note_hit();
        self.lock().hits += 1;
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.lock().lend(Some(entry));
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let held = self.lock();
        let page = held.entries.range((from, Bound::Unbounded)).take(max);
        page.map(|(key, entry)| (*key, entry.clone())).collect()
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        let mut held = self.lock();
        if held.entries.get(key).is_some_and(|there| Arc::ptr_eq(there, entry)) {
            let evicted = held.entries.remove(key);
            held.lend(evicted);
            held.order.retain(|other| other != key);
        }
    }
}

impl Held {
    fn insert(&mut self, key: CacheKey, entry: Arc<Entry>) {
        match self.entries.insert(key, entry) {
            None => self.order.push_back(key),
            replaced => self.lend(replaced),
        }
        while self.entries.len() > self.entries_max {
            let Some(oldest) = self.order.pop_front() else { break };
            let evicted = self.entries.remove(&oldest);
            self.lend(evicted);
        }
    }

    fn lend(&mut self, entry: Option<Arc<Entry>>) {
        self.lent.extend(entry);
        while self.lent.len() > self.lent_max {
            self.lent.pop_front();
        }
    }
}
