//! The memory store: a table of values, and queues that say which of them is evicted next.
//!
//! A hit only takes a shared lock on a small part of the table. The queues are divided into shards,
//! each with its own lock and its share of the budget. An object larger than a shard would empty
//! it, so there are only as many shards as leave each large enough for the largest object, and
//! larger values are refused. The store never looks inside a value, and does not know whether it is
//! fresh.

mod queues;
mod shares;
mod mirrors;

use std::sync::Arc;

use bytes::Bytes;
use model::cache_share::Percentages;
use model::limits::{OBJECT_BYTES_MAX, OBJECTS_PER_SHARD_MIN};
use model::{CacheKey, DistributionName};
use parking_lot::{Mutex, MutexGuard};
use ports::{Demand, HITS_MAX, Mirrored, Ownership};
use wire::caches::ByOwnership;

use crate::evicted::{Evicted, Eviction};
use crate::lingering::{self, Lingering};
use crate::occupancy;
use crate::table::Table;
use crate::weigh::Weigh;

use mirrors::{Mirror, Mirrors};
use queues::{Kept, Queues};
use shares::Site;

/// The additional memory for evicted values that are still being read is the budget divided by
/// this.
const LINGERING_SHARE: u64 = 8;
/// Mirrors may take the budget divided by this; values are evicted for them.
const MIRRORS_SHARE: u64 = 8;
/// Bytes that an entry costs besides its value: up to 88 in the table, its ticket and a ghost.
const ENTRY_BYTES: u64 = 128;

/// The memory store, which evicts the least useful values when the budget is used up.
pub struct Memory<V> {
    table: Table<Kept<V>>,
    shards: Box<[Mutex<Queues>]>,
    shard_bytes: u64,
    lingering: Lingering<V>,
    mirrors: Mirrors,
    evicted: Evicted,
}

impl<V: Weigh> Memory<V> {
    /// A store of `budget_bytes`, plus an eighth for evicted values that are still being read. It
    /// has up to `shards` shards, each with its own lock, but only as many as leave each room for
    /// [`OBJECTS_PER_SHARD_MIN`] of the largest objects.
    pub fn new(budget_bytes: u64, shards: usize) -> Memory<V> {
        let roomy = budget_bytes / (OBJECTS_PER_SHARD_MIN * OBJECT_BYTES_MAX);
        let shards = roomy.min(shards as u64).max(1);
        Memory {
            table: Table::default(),
            shards: (0..shards).map(|_| Mutex::default()).collect(),
            shard_bytes: budget_bytes / shards,
            lingering: Lingering::new(budget_bytes / LINGERING_SHARE),
            mirrors: Mirrors::default(),
            evicted: Evicted::default(),
        }
    }

    /// The value stored under `key`.
    pub fn find(&self, key: &CacheKey) -> Option<Arc<V>> {
        self.table.get(key.ring_point(), |kept| {
            kept.note_use();
            (kept.key == *key).then(|| kept.value.clone())
        })
    }

    /// Stores `value` under `key` in place of an older value, and evicts others if necessary. A
    /// value that is larger than the unreserved part of a shard, or than the maximum share of its
    /// site, is not stored, but the older value is removed too.
    pub fn keep(&self, key: CacheKey, value: Arc<V>) {
        self.keep_for(key, value, Demand { ownership: Ownership::Owned, requests: 1 });
    }

    /// The same for a value that may be a duplicate.
    pub(crate) fn keep_for(&self, key: CacheKey, value: Arc<V>, mut demand: Demand) {
        if !value.counts_hits() {
            demand.ownership = Ownership::Owned;
        }
        let (bytes, mut shard) = (weigh(&*value), self.shard(&key));
        let site = shard.usage.find(value.distribution()).map(|(_, site)| site);
        let max = site.and_then(|site| site.max).unwrap_or(u64::MAX);
        let is_over = |site: &&Arc<Site>| bytes <= max && site.bytes() > max - bytes;
        if let Some((name, site)) = value.distribution().zip(site.filter(is_over).cloned()) {
            drop(shard);
            self.trim(name, &site, max - bytes);
            shard = self.shard(&key);
        }
        let room = self.room();
        if bytes > max.min(room.saturating_sub(shard.usage.reserved())) {
            drop(shard);
            self.remove(&key, |_| true);
            return self.lend(value);
        }
        shard.now = self.evicted.second();
        let (old, evicted) = shard.insert(&self.table, (key, value), demand, room);
        drop(shard);
        old.into_iter().for_each(|value| self.let_go(value));
        evicted.into_iter().for_each(|value| self.evict(value));
    }

