//! Mutants of a cache, rings and a disk that return something else than was stored.
//!
//! Each replaces one port of one node. Other nodes get the answers that a correct node would give
//! in this state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::Guard;
use bytes::Bytes;
use control::PurgeStatus;
use follow::{Replica, Shelf};
use futures_util::future::BoxFuture;
use model::limits::CAPACITY_MAX;
use model::{CacheKey, LogPosition, Member, Moment, NodeName, Tags};
use parking_lot::{Mutex, MutexGuard};
use placement::View;
use ports::{CachedResponse, Entry, Mesh};

use crate::dice::Dice;

/// A store that changes copies when they are read.
pub(super) struct Altered {
    /// The honest port.
    pub(super) inner: Arc<dyn ports::Store>,
    /// Whether it changes the copies with these tags.
    pub(super) applies: fn(&Tags) -> bool,
    /// Changes a copy.
    pub(super) alter: fn(&Replica, &CachedResponse) -> Option<CachedResponse>,
    /// What the node has applied.
    pub(super) replica: Arc<Replica>,
}

impl ports::Store for Altered {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        let entry = self.inner.find(key)?;
        if entry.copy().is_some_and(|copy| !(self.applies)(&copy.object.tags)) {
            return Some(entry);
        }
        let altered = |copy: &CachedResponse| (self.alter)(&self.replica, copy);
        match entry.as_ref() {
            Entry::Varies(_) => return Some(entry),
            Entry::Object(copy) => altered(copy).map(Entry::Object),
            Entry::Manifest(copy) => altered(copy).map(Entry::Manifest),
            Entry::Slice(copy) => altered(copy).map(Entry::Slice),
            Entry::Derived(it) => altered(&it.copy).map(|copy| Entry::Derived(it.with_copy(copy))),
        }
        .map(Arc::new)
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.inner.load(key)
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: ports::Demand) {
        self.inner.keep(key, entry, demand);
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

/// Returns a copy as if it had just been fetched.
pub(super) fn sticky(replica: &Replica, copy: &CachedResponse) -> Option<CachedResponse> {
    let mut object = copy.object.clone();
    object.head.as_of = replica.applied();
    Some(CachedResponse::new(object, copy.terms))
}

/// Returns a copy as a versioned file.
pub(super) fn versioned(replica: &Replica, copy: &CachedResponse) -> Option<CachedResponse> {
    let mut object = copy.object.clone();
    let tag = Tags::of(replica.state().secret(), [model::tag::VERSIONED].into_iter());
    object.tags = object.tags.union(&tag);
    Some(CachedResponse::new(object, copy.terms))
}

/// Drops copies from before the last log entry.
pub(super) fn sweep_all(replica: &Replica, copy: &CachedResponse) -> Option<CachedResponse> {
    let object = copy.object.clone();
    (object.head.as_of >= replica.applied()).then(|| CachedResponse::new(object, copy.terms))
}

/// Stores a copy as if it had been validated forever.
pub(super) fn ever_proven(entry: &Entry) -> Option<Entry> {
    let Entry::Object(copy) = entry else { return None };
    let mut object = copy.object.clone();
    // A time in the future is never too old.
    object.head.requested_at = Moment::at(AGES);
    object.head.proof_age = Duration::ZERO;
    Some(Entry::Object(CachedResponse::new(object, copy.terms)))
}

/// Stores a derived object as newer than any purge.
pub(super) fn young_derived(entry: &Entry) -> Option<Entry> {
    let Entry::Derived(derived) = entry else { return None };
    let mut object = derived.copy.object.clone();
    object.head.as_of = LogPosition::new(u16::MAX, 0);
    Some(Entry::Derived(derived.with_copy(CachedResponse::new(object, derived.copy.terms))))
}

/// Stores a derived object without its other URLs.
pub(super) fn first_input(entry: &Entry) -> Option<Entry> {
    let Entry::Derived(derived) = entry else { return None };
    let CachedResponse { object, terms, .. } = &derived.copy;
    let mut changed = derived.with_copy(CachedResponse::new(object.clone(), *terms));
    changed.other_urls.clear();
    Some(Entry::Derived(changed))
}

/// A store that replaces entries when they are written.
pub(super) struct Replacing(
    pub(super) Arc<dyn ports::Store>,
    pub(super) fn(&Entry) -> Option<Entry>,
);

impl ports::Store for Replacing {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.0.find(key)
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.0.load(key)
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: ports::Demand) {
        self.0.keep(key, self.1(&entry).map_or(entry, Arc::new), demand);
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.0.lend(entry);
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        self.0.page(after, max)
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        self.0.drop_if(key, entry);
    }
}

