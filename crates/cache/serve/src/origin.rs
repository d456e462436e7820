//! Requests to origins: how they are addressed and signed, and what is taken from the response.
//!
//! Cacheable requests are sent by [`ask`], all others by `pass`.

mod outgoing;
pub(crate) mod shields;
mod response;
pub(crate) mod signing;
mod mesh_limit;
mod turn;
mod ways;
mod relay;
mod exchange;
mod choose;
mod unsent;
pub(crate) mod check;
pub(crate) mod nearest;
pub(crate) mod behalf;
pub(crate) mod target;
pub(crate) mod server;

use std::sync::Arc;
use std::time::Duration;

use caching::{Missing, Validators};
use control::lease::wait_for;
use http::header::{CACHE_CONTROL, RANGE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::fields::stored;
use model::limits::CHUNK_BYTES_MAX;
use model::object::Head;
use model::redirect::RedirectTarget;
use model::tag::CREDENTIALED;
use model::{Fields, LogPosition, Moment, Origin, Tier};
use policy::Behalf;
use ports::account::Source;
use ports::resolved::Resolved;
use ports::{Body, OriginAnswer, OriginError, OriginRequest};
use wire::exchange::{Failure, Privacy};

use crate::buffer::FillBuffer;
use crate::cache_request::{CacheBypass, CacheRequest, Occasion, Purpose};
use crate::upstream::UpstreamResponse;
use crate::versioned;
use crate::world::World;
use crate::world::health::queue::FillDemand;

pub use check::works;
pub(crate) use choose::peer_timeout;
pub use choose::pool::member_for;
pub use choose::send;
pub use mesh_limit::receive_load;
pub use outgoing::{Outgoing, passage};
pub(crate) use outgoing::{via, via_text};
pub use response::Changes;
pub(crate) use unsent::was_not_sent;
pub(crate) use ways::names_shields;

/// What a fill has of the response already.
#[derive(Clone, Copy)]
pub(crate) enum Known<'a> {
    Nothing,
    /// A copy with these validators.
    Copy(&'a Validators),
    /// All of its body.
    Body,
    /// The start of a body that has broken off.
    Start(&'a Missing, Occasion),
}

/// Asks the origin for the response to `request`, or the target of the redirect that it follows.
/// Without a `fill`, that continues another response.
pub(crate) async fn ask(
    world: &World,
    request: &CacheRequest,
    known: Known<'_>,
    fill: Option<&Arc<FillBuffer>>,
) -> Result<Box<UpstreamResponse>, Failure> {
    if request.resolved.distribution.origin_of(request.behavior()).is_none() {
        return Err(Failure::Misdirected);
    }
    let mut outgoing = outgoing(world, request, known);
    // Nobody reads a refresh.
    let own_readers = usize::from(request.is_background() && request.purpose != Purpose::Refresh);
    outgoing.demand = fill.map(|fill| FillDemand { fill: fill.clone(), own_readers });
    // Rule R1: this is read before the request is sent, so a purge that is applied meanwhile covers
    // the response.
    let as_of = position(world, request);
    let requested_at = world.host.now();
    let failure = |error| failure_for(request, error);
    let (answer, mut selecting) = match request.target() {
        Some(RedirectTarget { location, .. }) => {
            let headers = outgoing.headers.edit();
            let sent = Box::pin(target::send(world, request, location, Method::GET, headers));
            (sent.await.map_err(failure)?, Vec::new())
        }
        None => behalf::ask(world, request, &mut outgoing).await.map_err(failure)?,
    };
    let mut answered = answered(world, request, answer, (as_of, requested_at));
    let head = &mut answered.head;
    let is_impersonal = head.headers.remove(&stored::IMPERSONAL).is_some()
        && request.has_credentials()
        && !request.obstacles().identity;
    if let Some(list) = &request.headers.metadata.source_tags {
        caching::add_tag_list(&mut head.headers, list);
    }
    // During a long download, the fields would keep the connection's first read buffer in memory.
    if answered.body_bytes.is_none_or(|bytes| bytes > CHUNK_BYTES_MAX as u64) {
        head.headers = Fields::pack(&head.headers).unpack();
    }
    if let (Known::Start(missing, _), StatusCode::PARTIAL_CONTENT) = (known, head.status)
        && let Some(whole) = missing.whole(&head.headers)
    {
        (head.status, head.headers) = (StatusCode::OK, whole);
        answered.begins_at = missing.from();
    }
    if is_impersonal {
        answered.privacy = Privacy::Shared;
    }
    // It is judged together with its copy.
    if head.status == StatusCode::NOT_MODIFIED {
        behalf::add_implicit_vary(world, request, selecting, &mut head.headers);
        return Ok(answered);
    }
    let mut storability = request.storability(head.status, &head.headers);
    if request.server().is_of_site && versioned::tag(request, head, &storability, &mut selecting) {
        storability = request.storability(head.status, &head.headers);
    }
    if is_impersonal {
        caching::remove_tag(&mut head.headers, CREDENTIALED);
    }
    let is_private = match head.status {
        StatusCode::PARTIAL_CONTENT if request.slice.is_none() => true,
        _ => storability.anonymous.is_err(),
    };
    if is_private {
        answered.privacy = Privacy::Private;
    } else if behalf::add_implicit_vary(world, request, selecting, &mut head.headers) {
        return Ok(answered);
    }
    answered.storability = Some(storability);
    Ok(answered)
}

/// The log position that the response to `request` will reflect. If it is fetched by settings that
/// have changed meanwhile, the purge that came with the change must cover it (R34).
fn position(world: &World, request: &CacheRequest) -> LogPosition {
    let state = world.ledger.state();
    match state.is_outdated(&request.resolved.distribution) {
        true => state.applied().min(request.since),
        false => state.applied(),
    }
}

/// What the origin is asked first if `request` is a miss.
pub fn first_request(world: &World, request: &CacheRequest) -> Outgoing {
    behalf::first(world, request, outgoing(world, request, Known::Nothing))
}

/// The first origin of `resolved`, what it would get for `outgoing`, and how its response would be
/// changed.
pub fn preview<'a>(
    world: &World,
    resolved: &'a Resolved,
    mut outgoing: Outgoing,
) -> Option<(&'a Origin, OriginRequest, Changes<'a>)> {
    let origin = resolved.distribution.origin_of(resolved.behavior())?;
    let changes = Changes::of(&outgoing, origin, resolved);
    let mut request = outgoing.address(world, origin, resolved);
    signing::narrow(resolved.behavior(), origin, &mut request.target);
    Some((origin, request, changes))
}

fn outgoing(world: &World, request: &CacheRequest, known: Known<'_>) -> Outgoing {
    let mut headers = request.upward_headers();
    if let Known::Copy(validators) = known {
        validators.add_to(&mut headers);
    }
    if let Some(number) = request.slice {
        add_range(world, request, number, &mut headers);
    }
    if let Known::Start(missing, _) = known {
        missing.add_to(&mut headers);
    }
    if request.bypass != CacheBypass::None {
        headers.append(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    }
    let method = if let Known::Body = known { Method::HEAD } else { Method::GET };
    let mut outgoing = Outgoing::new(method, headers, request.party);
    outgoing.interim = request.interim.clone();
    outgoing.behalf = Behalf::of(request.behavior());
    if let Known::Start(_, occasion) = known {
        outgoing.occasion = occasion;
    }
    outgoing
}

/// Asks for the slices that the request needs. If the response cannot be stored, it still has all
/// bytes that the viewer wants.
fn add_range(world: &World, request: &CacheRequest, number: u64, headers: &mut HeaderMap) {
    if !request.has_range() {
        return caching::ask_for_slice(headers, number);
    }
    request.add_range(headers);
    if !world.fills.marks.unsliceable.has(request.key, world.host.now())
        && let Some(widened) = caching::widened_range(headers)
    {
        headers.insert(RANGE, widened);
    }
}

/// The origin's `answer` to a request that was sent at this log position and time.
pub(crate) fn answered(
    world: &World,
    request: &CacheRequest,
    answer: OriginAnswer,
    (as_of, requested_at): (LogPosition, Moment),
) -> Box<UpstreamResponse> {
    let received_at = world.host.now();
    let headers = answer.headers;
    let delay = received_at.since(requested_at);
    let initial_age = caching::initial_age(&headers, world.wall_for_ages(), delay);
    let from_before = caching::said_age(&headers).map(longest);
    let head = Head {
        status: answer.status,
        headers,
        as_of: from_before.map_or(as_of, |age| as_of.min(applied_before(world, requested_at, age))),
        requested_at,
        received_at,
        initial_age,
        proof_age: from_before.unwrap_or_default(),
    };
    direct(request, head, answer.body)
}

/// The origin's `answer` for one viewer of this edge. It is never judged by its age or by purges.
pub(crate) fn passed(request: &CacheRequest, answer: OriginAnswer) -> Box<UpstreamResponse> {
    let head = Head {
        status: answer.status,
        headers: answer.headers,
        as_of: LogPosition::ZERO,
        requested_at: request.arrived_at,
        received_at: request.arrived_at,
        initial_age: Duration::ZERO,
        proof_age: Duration::ZERO,
    };
    direct(request, head, answer.body)
}

fn direct(request: &CacheRequest, head: Head, body: Body) -> Box<UpstreamResponse> {
    Box::new(UpstreamResponse {
        head,
        body_bytes: body.bytes(),
        trail: String::new(),
        source: Source::Origin,
        bypass: request.bypass,
        begins_at: 0,
        privacy: Privacy::Unshared,
        storability: None,
        body,
    })
}

/// `Age` has whole seconds, so a response may be up to this much older than it says.
const AGE_GRAIN: Duration = Duration::from_secs(1);

/// The longest that `age` can be by this node's clock, if the two clocks differ as much as allowed.
fn longest(age: Duration) -> Duration {
    wait_for(age.saturating_add(AGE_GRAIN))
}

/// Rule R13: the log position of a response that a cache on the origin's side has had for `age`.
fn applied_before(world: &World, requested_at: Moment, age: Duration) -> LogPosition {
    let then = requested_at.since_start().checked_sub(age);
    then.map_or(LogPosition::ZERO, |then| world.ledger.applied_at(Moment::at(then)))
}

/// What an origin's error means for `request`.
pub(crate) fn failure_for(request: &CacheRequest, error: OriginError) -> Failure {
    match error {
        // The peer then asks the next node, which may have a share or the key.
        OriginError::NotEntitled | OriginError::NoKey(_) if request.tier != Tier::Edge => {
            Failure::Misdirected
        }
        other => failure_of(other),
    }
}

/// What an origin's error means for the requests that wait.
pub fn failure_of(error: OriginError) -> Failure {
    match error {
        OriginError::Unreachable(_)
        | OriginError::Unusable(_)
        | OriginError::Misnamed(_)
        | OriginError::NoKey(_)
        | OriginError::Unsent(_)
        | OriginError::Avoided(_) => Failure::Unreachable,
        OriginError::Unconnected(_) | OriginError::TimedOut(_) => Failure::TimedOut,
        OriginError::Overloaded | OriginError::NotEntitled => Failure::Overloaded,
        OriginError::LargeHead(_) => Failure::LargeHead,
        OriginError::Crowded => Failure::Crowded,
        OriginError::OverBudget => Failure::OverBudget,
    }
}
