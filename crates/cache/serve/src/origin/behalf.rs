//! Asks an origin on behalf of all viewers, if the response may be cached.
//!
//! The origin gets the headers that `policy::behalf` does not withhold, and the response names
//! those that select it. If the `Vary` of a response that may be stored names a withheld header,
//! the request is repeated with it. The cache remembers these names, so that happens once per URL.

use caching::Vary;
use http::header::{VARY, VIA};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::fields::stored;
use model::limits::VARY_FIELDS_MAX;
use policy::{Behalf, Role};
use ports::{OriginAnswer, OriginError};

use crate::cache::{keep, lookup};
use crate::cache_request::CacheRequest;
use crate::origin::{self, Outgoing};
use crate::world::World;

/// How often an origin is asked at most until it got all fields that it uses. If it names others
/// each time, its response counts as `Vary: *`.
const ASKS_MAX: usize = 3;

/// Sends `outgoing`, a `GET` without content, for `request`. Also returns the names of the headers
/// that select the response, as `SharedRequest::selecting` does.
pub(crate) async fn ask(
    world: &World,
    request: &CacheRequest,
    outgoing: &mut Outgoing,
) -> Result<(OriginAnswer, Vec<HeaderName>), OriginError> {
    if outgoing.behalf == Behalf::OneViewer {
        let answer = origin::send(world, &request.resolved, outgoing).await?;
        return Ok((answer, request.shared().selecting()));
    }
    let mut shown = looked_at(request, &lookup::selectors(world, &request.key));
    for asks_left in (0..ASKS_MAX).rev() {
        let mut sent = outgoing.again().expect("a GET without content may be repeated");
        let selecting = withhold(request, &mut sent, &shown);
        let answer = origin::send(world, &request.resolved, &mut sent).await?;
        let named = match caching::vary(&answer.headers) {
            // A 304 need not repeat the `Vary` of its 200.
            Vary::None if answer.status == StatusCode::NOT_MODIFIED => None,
            Vary::Any => None,
            Vary::None => Some(Vec::new()),
            Vary::Fields(fields) => Some(fields),
        };
        let Some(named) = named else { return Ok((answer, selecting)) };
        let looked_at = looked_at(request, &named);
        // An answer that cannot be stored is good as it is: only its own viewer gets it.
        let terms = || request.terms_by(&request.storability(answer.status, &answer.headers));
        if looked_at == shown || terms().is_err() {
            return Ok((answer, selecting));
        }
        if asks_left == 0 {
            return Ok((varying_by_anything(answer), selecting));
        }
        remember(world, request, named);
        shown = looked_at;
    }
    unreachable!("the last round returns")
}

/// What [`ask`] sends first.
pub(super) fn first(world: &World, request: &CacheRequest, mut outgoing: Outgoing) -> Outgoing {
    if outgoing.behalf == Behalf::Everybody {
        let shown = looked_at(request, &lookup::selectors(world, &request.key));
        withhold(request, &mut outgoing, &shown);
    }
    outgoing
}

/// Those of `fields` that `request` has, and that are withheld unless the origin names them.
fn looked_at(request: &CacheRequest, fields: &[HeaderName]) -> Vec<HeaderName> {
    let shared = request.shared();
    let is_withheld = |name: &&HeaderName| {
        request.headers.contains_key(*name) && shared.roles()(name) == Role::Withheld
    };
    fields.iter().filter(is_withheld).cloned().collect()
}

/// Removes the withheld headers from `outgoing`, except those in `shown`. Returns the names of those
/// that select, so that no role is looked up twice.
fn withhold(
    request: &CacheRequest,
    outgoing: &mut Outgoing,
    shown: &[HeaderName],
) -> Vec<HeaderName> {
    let shared = request.shared();
    let role_of = shared.roles();
    let mut selecting = Vec::new();
    let mut has_context = false;
    outgoing.headers.remove_where(|name| match role_of(name) {
        Role::Shared => false,
        Role::Withheld => !shown.contains(name),
        Role::Selecting => {
            selecting.extend((selecting.last() != Some(name)).then(|| name.clone()));
            false
        }
        Role::Context => {
            has_context = true;
            false
        }
    });
    selecting.extend(has_context.then_some(stored::CONTEXT));
    // A viewer may have written it.
    outgoing.headers.remove(&VIA);
    selecting
}

/// Makes the `response` say which headers select it besides those in its `Vary`: the `names` that
/// the origin got, and those that select other copies of the resource, so that these are still
/// found. Returns whether there are any.
pub(super) fn add_implicit_vary(
    world: &World,
    request: &CacheRequest,
    mut names: Vec<HeaderName>,
    response: &mut HeaderMap,
) -> bool {
    let shared = request.shared();
    let mut known = lookup::selectors(world, &request.key);
    if names.is_empty() && known.is_empty() {
        return false;
    }
    let explicit = caching::vary(response).into_fields();
    known.retain(|name| shared.may_select(name) && !names.contains(name));
    if explicit.len() + names.len() + known.len() <= VARY_FIELDS_MAX {
        names.append(&mut known);
    }
    names.retain(|name| !explicit.contains(name));
    stored::set_implicit_vary(response, &names);
    true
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