/// Treats purged copies as stale, so that their validators are used.
pub(super) struct Reviver {
    /// The honest port.
    pub(super) inner: Arc<dyn ports::Store>,
    /// What the node has applied.
    pub(super) replica: Arc<Replica>,
    /// Purged entries, with their stale replacements.
    pub(super) revived: Mutex<BTreeMap<CacheKey, Revived>>,
}

/// A purged entry.
pub(super) struct Revived {
    purged: Arc<Entry>,
    stale: Arc<Entry>,
}

impl Reviver {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<CacheKey, Revived>> {
        self.revived.lock()
    }

    fn is_purged(&self, entry: &Entry) -> bool {
        let Entry::Object(CachedResponse { object, .. }) = entry else { return false };
        let (state, as_of) = (self.replica.state(), object.head.as_of);
        state.purge_status(&object.attributes, &object.tags, as_of) == PurgeStatus::Hard
    }

    fn revive(&self, entry: &Entry) -> Option<Arc<Entry>> {
        let Entry::Object(copy) = entry else { return None };
        let mut object = copy.object.clone();
        object.head.as_of = self.replica.applied();
        object.head.initial_age = AGES;
        Some(Arc::new(Entry::Object(CachedResponse::new(object, copy.terms))))
    }
}

impl ports::Store for Reviver {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        let entry = self.inner.find(key)?;
        if !self.is_purged(&entry) {
            return Some(entry);
        }
        let mut revived = self.lock();
        if let Some(Revived { purged, stale }) = revived.get(key)
            && Arc::ptr_eq(purged, &entry)
            && !self.is_purged(stale)
        {
            return Some(stale.clone());
        }
        let stale = self.revive(&entry)?;
        revived.insert(*key, Revived { purged: entry, stale: stale.clone() });
        Some(stale)
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        self.inner.load(key)
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: ports::Demand) {
        self.inner.keep(key, entry, demand);
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.inner.lend(entry);
    }

    /// Not needed here: nobody sweeps this store.
    fn page(&self, _: Option<CacheKey>, _: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        Vec::new()
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        self.inner.drop_if(key, entry);
    }
}

/// More than any lifetime.
const AGES: Duration = Duration::from_secs(10 * 365 * 86_400);

/// Stores nothing.
pub(super) struct Forgetful;

impl ports::Store for Forgetful {
    fn find(&self, _: &CacheKey) -> Option<Arc<Entry>> {
        None
    }

    fn keep(&self, _: CacheKey, _: Arc<Entry>, _: ports::Demand) {}

    fn lend(&self, _: Arc<Entry>) {}

    fn page(&self, _: Option<CacheKey>, _: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        Vec::new()
    }

    fn drop_if(&self, _: &CacheKey, _: &Arc<Entry>) {}
}

/// Rings that differ from those of all other nodes.
pub(super) struct Shuffled {
    /// The honest port.
    pub(super) inner: Arc<dyn ports::Members>,
    /// The node.
    pub(super) node: usize,
}

impl ports::Members for Shuffled {
    fn mesh(&self) -> Guard<Arc<Mesh>> {
        let mesh = self.inner.mesh();
        let mut dice = Dice::new(self.node as u64);
        let reweigh = |member: &Member| {
            let capacity = dice.below(CAPACITY_MAX as usize / 10) + 1;
            Member { capacity: u32::try_from(capacity).unwrap_or(1), ..member.clone() }
        };
        let members: Vec<Member> = mesh.view.members().iter().map(reweigh).collect();
        let view = Arc::new(View::build(mesh.view.version(), members));
        Guard::from_inner(Arc::new(Mesh::new(view, mesh.alive.clone())))
    }

    fn doubt(&self, node: &NodeName) {
        self.inner.doubt(node);
    }
}

/// A disk that stores every entry twice, or never syncs.
pub(super) struct FaultyShelf(pub(super) Arc<dyn Shelf>, pub(super) super::Mutant);

impl Shelf for FaultyShelf {
    fn last(&self) -> LogPosition {
        self.0.last()
    }

    fn entries(&self) -> u64 {
        self.0.entries()
    }

    fn append(&self, first: LogPosition, commands: &[Bytes]) {
        let times = if self.1 == super::Mutant::Stutter { 2 } else { 1 };
        let stored = commands.iter().flat_map(|command| vec![command.clone(); times]);
        self.0.append(first, &stored.collect::<Vec<_>>());
    }

    fn sync(&self, position: LogPosition) -> futures_util::future::BoxFuture<'_, ()> {
        if self.1 == super::Mutant::NoSync { Box::pin(async {}) } else { self.0.sync(position) }
    }

    fn replace(&self, position: LogPosition, snapshot: Bytes) {
        self.0.replace(position, snapshot);
    }
}
