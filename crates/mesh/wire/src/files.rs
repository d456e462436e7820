//! Files of which the log has only the digest: the keys of buckets, and the database of countries.

use std::time::Duration;

use bytes::Bytes;
use model::origin::SecretValue;
use model::purging::Digest;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// The size of each part of a file but the last, which is shorter.
pub const PART_BYTES: usize = 1 << 20;

/// The part that begins at `offset`; `None` if the node does not have the file.
#[derive(Serialize, Deserialize)]
pub struct GetFilePart {
    /// Of the whole file.
    pub digest: Digest,
    /// In bytes.
    pub offset: u64,
}
query!("files.part", GetFilePart => Option<Bytes>, Limits {
    request_bytes: 128,
    response_bytes: PART_BYTES + 1024,
    timeout: Duration::from_secs(30),
});

/// Keys whose digests are about to enter the log. The response says whether they are on disk.
#[derive(Serialize, Deserialize)]
pub struct KeepBucketKeys(pub Vec<SecretValue>);
query!("files.keys", KeepBucketKeys => bool, Limits {
    request_bytes: 1 << 20,
    response_bytes: 16,
    timeout: Duration::from_secs(5),
});
