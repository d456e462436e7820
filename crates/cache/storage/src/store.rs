//! The store of a node: memory, over disks if there are any.
//!
//! Every entry goes to memory. Its disk hears of its first requests, and decides whether it is worth
//! writing (`disk::admission`).

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::limits::SLICE_BYTES;
use model::{CacheKey, CacheShare, DistributionName};
use ports::{Demand, Entry, Mirrored, Outline, Ownership, Page};
use tokio::task::spawn_blocking;
use wire::caches::{Occupancy, Urls};

use crate::disk::{
    Disk, DiskOptions, DiskStatus, Erasure, Occasion, Records, SEVERAL_PATHS, Shares, Surroundings,
    Verified, has_url, url_mark,
};
use crate::promotion::Promotion;
use crate::{Memory, Weigh, occupancy};

/// The hits of an entry in memory that its disk hears of. More would change nothing there.
const REPORTED_HITS_MAX: u8 = 3;

impl Weigh for Entry {
    fn weight(&self) -> u64 {
        Entry::weight(self)
    }

    fn is_lent(&self) -> bool {
        Entry::is_lent(self)
    }

    fn lent_body(&self) -> &[Bytes] {
        Entry::lent_body(self)
    }

    fn read_at(&self) -> u32 {
        Entry::read_at(self)
    }

    fn url(&self) -> Option<(&str, &str)> {
        let attributes = self.attributes().filter(|_| self.is_object())?;
        Some((attributes.host.as_str(), attributes.path.as_str()))
    }

    fn distribution(&self) -> Option<&DistributionName> {
        Entry::distribution(self)
    }

    fn is_versioned(&self) -> bool {
        self.copy().is_some_and(|copy| copy.object.tags.is_versioned())
    }

    fn counts_hits(&self) -> bool {
        !matches!(self, Entry::Varies(_) | Entry::Derived(_))
    }

    fn hits(&self) -> u8 {
        Entry::hits(self)
    }
}

/// The store of a node.
pub struct Store {
    memory: Arc<Memory<Entry>>,
    promotion: Promotion,
    disk_hits: AtomicU64,
    disks: Vec<Arc<Disk>>,
    surroundings: Option<Surroundings>,
}

impl Store {
    /// A store in `memory` alone.
    pub fn new(memory: Memory<Entry>) -> Store {
        Store {
            memory: Arc::new(memory),
            promotion: Promotion::to(0),
            disk_hits: AtomicU64::new(0),
            disks: Vec::new(),
            surroundings: None,
        }
    }

    /// The same over `disks`.
    pub fn over(self, disks: Vec<DiskOptions>, surroundings: &Surroundings) -> io::Result<Store> {
        let disk = |options| {
            let memory = self.memory.clone();
            let in_memory = Arc::new(move |print| memory.has_start(print));
            Disk::start(options, surroundings, in_memory).map(Arc::new)
        };
        let disks: Vec<_> = disks.into_iter().map(disk).collect::<io::Result<_>>()?;
        let promotion = Promotion::to(if disks.is_empty() { 0 } else { self.memory.bytes_max() });
        Ok(Store { promotion, disks, surroundings: Some(surroundings.clone()), ..self })
    }

    /// The part in memory.
    pub fn memory(&self) -> &Memory<Entry> {
        &self.memory
    }

    /// Gives these sites their shares of memory and of each disk, and all others none. This blocks.
    pub fn set_shares(&self, shares: &[(DistributionName, CacheShare)]) {
        let of = |part: fn(&CacheShare) -> Option<_>| {
            shares.iter().filter_map(move |(name, share)| Some((name.clone(), part(share)?)))
        };
        let of_disks = Arc::new(of(CacheShare::disk).collect::<Shares>());
        self.disks.iter().for_each(|disk| disk.set_shares(of_disks.clone()));
        self.memory.set_shares(of(CacheShare::memory));
    }

    /// Bytes that each site with a share of disks has on all of them.
    pub fn disk_usage(&self) -> BTreeMap<DistributionName, u64> {
        let mut all = BTreeMap::new();
        for (name, bytes) in self.disks.iter().flat_map(|disk| disk.usage()) {
            *all.entry(name).or_default() += bytes;
        }
        all
    }

    /// Calls `see` with the entries that are only on a disk, without their bodies, and forgets
    /// those for which it returns true. Returns whether it has seen all of them before `is_over`.
    /// This blocks.
    pub fn visit_disks(
        &self,
        is_over: impl Fn() -> bool,
        mut see: impl FnMut(&Entry) -> bool,
    ) -> bool {
        self.visit(Records::Live, &is_over, &mut |disk, key, entry| {
            if !self.memory.has_start(key.ring_point()) && see(entry) {
                disk.forget(key);
            }
        })
    }

    /// The number of hits whose object had to be read from a disk.
    pub fn disk_hits(&self) -> u64 {
        self.disk_hits.load(Relaxed)
    }

