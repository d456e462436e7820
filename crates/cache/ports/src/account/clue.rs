//! What is remembered of a request for advice on settings: the parts of its cache key, and what the
//! response was. Only requests for some URLs have it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use model::CacheKey;
use model::evidence::{KeyPart, ShelfLife};
use parking_lot::Mutex;

use crate::account::Account;

/// What is remembered of a request for advice on settings.
#[derive(Clone, Debug, Default)]
pub struct Clue {
    /// The hash of host and path.
    pub stem: u64,
    /// The parts of its cache key besides host and path, each with the hash of its value.
    pub parts: Vec<(KeyPart, u32)>,
    /// The hash of the viewer's address, cookies and credentials; 0 if it has sent neither cookies
    /// nor credentials.
    pub viewer: u32,
    /// The age of the response.
    pub age: Duration,
    /// The size of its body.
    pub bytes: u64,
    /// How long it may be served from a cache.
    pub shelf_life: ShelfLife,
    /// The number of other requests for the same key for which this one stands.
    pub others: u32,
    /// What is known of the content.
    pub content: Content,
}

/// What is known of the content of a response.
#[derive(Clone, Debug, Default)]
pub enum Content {
    /// Nothing.
    #[default]
    Unknown,
    /// The hash that its strong validator has.
    Labelled(u64),
    /// The hash of the header fields that matter, and of the body as far as it was read.
    Read(u64, Arc<Reading>),
}

/// Hashes a body while it is read.
#[derive(Debug, Default)]
pub struct Reading(Mutex<blake3::Hasher>);

impl Reading {
    /// Adds the next piece.
    pub fn add(&self, piece: &Bytes) {
        self.0.lock().update(piece);
    }

    /// How many bytes it has got.
    pub fn bytes(&self) -> u64 {
        self.0.lock().count()
    }

    /// The hash of all pieces so far.
    pub fn hash(&self) -> [u8; 32] {
        self.0.lock().finalize().into()
    }
}

impl Clue {
    /// The hash of what the origin has sent, if `account`, to which this belongs, has brought it.
    pub fn content(&self, account: &Account) -> Option<u64> {
        let is_whole = account.broken_by.is_none()
            && account.method == http::Method::GET
            && !matches!(account.status, StatusCode::PARTIAL_CONTENT | StatusCode::NOT_MODIFIED);
        match &self.content {
            Content::Unknown => None,
            Content::Labelled(hash) => Some(*hash),
            Content::Read(fields, reading) => {
                is_whole.then(|| hash(&[&fields.to_le_bytes(), &reading.hash()]))
            }
        }
    }
}

/// A short hash of `parts`.
pub fn hash(parts: &[&[u8]]) -> u64 {
    CacheKey::of(parts).ring_point()
}
