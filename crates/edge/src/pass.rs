//! Pass: forwards requests that no cache can answer from the edge directly to the origin.
//!
//! Bodies are streamed both ways, with trailers and interim responses. Nothing is retried or
//! collapsed, and only the response to a `POST` may be stored. What the response invalidates is
//! queued for the log before the viewer gets it, and also if the viewer has left.

pub(crate) mod bypass;
mod change;
mod invalidate;
pub(crate) mod post;
mod body_limit;
mod encrypt;
pub(crate) mod websocket;

use std::sync::Arc;

use caching::{Reach, Why};
use futures_util::FutureExt;
use http::header::ALLOW;
use http::{HeaderMap, Method, StatusCode};
use model::{Distribution, UnsafeMethods};
use policy::Behalf;
use ports::account::{Source, Verdict};
use ports::{Account, Body};
use serve::cache_request::Occasion;
use serve::fetch::share;
use serve::origin::{self, Outgoing};
use serve::refusal::{ALLOWED, Refusal};
use serve::respond::{self, cache_status};
use serve::{Response, World};

use crate::pass::change::{Change, Changed};
use crate::pass::invalidate::Spread;
use crate::pass::post::Posted;
use crate::visit::Visit;

/// Sends the visit to the origin, and returns the origin's response.
pub(crate) async fn through(
    world: &Arc<World>,
    mut visit: Visit,
    account: &mut Account,
) -> Result<Response, Refusal> {
    if caching::count_forward(&visit.method, &mut visit.headers) == Reach::Here {
        return Ok(end_here(world, account));
    }
    let changes = may_invalidate(&visit.resolved.distribution, &visit.method);
    let why = if visit.is_cacheable_method() { Why::Bypass } else { Why::Method };
    let no_origin = Refusal::Failed(wire::exchange::Failure::Misdirected);
    let (resolved, party) = (visit.resolved.clone(), visit.party());
    let (distribution, behavior) = (&resolved.distribution, resolved.behavior());
    distribution.origin_of(behavior).ok_or(no_origin)?;
    let posted = Posted::leaving(world, &visit, account.began);
    let connection = visit.connection(posted.is_some());
    let mut headers = visit.headers;
    policy::forwarded_within(distribution, behavior, &mut headers);
    let bytes_max = behavior.origin_request_policy.body_bytes_max;
    let (body, overrun) = body_limit::at_most(visit.body, bytes_max).ok_or(Refusal::Body)?;
    let body = encrypt::fields(world, &resolved, &mut headers, body, account).await?;
    let (method, interim) = (visit.method.clone(), visit.interim);
    let (websocket, behalf, occasion) = (None, Behalf::OneViewer, Occasion::Wish);
    let outgoing =
        Outgoing { method, headers, body, websocket, interim, party, connection, behalf, occasion };
    account.source = Source::Origin;
    account.verdict = Verdict::Forwarded(why);
    let share = share::take(world, &distribution.name, party, &outgoing.headers).await?;
    let exchange = {
        let (world, resolved) = (world.clone(), resolved.clone());
        async move { origin::send(&world, &resolved, outgoing).await }.boxed()
    };
    let changed = match changes {
        true => {
            let change = Change { method: visit.method, resolved: resolved.clone() };
            change::make(world, change, exchange).await
        }
        false => exchange.await.map(|answer| Changed { answer, spread: Spread::Nothing }),
    };
    let Changed { answer, spread } = changed.map_err(|error| match overrun.has_happened() {
        true => Refusal::Body,
        false => Refusal::Failed(origin::failure_of(error)),
    })?;
    let mut headers = origin::received(behavior, answer.headers);
    let keepsake = match posted {
        Some(posted) => posted.answered(world, (answer.status, &headers), spread).await,
        None => None,
    };
    account.stored = keepsake.is_some();
    respond::hide_tags(distribution, &mut headers);
    cache_status::add(world, &mut headers, account, answer.status);
    let (bytes, stream) = (answer.body_bytes, answer.body);
    let stream = match keepsake {
        Some(keepsake) => keepsake.fill_from(stream, bytes),
        None => stream,
    };
    let body = Body::Stream { stream: share.during(stream), bytes };
    Ok(Response::new(answer.status, headers, body))
}

/// Whether the response to such a request may invalidate anything.
fn may_invalidate(distribution: &Distribution, method: &Method) -> bool {
    match distribution.purging.unsafe_methods {
        UnsafeMethods::Invalidate => !caching::is_safe(method),
        UnsafeMethods::Ignore => false,
    }
}

/// Answers an `OPTIONS` request that must not be forwarded (RFC 9110 §7.6.2).
fn end_here(world: &World, account: &mut Account) -> Response {
    let (status, mut headers) = (StatusCode::NO_CONTENT, HeaderMap::new());
    headers.insert(ALLOW, ALLOWED);
    account.detail = Some("max-forwards");
    cache_status::add(world, &mut headers, account, status);
    Response::new(status, headers, Body::Empty)
}