    /// What memory and disks are filled with.
    pub fn occupancy(&self) -> Occupancy {
        let disks = Vec::from_iter(self.disks.iter().map(|disk| disk.tallies()));
        Occupancy { memory: self.memory.occupancy(), disk: occupancy::total(&disks) }
    }

    /// Whether the bytes that [`Store::erase`] overwrites may stay on a device.
    pub fn is_copy_on_write(&self) -> bool {
        self.disks.iter().any(|disk| disk.is_copy_on_write())
    }

    /// The disks, as they are now.
    pub fn disks(&self) -> Vec<DiskStatus> {
        self.disks.iter().map(|disk| disk.status()).collect()
    }

    /// Up to `max` entries on disk whose URL is one of `urls`, with the directories of the disks.
    /// This blocks.
    pub fn search_disks(&self, urls: &Urls, max: usize) -> Vec<(PathBuf, Entry)> {
        let marks = self.marks_of(urls);
        let mut found = Vec::new();
        for disk in &self.disks {
            match disk.search(marks, max - found.len(), |entry| has_url(entry, urls)) {
                Ok(entries) => {
                    let directory = disk.status().directory;
                    found.extend(entries.into_iter().map(|entry| (directory.clone(), entry)));
                }
                Err(error) => tracing::warn!(%error, "a disk of the cache cannot be searched"),
            }
        }
        found
    }

    /// Calls `see` with everything that can still be read on the disks, without the bodies: also
    /// what was purged or replaced. Returns whether it has seen all before `is_over`. This blocks.
    pub fn visit_all_records(
        &self,
        is_over: impl Fn() -> bool,
        mut see: impl FnMut(&Entry),
    ) -> bool {
        self.visit(Records::All, &is_over, &mut |_, _, entry| see(entry))
    }

    fn visit(
        &self,
        records: Records,
        is_over: &dyn Fn() -> bool,
        see: &mut dyn FnMut(&Disk, &CacheKey, &Entry),
    ) -> bool {
        let mut is_complete = true;
        for disk in &self.disks {
            let visited = disk.visit(records, |key, entry| {
                see(disk, key, entry);
                if is_over() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            });
            is_complete &= visited.unwrap_or_else(|error| {
                tracing::warn!(%error, "a disk of the cache cannot be searched");
                false
            });
        }
        is_complete
    }

    /// Overwrites all that the disks have of these single URLs, and what is derived from them.
    /// Returns the number of records.
    pub async fn erase(&self, urls: &[Urls]) -> io::Result<u64> {
        let mut erasure = Erasure { urls: urls.to_vec(), ..Erasure::default() };
        for url in urls {
            let Some([own, derived]) = self.marks_of(url) else {
                return Err(io::Error::other("only single URLs can be erased"));
            };
            erasure.own.insert(own);
            erasure.derived.insert(derived);
        }
        let erasure = Arc::new(erasure);
        let mut erased = 0;
        for disk in &self.disks {
            erased += disk.erase(erasure.clone()).await?;
        }
        Ok(erased)
    }

    /// The marks of the records that may belong to a single URL.
    fn marks_of(&self, urls: &Urls) -> Option<[u64; 2]> {
        let Urls { host, path, is_prefix } = urls;
        let surroundings = self.surroundings.as_ref().filter(|_| !is_prefix)?;
        let host = host.as_ref()?.as_str();
        Some([path, SEVERAL_PATHS].map(|path| url_mark(&(surroundings.secret)(), host, path)))
    }

    /// Forgets the entries in part `segment` of disk number `disk` that `is_gone` selects; their
    /// bodies may be missing. Returns the next disk and part, if there is one. This blocks.
    pub fn sweep(
        &self,
        (disk, segment): (usize, u64),
        is_gone: impl Fn(&Entry) -> bool,
    ) -> Option<(usize, u64)> {
        let has_more = self.disks.get(disk)?.sweep(segment, is_gone).unwrap_or_else(|error| {
            tracing::warn!(%error, "a disk of the cache cannot be swept");
            false
        });
        let next = if has_more { (disk, segment + 1) } else { (disk + 1, 0) };
        Some(next).filter(|(disk, _)| *disk < self.disks.len())
    }

    /// Reads part `segment` of disk number `disk`; `None` after the last part or disk. This blocks.
    pub fn verify(&self, disk: usize, segment: u64) -> io::Result<Option<Verified>> {
        self.disks.get(disk).map_or(Ok(None), |disk| disk.verify(segment))
    }

    /// Writes what still waits to be written, which may take as long as the disks take.
    pub fn close(&self) {
        self.disks.iter().for_each(|disk| disk.close());
    }

    /// The disk for `key`. Each has as many keys as its size allows.
    fn disk_for(&self, key: &CacheKey) -> Option<&Arc<Disk>> {
        let total: u128 = self.disks.iter().map(|disk| u128::from(disk.bytes())).sum();
        let [.., last] = key.as_bytes().as_chunks::<8>().0 else { return None };
        let mut point = (u128::from(u64::from_le_bytes(*last)) * total) >> 64;
        self.disks.iter().find(|disk| {
            let bytes = u128::from(disk.bytes());
            let is_here = point < bytes;
            point = point.saturating_sub(bytes);
            is_here
        })
    }
}