    /// Gives these sites their shares, and all others none. It goes through all values.
    pub fn set_shares(&self, shares: impl IntoIterator<Item = (DistributionName, Percentages)>) {
        let sites = Arc::new(shares::sites(shares, self.shards.len() as u64, self.shard_bytes));
        self.shards.iter().for_each(|shard| shard.lock().set_sites(&self.table, sites.clone()));
        #[expect(clippy::iter_over_hash_type, reason = "a site only evicts its own values")]
        for (name, (_, site)) in &*sites {
            self.trim(name, site, site.max.unwrap_or(u64::MAX));
        }
    }

    /// Bytes of the values of each site that has a share.
    pub fn usage(&self) -> Vec<(DistributionName, u64)> {
        let sites = self.shards[0].lock().usage.sites().clone();
        sites.iter().map(|(name, (_, site))| (name.clone(), site.bytes())).collect()
    }

    /// Stores `value` from a disk, unless a newer one was fetched meanwhile.
    pub(crate) fn restore(&self, key: CacheKey, value: Arc<V>, ownership: Ownership) {
        match self.has_start(key.ring_point()) {
            true => self.lend(value),
            false => self.keep_for(key, value, Demand { ownership, requests: 0 }),
        }
    }

    /// Whose the value under `key` is.
    pub(crate) fn ownership(&self, key: &CacheKey) -> Option<Ownership> {
        self.table.get(key.ring_point(), |kept| Some(kept.ownership()))
    }

    pub(crate) fn set_ownership(&self, key: &CacheKey, ownership: Ownership) {
        if self.ownership(key).is_some_and(|known| known != ownership) {
            let mut shard = self.shard(key);
            self.table.update(key.ring_point(), |slot| {
                slot.iter_mut().for_each(|kept| shard.set_ownership(kept, ownership));
            });
        }
    }

    pub(crate) fn occupancy(&self) -> ByOwnership {
        occupancy::total(&Vec::from_iter(self.shards.iter().map(|shard| shard.lock().tallies)))
    }

    /// Holds `value`, which is not in the store, for its readers, as long as there is room.
    pub fn lend(&self, value: Arc<V>) {
        self.lingering.hold(value);
    }

    /// Removes `value` if it is the one stored under `key`.
    pub fn remove_if(&self, key: &CacheKey, value: &Arc<V>) {
        self.remove(key, |kept| Arc::ptr_eq(kept, value));
    }

    /// Notes a hit of `value`. Returns a mirror to be filled, if it gets one now.
    pub(crate) fn mirror(&self, key: &CacheKey, value: &Arc<V>) -> Option<Arc<Mirror>> {
        let body = (value.hits() == HITS_MAX).then(|| value.lent_body())?;
        let mirror = self.mirrors.offer(body, value.read_at(), self.bytes_max() / MIRRORS_SHARE)?;
        for shard in &self.shards {
            let evicted = shard.lock().shrink(&self.table, self.room());
            evicted.into_iter().for_each(|value| self.evict(value));
        }
        // If the value has left meanwhile, nobody else would remove its mirror.
        if !self.find(key).is_some_and(|kept| Arc::ptr_eq(&kept, value)) {
            self.mirrors.remove(body);
            return None;
        }
        Some(mirror)
    }

    /// Where a mirror has the first of `pieces`.
    pub(crate) fn mirrored(&self, pieces: &[Bytes]) -> Option<Mirrored> {
        self.mirrors.find(pieces)
    }

    /// The last time that a value with this URL was evicted, if that is not long ago.
    pub fn evicted(&self, host: &str, path: &str) -> Option<Eviction> {
        self.evicted.find((host, path))
    }

    /// Whether there is a value under a key with this first word.
    pub(crate) fn has_start(&self, word: u64) -> bool {
        self.table.get(word, |_| Some(())).is_some()
    }

