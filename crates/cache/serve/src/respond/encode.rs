//! Encode: compresses responses that the origin sent uncompressed, for viewers who prefer that.
//!
//! The compressed body is cached beside the object, under a key derived from its version, so each
//! coding is computed once. The gate decides by the object whether it may be served; the compressed
//! body itself is only checked for hard purges (rule R16). While it is being computed, all requests
//! for it read the same fill.

use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use caching::{Coding, Encoding, Terms};
use control::Standing;
use futures_util::future::poll_fn;
use futures_util::{FutureExt, StreamExt, stream};
use http::HeaderMap;
use model::limits::CHUNK_BYTES_MAX;
use model::object::Head;
use model::{CacheKey, Object, Tags, Tier};
use ports::account::Source;
use ports::body::Cut;
use ports::{Body, BodyError, BodyStream, CachedResponse, Chunk, Encoder, Entry};

use crate::cache::gate::{Judge, ServePermit};
use crate::cache::keep;
use crate::cache_request::CacheRequest;
use crate::fetch::memory_budget::MemoryBudget;
use crate::fill::writer::Writer;
use crate::fill::{Brings, Fill, Opening, Sharing};
use crate::lend::Loan;
use crate::representation::Representation;
use crate::slice::assemble;
use crate::world::World;

/// Whether and how to compress the representation for the viewer of `request`.
pub(crate) fn decide(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
) -> Option<Encoding> {
    let (head, length) = (representation.head(), representation.body_bytes());
    let decide = || caching::encoding(&request.headers, request.coding, head, length);
    is_enabled(world, request).then(decide)
}

/// Whether any response to `request` may be compressed here.
pub(crate) fn is_enabled(world: &World, request: &CacheRequest) -> bool {
    request.behavior().compress && world.encoders.is_some()
}

/// The compressed body from the cache, if it is there. Its length is then known.
pub(crate) fn kept(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
    coding: Coding,
) -> Option<Arc<Entry>> {
    let entry = world.store.find(&key(request, representation, coding))?;
    let is_good = Judge::new(world, request).slice(entry.copy()?) != Standing::Old;
    is_good.then_some(entry)
}

fn key(request: &CacheRequest, representation: &Representation, coding: Coding) -> CacheKey {
    let (head, length) = (representation.head(), representation.body_bytes().unwrap_or_default());
    caching::encoded_key(&request.variant(head), head, length, coding)
}

/// Compresses the representation. If it may be stored, all requests share the result.
pub(crate) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    coding: Coding,
) -> (Body, ServePermit) {
    let key = key(request, &representation, coding);
    let (head, tags) = (representation.head().clone(), representation.tags().clone());
    let storability = request.storability(head.status, &head.headers);
    let terms = request.shared_terms(&storability).ok().filter(|_| representation.is_shared());
    let (plain, permit) = assemble::body(world, request, representation, Cut::Whole);
    let stream = stream(world, plain.into_stream(), coding);
    let Some(terms) = terms else {
        return (Body::Stream { stream, bytes: None }, permit);
    };
    let opening = Opening {
        head: head.clone(),
        tags: tags.clone(),
        bypass: request.bypass,
        body_bytes: None,
        trail: String::new(),
        source: Source::Here,
        sharing: Sharing::Variant(key),
        is_stored: true,
        revalidated: false,
        is_stale: false,
        storability: None,
        brings: Brings::Whole,
    };
    let mut begun = None;
    let judge = Judge::new(world, request);
    let reader = world.fills.join_or_start(
        (key, Tier::Edge, request.audience()),
        |fill| judge.lets_join(fill),
        || {
            let now = world.host.now();
            let (fill, writer) = Fill::start(head.as_of, now, request.bypass, Default::default());
            writer.open(opening);
            begun = Some(writer);
            fill
        },
    );
    if let Some(writer) = begun {
        let task = keep(world.clone(), request.clone(), writer, stream, (key, head, tags, terms));
        world.host.spawn(task.boxed());
    }
    (Body::Stream { stream: reader.boxed(), bytes: None }, permit)
}

/// Moves the compressed body into the fill, and stores it before the fill ends.
async fn keep(
    world: Arc<World>,
    request: CacheRequest,
    writer: Writer,
    mut body: BodyStream,
    (key, head, tags, terms): (CacheKey, Head, Tags, Terms),
) {
    let fill = writer.fill().clone();
    let mut budget = MemoryBudget::wanted(&world.fills, request.site(), &writer, None);
    let is_whole = loop {
        match body.next().await {
            Some(Ok(Chunk::Data(chunk))) => {
                budget.take(&writer, chunk.len() as u64);
                if writer.push(chunk).await.is_err() {
                    break false;
                }
            }
            Some(Ok(Chunk::Trailers(_))) => {}
            Some(Err(_)) => break false,
            None => break true,
        }
        yield_now().await;
    };
    match writer.collected().filter(|_| is_whole) {
        Some(blocks) => {
            let head = head.with(HeaderMap::new());
            let copy = CachedResponse::new(
                Object::new(request.resolved.kept.clone(), tags, &head, blocks),
                terms,
            );
            let entry = Arc::new(Entry::Encoded(copy));
            keep::or_lend(&world, &request, key, &entry);
            writer.complete_with(Loan::of(&world.host, &entry));
        }
        None if is_whole => writer.complete(),
        None => drop(writer),
    }
    world.fills.leave((key, Tier::Edge, request.audience()), &fill);
}

struct Encode {
    plain: BodyStream,
    encoder: Option<Box<dyn Encoder>>,
    rest: Bytes,
}

/// Compresses `plain`. The output is flushed after every chunk, so that it does not wait for the
/// next.
pub fn stream(world: &World, plain: BodyStream, coding: Coding) -> BodyStream {
    let encoder = world.encoders.as_ref().and_then(|encoders| encoders.begin(coding).ok());
    if encoder.is_none() {
        return stream::iter([Err(BodyError::Broken("there is no encoder".into()))]).boxed();
    }
    let state = Encode { plain, encoder, rest: Bytes::new() };
    stream::unfold(state, |mut state| async move {
        let chunk = state.next().await?;
        Some((chunk.map(Chunk::Data), state))
    })
    .boxed()
}

impl Encode {
    async fn next(&mut self) -> Option<Result<Bytes, BodyError>> {
        loop {
            let mut encoder = self.encoder.take()?;
            if self.rest.is_empty() {
                self.rest = match self.plain.next().await {
                    Some(Ok(Chunk::Data(chunk))) => chunk,
                    Some(Ok(Chunk::Trailers(_))) => Bytes::new(),
                    Some(Err(error)) => return Some(Err(error)),
                    None => return Some(encoder.finish().map_err(broken)),
                };
            }
            let piece = self.rest.split_to(self.rest.len().min(CHUNK_BYTES_MAX));
            // Only the end of a chunk is flushed, since its other pieces follow immediately.
            let out = encoder.push(&piece).and_then(|out| match self.rest.is_empty() {
                true => encoder.flush().map(|more| [out, more].concat().into()),
                false => Ok(out),
            });
            match out {
                Ok(out) => {
                    self.encoder = Some(encoder);
                    if !out.is_empty() {
                        return Some(Ok(out));
                    }
                }
                Err(error) => return Some(Err(broken(error))),
            }
        }
    }
}

fn broken(error: std::io::Error) -> BodyError {
    BodyError::Broken(format!("it cannot be encoded: {error}"))
}

/// Lets other tasks run, since compression itself never waits.
async fn yield_now() {
    let mut yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
