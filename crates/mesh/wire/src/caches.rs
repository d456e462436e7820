//! Queries about the caches of nodes, for operators.

use std::time::Duration;

use model::limits::{COMMAND_BYTES_MAX, URL_BYTES_MAX};
use model::{Attributes, Host, Invalidation, LogPosition};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// Bytes for the names of tags and entries in one response, so that it stays within its size.
pub const NAMES_BYTES_MAX: usize = FAST.response_bytes / 16;
/// Entries in one response.
pub const ENTRIES_MAX: usize = (FAST.response_bytes - NAMES_BYTES_MAX) / (URL_BYTES_MAX + 1024);
/// How long a node searches its memory for [`PlanPurge`], and then its disks.
pub const PLAN_TIME: Duration = Duration::from_secs(10);
/// The same for [`CountPurge`], which delays the receipt of each purge.
pub const COUNT_TIME: Duration = Duration::from_millis(250);
/// The additional time for a count to arrive.
pub const COUNT_GRACE: Duration = Duration::from_millis(500);

/// For what a node knows at once: one slow node must not hide the state of the others.
const FAST: Limits = Limits {
    request_bytes: COMMAND_BYTES_MAX,
    response_bytes: 4 * 1024 * 1024,
    timeout: Duration::from_secs(2),
};
/// All of a disk may have to be read.
const SLOW: Limits = FAST.with_timeout(Duration::from_secs(60));

const fn counting(time: Duration) -> Limits {
    FAST.with_timeout(time.saturating_mul(2).saturating_add(COUNT_GRACE))
}

/// The entries of some URLs.
#[derive(Serialize, Deserialize)]
pub struct Find {
    /// Which URLs.
    pub urls: Urls,
    /// How many entries at most.
    pub max: u32,
}
query!("cache.find", Find => Vec<Held>, SLOW);

/// Like [`Find`], with the names of tags.
#[derive(Serialize, Deserialize)]
pub struct Explain {
    /// Which URLs.
    pub urls: Urls,
    /// How many entries at most.
    pub max: u32,
}
query!("cache.explain", Explain => Vec<Tagged>, FAST.with_timeout(Duration::from_secs(20)));

/// Overwrites these URLs on all disks. Returns how many records that were, or why some are left. A
/// prefix needs protocol 7.
#[derive(Serialize, Deserialize)]
pub struct Erase(pub Urls);
query!("cache.erase", Erase => Result<u64, String>, SLOW);

/// What a purge would remove from memory and disks.
#[derive(Serialize, Deserialize)]
pub struct PlanPurge(pub Invalidation);
query!("cache.plan_purge", PlanPurge => Found, counting(PLAN_TIME));

/// What a purge has removed from memory and disks. No later purge counts these copies again.
#[derive(Serialize, Deserialize)]
pub struct CountPurge {
    /// The purge.
    pub purge: Invalidation,
    /// Its position in the log.
    pub position: LogPosition,
}
query!("cache.count_purge", CountPurge => Found, counting(COUNT_TIME));

/// URLs that are asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Urls {
    /// Their host; all if there is none.
    pub host: Option<Host>,
    /// Their path with the query, or how it begins.
    pub path: String,
    /// Whether it only begins like that.
    pub is_prefix: bool,
}

impl Urls {
    /// Whether the URL in `attributes` is one of them.
    pub fn include(&self, attributes: &Attributes) -> bool {
        let Attributes { host, path, .. } = attributes;
        self.host.as_ref().is_none_or(|wanted| wanted == host)
            && match self.is_prefix {
                true => path.as_str().starts_with(&self.path),
                false => path.as_str() == self.path,
            }
    }
}

/// The copies that a purge covers on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The number of copies.
    pub copies: u64,
    /// The bytes of their bodies.
    pub bytes: u64,
    /// Whether it searched its whole cache in time.
    pub whole: bool,
}

/// An entry, and those names of its tags that are known.
pub type Tagged = (Held, Vec<String>);

