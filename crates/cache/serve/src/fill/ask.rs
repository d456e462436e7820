//! Asks the sources that lie on a [`Route`].
//!
//! If a peer fails before the first byte, the next successor is asked, then the tier above, and
//! finally the origin itself. So viewers do not notice a failed node, and hardly a slow one. If a
//! tier above reports that the origin failed, the origin is not asked again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::Either;
use futures_util::{FutureExt, StreamExt};
use http::StatusCode;
use model::object::Head;
use model::{Moment, NodeName, RequestHeaders, Tier};
use ports::account::Source;
use ports::resolved::Detour;
use ports::{Body, BodyError, BodyStream, PeerAnswer, PeerError};
use wire::exchange::{AcceptStale, Answer, AnswerHead, Failure, Mode, Privacy, Question};

use crate::buffer::FillBuffer;
use crate::cache_request::{CacheBypass, CacheRequest, Occasion};
use crate::fill::sources::FillSource;
use crate::origin::{self, Known};
use crate::race::{best, within};
use crate::route::Route;
use crate::upstream::UpstreamResponse;
use crate::world::World;

/// How long the owner of a run waits for the object's owner. It is long, since giving up on a
/// busy node costs a second origin fetch.
const CACHE_TIMEOUT: Duration = Duration::from_secs(10);

/// What a source answered; `None` means that the next one must be asked.
pub(crate) type Reply = Option<Result<Box<UpstreamResponse>, Failure>>;

/// Asks `source`, which was the next on `route`.
pub(super) async fn one(
    world: &Arc<World>,
    request: &CacheRequest,
    known: Known<'_>,
    route: &mut Route,
    source: &mut FillSource,
    buffer: Option<&Arc<FillBuffer>>,
) -> Reply {
    let question = |tier| next_question(route, world, request, known, tier);
    match source {
        FillSource::OwnerCache(name) => {
            Box::pin(ask_cache(world, request, name.clone(), question(route.rank()))).await.map(Ok)
        }
        FillSource::Parent(name, tier) => {
            let tier = *tier;
            let question = question(tier);
            // This peer may ask the origin, and the next one must be able to.
            route.hedge_id = None;
            let name = name.clone();
            let reply = match tier {
                Tier::Regional => Box::pin(hedged(world, request, route, name, question)).await,
                Tier::Edge | Tier::Shield => Box::pin(peer(world, request, name, question)).await,
            };
            route.lost_shield |= reply.is_none() && tier == Tier::Shield;
            reply
        }
        FillSource::OwnShield => Box::pin(ask_itself(world, request, question(Tier::Shield))).await,
        FillSource::Resize(resize) => {
            let headers = conditional_headers(request, known);
            Some(resize(world.clone(), CacheRequest { headers, ..request.clone() }).await)
        }
        FillSource::Server(_) => Some(origin::ask(world, request, known, buffer).await),
        FillSource::Download(_) | FillSource::PreviousOwners(_) | FillSource::Recipe(_) => None,
    }
}

/// The question for the next peer, which is asked in `tier`.
fn next_question(
    route: &Route,
    world: &World,
    request: &CacheRequest,
    known: Known<'_>,
    tier: Tier,
) -> Question {
    let mut headers = conditional_headers(request, known);
    if request.has_range() {
        request.add_range(&mut headers);
    }
    Question {
        hedge_id: route.hedge_id,
        accept_stale: request.accept_stale,
        ..question(world, request, headers, tier, route.mode)
    }
}

fn conditional_headers(request: &CacheRequest, known: Known<'_>) -> RequestHeaders {
    let mut headers = request.upward_headers();
    if let Known::Copy(validators) = known {
        validators.add_to(&mut headers);
    }
    headers
}

/// Asks the cache of the object's `owner`; `None` unless it has the slice, or confirms a manifest.
async fn ask_cache(
    world: &World,
    request: &CacheRequest,
    owner: NodeName,
    question: Question,
) -> Option<Box<UpstreamResponse>> {
    let question = Question { mode: Mode::Cached, hedge_id: None, ..question };
    let answer = peer(world, request, owner, question).await?.ok()?;
    matches!(answer.head.status, StatusCode::PARTIAL_CONTENT | StatusCode::NOT_MODIFIED)
        .then_some(answer)
}

