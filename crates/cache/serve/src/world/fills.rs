//! The fills in progress on one node, so that requests for the same response can share one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use model::limits::origins::PREFETCH_MEMORY;
use model::limits::{OBJECT_BYTES_MAX, VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::{CacheKey, DistributionName, Moment, Tier};
use parking_lot::{Mutex, MutexGuard};

use crate::buffer::FillBuffer;
use crate::buffer::download::Downloads;
use crate::buffer::reader::Reader;
use crate::cache_request::{Audience, CacheRequest};
use crate::quota::{Quota, QuotaPermit};
use crate::shares::Shares;
use crate::world::images::ImageWork;
use crate::world::leftovers::Leftovers;
use crate::world::load::Loads;
use crate::world::marks::Marks;
use crate::world::peer_limit::PeerLimits;
use crate::world::refetches::Refetches;
use crate::world::searches::Searches;
use crate::world::versioned::Versioned;

const SHARDS: usize = 16;

/// What requests must have in common to share a fill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FillKey {
    pub(crate) key: CacheKey,
    /// A node may be both the edge and the shield of a key, and its shield must not wait for its
    /// edge. One that owns the key acts in the owner's tier from the start.
    pub(crate) tier: Tier,
    /// Whether the fill asks another node of that tier, which may ask this one in turn.
    asks_own_tier: bool,
    audience: Audience,
}

impl FillKey {
    /// For a fill that asks the tiers above `rank`.
    pub(crate) fn new(key: CacheKey, rank: Tier, request: &CacheRequest) -> FillKey {
        let tier = rank.max(request.tier);
        FillKey { key, tier, asks_own_tier: rank < tier, audience: request.audience() }
    }

    /// The key of a derived object says all about it.
    pub(crate) fn of_derived(key: CacheKey) -> FillKey {
        FillKey { key, tier: Tier::Edge, asks_own_tier: false, audience: Audience::Public }
    }

    pub(crate) fn with_key(self, key: CacheKey) -> FillKey {
        FillKey { key, ..self }
    }
}

type Running = BTreeMap<FillKey, Arc<FillBuffer>>;

pub struct Fills {
    shards: [Mutex<Running>; SHARDS],
    pub(crate) marks: Marks,
    /// The memory for bodies that are arriving.
    pub memory: Arc<Quota>,
    retained_bytes_max: u64,
    /// Limits the fetches in progress for each viewer address.
    pub(crate) by_viewer: Arc<Shares>,
    /// Limits the requests that wait for each peer.
    pub(crate) by_peer: PeerLimits,
    /// Limits what is fetched for the cache alone, after all requests have been cancelled.
    pub(crate) leftovers: Leftovers,
    /// The reads from the node's own disk in progress.
    pub(crate) loads: Loads,
    /// The large objects that are arriving.
    pub(crate) downloads: Downloads,
    /// The work on versioned files, and what it has brought.
    pub versioned: Versioned,
    /// The same for images.
    pub images: ImageWork,
    /// What a larger cache would not have fetched.
    pub refetches: Refetches,
    pub(crate) searches: Searches,
    /// Whether a versioned file has not got its second copy.
    pub(crate) needs_repair: AtomicBool,
    /// What was stored since the second copies were last refreshed.
    pub(crate) stored_bytes: AtomicU64,
    hedges: AtomicU64,
}

impl Fills {
    /// Collects up to `retained_bytes_max` bytes of arriving bodies that may be stored. Bodies
    /// beyond that are streamed, but not stored.
    pub fn new(retained_bytes_max: u64) -> Fills {
        let shards = std::array::from_fn(|_| Mutex::default());
        Fills {
            shards,
            memory: Arc::new(Quota::new(retained_bytes_max)),
            retained_bytes_max,
            by_viewer: Shares::with_streams(VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX),
            by_peer: PeerLimits::default(),
            leftovers: Leftovers::default(),
            loads: Loads::default(),
            refetches: Refetches::default(),
            downloads: Downloads::default(),
            versioned: Versioned::default(),
            images: ImageWork::default(),
            searches: Searches::default(),
            needs_repair: AtomicBool::new(false),
            stored_bytes: AtomicU64::new(0),
            hedges: AtomicU64::new(0),
            marks: Marks::default(),
        }
    }

    /// Allows so many fetches at once for each viewer address, and so many streams besides.
    pub fn sharing(self, fetches_max: usize, streams_max: usize) -> Fills {
        Fills { by_viewer: Shares::with_streams(fetches_max, streams_max), ..self }
    }

    /// A number that this node has not returned before.
    pub(crate) fn next_hedge(&self) -> u64 {
        self.hedges.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn shard(&self, key: &CacheKey) -> MutexGuard<'_, Running> {
        let [.., last] = key.as_bytes();
        let shard = &self.shards[usize::from(*last) % SHARDS];
        shard.lock()
    }

    /// The number of fills in progress.
    pub fn running(&self) -> usize {
        let locked = |shard: &Mutex<Running>| shard.lock().len();
        self.shards.iter().map(locked).sum()
    }

    /// Memory for read-ahead, which leaves a quarter to what readers wait for.
    pub(crate) fn reserve_ahead(&self, site: &DistributionName, bytes: u64) -> Option<QuotaPermit> {
        let mut memory = self.memory.empty_permit(site);
        (memory.resize(bytes + self.retained_bytes_max / 4) && memory.resize(bytes))
            .then_some(memory)
    }

    /// Bytes of the largest body that can be stored.
    pub(crate) fn body_bytes_max(&self) -> u64 {
        OBJECT_BYTES_MAX.min(self.retained_bytes_max)
    }

    /// A reader of the fill under `at`, if its head has not arrived.
    pub(crate) fn join_awaited(&self, at: FillKey) -> Option<Reader> {
        self.shard(&at.key).get(&at).filter(|fill| fill.is_awaited())?.join()
    }

    /// Lets requests find `fill` under `at` too, unless a newer fill is there.
    pub(crate) fn also_at(&self, at: FillKey, fill: &Arc<FillBuffer>) {
        let mut running = self.shard(&at.key);
        if running.get(&at).is_none_or(|it| it.provenance().as_of < fill.provenance().as_of) {
            running.insert(at, fill.clone());
        }
    }

    /// Removes `fill` from `at`, if it is still there.
    pub(crate) fn leave(&self, at: FillKey, fill: &Arc<FillBuffer>) {
        let mut running = self.shard(&at.key);
        if running.get(&at).is_some_and(|there| Arc::ptr_eq(there, fill)) {
            running.remove(&at);
        }
    }

    /// Notes a prefetch of `key`; false if there was one a short while ago.
    pub fn begin_prefetch(&self, key: CacheKey, now: Moment) -> bool {
        self.marks.prefetched.add(key, (), now, PREFETCH_MEMORY)
    }

    /// Whether this is the first hit on a prefetched `key`.
    pub fn take_prefetched(&self, key: &CacheKey, now: Moment) -> bool {
        self.marks.prefetched.update(*key, now, Duration::ZERO, |mark| mark.copied())
    }
}
