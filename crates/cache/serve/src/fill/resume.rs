//! Resumes a body that broke off: asks the next hop for the same response, and skips what was
//! already received. An origin is only asked for the rest, if the response has a strong `ETag`.
//!
//! It must be the same response: its strong `ETag` is equal, or else all its fields are. Bytes that
//! are still in memory are compared too, so that readers get one version from beginning to end
//! (rule R3). If they are no longer in memory, a strong `ETag` is required.

use std::sync::Arc;

use bytes::Bytes;
use caching::{ByteRange, Missing};
use http::header::{AGE, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, DATE, ETAG, VIA};
use http::{HeaderName, StatusCode};
use model::fields::stored;
use model::object::Head;
use ports::BodyStream;

use crate::buffer::cutter::Cutter;
use crate::buffer::writer::Writer;
use crate::cache::gate::Judge;
use crate::cache_request::{CacheRequest, Occasion};
use crate::fill::ask;
use crate::fill::sources::Sources;
use crate::origin::Known;
use crate::route::Route;
use crate::upstream::UpstreamResponse;
use crate::world::World;

/// How often one body may be resumed.
pub(crate) const ATTEMPTS_MAX: u32 = 3;

/// The rest of a body after `written_bytes`, with its own head; `None` if the same response is not
/// available. The `writer` of a fill may still have those bytes.
pub(crate) async fn rest(
    world: &Arc<World>,
    request: &CacheRequest,
    (written_bytes, writer): (u64, Option<&Writer>),
    head: &Head,
    sources: &mut Sources,
    occasion: Occasion,
) -> Option<(Head, BodyStream)> {
    // The head may have been sent already, so the rest must reflect at least its log position.
    let from = if head.status == StatusCode::OK { written_bytes } else { 0 };
    let missing = Missing::after(from, &head.headers);
    let start = Known::Start(&missing, occasion);
    let applied = request.applied.max(head.as_of);
    let request = &CacheRequest { applied, slice: None, ..request.for_copy(&head.headers) };
    let answered = match first_answer(world, request, start, sources).await {
        Some(answered) => answered,
        None => {
            let mut last = Sources::on(Route::straight(world, request), sources.resize);
            first_answer(world, request, start, &mut last).await?
        }
    };
    let same = is_same_response(head, &answered.head);
    // Rule R3: purges find the body by the first response's tags, so the rest may have no others.
    let secret = *world.ledger.state().secret();
    let host = &request.resolved.requested_url.host;
    let known = caching::tags(&secret, host, &head.headers).ok()?;
    let tags = caching::tags(&secret, host, &answered.head.headers).ok()?;
    if !same || known.union(&tags) != known {
        return None;
    }
    if !Judge::new(world, request).is_current(answered.head.as_of, &tags) {
        return None;
    }
    let range = ByteRange { first: answered.begins_at, last: u64::MAX };
    let mut body = Cutter::new(answered.body.into_stream(), range);
    let written =
        writer.and_then(|it| it.collected_and(&Bytes::new())).filter(|_| range.first == 0);
    let mut is_same = written.is_some() || range.first > 0 || has_strong_etag(head);
    for piece in written.iter().flatten() {
        is_same = is_same && body.skip_same(piece).await;
    }
    (is_same && body.skip_to(written_bytes).await).then_some((answered.head, body.into_rest()))
}

/// The same for one viewer, past this node's cache.
pub(crate) async fn uncached_rest(
    world: &Arc<World>,
    request: &CacheRequest,
    head: &Head,
    sent_bytes: u64,
) -> Option<BodyStream> {
    let mut sources = Sources::on(Route::straight(world, request), None);
    Some(rest(world, request, (sent_bytes, None), head, &mut sources, Occasion::Wish).await?.1)
}

async fn first_answer(
    world: &Arc<World>,
    request: &CacheRequest,
    known: Known<'_>,
    sources: &mut Sources,
) -> Option<Box<UpstreamResponse>> {
    loop {
        let mut source = sources.next(world.tiers, request)?;
        let route = sources.route.as_mut()?;
        if let Some(reply) = ask::one(world, request, known, route, &mut source, None).await {
            return reply.ok();
        }
    }
}

/// Whether both are the same response. A strong `ETag` identifies it (RFC 9110 §8.8.1); without
/// one, all fields must be equal, except those about the message's time and path.
pub(crate) fn is_same_response(first: &Head, second: &Head) -> bool {
    const OF_THE_MESSAGE: [HeaderName; 3] = [AGE, DATE, VIA];
    const OF_THE_BODY: [HeaderName; 4] = [CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG];
    let (one, two) = (&first.headers, &second.headers);
    let agree = |name: &HeaderName| one.get_all(name).iter().eq(two.get_all(name));
    let told = |name: &&HeaderName| !OF_THE_MESSAGE.contains(name) && !stored::is_internal(name);
    first.status == second.status
        && match has_strong_etag(first) {
            true => OF_THE_BODY.iter().all(agree),
            false => {
                one.keys().chain(two.keys()).filter(told).all(agree)
                    && stored::target_url(one) == stored::target_url(two)
            }
        }
}

fn has_strong_etag(head: &Head) -> bool {
    head.headers.get(ETAG).is_some_and(|etag| etag.as_bytes().starts_with(b"\""))
}