/// Awaits the answer of a regional owner. If that takes longer than nearly all of them, its
/// successor is asked, too, and the first answer counts. The origin does not notice, since both ask
/// the same shield, which knows the two questions for one by their `hedge_id`.
async fn hedged(
    world: &World,
    request: &CacheRequest,
    route: &mut Route,
    name: NodeName,
    mut question: Question,
) -> Reply {
    let regionals = &world.health.regionals;
    let sent = regionals.send(world.host.now(), Occasion::Wish);
    let reply = match regionals.hedge_after(world.host.now()) {
        None => peer(world, request, name, question).await,
        Some(timeout) => {
            question.hedge_id = Some(world.host.dice() as u64 ^ world.fills.next_hedge());
            let first = peer(world, request, name, question.clone()).boxed();
            match within(&*world.host, timeout, first).await {
                Either::Left(reply) => reply,
                Either::Right(first) => match route.successor() {
                    Some(name) if regionals.allows_extra() => {
                        let other = peer(world, request, name, question).boxed();
                        let is_final = |reply: &Reply| {
                            !matches!(
                                reply,
                                None | Some(Err(Failure::Crowded | Failure::Duplicate))
                            )
                        };
                        best(first, other, is_final).await.into_inner()
                    }
                    Some(_) | None => first.await,
                },
            }
        }
    };
    sent.map(|sent| sent.ended(world.host.now(), Ok(()), 0));
    reply
}

/// Asks this node in the role of a shield.
async fn ask_itself(world: &Arc<World>, request: &CacheRequest, question: Question) -> Reply {
    let requested_at = world.host.now();
    let (answer, body) = (world.ask_self)(world.clone(), question, request.interim.clone()).await;
    let answer = PeerAnswer { answer, body: body.into_stream() };
    let name = world.name.clone();
    reply(world, answer, (name, Tier::Shield), requested_at)
}

/// Asks a peer.
pub(crate) async fn peer(
    world: &World,
    request: &CacheRequest,
    name: NodeName,
    question: Question,
) -> Reply {
    let tier = question.tier;
    let Some(_permit) = world.fills.by_peer.permit(&*world.host, &name, request.site()).await
    else {
        return Some(Err(Failure::Overloaded));
    };
    let requested_at = world.host.now();
    let timeout = match question.mode == Mode::Cached {
        true => CACHE_TIMEOUT,
        false => origin::peer_timeout(&request.resolved, &request.headers),
    };
    match world.peers.ask(&name, question, timeout, request.interim.clone()).await {
        Ok(answer) => reply(world, answer, (name, tier), requested_at),
        Err(PeerError::Unreachable(_)) => {
            world.members.doubt(&name);
            None
        }
        Err(PeerError::Broken(_)) => None,
    }
}

/// The question for `request` with `headers`.
pub(crate) fn question(
    world: &World,
    request: &CacheRequest,
    mut headers: RequestHeaders,
    tier: Tier,
    mode: Mode,
) -> Question {
    headers.metadata.is_background = request.is_background();
    headers.metadata.is_admitted = headers.metadata.is_admitted && world.all_speak::<8>();
    let applied = request.applied.max(world.ledger.state().applied());
    let CacheRequest { since, party, slice, .. } = *request;
    Question {
        tier,
        attributes: request.resolved.requested_url.clone(),
        rewritten_from: request.resolved.earlier_paths().cloned().collect(),
        headers,
        version: request.resolved.distribution.version,
        selection: request.resolved.detour().and_then(Detour::selection).map(Box::new),
        delta: None,
        applied,
        since,
        party,
        slice,
        mode,
        hedge_id: None,
        accept_stale: AcceptStale::Never,
    }
}

fn reply(
    world: &World,
    answer: PeerAnswer,
    (name, tier): (NodeName, Tier),
    requested_at: Moment,
) -> Reply {
    match answer.answer {
        Answer::Behind(_) | Answer::Failed(Failure::Misdirected) => None,
        Answer::Failed(failure) => Some(Err(failure)),
        Answer::Response(said) => {
            let AnswerHead { status, headers, as_of, age, proof_age, body_bytes, .. } = said;
            let AnswerHead { trail, privacy, .. } = said;
            let head = Head {
                status,
                headers,
                as_of,
                requested_at,
                received_at: world.host.now(),
                initial_age: age,
                proof_age,
            };
            let has_slices = status == StatusCode::PARTIAL_CONTENT && privacy == Privacy::Shared;
            let stream =
                if has_slices { until_ejected(world, &name, answer.body) } else { answer.body };
            let body = Body::Stream { stream, bytes: body_bytes };
            Some(Ok(Box::new(UpstreamResponse {
                head,
                body_bytes,
                trail,
                source: Source::Peer(name, tier),
                bypass: CacheBypass::None,
                begins_at: 0,
                storability: None,
                privacy,
                body,
            })))
        }
    }
}

/// Breaks `slices` off when their `peer` is ejected. Their readers then get them elsewhere.
fn until_ejected(world: &World, peer: &NodeName, slices: BodyStream) -> BodyStream {
    let outliers = world.outliers.clone();
    let peer = peer.clone();
    // If it was asked all the same, there is no other.
    if outliers.is_ejected(&peer) {
        return slices;
    }
    let check = move |chunk| match outliers.is_ejected(&peer) {
        true => Err(BodyError::Broken(format!("{peer} is too slow"))),
        false => chunk,
    };
    slices.map(check).boxed()
}
