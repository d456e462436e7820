//! Fetches one slice and stores it, even if the request that asked for it is cancelled.
//!
//! The response must be the requested slice, of the manifest's version. Any other response is
//! discarded, and the waiting requests start over.

use std::sync::Arc;

use bytes::Bytes;
use caching::Piece;
use futures_util::StreamExt;
use http::{HeaderMap, StatusCode};
use model::object::Head;
use model::{Object, Secret};
use wire::exchange::Failure;

use crate::account::Source;
use crate::body::{BodyStream, Chunk};
use crate::cache::entry::{CachedResponse, Entry};
use crate::cache::keep;
use crate::cache::lend::Loan;
use crate::cache::manifest::Manifest;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fetch::fill::writer::Writer;
use crate::fetch::fill::{Brings, Fill, Opening, Sharing};
use crate::fetch::fills::Place;
use crate::fetch::memory_budget::MemoryBudget;
use crate::fetch::route::{self, Route};
use crate::origin::Answered;
use crate::world::World;

/// Fetches slice `number` of `manifest` into `writer`'s fill, which others find at `place`.
pub(super) async fn fetch(
    world: Arc<World>,
    request: CacheRequest,
    manifest: Manifest,
    number: u64,
    writer: Writer,
    place: Place,
) {
    let _stay = Stay { world: &world, place, fill: writer.fill().clone() };
    let mut route = match request.bypass {
        CacheBypass::All => Route::straight(&world, &request),
        CacheBypass::None | CacheBypass::OriginSide => Route::plan(&world, &request),
    };
    let answer = match route::first_answer(&world, &request, None, &mut route).await {
        Ok(answer) => answer,
        Err(failure) => return writer.fail(failure),
    };
    let secret = *world.ledger.state().secret();
    match verdict(&secret, &manifest, number, &answer) {
        Verdict::Ours => {}
        Verdict::Failing => return writer.fail(Failure::Unreachable),
        Verdict::Another => return writer.overtaken(),
        Verdict::NoSlices => {
            world.fills.mark_unsliceable(request.key, world.host.now());
            return writer.overtaken();
        }
    }
    let Answered { head, trail, source, bypass, body, .. } = *answer;
    writer.open(Opening {
        head: head.clone(),
        tags: manifest.copy().object.tags.clone(),
        bypass,
        body_bytes: Some(manifest.slice_bytes(number)),
        trail,
        source,
        sharing: Sharing::Variant(manifest.slice_key(number)),
        revalidated: false,
        brings: Brings::Whole,
    });
    fill_slice(&world, &request, writer, &manifest, number, &head, body).await;
}

/// Removes the fill from its place, however the fetch ends.
struct Stay<'a> {
    world: &'a World,
    place: Place,
    fill: Arc<Fill>,
}

impl Drop for Stay<'_> {
    fn drop(&mut self) {
        self.world.fills.leave(self.place, &self.fill);
    }
}

/// What the response to a request for a slice contains.
enum Verdict {
    /// The requested slice, of the right version.
    Ours,
    /// Another version, or the object is gone.
    Another,
    /// The whole object: the origin does not serve ranges after all.
    NoSlices,
    /// An error that says nothing about the object.
    Failing,
}

fn verdict(secret: &Secret, manifest: &Manifest, number: u64, answer: &Answered) -> Verdict {
    let object = &manifest.copy().object;
    let (head, length) = (&answer.head, manifest.length());
    match head.status {
        StatusCode::PARTIAL_CONTENT => {
            let piece = caching::piece(&head.headers, answer.body_bytes);
            let is_ours = piece == Some(Piece::Slice { number, length })
                && caching::is_same_version(&manifest.head.headers, &head.headers);
            // Rule R3: purges find the body by the manifest's tags, so the slice may have no
            // others.
            let is_known = caching::tags(secret, &object.attributes.host, &head.headers)
                .is_ok_and(|tags| object.tags.union(&tags) == object.tags);
            if is_ours && is_known { Verdict::Ours } else { Verdict::Another }
        }
        StatusCode::OK if answer.source == Source::Origin => Verdict::NoSlices,
        StatusCode::TOO_MANY_REQUESTS => Verdict::Failing,
        status if status.is_server_error() => Verdict::Failing,
        _ => Verdict::Another,
    }
}

/// Moves the start of `body`, up to the length of slice `number`, into the fill. The slice is
/// stored before its last byte is sent.
pub(crate) async fn fill_slice(
    world: &World,
    request: &CacheRequest,
    writer: Writer,
    manifest: &Manifest,
    number: u64,
    head: &Head,
    mut body: BodyStream,
) {
    let expected = manifest.slice_bytes(number);
    let mut budget = MemoryBudget::wanted(&world.fills, &writer, Some(expected));
    let mut written = 0;
    while written < expected {
        let mut chunk = match body.next().await {
            Some(Ok(Chunk::Data(chunk))) => chunk,
            Some(Ok(Chunk::Trailers(_))) => continue,
            None | Some(Err(_)) => return,
        };
        chunk.truncate(usize::try_from(expected - written).unwrap_or(usize::MAX));
        written += chunk.len() as u64;
        budget.take(&writer, chunk.len() as u64);
        if written == expected
            && let Some(blocks) = writer.collected_and(&chunk)
        {
            let slice = keep(world, request, manifest, number, head, blocks);
            writer.complete_with(Loan::of(&world.host, &slice));
            return;
        }
        if writer.push(chunk).await.is_err() {
            return;
        }
    }
    writer.complete();
}

/// Stores a slice, unless it was purged meanwhile. Purges match the manifest's attributes and tags
/// (rule R16); only the provenance comes from the slice's own head.
fn keep(
    world: &World,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
    head: &Head,
    blocks: Vec<Bytes>,
) -> Arc<Entry> {
    let whole = &manifest.copy().object;
    let head = head.with(HeaderMap::new());
    let object = Object::new(whole.attributes.clone(), whole.tags.clone(), &head, blocks);
    let slice = CachedResponse::new(object, manifest.copy().terms);
    let slice = Arc::new(Entry::Slice(slice));
    keep::or_lend(world, request, manifest.slice_key(number), &slice);
    slice
}
