//! Fetches one slice and stores it, even if the request that asked for it is cancelled.
//!
//! The response must be the requested slice, of the manifest's version. Any other response is
//! discarded, and the waiting requests start over.

use std::sync::Arc;

use bytes::Bytes;
use caching::Part;
use http::{HeaderMap, StatusCode};
use model::limits::CATCH_UP;
use model::object::Head;
use model::{Object, Secret};
use ports::account::Source;
use ports::{CachedResponse, Entry};
use wire::exchange::{AcceptStale, Failure, Privacy};

use crate::cache::gate::Judge;
use crate::cache::keep;
use crate::cache::ownership::Role;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fetch::memory_budget::{MemoryBudget, Reservation};
use crate::fetch::route;
use crate::fill::cutter::Cutter;
use crate::fill::writer::Writer;
use crate::fill::{Brings, Fill, Opening, Sharing};
use crate::lend::Loan;
use crate::manifest::Manifest;
use crate::origin::Answered;
use crate::route::Route;
use crate::world::World;
use crate::world::fills::Place;

/// Fetches slice `number` of `manifest` into `writer`'s fill, which others find at `place`. The
/// `memory` of a fetch in advance is held until the body begins, which has a budget of its own.
pub(super) async fn fetch(
    world: Arc<World>,
    request: CacheRequest,
    (manifest, number): (Manifest, u64),
    writer: Writer,
    (route, place): (Route, Place),
    memory: Option<Reservation>,
) {
    let mut request =
        request.for_copy(&manifest.head.headers).without_credentials_for(&manifest.head);
    // A stale copy in a higher tier may be an earlier version.
    if is_fresh(&Judge::new(&world, &request), manifest.copy()) {
        request.accept_stale = AcceptStale::Never;
    }
    let object_owner = route.object_owner.clone();
    let _stay = Stay { world: &world, place, fill: writer.fill().clone() };
    let mut route = match request.bypass {
        CacheBypass::All => Route::straight(&world, &request),
        CacheBypass::None | CacheBypass::OriginSide => route,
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
    let Answered { head, trail, source, bypass, body, privacy, .. } = *answer;
    let Some(range) = caching::slice_range(number, manifest.length()) else { return };
    if manifest.is_dated() {
        world.ledger.reach(head.as_of.max(manifest.head.as_of), CATCH_UP).await;
        if request.has_origin_group() || !Judge::new(&world, &request).joins(&manifest, head.as_of)
        {
            return writer.overtaken();
        }
    }
    let way = match &source {
        Source::Peer(name, _) if Some(name) == object_owner.as_ref() => Way::HandOver,
        _ => Way::Fetch,
    };
    let is_stale = privacy == Privacy::Stale;
    writer.open(Opening {
        trail,
        source,
        is_stale,
        ..opening(&manifest, number, head.clone(), bypass)
    });
    drop(memory);
    let mut body = Cutter::new(body.into_stream(), range);
    fill_slice(&world, &request, writer, (&manifest, number), &head, &mut body, way).await;
}

fn is_fresh(judge: &Judge<'_>, copy: &CachedResponse) -> bool {
    let Object { head, tags, .. } = &copy.object;
    copy.terms.is_fresh_at(head.age_at(judge.now())) && judge.is_good(head.as_of, tags)
}

/// How a slice comes to this node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// By a request for it alone.
    Fetch,
    /// With the object's head. The object's owner has it until the owner of its run asks for it.
    Download,
    /// From the object's owner, where it has had a request before.
    HandOver,
}

/// What is known of slice `number`, which arrives in a response with `head`.
pub(super) fn opening(
    manifest: &Manifest,
    number: u64,
    head: Head,
    bypass: CacheBypass,
) -> Opening {
    Opening {
        head,
        tags: manifest.copy().object.tags.clone(),
        bypass,
        body_bytes: Some(manifest.slice_bytes(number)),
        trail: String::new(),
        source: Source::Here,
        sharing: Sharing::Variant(manifest.slice_key(number)),
        is_stored: true,
        revalidated: false,
        is_stale: false,
        storability: None,
        brings: Brings::Whole,
    }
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
            let asked = caching::slice_range(number, length).map(|range| Part { range, length });
            let is_ours = caching::part(&head.headers, answer.body_bytes) == asked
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

/// Moves slice `number`, with which `body` continues, into the fill. The slice is stored before its
/// last byte is sent.
pub(super) async fn fill_slice(
    world: &World,
    request: &CacheRequest,
    writer: Writer,
    (manifest, number): (&Manifest, u64),
    head: &Head,
    body: &mut Cutter,
    way: Way,
) {
    let expected = manifest.slice_bytes(number);
    let mut budget = MemoryBudget::wanted(&world.fills, request.site(), &writer, Some(expected));
    let mut written = 0;
    while written < expected {
        let Some(chunk) = body.next(expected - written).await else { return };
        written += chunk.len() as u64;
        budget.take(&writer, chunk.len() as u64);
        if written == expected
            && let Some(blocks) = writer.collected_and(&chunk)
        {
            let slice = entry(manifest, head, blocks);
            let mut role = Role::of_slice(world, request, manifest, number);
            if way == Way::Download {
                role = role.max(Role::of_object(world, request));
            }
            let readers = writer.readers() + usize::from(way == Way::HandOver);
            keep::fetched(world, request, manifest.slice_key(number), &slice, role, readers);
            writer.complete_with(Loan::of(&world.host, &slice));
            return body.release().await;
        }
        if writer.push(chunk).await.is_err() {
            return;
        }
    }
    writer.complete();
    body.release().await;
}

/// A slice as it is stored. Purges match the manifest's attributes and tags (rule R16); only the
/// provenance comes from the slice's own head.
fn entry(manifest: &Manifest, head: &Head, blocks: Vec<Bytes>) -> Arc<Entry> {
    let whole = &manifest.copy().object;
    let head = head.with(HeaderMap::new());
    let object = Object::new(whole.attributes.clone(), whole.tags.clone(), &head, blocks);
    Arc::new(Entry::Slice(CachedResponse::new(object, manifest.copy().terms)))
}