impl ports::Store for Store {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.memory.find(key)
    }

    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.memory.find(key).or_else(|| {
            let disk = self.disk_for(key)?;
            let entry = Arc::new(disk.read_now(key)?);
            let is_enough = matches!(*entry, Entry::Object(_)) && !entry.is_lent();
            if !is_enough || self.promotion.admits(key, entry.weight()) {
                self.memory.restore(*key, entry.clone(), disk.ownership(key));
            }
            Some(entry)
        })
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        let disk = self.disk_for(key).filter(|disk| disk.has(key))?.clone();
        let key = *key;
        let ownership = disk.ownership(&key);
        Some(
            restore(self.memory.clone(), key, ownership, async move { disk.read(key).await })
                .boxed(),
        )
    }

    fn outline(&self, key: &CacheKey) -> Option<BoxFuture<'static, Option<Outline>>> {
        let disk = self.disk_for(key).filter(|disk| disk.bytes_of(key) > Some(SLICE_BYTES))?;
        Some(outline(self.memory.clone(), disk.clone(), *key).boxed())
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: Demand) {
        if let Some(disk) = self.disk_for(&key) {
            let is_admitted = disk.admits(&key, &entry, demand, Occasion::Fetch);
            disk.forget(&key);
            if is_admitted {
                disk.offer(key, &entry, demand.ownership, Occasion::Fetch);
            }
        }
        self.memory.keep_for(key, entry, demand);
    }

    fn set_ownership(&self, key: &CacheKey, ownership: Ownership) {
        self.memory.set_ownership(key, ownership);
        self.disk_for(key).inspect(|disk| disk.set_ownership(key, ownership));
    }

    fn capacity_bytes(&self) -> u64 {
        // Most of what memory has is on a disk too.
        self.memory.bytes_max().max(self.disks.iter().map(|disk| disk.usable_bytes()).sum())
    }

    fn note_hit(&self, key: &CacheKey, entry: &Arc<Entry>) {
        if entry.is_lent()
            && let Some(mirror) = self.memory.mirror(key, entry)
        {
            // If this fails, the body is copied into each socket as before.
            drop(spawn_blocking(move || mirror.fill()));
        }
        let was_read = entry.note_hit() && entry.is_restored();
        if was_read {
            self.disk_hits.fetch_add(u64::from(entry.is_object()), Relaxed);
        }
        if entry.hits() > REPORTED_HITS_MAX {
            return;
        }
        let Some(disk) = self.disk_for(key) else { return };
        if disk.has(key) {
            disk.note_hit(key, was_read);
        } else if !entry.is_restored()
            && let Some(ownership) = self.memory.ownership(key)
            && disk.admits(key, entry, Demand { ownership, requests: 1 }, Occasion::Hit)
        {
            disk.offer(*key, entry, ownership, Occasion::Hit);
        }
    }

    fn mirrored(&self, pieces: &[Bytes]) -> Option<Mirrored> {
        self.memory.mirrored(pieces)
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.memory.lend(entry);
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        self.memory.page(after, max)
    }

    fn disk_page(
        &self,
        mut segment: u64,
        after: Option<CacheKey>,
        max: usize,
    ) -> BoxFuture<'static, io::Result<Option<Page>>> {
        let disks = self.disks.clone();
        Box::pin(async move {
            for disk in disks {
                let Some(later) = segment.checked_sub(disk.segments()?) else {
                    let read = disk.clone();
                    return disk
                        .threads
                        .call(move || read.page(segment, after, max).map(Some))
                        .await?;
                };
                segment = later;
            }
            Ok(None)
        })
    }

    fn has_room(&self, key: &CacheKey) -> bool {
        self.disk_for(key).is_some_and(|disk| disk.has_room())
            || self.memory.occupancy().owned.bytes < self.memory.bytes_max() / 10 * 9
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        self.memory.remove_if(key, entry);
        if let Some(disk) = self.disk_for(key) {
            disk.forget(key);
        }
    }
}

async fn outline(memory: Arc<Memory<Entry>>, disk: Arc<Disk>, key: CacheKey) -> Option<Outline> {
    let opened = Arc::new(disk.open(key).await?);
    let (head, generation) = (opened.head.clone(), opened.generation());
    let ownership = disk.ownership(&key);
    let load = move |number, key| {
        let (disk, opened) = (disk.clone(), opened.clone());
        restore(
            memory.clone(),
            key,
            ownership,
            async move { disk.read_slice(opened, number).await },
        )
        .boxed()
    };
    Some(Outline { head, generation, load: Box::new(load) })
}

async fn restore(
    memory: Arc<Memory<Entry>>,
    key: CacheKey,
    ownership: Ownership,
    read: impl Future<Output = Option<Entry>>,
) {
    if let Some(entry) = read.await {
        memory.restore(key, Arc::new(entry), ownership);
    }
}