    /// Returns up to `max` values that follow the key `after`, in an order of its own. Page by
    /// page, this lists all values while others are stored and removed.
    pub fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<V>)> {
        let after = after.as_ref().map(CacheKey::ring_point);
        self.table.page(after, max, |kept| (kept.key, kept.value.clone()))
    }

    /// Bytes in the store, with mirrors and its own overhead for each value.
    pub fn bytes(&self) -> u64 {
        self.shards.iter().map(|shard| shard.lock().bytes()).sum::<u64>() + self.mirrors.bytes()
    }

    /// Bytes that it may have.
    pub fn bytes_max(&self) -> u64 {
        self.shard_bytes * self.shards.len() as u64
    }

    /// Number of stored values.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether the store is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn remove(&self, key: &CacheKey, is_meant: impl Fn(&Arc<V>) -> bool) {
        let mut queues = self.shard(key);
        let is_meant = |kept: &mut Kept<V>| kept.key == *key && is_meant(&kept.value);
        if let Some(kept) = self.table.update(key.ring_point(), |slot| slot.take_if(is_meant)) {
            let value = queues.release(kept);
            drop(queues);
            self.let_go(value);
        }
    }

    /// Evicts values of one site until the rest fit into `bytes`.
    fn trim(&self, name: &DistributionName, site: &Arc<Site>, bytes: u64) {
        let mut empty_shards = 0;
        while site.bytes() > bytes && empty_shards < self.shards.len() {
            let mut shard = self.shards[site.next_shard(self.shards.len())].lock();
            // The shares may have changed meanwhile.
            let known = shard.usage.find(Some(name)).filter(|(_, now)| Arc::ptr_eq(now, site));
            let evicted = known.map(|(id, _)| *id).and_then(|id| shard.evict_of(&self.table, id));
            drop(shard);
            empty_shards = if evicted.is_some() { 0 } else { empty_shards + 1 };
            evicted.into_iter().for_each(|value| self.evict(value));
        }
    }

    /// Bytes that the values of one shard may have.
    fn room(&self) -> u64 {
        self.shard_bytes - self.mirrors.bytes().div_ceil(self.shards.len() as u64)
    }

    fn evict(&self, value: Arc<V>) {
        value.url().into_iter().for_each(|url| self.evicted.note(url, value.hits()));
        self.let_go(value);
    }

    /// Frees a value that has left the table, unless it is still being read.
    fn let_go(&self, value: Arc<V>) {
        self.mirrors.remove(value.lent_body());
        if lingering::is_read(&value) {
            self.lingering.hold(value);
        }
    }

    fn shard(&self, key: &CacheKey) -> MutexGuard<'_, Queues> {
        self.shards[key.ring_point() as u32 as usize % self.shards.len()].lock()
    }
}

