//! Moves entries between the caches of regionals and shields, by their keys (rule R33).
//!
//! The node that wants an entry gets it: after a miss (`search`), or after another node has offered
//! it (`offer`). It arrives as it was stored, and is then looked up like any other.

mod codec;
mod targets;
pub(crate) mod search;
pub(crate) mod offer;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::PurgeStatus;
use futures_util::future::{BoxFuture, Either};
use futures_util::{FutureExt, StreamExt};
use http::StatusCode;
use model::limits::{CHUNK_BYTES_MAX, OBJECT_BYTES_MAX};
use model::test_switches::scaled;
use model::{CacheKey, NodeName};
use ports::body::Cut;
use ports::{Body, BodyStream, CachedResponse, Chunk, Entry};
use wire::transfer::{CopyKind, Filter, Request, Response};

use crate::cache::gate::moving;
use crate::lend;
use crate::race::within;
use crate::world::World;

/// The timeout for each step of a transfer, and what each MiB of a body adds to it.
#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    step: Duration,
    per_mib: Duration,
}

impl Timeouts {
    /// A viewer waits, and the origin could answer instead.
    const SHORT: Timeouts =
        Timeouts { step: Duration::from_millis(400), per_mib: Duration::from_secs(1) };
    /// It could not, or nobody waits.
    const LONG: Timeouts =
        Timeouts { step: Duration::from_secs(3), per_mib: Duration::from_secs(20) };

    fn of(self, world: &World, peer: &NodeName, bytes: u64) -> Duration {
        /// A new connection, and slow start.
        const RTTS: u32 = 6;
        let own = self.step + self.per_mib.mul_f64(bytes as f64 / f64::from(1 << 20));
        scaled(own) + world.peers.rtt(peer).unwrap_or_default() * RTTS
    }
}

/// Answers the `request` of the node `from`.
pub fn answer(world: &World, from: NodeName, request: Request) -> BoxFuture<'_, (Response, Body)> {
    Box::pin(async move {
        let are_owners = world.tiers.may_vote() && {
            let view = &world.members.mesh().view;
            view.seat_of(&from).is_some_and(|seat| view.member(seat).tiers.may_vote())
        };
        let answer = match request {
            Request::Probe => {
                world.fills.searches.restart(world.host.now());
                Some((Response::Present, Body::from_bytes(vec![0; CHUNK_BYTES_MAX].into())))
            }
            _ if !are_owners => None,
            Request::Has(key, filter) => {
                stored(world, &key, filter).await.map(|_| (Response::Present, Body::Empty))
            }
            Request::Get(key, filter) => stored(world, &key, filter).await.and_then(|entry| {
                let body = match entry.content_bytes() {
                    0 => Body::Empty,
                    _ => lend::body(&world.host, &entry, Cut::Whole),
                };
                Some((codec::encode(&entry, world.host.now())?, body))
            }),
            Request::Offer(it) => Some((offer::accept(world, &from, it).await, Body::Empty)),
        };
        answer.unwrap_or((Response::Missing, Body::Empty))
    })
}

/// Whether `peer` answers a probe within `timeout`.
pub(crate) async fn probe(world: &World, peer: &NodeName, timeout: Duration) -> bool {
    let probe = async {
        let (_, body) = world.peers.transfer(peer, Request::Probe).await?;
        collect(world, body, CHUNK_BYTES_MAX as u64, |_| timeout).await
    };
    before(world, timeout, probe.boxed()).await.is_some()
}

/// This node's entry under `key`, from memory or from a disk.
pub(crate) async fn stored(world: &World, key: &CacheKey, filter: Filter) -> Option<Arc<Entry>> {
    if world.store.find(key).is_none() {
        world.load(key)?.await;
    }
    world.store.find(key).filter(|entry| passes(world, entry, filter))
}

/// Gets the entry of `peer`, without storing it.
async fn get(
    world: &World,
    peer: &NodeName,
    key: CacheKey,
    filter: Filter,
    timeouts: Timeouts,
) -> Option<Arc<Entry>> {
    let requested_at = world.host.now();
    let request = world.peers.transfer(peer, Request::Get(key, filter));
    let entry = match before(world, timeouts.of(world, peer, 0), request).await? {
        (Response::Varies(site, names), _) => codec::decode_selectors(site, &names)?,
        (Response::Copy(head), body) => {
            let bytes = if head.kind == CopyKind::Manifest { 0 } else { head.body_bytes };
            let mut memory = world.fills.memory.empty_permit(&head.distribution);
            (bytes <= OBJECT_BYTES_MAX && memory.resize(bytes)).then_some(())?;
            let body = collect(world, body, bytes, |bytes| timeouts.of(world, peer, bytes)).await?;
            codec::decode(world, *head, body, requested_at)?
        }
        _ => return None,
    };
    passes(world, &entry, filter).then(|| Arc::new(entry))
}

fn passes(world: &World, entry: &Entry, filter: Filter) -> bool {
    let Some(CachedResponse { object, terms, .. }) = entry.copy() else { return true };
    match (moving::purge_status(world, entry), filter) {
        (PurgeStatus::None | PurgeStatus::Soft, Filter::Any) => true,
        (PurgeStatus::Hard | PurgeStatus::Soft, _) => false,
        (PurgeStatus::None, Filter::Fresh) => {
            terms.is_fresh_at(object.head.age_at(world.host.now()))
        }
        (PurgeStatus::None, Filter::Keepable) => entry.is_keepable(),
    }
}

/// Whether `entry` can be kept, and not even a soft purge covers it.
pub(crate) fn is_intact(world: &World, entry: &Entry) -> bool {
    entry.is_object() && passes(world, entry, Filter::Keepable)
}

/// Whether `entry` may be what the origin sends for a file that it has lost. A node that does not
/// know of the file caches that, so it must never replace the file elsewhere.
pub(crate) fn may_mean_missing(entry: &Entry) -> bool {
    entry.copy().map(|copy| &copy.object.head).is_some_and(|head| {
        head.status == StatusCode::FORBIDDEN
            || policy::versioned::is_missing(head.status, &head.headers.unpack(), None)
    })
}

/// A `body` that has exactly so many `bytes`. Each piece must arrive within the `timeout` for the
/// bytes up to its end.
async fn collect(
    world: &World,
    mut body: BodyStream,
    bytes: u64,
    timeout: impl Fn(u64) -> Duration,
) -> Option<Vec<Bytes>> {
    let began = world.host.now();
    let mut pieces = Vec::new();
    let mut received = 0;
    while received <= bytes {
        let left = began.plus(timeout(received + CHUNK_BYTES_MAX as u64)).since(world.host.now());
        let Some(chunk) = before(world, left, body.next().map(Some).boxed()).await? else { break };
        if let Chunk::Data(piece) = chunk.ok()? {
            received += piece.len() as u64;
            pieces.push(piece);
        }
    }
    (received == bytes).then_some(pieces)
}

async fn before<T>(world: &World, timeout: Duration, step: BoxFuture<'_, Option<T>>) -> Option<T> {
    match within(&*world.host, timeout, step).await {
        Either::Left(result) => result,
        Either::Right(_) => None,
    }
}