/// The requests of viewers and peers since a node was started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = CacheHits))]
pub struct Hits {
    /// All of them.
    pub requests: u64,
    /// Those that were answered from memory.
    pub memory: u64,
    /// Those that were answered from a disk.
    pub disk: u64,
}

/// What one node's cache is filled with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = CacheOccupancy))]
pub struct Occupancy {
    /// Its memory.
    pub memory: ByOwnership,
    /// All its disks.
    pub disk: ByOwnership,
}

/// The copies in memory or on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = CopiesByOwnership))]
pub struct ByOwnership {
    /// Those that the node owns, or whose owner is far.
    pub owned: Copies,
    /// Those whose owner is another node nearby.
    pub duplicate: Copies,
}

/// Some of the copies in a cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = CachedCopies))]
pub struct Copies {
    /// Bytes that they take.
    pub bytes: u64,
    /// How long those that were last evicted had been there, on average; null if none was.
    pub eviction_age_seconds: Option<u64>,
}

/// An estimate of what a node has lately fetched from origins for its cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refetched {
    /// The fetches that it is made from.
    pub samples: u64,
    /// Bytes of all fetches.
    pub bytes: u64,
    /// Bytes that each of [`Refetched::FACTORS`] times the cache would have had.
    pub avoidable_bytes: [u64; 2],
}

impl Refetched {
    /// The larger caches that it knows of.
    pub const FACTORS: [u32; 2] = [2, 4];
}

/// An object that was evicted from memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eviction {
    /// How many seconds ago.
    pub seconds: u64,
    /// How many requests it had answered, up to 15.
    pub hits: u8,
}

/// One entry of a cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The directory of its disk; none if it is in memory.
    pub directory: Option<String>,
    /// What it is: `object`, `large object`, `part` or `compressed`.
    pub kind: String,
    /// The host of its URL.
    pub host: String,
    /// Path and query of its URL.
    pub path: String,
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// Its age in seconds.
    pub age: u64,
    /// Seconds until it is stale; negative if it is.
    pub ttl: i64,
    /// Its `ETag`.
    pub etag: String,
    /// The number of its tags.
    pub tags: u32,
    /// The log position that it reflects.
    pub as_of: LogPosition,
    /// Whether a soft purge covers it, so that it is revalidated before it is served.
    pub is_softened: bool,
    /// The last purge that covers it, if there is one. Then it is never served again.
    pub purged: Option<LogPosition>,
}

/// The cache of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Cache {
    /// Its name.
    pub node: String,
    /// Whether it answered; otherwise the rest is missing.
    pub answered: bool,
    /// Objects in memory.
    pub entries: u64,
    /// Bytes that they take.
    pub bytes: u64,
    /// Bytes that they may take.
    pub bytes_max: u64,
    /// Its disks.
    pub disks: Vec<CacheDisk>,
    /// How it has answered; missing if the node's version does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hits: Option<Hits>,
    /// Its owned and duplicate copies; missing if the node's version does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub occupancy: Option<Occupancy>,
    /// The sites with a `cache_share`, by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shares: Vec<CacheUsage>,
}

/// What a site with a `cache_share` has in the cache of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CacheUsage {
    /// Its name.
    pub distribution: String,
    /// Bytes in memory; missing unless it has a share of that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// Bytes on all disks; missing unless it has a share of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_bytes: Option<u64>,
}

/// A disk of a cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CacheDisk {
    /// Its directory.
    pub directory: String,
    /// Whether the node is still finding out what is on it.
    pub loading: bool,
    /// Why the cache goes on without it, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Objects on it.
    pub entries: u64,
    /// Bytes that the cache reserves there.
    pub bytes_max: u64,
    /// Objects read since the node was started.
    pub reads: u64,
    /// Bytes written since then.
    pub written_bytes: u64,
    /// Bytes written per day, at the rate since then.
    pub written_bytes_per_day: u64,
    /// Objects that were not written since then, because too many waited or the disk failed.
    pub dropped: u64,
}
