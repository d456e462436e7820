//! Asks an origin on behalf of all viewers, if the response may be cached.
//!
//! The origin gets the headers that `policy::behalf` does not withhold, and the response names
//! those that select it. If the `Vary` of a response that may be stored names a withheld header,
//! the request is repeated with it. The cache remembers these names, so that happens once per URL.

use caching::Vary;
use http::header::VARY;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::limits::VARY_FIELDS_MAX;
use policy::Behalf;
use ports::{OriginAnswer, OriginError};

use crate::cache::{keep, lookup};
use crate::cache_request::CacheRequest;
use crate::origin::{self, Outgoing};
use crate::world::World;

/// How often an origin is asked at most until it got all fields that it uses. If it names others
/// each time, its response counts as `Vary: *`.
const ASKS_MAX: usize = 3;

/// Sends `outgoing`, a `GET` without content, for `request`.
pub(crate) async fn ask(
    world: &World,
    request: &CacheRequest,
    outgoing: Outgoing,
) -> Result<OriginAnswer, OriginError> {
    if outgoing.behalf == Behalf::OneViewer {
        return origin::send(world, &request.resolved, outgoing).await;
    }
    let (own, mut shown) = withheld(world, request);
    for asks_left in (0..ASKS_MAX).rev() {
        let outgoing = without(request, &outgoing, &own, &shown);
        let answer = origin::send(world, &request.resolved, outgoing).await?;
        let named = match caching::vary(&answer.headers) {
            // A 304 need not repeat the `Vary` of its 200.
            Vary::None if answer.status == StatusCode::NOT_MODIFIED => return Ok(answer),
            Vary::Any => return Ok(answer),
            Vary::None => Vec::new(),
            Vary::Fields(fields) => fields,
        };
        let looked_at = looked_at(&own, &named);
        // An answer that cannot be stored is good as it is: only its own viewer gets it.
        if looked_at == shown || request.terms_of(answer.status, &answer.headers).is_err() {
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

/// What [`ask`] sends first.
pub(super) fn first(world: &World, request: &CacheRequest, outgoing: Outgoing) -> Outgoing {
    if outgoing.behalf == Behalf::OneViewer {
        return outgoing;
    }
    let (own, shown) = withheld(world, request);
    without(request, &outgoing, &own, &shown)
}

/// The names of the viewer's own headers, and of those that the origin is known to use.
fn withheld(world: &World, request: &CacheRequest) -> (Vec<HeaderName>, Vec<HeaderName>) {
    let own = request.shared().withheld();
    let shown = looked_at(&own, &lookup::selectors(world, &request.key));
    (own, shown)
}

/// Those of the viewer's own fields that are named in `fields`, and may be sent.
fn looked_at(own: &[HeaderName], fields: &[HeaderName]) -> Vec<HeaderName> {
    fields.iter().filter(|name| own.contains(name) && **name != policy::CONTEXT).cloned().collect()
}

/// `outgoing` without the viewer's own fields, except those in `shown`.
fn without(
    request: &CacheRequest,
    outgoing: &Outgoing,
    own: &[HeaderName],
    shown: &[HeaderName],
) -> Outgoing {
    let mut headers = HeaderMap::with_capacity(outgoing.headers.len());
    for (name, value) in outgoing.headers.iter() {
        if !own.contains(name) || shown.contains(name) {
            headers.append(name, value.clone());
        }
    }
    policy::drop_viewer_via(request.behavior(), &mut headers);
    let again = outgoing.again().expect("a GET without content may be repeated");
    Outgoing { headers: headers.into(), ..again }
}

/// Makes the `response` say which headers select it besides those in its `Vary`: those that the
/// origin got, and those that select other copies of the resource, so that these are still found.
pub(super) fn add_implicit_vary(world: &World, request: &CacheRequest, response: &mut HeaderMap) {
    let shared = request.shared();
    let (mut names, mut known) = (shared.selecting(), lookup::selectors(world, &request.key));
    if names.is_empty() && known.is_empty() {
        return;
    }
    let explicit = caching::vary(response).into_fields();
    known.retain(|name| shared.may_select(name) && !names.contains(name));
    if explicit.len() + names.len() + known.len() <= VARY_FIELDS_MAX {
        names.append(&mut known);
    }
    names.retain(|name| !explicit.contains(name));
    caching::set_implicit_vary(response, &names);
}

/// Stores the `Vary` fields at once, for the requests that come before the response.
fn remember(world: &World, request: &CacheRequest, fields: Vec<HeaderName>) {
    let has_copy = world.store.find(&request.key).is_some_and(|entry| entry.copy().is_some());
    if !has_copy && !fields.is_empty() {
        keep::signpost(world, request, fields);
    }
}

fn varying_by_anything(mut answer: OriginAnswer) -> OriginAnswer {
    answer.headers.append(VARY, HeaderValue::from_static("*"));
    answer
}
