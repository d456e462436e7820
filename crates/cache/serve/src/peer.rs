//! Answers other nodes. Their requests take the same steps as those of viewers, one tier up.
//!
//! Rule R2: a node never answers with an older state than the asker has. If it has applied less of
//! the log, it waits a moment, and then says that it is behind.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use model::limits::CATCH_UP;
use model::{LogPosition, NodeName};
use ports::resolved::{Detour, Resolved};
use ports::{Account, Body, Interim};
use wire::exchange::{Answer, Failure, Mode, Question};

use crate::cache_request::{CacheBypass, CacheRequest, Consistency, Purpose};
use crate::delivery::Delivery;
use crate::obtain::obtain;
use crate::world::World;
use crate::{dictionary, pass, respond, trace};

/// By then a new process has heard of all nodes that are alive.
const START_TIME: Duration = Duration::from_secs(3);

/// The answer of a process that is starting or stopping, which sends the asker to the next owner.
/// It would ask the origin for what the mesh holds: without a lease, or without knowing its peers.
pub fn decline(world: &World, question: &Question, uptime: Duration) -> Option<Answer> {
    let known = world.ledger.knowledge();
    let mesh = world.members.mesh();
    let mut others = mesh
        .view
        .members()
        .iter()
        .filter(|it| it.name != world.name && it.tiers.contains(question.tier));
    let is_unready = match known.valid_until {
        None => others.next().is_some(),
        Some(_) => uptime < START_TIME && others.any(|it| !mesh.lives(&it.name)),
    };
    // If the asker has no lease either, the next owner probably has none.
    let has_better =
        matches!(question.mode, Mode::Collapse | Mode::Run) && question.since != LogPosition::NEVER;
    (is_unready && has_better).then(|| Answer::Behind(known.state.applied()))
}

/// Answers a peer's question. Interim responses before the answer go to `interim`.
pub fn answer(
    world: &Arc<World>,
    peer: NodeName,
    question: Question,
    interim: Option<Interim>,
) -> BoxFuture<'_, (Answer, Body)> {
    find_answer(world, Some(peer), question, interim).boxed()
}

/// The same for a question of this node to itself.
pub fn answer_self(
    world: Arc<World>,
    question: Question,
    interim: Option<Interim>,
) -> BoxFuture<'static, (Answer, Body)> {
    async move { find_answer(&world, None, question, interim).await }.boxed()
}

async fn find_answer(
    world: &Arc<World>,
    peer: Option<NodeName>,
    mut question: Question,
    interim: Option<Interim>,
) -> (Answer, Body) {
    if !world.tiers.contains(question.tier) {
        return (Answer::Failed(Failure::Misdirected), Body::Empty);
    }
    let is_behind = world.ledger.state().applied() < question.applied;
    if is_behind && !world.ledger.reach(question.applied, CATCH_UP).await {
        return (Answer::Behind(world.ledger.state().applied()), Body::Empty);
    }
    let trace = trace::join(world, &mut question.headers);
    let delta = question.delta.take();
    let Some(request) = cache_request(world, peer, question, interim) else {
        return (Answer::Failed(Failure::Misdirected), Body::Empty);
    };
    let mut account =
        Box::new(Account::open(request.arrived_at, request.tier, request.method.clone()));
    account.trace = trace;
    account.note(&request.resolved);
    let answered = match request.mode {
        Mode::PassGet | Mode::PassHead => Box::pin(pass::for_peer(world, &request))
            .await
            .map(|answer| respond::passed::to_peer(world, *answer, &mut account)),
        Mode::Unused(never) => match never {},
        Mode::Delta => return Box::pin(dictionary::answer(world, &request, delta)).await,
        Mode::Collapse | Mode::Alone | Mode::Run | Mode::Cached => {
            obtain(world, &request, &mut account).await.map(|representation| {
                respond::to_peer(world, &request, representation, &mut account)
            })
        }
    };
    let (answer, body) = match answered {
        Ok(answered) => answered,
        // That a slice is not cached or an image stays as it is, is no error. The node that asked
        // accounts for it.
        Err(error)
            if request.mode == Mode::Cached || matches!(error.failure(), Failure::Image(_)) =>
        {
            return (Answer::Failed(error.failure()), Body::Empty);
        }
        Err(error) => {
            error.record(&mut account);
            (Answer::Failed(error.failure()), Body::Empty)
        }
    };
    account.answered(world.host.now(), account.status);
    let mut delivery = Delivery::default();
    delivery.record_with(world.clone(), account);
    (answer, delivery.along(body))
}

fn cache_request(
    world: &World,
    peer: Option<NodeName>,
    question: Question,
    interim: Option<Interim>,
) -> Option<Box<CacheRequest>> {
    // If this node no longer has that version, the asker goes on to the next hop, or the origin.
    let name = &question.attributes.distribution;
    let distribution = world.ledger.state().distribution_in(name, question.version)?.clone();
    let url = question.attributes;
    let resolved = match question.selection.as_deref().and_then(Detour::of_selection) {
        Some(detour) => Resolved::by(distribution, url, detour).ok()?,
        None => Resolved::of(distribution, url),
    };
    let resolved = resolved.with_earlier(question.rewritten_from);
    let headers = question.headers;
    Some(Box::new(CacheRequest {
        key: resolved.key(&headers),
        tier: question.tier,
        purpose: Purpose::Peer,
        peer,
        accept_stale: question.accept_stale,
        party: question.party,
        resolved,
        headers,
        applied: question.applied,
        since: question.since,
        settles_for: Some(question.since),
        arrived_at: world.host.now(),
        consistency: Consistency::Leased,
        bypass: CacheBypass::None,
        interim,
        method: if question.mode == Mode::PassHead { Method::HEAD } else { Method::GET },
        mode: question.mode,
        may_pass: false,
        hedge_id: question.hedge_id,
        slice: question.slice,
        coding: None,
        is_cross_site: false,
        dictionary: None,
        miss_limits: None,
        redirected_from: None,
    }))
}
