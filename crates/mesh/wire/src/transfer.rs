//! Entries that move from one cache to another, by their keys. No request here starts a fetch.
//!
//! A stream has one [`Request`], then one [`Response`], and then the frames of a body, if any.

use std::time::Duration;

use bytes::Bytes;
use model::{CacheKey, DistributionName, Host, LogPosition, Path};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// What a node asks of another one's cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Whether it has such an entry.
    Has(CacheKey, Filter),
    /// That entry.
    Get(CacheKey, Filter),
    /// To get an entry from the sender, unless it has it.
    Offer(Offer),
    /// A body of zeros, which shows whether a slow node has recovered.
    Probe,
}

/// Which copies are wanted. A list of `Vary` fields passes every filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Filter {
    /// All that no hard purge covers.
    Any,
    /// Those that need no revalidation.
    Fresh,
    /// Those that are served after the origin has lost them.
    Keepable,
}

/// An entry that the sender has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// Where it is stored.
    pub key: CacheKey,
    /// Whether it is only taken if that evicts nothing.
    pub needs_room: bool,
    /// Whether it is served after the origin has lost it.
    pub is_keepable: bool,
    /// A hash that is equal for copies of the same response.
    pub version: u64,
    /// Its age.
    pub age: Duration,
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The node has no such entry, or could not get the offered one.
    Missing,
    /// It has one.
    Present,
    /// It has got the offered one.
    Stored,
    /// It has no room for that.
    NoRoom,
    #[doc(hidden)]
    Unused(crate::codec::Never),
    /// The entry is a list of `Vary` fields.
    Varies(Option<DistributionName>, Vec<String>),
    /// The entry has this head, and its body follows.
    Copy(Box<CopyHead>),
}

/// All of a copy but its body. Times count back from when it was sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyHead {
    /// What it is.
    pub kind: CopyKind,
    /// Its site.
    pub distribution: DistributionName,
    /// Its URL, and then those of the other inputs of a derived object.
    pub urls: Vec<(Host, Path)>,
    /// The marks of its tags.
    pub tags: Vec<u64>,
    /// Its status.
    pub status: u16,
    /// Its fields, packed as on a disk.
    pub fields: Bytes,
    /// The length of its body; of a manifest, that of all slices.
    pub body_bytes: u64,
    /// Its log position, which no transfer changes (rule R2).
    pub as_of: LogPosition,
    /// Its age (RFC 9111 §4.2.3).
    pub age: Duration,
    /// The age of its proof.
    pub proof_age: Duration,
    /// How long ago its content was made. A 304 does not reset this.
    pub content_age: Duration,
    /// It is fresh below this age.
    pub lifetime: Duration,
    /// How long it may be served stale while it is refreshed.
    pub stale_while_revalidate: Option<Duration>,
    /// The same when the origin fails.
    pub stale_if_error: Option<Duration>,
    /// Whether it is served stale only then.
    pub must_revalidate: bool,
    /// Whether each use needs a revalidation.
    pub no_cache: bool,
}

/// The kinds of copies that move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyKind {
    /// A whole response.
    Object,
    /// The head of a large one.
    Manifest,
    /// A part of that.
    Slice,
    /// A delta, with the size of its file under ordinary compression.
    Delta(u64),
}

/// Lets a drained node offer the next of its entries to their new owners.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct HandOver {
    /// Where the last step has ended.
    pub cursor: Cursor,
    /// The step ends after about so many bytes, or a second.
    pub bytes_max: u64,
}
query!("cache.hand_over", HandOver => HandedOver, Limits {
    request_bytes: 256,
    response_bytes: 256,
    timeout: Duration::from_secs(300),
});

/// A position among the entries of a cache. The default is the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// How often it has gone through them.
    pub pass: Pass,
    /// The segment of the disks; memory comes first.
    pub segment: Option<u64>,
    /// The last key there.
    pub after: Option<CacheKey>,
}

/// The passes of a hand-over, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pass {
    /// All entries are offered.
    #[default]
    All,
    /// Versioned files are offered again, since the others may have evicted them.
    Versioned,
    /// They are looked for, since they may have evicted each other.
    Verify,
}

/// The result of one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedOver {
    /// Where the next one begins, unless this was the last.
    pub next: Option<Cursor>,
    /// The entries in memory and on the disks.
    pub entries: u64,
    /// Those that it has looked at.
    pub checked: u64,
    /// The copies that other nodes have taken.
    pub copied: u64,
    /// The bytes of their bodies.
    pub copied_bytes: u64,
    /// Those for which they had no room, and which the origin can send again.
    pub skipped: u64,
    /// Those that should have been copied, and were not.
    pub failed: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    #[test]
    fn encodings_do_not_change() {
        let key = CacheKey::from_bytes([7; 32]);
        let second = Duration::from_secs(1);
        let requests = [
            Request::Has(key, Filter::Fresh),
            Request::Get(key, Filter::Keepable),
            Request::Offer(Offer {
                key,
                needs_room: true,
                is_keepable: false,
                version: 2,
                age: second,
            }),
            Request::Probe,
        ];
        let head = CopyHead {
            kind: CopyKind::Delta(3),
            distribution: "shop".parse().unwrap(),
            urls: vec![(Host::parse("a.example").unwrap(), Path::parse("/b").unwrap())],
            tags: vec![4],
            status: 200,
            fields: Bytes::new(),
            body_bytes: 5,
            as_of: LogPosition::new(0, 6),
            age: second * 7,
            proof_age: second * 8,
            content_age: second * 9,
            lifetime: second * 10,
            stale_while_revalidate: Some(second),
            stale_if_error: None,
            must_revalidate: true,
            no_cache: false,
        };
        let responses = [
            Response::Missing,
            Response::Present,
            Response::Stored,
            Response::NoRoom,
            Response::Varies(None, vec!["accept".into()]),
            Response::Copy(Box::new(head)),
        ];
        let written = hex::encode(codec::encode(&(requests, responses)));
        assert_eq!(written, include_str!("../golden/transfer-6.hex").trim());
    }
}
