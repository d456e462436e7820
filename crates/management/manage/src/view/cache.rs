//! The caches of the nodes, and what is in them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::caches::{Cache, Tagged};

/// The caches of all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Caches {
    /// One item for each node, by name.
    pub nodes: Vec<Cache>,
}

/// What the caches of all nodes have of some URLs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CachedEntries {
    /// Responses and parts of them, by node.
    pub entries: Vec<CachedEntry>,
    /// Nodes that had the URL in memory not long ago, and have nothing of it now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evicted: Vec<EvictedEntry>,
    /// Nodes that have more entries than are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub truncated: Vec<String>,
    /// Nodes with a disk that fails or is still loading: its entries may be missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disks_not_searched: Vec<String>,
    /// The nodes that did not answer.
    pub silent: Vec<String>,
}

/// A cached response, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CachedEntry {
    /// The node that has it.
    pub node: String,
    /// The directory of its disk; missing if it is in memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// What it is.
    #[schema(examples(
        "object",
        "large object",
        "part",
        "compressed",
        "delta",
        "dictionary hash"
    ))]
    pub kind: String,
    /// Its URL without the scheme.
    #[schema(examples("shop.example/style.css"))]
    pub url: String,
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
    /// Their names, if one URL was asked for. Parts have the tags of their object, and no names.
    /// If there are fewer names than `tags`, the answer had no room for the rest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tag_names: Vec<String>,
    /// The log position that it reflects.
    pub as_of: String,
    /// Whether a soft purge covers it, so that it is revalidated before it is served.
    pub softened: bool,
    /// The position of the last purge that covers it, if there is one. It is never served again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purged: Option<String>,
}

/// A response that a node had to evict, to make room for others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EvictedEntry {
    /// The node.
    pub node: String,
    /// How many seconds ago.
    pub seconds: u64,
    /// How many requests it had answered, up to 15.
    pub hits: u8,
}

/// What was overwritten on the disks of all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Erased {
    /// One item for each node, by name.
    pub nodes: Vec<ErasedOnNode>,
}

/// What was overwritten on the disks of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErasedOnNode {
    /// Its name.
    pub node: String,
    /// The number of records.
    pub records: u64,
    /// Whether a file system there is copy-on-write, so that the old bytes stay on its device.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub copy_on_write: bool,
    /// Why some may be left, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// The result of reading one part of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Verified {
    /// Records that are as they were written.
    pub intact: u64,
    /// Records that are not: these are never served.
    pub damaged: u64,
    /// The disk and the part to read next; missing after the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<[u64; 2]>,
    /// The number of parts of this disk.
    pub parts: u64,
}

impl CachedEntry {
    pub(crate) fn of(node: &str, (held, tag_names): Tagged) -> CachedEntry {
        CachedEntry {
            node: node.to_owned(),
            directory: held.directory,
            kind: held.kind,
            url: held.host + &held.path,
            status: held.status,
            bytes: held.bytes,
            age: held.age,
            ttl: held.ttl,
            etag: held.etag,
            tags: held.tags,
            tag_names,
            as_of: held.as_of.to_string(),
            softened: held.is_softened,
            purged: held.purged.map(|position| position.to_string()),
        }
    }
}