/// The memory that a value uses, with the store's own overhead.
fn weigh(value: &impl Weigh) -> u64 {
    value.weight().saturating_add(ENTRY_BYTES)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};

    use proptest::prelude::*;

    use super::*;

    /// A value with a given weight.
    #[derive(Debug, PartialEq)]
    struct Blob {
        id: u64,
        bytes: u64,
    }

    impl Weigh for Blob {
        fn weight(&self) -> u64 {
            self.bytes
        }
    }

    const GIB: u64 = 1 << 30;

    fn key(id: u64) -> CacheKey {
        CacheKey::of(&[&id.to_le_bytes()])
    }

    fn blob(id: u64, bytes: u64) -> Arc<Blob> {
        Arc::new(Blob { id, bytes })
    }

    fn keep(memory: &Memory<Blob>, id: u64, bytes: u64) {
        memory.keep(key(id), blob(id, bytes));
    }

    fn clear(memory: &Memory<Blob>) {
        memory.page(None, usize::MAX).iter().for_each(|(key, value)| memory.remove_if(key, value));
    }

    #[test]
    fn keys_with_the_same_first_word_never_find_each_other_s_value() {
        let memory = Memory::new(GIB, 4);
        let twins = [1, 2].map(|last| std::array::from_fn(|at| if at < 31 { 7 } else { last }));
        let [one, other] = twins.map(CacheKey::from_bytes);
        memory.keep(one, blob(1, 10));
        assert_eq!(memory.find(&other), None);
        memory.keep(other, blob(2, 10));
        assert_eq!((memory.find(&one), memory.bytes()), (None, 10 + ENTRY_BYTES));
    }

    impl Weigh for [Bytes; 1] {
        fn weight(&self) -> u64 {
            self[0].len() as u64
        }

        fn lent_body(&self) -> &[Bytes] {
            self
        }

        fn hits(&self) -> u8 {
            HITS_MAX
        }
    }

    #[test]
    fn a_mirror_is_within_the_budget_and_leaves_with_its_value() {
        let memory = Memory::new(8 * ((1 << 20) + ENTRY_BYTES), 1);
        (0..8).for_each(|id| memory.keep(key(id), Arc::new([vec![0; 1 << 20].into()])));
        let value = memory.find(&key(0)).unwrap();
        assert!(memory.mirrored(&*value).is_none());
        memory.mirror(&key(0), &value).unwrap().fill().unwrap();
        assert!(memory.mirrored(&*value).is_some());
        assert_eq!((memory.len(), memory.bytes()), (7, memory.bytes_max() - ENTRY_BYTES));
        memory.remove_if(&key(0), &value);
        assert!(memory.mirrored(&*value).is_none() && memory.mirror(&key(0), &value).is_none());
        assert_eq!(memory.mirrors.bytes(), 0);
    }

    #[test]
    fn a_value_is_found_until_it_is_removed() {
        let memory = Memory::new(GIB, 4);
        keep(&memory, 1, 1_000);
        keep(&memory, 2, 2_000);
        assert_eq!(memory.find(&key(1)), Some(blob(1, 1_000)));
        assert_eq!((memory.len(), memory.bytes()), (2, 3_000 + 2 * ENTRY_BYTES));
        memory.remove(&key(1), |_| true);
        assert_eq!((memory.find(&key(1)), memory.len()), (None, 1));
        clear(&memory);
        assert_eq!((memory.find(&key(2)), memory.bytes(), memory.is_empty()), (None, 0, true));
        assert!(memory.page(None, 9).is_empty());
    }

    #[test]
    fn pages_list_stored_values_and_no_removed_ones() {
        let memory = Memory::new(50 * (1_000 + ENTRY_BYTES), 1);
        (0..200).for_each(|id| keep(&memory, id, 1_000));
        let page = memory.page(None, 1_000);
        assert_eq!(page.len(), memory.len());
        let (gone, value) = &page[0];
        memory.remove_if(gone, &blob(0, 1));
        assert!(memory.find(gone).is_some(), "another value under that key stays");
        memory.remove_if(gone, value);
        assert_eq!((memory.find(gone), memory.page(None, 1_000).len()), (None, page.len() - 1));
    }

    #[test]
    fn a_cleared_store_holds_as_much_as_a_new_one() {
        let memory = Memory::new(100 * (1_000 + ENTRY_BYTES), 1);
        for _ in 0..2 {
            (0..100).for_each(|id| keep(&memory, id, 1_000));
            assert_eq!(memory.len(), 100);
            clear(&memory);
        }
    }

    #[test]
    fn a_value_over_the_limit_is_refused_and_disturbs_nothing_else() {
        let memory = Memory::new(1_000_000, 8);
        assert_eq!(memory.shard_bytes, 1_000_000);
        let most = memory.shard_bytes - ENTRY_BYTES;
        (0..10).for_each(|id| keep(&memory, id, 1_000));
        for bytes in [most + 1, u64::MAX - ENTRY_BYTES, u64::MAX] {
            keep(&memory, 10, bytes);
            assert_eq!((memory.find(&key(10)), memory.len()), (None, 10), "{bytes}");
        }
        keep(&memory, 10, most);
        assert_eq!(memory.find(&key(10)), Some(blob(10, most)));
    }

    #[test]
    fn refusing_a_value_removes_the_older_one_under_its_key() {
        let memory = Memory::new(1_000_000, 1);
        keep(&memory, 1, 1_000);
        keep(&memory, 1, 1_000_000);
        assert_eq!(memory.find(&key(1)), None);
    }

    #[test]
    fn shards_are_few_enough_for_the_largest_object() {
        for (budget, wanted, expect) in [
            (0, 8, 1),
            (GIB / 4, 8, 1),
            (GIB - 1, 8, 3),
            (GIB, 8, 4),
            (GIB, 2, 2),
            (64 * GIB, 16, 16),
            (GIB, 0, 1),
        ] {
            let memory = Memory::<Blob>::new(budget, wanted);
            assert_eq!(memory.shards.len(), expect, "{budget} bytes, {wanted} wanted");
            assert_eq!(memory.shard_bytes, budget / expect as u64);
        }
    }

    #[test]
    fn storing_one_largest_object_evicts_little_of_a_full_store() {
        let memory = Memory::new(GIB, 4);
        let bytes = GIB / 2_000;
        (0..4_000).for_each(|id| keep(&memory, id, bytes));
        let before = memory.len();
        keep(&memory, 9_999, OBJECT_BYTES_MAX);
        assert!(memory.find(&key(9_999)).is_some());
        let lost = (OBJECT_BYTES_MAX / bytes) as usize + 1;
        assert!(memory.len() + lost >= before, "{before} values before, {} after", memory.len());
    }

    /// A least-recently-used store of `room` equal values, for comparison.
    struct Lru {
        room: usize,
        order: VecDeque<u64>,
    }

    impl Lru {
        fn request(&mut self, id: u64) -> bool {
            let at = self.order.iter().position(|held| *held == id);
            at.map(|at| self.order.remove(at));
            self.order.push_front(id);
            self.order.truncate(self.room);
            at.is_some()
        }
    }

    #[test]
    fn a_hot_set_survives_a_scan_that_would_empty_an_lru() {
        const BYTES: u64 = 10_000;
        let room = 1_000;
        let memory = Memory::new(room as u64 * (BYTES + ENTRY_BYTES), 1);
        let mut lru = Lru { room, order: VecDeque::new() };
        let mut request = |id| {
            let hit = memory.find(&key(id)).is_some();
            if !hit {
                keep(&memory, id, BYTES);
            }
            (hit, lru.request(id))
        };

        let hot = 0..500;
        for id in hot.clone().chain(hot.clone()).chain(hot.clone()).chain(10_000..13_000) {
            request(id);
        }
        let after: Vec<(bool, bool)> = hot.map(request).collect();

        let ours = after.iter().filter(|(ours, _)| *ours).count();
        let yardstick = after.iter().filter(|(_, lru)| *lru).count();
        assert_eq!(yardstick, 0, "the scan is too short to prove anything");
        assert!(ours >= 450, "{ours} of {} hot values survived", after.len());
        assert!(memory.bytes() <= room as u64 * (BYTES + ENTRY_BYTES));
    }

    #[test]
    fn threads_share_a_store_without_mixing_values_or_passing_the_budget() {
        let budget = GIB;
        let memory = Memory::new(budget, 4);
        std::thread::scope(|scope| {
            for thread in 0..4_u64 {
                let memory = &memory;
                scope.spawn(move || {
                    for step in 0..5_000_u64 {
                        let id = (step * 31 + thread * 17) % 400;
                        match step % 7 {
                            0..=2 => keep(memory, id, (step % 64) << 20),
                            3 => memory.remove(&key(id), |_| true),
                            _ => {
                                let found = memory.find(&key(id));
                                assert!(found.is_none_or(|blob| blob.id == id));
                            }
                        }
                        assert!(memory.bytes() <= budget);
                    }
                });
            }
        });
        assert!(!memory.is_empty());
        clear(&memory);
        assert_eq!((memory.len(), memory.bytes()), (0, 0));
    }

    #[derive(Clone, Debug)]
    enum Step {
        Keep(u64, u64),
        Find(u64),
        Remove(u64),
        Clear,
    }

    fn any_step() -> impl Strategy<Value = Step> {
        let id = 0..40_u64;
        prop_oneof![
            12 => (id.clone(), 0..GIB).prop_map(|(id, bytes)| Step::Keep(id, bytes)),
            12 => id.clone().prop_map(Step::Find),
            3 => id.prop_map(Step::Remove),
            1 => Just(Step::Clear),
        ]
    }

    proptest! {
        #[test]
        fn the_budget_holds_and_only_the_last_value_of_a_key_is_found(
            budget in 0..4 * GIB,
            steps in proptest::collection::vec(any_step(), 1..300),
        ) {
            let memory = Memory::new(budget, 4);
            let mut last = BTreeMap::new();
            for (id, step) in (0..).zip(steps) {
                match step {
                    Step::Keep(at, bytes) => {
                        memory.keep(key(at), blob(id, bytes));
                        last.insert(at, id);
                        let fits = bytes + ENTRY_BYTES <= memory.shard_bytes;
                        prop_assert_eq!(memory.find(&key(at)).is_some(), fits);
                    }
                    Step::Find(at) => {
                        let found = memory.find(&key(at)).map(|blob| blob.id);
                        prop_assert!(found.is_none() || found == last.get(&at).copied());
                    }
                    Step::Remove(at) => {
                        memory.remove(&key(at), |_| true);
                        last.remove(&at);
                    }
                    Step::Clear => {
                        clear(&memory);
                        last.clear();
                    }
                }
                prop_assert!(memory.bytes() <= budget);
                prop_assert!(memory.len() <= last.len());
                prop_assert_eq!(memory.is_empty(), memory.bytes() == 0);
            }
        }
    }
}
