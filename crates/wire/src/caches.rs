//! Questions about the caches of nodes, for operators.

use model::limits::COMMAND_BYTES_MAX;
use model::{Attributes, Host, Invalidation, LogPosition};
use serde::{Deserialize, Serialize};

use crate::codec::message;

/// Bytes of the longest answer.
pub const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A question about the cache of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// How full it is, and how its disks are.
    Stat,
    /// What it has of these URLs, up to a number of entries.
    Find(Urls, u32),
    /// Overwrites all that its disks have of these URLs.
    Erase(Urls),
    /// When it last evicted one of these URLs from its memory.
    Evicted(Urls),
    /// How many requests it has answered.
    Hits,
    /// Like `Find`, with the names of tags.
    Explain(Urls, u32),
    /// How much the sites with a share use.
    Usage,
    /// How many of the copies that are only on its disks a purge covers.
    CountOnDisks {
        /// The purge.
        purge: Invalidation,
        /// Its position in the log; none if it is only planned.
        position: Option<LogPosition>,
    },
}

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

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Told {
    /// The state of the cache.
    Stat(Stat),
    /// The entries.
    Found(Vec<Held>),
    /// How many were overwritten, or why not all of them were.
    Erased(Result<u64, String>),
    /// The eviction, if it remembers one.
    Evicted(Option<Eviction>),
    /// The numbers.
    Hits(Hits),
    /// The entries, with the names of their tags.
    Explained(Vec<Tagged>),
    /// The sites, by name.
    Usage(Vec<SiteUsage>),
    /// The copies.
    Counted {
        /// Their number.
        copies: u64,
        /// Bytes of their bodies.
        bytes: u64,
        /// Whether all disks were read to their end.
        whole: bool,
    },
}

/// What a site with a share has in one node's cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteUsage {
    /// Its distribution.
    pub distribution: String,
    /// Bytes in memory, if it has a share of that.
    pub memory_bytes: Option<u64>,
    /// Bytes on all disks, if it has a share of these.
    pub disk_bytes: Option<u64>,
}

/// An entry, and those names of its tags that are known.
pub type Tagged = (Held, Vec<String>);

/// The requests of viewers and peers since a node was started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hits {
    /// All of them.
    pub requests: u64,
    /// Those that were answered from memory.
    pub memory: u64,
    /// Those that were answered from a disk.
    pub disk: u64,
}

/// An object that was evicted from memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eviction {
    /// How many seconds ago.
    pub seconds: u64,
    /// How many requests it had answered, up to 15.
    pub hits: u8,
}

/// The state of one node's cache.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stat {
    /// Objects in memory.
    pub entries: u64,
    /// Bytes that they take.
    pub bytes: u64,
    /// Bytes that they may take.
    pub bytes_max: u64,
    /// The disks.
    pub disks: Vec<DiskStat>,
}

/// The state of one disk of a cache.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskStat {
    /// Its directory.
    pub directory: String,
    /// Whether the node still finds out what it has.
    pub is_loading: bool,
    /// Why the cache goes on without it, if it does.
    pub problem: Option<String>,
    /// Objects on it.
    pub entries: u64,
    /// Bytes that it reserves.
    pub bytes_max: u64,
    /// Objects read since the node was started.
    pub reads: u64,
    /// Bytes written since then.
    pub written_bytes: u64,
    /// Bytes written per day, at the rate since then.
    pub written_bytes_per_day: u64,
    /// Objects that were not written since then, because too many waited.
    pub dropped: u64,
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

message!(Ask, COMMAND_BYTES_MAX);
message!(Told, ANSWER_BYTES_MAX);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_and_answers_arrive_as_they_were_sent() {
        let urls = Urls { host: Host::parse("a.example").ok(), path: "/a".into(), is_prefix: true };
        for ask in
            [Ask::Stat, Ask::Find(urls.clone(), 9), Ask::Erase(urls.clone()), Ask::Evicted(urls)]
        {
            assert_eq!(Ask::decode(&ask.encode()).unwrap(), ask);
        }
        let stat = Stat { disks: vec![DiskStat::default()], ..Stat::default() };
        let evicted = Told::Evicted(Some(Eviction { seconds: 40, hits: 3 }));
        for told in [Told::Stat(stat), Told::Erased(Err("no".into())), evicted] {
            assert_eq!(Told::decode(&told.encode()).unwrap(), told);
        }
    }
}
