//! Stores the response to a `POST` for later `GET`s, if it states its freshness, and that it is the
//! content of its own URL (RFC 9110 §9.3.3). Only the edge that forwarded the request stores it.
//!
//! The response also invalidates what was stored for the URL (RFC 9111 §4.4), by a log entry after
//! the position that the response reflects (rule R1). It is only stored if nothing else lies
//! between the two. Then it reflects everything up to that entry, and the entry only covers what it
//! replaces. So such a response waits for the log, which no other does (R26).

use std::sync::Arc;
use std::time::Duration;

use caching::Terms;
use control::State;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, StatusCode};
use model::limits::OBJECT_BYTES_MAX;
use model::object::Head;
use model::{DistributionName, LogPosition, Moment, Object, Tags};
use ports::{BodyStream, CachedResponse, Chunk, Entry, Noted};

use crate::buffer::blocks::Blocks;
use crate::cache::keep;
use crate::cache_request::CacheRequest;
use crate::quota::QuotaPermit;
use crate::world::World;

/// A `POST` request that is being sent to the origin.
pub struct Posted {
    request: CacheRequest,
    as_of: LogPosition,
    requested_at: Moment,
}

impl Posted {
    /// Notes the state before `request` is sent.
    pub fn leaving(world: &World, request: CacheRequest) -> Posted {
        Posted { request, as_of: world.ledger.state().applied(), requested_at: world.host.now() }
    }

    /// The response to store, if it may be stored; `purge` is the one that it has caused, if
    /// any.
    pub async fn answered(
        self,
        world: &Arc<World>,
        (status, headers): (StatusCode, &HeaderMap),
        purge: Option<BoxFuture<'static, Option<Noted>>>,
    ) -> Option<Keepsake> {
        let Posted { request, as_of, requested_at } = self;
        // A response from a cache on the way is not an answer to this request (rule R13).
        if caching::said_age(headers).is_some() {
            return None;
        }
        let mut headers = headers.clone();
        caching::ensure_date(&mut headers, world.host.corrected_wall());
        let policy = &request.behavior().cache_policy;
        let rules = request.rules(status, &headers);
        let terms = caching::storable_post(
            &request.resolved.requested_url,
            request.obstacles(),
            status,
            &headers,
            &rules,
        );
        let terms = request.capped(terms.ok()?, status, &headers);
        let secret = *world.ledger.state().secret();
        let tags = caching::tags(&secret, &request.resolved.requested_url.host, &headers).ok()?;
        let received_at = world.host.now();
        let delay = received_at.since(requested_at);
        let initial_age = caching::initial_age(&headers, world.wall_for_ages(), delay);
        let headers = caching::reusable(&headers, policy).unwrap_or(headers);
        let as_of = match purge {
            None => as_of,
            Some(noted) => {
                let (noted, name) = (noted.await?, &request.resolved.distribution.name);
                after(&world.ledger.state(), name, as_of, noted)?
            }
        };
        let proof_age = Duration::ZERO;
        let head =
            Head { status, headers, as_of, requested_at, received_at, initial_age, proof_age };
        let memory = world.fills.memory.empty_permit(request.site());
        let world = world.clone();
        Some(Keepsake { world, request, head, terms, tags, blocks: Blocks::default(), memory })
    }
}

/// The position of the change, if nothing else that affects the distribution lies between `as_of`
/// and it, shares its position, or follows it.
pub fn after(
    state: &State,
    distribution: &DistributionName,
    as_of: LogPosition,
    Noted { position, is_alone }: Noted,
) -> Option<LogPosition> {
    let is_next = position == LogPosition::new(as_of.epoch(), as_of.index() + 1);
    let is_only = is_alone && state.is_only_change(distribution, position);
    (is_next && is_only).then_some(position)
}

/// A response that is stored once all of it has been streamed.
pub struct Keepsake {
    world: Arc<World>,
    request: CacheRequest,
    head: Head,
    terms: Terms,
    tags: Tags,
    blocks: Blocks,
    memory: QuotaPermit,
}

impl Keepsake {
    /// Passes `body` on, and stores it: before its last byte is sent, if its length is known as
    /// `expected`.
    pub fn fill_from(self, body: BodyStream, expected: Option<u64>) -> BodyStream {
        let step = move |(mut body, keepsake): (BodyStream, Option<Keepsake>)| async move {
            let piece = body.next().await;
            let keepsake = keepsake.and_then(|keepsake| match &piece {
                Some(Ok(Chunk::Data(data))) => keepsake.and(data, expected),
                Some(Ok(Chunk::Trailers(_))) => Some(keepsake),
                Some(Err(_)) => None,
                None => {
                    let is_whole = expected.is_none_or(|bytes| bytes == keepsake.blocks.bytes());
                    is_whole.then(|| keepsake.keep());
                    None
                }
            });
            piece.map(|piece| (piece, (body, keepsake)))
        };
        stream::unfold((body, Some(self)), step).boxed()
    }

    /// Adds a chunk; `None` once the body is complete, or if it is too large.
    fn and(mut self, chunk: &[u8], expected: Option<u64>) -> Option<Keepsake> {
        let bytes = self.blocks.bytes() + chunk.len() as u64;
        if bytes > OBJECT_BYTES_MAX || !self.memory.resize(bytes) {
            return None;
        }
        self.blocks.add(chunk);
        if expected == Some(self.blocks.bytes()) {
            self.keep();
            return None;
        }
        Some(self)
    }

    fn keep(&self) {
        let Keepsake { world, request, head, terms, tags, blocks, .. } = self;
        // The response's own purge was received before this time, and so does not cover the copy.
        let born_at = head.received_at;
        let blocks = blocks.clone().finish();
        let object = Object::new(request.resolved.stored_url.clone(), tags.clone(), head, blocks);
        let mut copy = CachedResponse::new(object, *terms);
        copy.born_at = born_at;
        keep::or_drop(world, request, request.key, Entry::Object(copy));
    }
}
