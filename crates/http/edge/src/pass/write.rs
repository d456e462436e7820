//! Passes a request that may change something, or has a body.
//!
//! Bodies are streamed both ways, with trailers and interim responses. Nothing is retried, and only
//! the response to a `POST` may be stored. What the response invalidates is queued for the log
//! before the viewer gets it, and also if the viewer has left.

use std::mem;
use std::sync::Arc;

use caching::Why;
use http::Method;
use model::{Moment, UnsafeMethods};
use ports::account::{Source, Verdict};
use ports::{Account, Body};
use serve::origin::{self, Outgoing};
use serve::post::Posted;
use serve::{Response, World};
use serve::{cache_status, respond};
use wire::exchange::Failure;

use super::change::{self, Changed};
use super::purge_tags::RulePurges;
use super::{body_limit, encrypt, grpc, if_match};
use crate::Edge;
use crate::refusal::Refusal;
use crate::request::ViewerRequest;

pub(super) async fn send(
    edge: &Arc<Edge>,
    mut request: Box<ViewerRequest>,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let world = &edge.world;
    let resolved = request.resolved.clone();
    let site = &resolved.distribution;
    site.origin_of(resolved.behavior()).ok_or(Refusal::Failed(Failure::Misdirected))?;
    let needs_http2 = grpc::needs_http2(&request);
    let posted = posted(world, &request, account.began);
    let connection = request.connection(posted.is_some());
    let mut outgoing = outgoing(&mut request);
    outgoing.connection = connection;
    outgoing.may_be_relayed = true;
    let bytes_max = request.body_bytes_max();
    let (mut body, overrun) =
        body_limit::at_most(mem::replace(&mut request.body, Body::Empty), bytes_max);
    for name in request.encryptions() {
        let headers = outgoing.headers.edit();
        body = Box::pin(encrypt::fields(edge, &site.name, name, headers, body, account)).await?;
    }
    outgoing.body = body;
    let why = if request.is_cacheable_method() { Why::Bypass } else { Why::Method };
    account.source = Source::Origin;
    account.verdict = Verdict::Forwarded(why);
    let share =
        serve::pass::take_share(world, &site.name, outgoing.party, outgoing.headers.base()).await?;
    if resolved.behavior().compress
        && let Some(strong) = caching::strong_if_match(outgoing.headers.base())
    {
        Box::pin(if_match::restore(world, &resolved, &mut outgoing, strong)).await;
    }
    let may_invalidate = site.purging.unsafe_methods == UnsafeMethods::Invalidate
        && !caching::is_safe(&request.method);
    let purges = RulePurges::of(edge, &request);
    let changed = if may_invalidate || purges.is_some() {
        change::make(edge, &resolved, outgoing, purges).await
    } else {
        let answer = origin::send(world, &resolved, &mut outgoing).await;
        answer.map(|answer| Changed { answer, purge: None })
    };
    if needs_http2 {
        grpc::check(changed.as_ref().map(|changed| &changed.answer))?;
    }
    let Changed { answer, purge } = changed.map_err(|error| match overrun.has_happened() {
        true => Refusal::Body,
        false => Refusal::Failed(origin::failure_of(error)),
    })?;
    let mut headers = answer.headers;
    respond::take_pool_member(site, &mut headers, account);
    let stored = match posted {
        Some(posted) => Box::pin(posted.answered(world, (answer.status, &headers), purge)).await,
        None => None,
    };
    account.stored = stored.is_some();
    respond::hide_tags(site, &mut headers);
    cache_status::add(world, &mut headers, account, answer.status);
    let body = match (stored, answer.body.bytes()) {
        (Some(stored), bytes) => {
            Body::Stream { stream: stored.fill_from(answer.body.into_stream(), bytes), bytes }
        }
        (None, _) => answer.body,
    };
    Ok(Response::new(answer.status, headers, share.during(body)))
}

/// The request for the origin, without its body. This takes the headers of `request`.
pub(super) fn outgoing(request: &mut ViewerRequest) -> Outgoing {
    let mut headers = mem::take(&mut request.headers);
    policy::forwarded_within(request.site(), request.behavior(), &mut headers);
    let mut outgoing = Outgoing::new(request.method.clone(), headers, request.party());
    outgoing.interim = request.interim.take();
    outgoing
}

/// Set if `request` is a `POST` whose response may be stored for others.
fn posted(world: &World, request: &ViewerRequest, began: Moment) -> Option<Box<Posted>> {
    let may_be_stored = request.method == Method::POST
        && policy::brings_only_content(request.behavior(), &request.headers);
    let for_cache = || request.cache_request(request.headers.clone(), began);
    may_be_stored.then(|| Box::new(Posted::leaving(world, for_cache())))
}
