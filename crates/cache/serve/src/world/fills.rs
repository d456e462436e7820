//! The fetches in progress on one node, so that requests for the same response can share one.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use caching::Unstorable;
use flow::Reloads;
use futures_util::future::{BoxFuture, Shared};
use http::HeaderName;
use model::limits::origins::{PREFETCH_MEMORY, RELOAD_WINDOW};
use model::limits::{HIT_FOR_MISS, OBJECT_BYTES_MAX, VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::{CacheKey, DistributionName, Moment, Origin, Tier};

use crate::cache_request::Audience;
use crate::fill::Fill;
use crate::fill::download::Downloads;
use crate::fill::reader::Reader;
use crate::quota::Quota;
use crate::shares::Shares;
use crate::world::cookies::CookieComparison;
use crate::world::leftovers::Leftovers;
use crate::world::load::Loads;
use crate::world::marks::Marks;
use crate::world::peer_limit::PeerLimits;
use crate::world::refetches::Refetches;
use crate::world::versioned::Versioned;

const SHARDS: usize = 16;

/// What requests must have in common to share a fetch: the key, the tier, and the audience.
pub(crate) type Place = (CacheKey, Tier, Audience);

/// The fetches and marks of some of the keys.
#[derive(Default)]
pub(crate) struct Shard {
    /// The fetch in progress at each place.
    pub(crate) running: BTreeMap<Place, Arc<Fill>>,
    /// The keys whose responses cannot be shared.
    pub(crate) uncacheable: Marks<(CacheKey, Credentials), Uncacheable>,
    /// The variants whose responses may be the same with a cookie and without.
    pub(crate) cookies: Marks<CacheKey, CookieComparison>,
    /// The resources whose copies depend on headers that may make no difference.
    pub(crate) comparisons: Marks<CacheKey, Comparison>,
    /// The viewers' addresses under which comparisons run, with their number and its last change.
    pub(crate) comparing: Marks<CacheKey, (u8, Moment)>,
    /// The addresses and directories for which the origin has refused a comparison.
    pub(crate) refused: Marks<CacheKey>,
    /// The `hedge_id`s of the requests that the origin was asked for.
    pub(crate) hedged: Marks<u64>,
    /// The segments that were prefetched, and that no viewer has had from the cache yet.
    prefetched: Marks<CacheKey>,
    /// By tier, since one reload may pass this node twice.
    reloads: Marks<(CacheKey, Tier), Reloads>,
    unsliceable: Marks<CacheKey>,
    too_large: Marks<CacheKey>,
    /// The origins that this node cannot connect to, and shields can.
    relayed: Marks<CacheKey>,
}

/// The mark of a key whose last response could not be stored.
#[derive(Clone, Copy)]
pub(crate) struct Uncacheable {
    pub(crate) reason: Unstorable,
    /// With a hash of cookies, it only holds for that viewer: the next one is to start a
    /// comparison.
    pub(crate) only_for: Option<CacheKey>,
}

/// How far the comparison for one resource is.
#[derive(Clone)]
pub(crate) enum Comparison {
    /// A copy waits for it.
    Due(Arc<Candidate>),
    /// It is in progress.
    Running(Arc<Candidate>, Shared<BoxFuture<'static, ()>>),
    /// The headers make a difference.
    Different,
}

/// A copy that was fetched with headers which may make no difference.
pub(crate) struct Candidate {
    pub(crate) key: CacheKey,
    /// These headers.
    pub(crate) names: Vec<HeaderName>,
    /// The key of the copy without them.
    pub(crate) bare_key: CacheKey,
    pub(crate) fill: Weak<Fill>,
}

/// Requests that share a mark. A page may be private only for those who are logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Credentials {
    /// Those without any.
    None,
    /// Those with a cookie.
    Cookie,
    /// Those with `Authorization`, which has rules of its own (RFC 9111 §3.5).
    Authorization,
}

/// The fetches in progress on one node.
pub struct Fills {
    shards: [Mutex<Shard>; SHARDS],
    retained_bytes: Quota,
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
    /// What a larger cache would not have fetched.
    pub refetches: Refetches,
    hedges: AtomicU64,
    /// Whether any origin was ever marked as relayed.
    has_relayed: AtomicBool,
}

impl Fills {
    /// Collects up to `retained_bytes_max` bytes of arriving bodies that may be stored. Bodies
    /// beyond that are streamed, but not stored.
    pub fn new(retained_bytes_max: u64) -> Fills {
        let shards = std::array::from_fn(|_| Mutex::default());
        Fills {
            shards,
            retained_bytes: Quota::new(retained_bytes_max),
            retained_bytes_max,
            by_viewer: Shares::with_streams(VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX),
            by_peer: PeerLimits::default(),
            leftovers: Leftovers::default(),
            loads: Loads::default(),
            refetches: Refetches::default(),
            downloads: Downloads::default(),
            versioned: Versioned::default(),
            hedges: AtomicU64::new(0),
            has_relayed: AtomicBool::new(false),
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

    /// Locks the shard of `key`.
    pub(crate) fn shard(&self, key: &CacheKey) -> MutexGuard<'_, Shard> {
        let [.., last] = key.as_bytes();
        let shard = &self.shards[usize::from(*last) % SHARDS];
        shard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The number of fetches in progress.
    pub fn running(&self) -> usize {
        let locked = |shard: &Mutex<Shard>| shard.lock().map_or(0, |shard| shard.running.len());
        self.shards.iter().map(locked).sum()
    }

    /// Reserves memory for `bytes` of a body that arrives for `site`, if there is enough.
    pub fn reserve(&self, site: &DistributionName, bytes: u64) -> bool {
        self.retained_bytes.reserve(site, bytes)
    }

    /// The same for read-ahead, which leaves a quarter of the memory to what readers wait for.
    pub(crate) fn reserve_ahead(&self, site: &DistributionName, bytes: u64) -> bool {
        let headroom = self.retained_bytes_max / 4;
        let is_reserved = self.reserve(site, bytes + headroom);
        if is_reserved {
            self.release(site, headroom);
        }
        is_reserved
    }

    /// Releases memory that is reserved for `site`.
    pub fn release(&self, site: &DistributionName, bytes: u64) {
        self.retained_bytes.release(site, bytes);
    }

    /// Counts a reload of the object under `key` in `tier`, and returns whether it is allowed.
    pub(crate) fn allows_reload(&self, key: CacheKey, tier: Tier, now: Moment) -> bool {
        let marks = &mut self.shard(&key).reloads;
        let reloads = marks.get(&(key, tier), now).copied().unwrap_or_default().and_one(now);
        reloads.map(|reloads| marks.set((key, tier), reloads, now.plus(RELOAD_WINDOW))).is_some()
    }

    /// A reader of the fetch in progress at `place`, if it `suits` and can be joined, or else of
    /// the fill that `start` returns.
    pub(crate) fn join_or_start(
        &self,
        place: Place,
        suits: impl Fn(&Fill) -> bool,
        start: impl FnOnce() -> Arc<Fill>,
    ) -> Reader {
        let mut shard = self.shard(&place.0);
        if let Some(fill) = shard.running.get(&place)
            && suits(fill)
            && let Some(reader) = fill.join()
        {
            return reader;
        }
        let fill = start();
        shard.running.insert(place, fill.clone());
        fill.join().expect("a fill that has just started has room for its reader")
    }

    /// A reader of the fetch in progress at `place`, if its head has not arrived.
    pub(crate) fn join_awaited(&self, place: Place) -> Option<Reader> {
        self.shard(&place.0).running.get(&place).filter(|fill| fill.is_awaited())?.join()
    }

    /// Lets requests find `fill` at `place` too, unless a newer fill is there.
    pub(crate) fn also_at(&self, place: Place, fill: &Arc<Fill>) {
        let mut shard = self.shard(&place.0);
        let newer = shard
            .running
            .get(&place)
            .is_some_and(|there| there.provenance().as_of >= fill.provenance().as_of);
        if !newer {
            shard.running.insert(place, fill.clone());
        }
    }

    /// Removes `fill` from `place`, if it is still there.
    pub(crate) fn leave(&self, place: Place, fill: &Arc<Fill>) {
        let mut shard = self.shard(&place.0);
        if shard.running.get(&place).is_some_and(|there| Arc::ptr_eq(there, fill)) {
            shard.running.remove(&place);
        }
    }

    /// Remembers for a while whether a body under `key`, whose length was unknown, had too many
    /// `bytes` to be stored.
    pub(crate) fn note_size(&self, key: CacheKey, bytes: u64, now: Moment) {
        let marks = &mut self.shard(&key).too_large;
        match bytes > OBJECT_BYTES_MAX.min(self.retained_bytes_max) {
            true => marks.set(key, (), now.plus(HIT_FOR_MISS)),
            false => marks.clear(&key),
        }
    }

    /// Whether the last such body had.
    pub(crate) fn was_too_large(&self, key: &CacheKey, now: Moment) -> bool {
        self.shard(key).too_large.has(key, now)
    }

    /// Notes a prefetch of `key`; false if there was one a short while ago.
    pub fn begin_prefetch(&self, key: CacheKey, now: Moment) -> bool {
        let marks = &mut self.shard(&key).prefetched;
        let is_new = !marks.has(&key, now);
        if is_new {
            marks.set(key, (), now.plus(PREFETCH_MEMORY));
        }
        is_new
    }

    /// Whether this is the first hit on a prefetched `key`.
    pub fn take_prefetched(&self, key: &CacheKey, now: Moment) -> bool {
        let marks = &mut self.shard(key).prefetched;
        let was_prefetched = marks.has(key, now);
        marks.clear(key);
        was_prefetched
    }

    /// Notes that requests for `origin` are passed through a shield until that time.
    pub(crate) fn relay_until(&self, origin: &Origin, until: Moment) {
        let key = CacheKey::of(&[origin.server().as_bytes()]);
        self.shard(&key).relayed.set(key, (), until);
        self.has_relayed.store(true, Ordering::Relaxed);
    }

    /// Whether they are at `now`.
    pub(crate) fn needs_relay(&self, origin: &Origin, now: Moment) -> bool {
        if !self.has_relayed.load(Ordering::Relaxed) {
            return false;
        }
        let key = CacheKey::of(&[origin.server().as_bytes()]);
        self.shard(&key).relayed.has(&key, now)
    }

    /// Marks `key` for a while, since the origin does not serve this resource in slices.
    pub(crate) fn mark_unsliceable(&self, key: CacheKey, now: Moment) {
        self.shard(&key).unsliceable.set(key, (), now.plus(HIT_FOR_MISS));
    }

    /// Whether `key` is marked as not available in slices.
    pub(crate) fn is_unsliceable(&self, key: &CacheKey, now: Moment) -> bool {
        self.shard(key).unsliceable.has(key, now)
    }
}
