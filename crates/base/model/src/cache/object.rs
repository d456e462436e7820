//! A cached response: its head and body, when it was fetched, and up to which log position it is
//! known to reflect all purges.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, StatusCode};

use crate::fields::Fields;
use crate::limits::PACKED_BODY_BYTES_MAX;
use crate::moment::Moment;
use crate::name::DistributionName;
use crate::position::LogPosition;
use crate::tag::Tags;
use crate::url::{Host, Path};

/// What purges are compared with. The cache key is not: a purge names URLs, not hashes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Attributes {
    /// The distribution it belongs to.
    pub distribution: DistributionName,
    /// The host that the viewer requested.
    pub host: Host,
    /// Canonical path and query.
    pub path: Path,
}

/// A response head as received, with the times that its age is computed from (RFC 9111 §4.2.3). In
/// the cache, its fields are packed.
#[derive(Clone, Debug)]
pub struct Head<F = HeaderMap> {
    /// The status; never an interim one.
    pub status: StatusCode,
    /// The fields, without hop-by-hop ones.
    pub headers: F,
    /// The log position that the node had applied before it asked the origin (rules R1 and R2 of
    /// the purge protocol).
    pub as_of: LogPosition,
    /// When the request that brought this response was sent.
    pub requested_at: Moment,
    /// When the response arrived.
    pub received_at: Moment,
    /// The corrected initial age at `received_at`.
    pub initial_age: Duration,
    /// How long before `requested_at` it was proven that no purge committed until then covers the
    /// content: zero for a response directly from the origin.
    pub proof_age: Duration,
}

impl<F> Head<F> {
    /// The same head with other fields.
    pub fn with<G>(&self, headers: G) -> Head<G> {
        Head {
            status: self.status,
            headers,
            as_of: self.as_of,
            requested_at: self.requested_at,
            received_at: self.received_at,
            initial_age: self.initial_age,
            proof_age: self.proof_age,
        }
    }

    /// `current_age` of RFC 9111 §4.2.3.
    pub fn age_at(&self, now: Moment) -> Duration {
        self.initial_age.saturating_add(now.since(self.received_at))
    }

    /// How long ago it was proven that no purge committed until then covers the content. Never too
    /// low: it counts from before the request was sent.
    pub fn proof_age_at(&self, now: Moment) -> Duration {
        self.proof_age.saturating_add(now.since(self.requested_at))
    }
}

impl Head<Fields> {
    /// The head with its fields unpacked.
    #[inline]
    pub fn unpacked(&self) -> Head {
        self.with(self.headers.unpack())
    }
}

/// A complete response in the cache. It is shared and never changed: a revalidation makes a new
/// object with the same body.
#[derive(Clone, Debug)]
pub struct Object {
    /// The distribution and URL that purges are compared with.
    pub attributes: Arc<Attributes>,
    /// The tags that the origin gave it; purges are compared with these too.
    pub tags: Tags,
    /// Status, fields, timing. A small body lies with the fields.
    pub head: Head<Fields>,
    /// The body, in pieces without spare capacity; empty if the body lies with the fields.
    pieces: Arc<[Bytes]>,
    /// Length of the whole body, also if it is stored elsewhere.
    pub body_bytes: u64,
}

impl Object {
    /// Whether a body of so many bytes is copied to lie with the fields.
    pub fn packs(body_bytes: u64) -> bool {
        body_bytes <= PACKED_BODY_BYTES_MAX
    }

    /// A response to cache. Unless it [packs](Object::packs) `body`, the pieces must not be parts
    /// of larger buffers, which would stay in memory with them.
    #[inline]
    pub fn new(attributes: Arc<Attributes>, tags: Tags, head: &Head, body: Vec<Bytes>) -> Object {
        let body_bytes = body.iter().map(|piece| piece.len() as u64).sum();
        let (fields, pieces) = match Object::packs(body_bytes) {
            true => (Fields::pack_with(&head.headers, &body), Arc::default()),
            false => (Fields::pack(&head.headers), body.into()),
        };
        Object { attributes, tags, head: head.with(fields), pieces, body_bytes }
    }

    /// A response that comes from a disk: a small body lies with the fields, and a larger one is
    /// `body`.
    pub fn restore(
        attributes: Arc<Attributes>,
        tags: Tags,
        head: Head<Fields>,
        body: Vec<Bytes>,
        body_bytes: u64,
    ) -> Object {
        Object { attributes, tags, head, pieces: body.into(), body_bytes }
    }

    /// The body, as far as it is kept here.
    pub fn body(&self) -> Arc<[Bytes]> {
        let packed = self.head.headers.body();
        if packed.is_empty() { self.pieces.clone() } else { [packed].into() }
    }

    /// The pieces of the body that have memory of their own.
    pub fn pieces(&self) -> &[Bytes] {
        &self.pieces
    }
}
