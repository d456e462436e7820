//! Asks an origin on behalf of all viewers, if the response may be cached.
//!
//! The origin then only gets those of the viewer's own header fields that it uses, which it names
//! in `Vary`. The cache remembers these names for each URL, so only the first request with such a
//! field is sent twice.

use caching::Vary;
use http::header::VARY;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use policy::Behalf;

use crate::cache::entry::Entry;
use crate::cache::keep;
use crate::cache_request::CacheRequest;
use crate::origin::{self, Outgoing};
use crate::ports::{OriginAnswer, OriginError};
use crate::world::World;

/// How often an origin is asked at most until it got all fields that it uses. If it names others
/// each time, its response counts as `Vary: *`.
const ASKS_MAX: usize = 3;

/// Sends `outgoing`, a `GET` without content, for `request`.
pub(crate) async fn ask(
    world: &World,
    request: &CacheRequest,
    mut outgoing: Outgoing,
) -> Result<OriginAnswer, OriginError> {
    let behavior = request.behavior();
    if outgoing.behalf == Behalf::OneViewer {
        return origin::send(world, &request.resolved, outgoing).await;
    }
    let own = policy::take_own(behavior, &mut outgoing.headers);
    let mut shown = match world.store.find(&request.key).as_deref() {
        Some(Entry::Varies(fields)) => looked_at(&own, fields),
        Some(Entry::Object(_) | Entry::Manifest(_) | Entry::Slice(_) | Entry::Encoded(_))
        | None => Vec::new(),
    };
    for asks_left in (0..ASKS_MAX).rev() {
        let outgoing = with(&outgoing, &own, &shown);
        let answer = origin::send(world, &request.resolved, outgoing).await?;
        let named = match caching::vary(&answer.headers) {
            // A 304 need not repeat the `Vary` of its 200.
            Vary::None if answer.status == StatusCode::NOT_MODIFIED => return Ok(answer),
            Vary::Any => return Ok(answer),
            Vary::None => Vec::new(),
            Vary::Fields(fields) => fields,
        };
        let looked_at = looked_at(&own, &named);
        if looked_at == shown {
            return Ok(answer);
        }
        if asks_left == 0 {
            return Ok(varying_by_anything(answer));
        }
        remember(world, request, named);
        shown = looked_at;
    }
    unreachable!("the last round returns")
}

/// Those of the viewer's own fields that are named in `fields`.
fn looked_at(own: &HeaderMap, fields: &[HeaderName]) -> Vec<HeaderName> {
    fields.iter().filter(|name| own.contains_key(*name)).cloned().collect()
}

/// The request with those of the viewer's own fields that are in `shown`.
fn with(outgoing: &Outgoing, own: &HeaderMap, shown: &[HeaderName]) -> Outgoing {
    let mut outgoing = outgoing.again().expect("a GET without content may be repeated");
    for name in shown {
        let values = own.get_all(name).iter().map(|value| (name.clone(), value.clone()));
        outgoing.headers.extend(values);
    }
    outgoing
}

/// Remembers the `Vary` of a peer's answer, since the next request to the origin may come from this
/// node.
pub(crate) fn note(world: &World, request: &CacheRequest, answer: &HeaderMap) {
    let Vary::Fields(fields) = caching::vary(answer) else { return };
    let own = policy::take_own(request.behavior(), &mut HeaderMap::clone(&request.headers));
    if !looked_at(&own, &fields).is_empty() {
        remember(world, request, fields);
    }
}

/// Stores the `Vary` fields even if the response will not be stored, or every request for it would
/// be sent twice.
fn remember(world: &World, request: &CacheRequest, fields: Vec<HeaderName>) {
    let has_copy = world.store.find(&request.key).is_some_and(|entry| entry.copy().is_some());
    if !has_copy && !fields.is_empty() {
        keep::signpost(world, request.key, fields);
    }
}

fn varying_by_anything(mut answer: OriginAnswer) -> OriginAnswer {
    answer.headers.append(VARY, HeaderValue::from_static("*"));
    answer
}
