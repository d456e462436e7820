//! The route to the origin: one hop after another is asked, until one answers.
//!
//! If a peer fails before the first byte, the next successor is asked, then the tier above, and
//! finally the origin itself. So viewers do not notice a failed node, and hardly a slow one. If all
//! shields before this node have failed, this node is the shield now, and others ask it too: then
//! it asks itself, so that all of them share one request. If a tier above reports that the origin
//! failed, the origin is not asked again.

mod run;

use std::sync::Arc;

use caching::Validators;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use http::HeaderMap;
use model::object::Head;
use model::{CacheKey, Member, Moment, NodeName, Tier};
use placement::{Hop, Walk};
use wire::exchange::{Answer, AnswerHead, Failure, Mode, Privacy, Question};

use crate::account::Source;
use crate::body::Body;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::origin::shields::Chosen;
use crate::origin::{self, Answered, Occasion, limit};
use crate::peer::{self, legacy};
use crate::ports::{Interim, Mesh, PeerAnswer, PeerError};
use crate::race::{best, within};
use crate::resolve::Detour;
use crate::world::World;

/// The hops that remain for one fetch.
pub(crate) struct Route {
    mesh: Arc<Mesh>,
    hops: Walk,
    /// Whether a shield was asked, and did not answer completely.
    lost_shield: bool,
    mode: Mode,
    hedge_id: Option<u64>,
    /// The owner of the object, if this node owns a run of it. Its cache is asked first.
    object_owner: Option<NodeName>,
}

impl Route {
    /// The hops above `request`'s tier: its owners on the ring, without dead nodes, and the origin.
    pub(crate) fn plan(world: &World, request: &CacheRequest) -> Route {
        match (request.mode, request.slice) {
            (Mode::Run, Some(number)) => Route::of_run(world, request, number, request.tier),
            _ => Route::of_key(world, request, &request.key, request.tier),
        }
    }

    /// The owners of `key` in the tiers above `tier`, and the origin.
    fn of_key(world: &World, request: &CacheRequest, key: &CacheKey, tier: Tier) -> Route {
        let mesh = world.members.mesh();
        let me = mesh.view.seat_of(&world.name);
        let origin = request.resolved.distribution.origin_of(request.behavior());
        let shields = origin.map_or(Chosen::All, |origin| {
            Chosen::before(origin, &world.ledger.state(), &mesh.view)
        });
        let shares = origin.and_then(|origin| limit::shares(world, origin));
        let may_ask = |seat| shares.as_ref().is_none_or(|shares| shares.entitle(seat));
        let able = |seat, tier| {
            (Some(seat) == me || mesh.is_alive(seat)) && (tier != Tier::Shield || may_ask(seat))
        };
        let (region, shields) = (&world.region, shields.as_shields());
        let hops = placement::walk(&mesh.view, me, region, tier, key, shields, able);
        Route {
            hops,
            mesh: mesh.clone(),
            lost_shield: false,
            mode: Mode::Collapse,
            hedge_id: None,
            object_owner: None,
        }
    }

    /// The same hops, none of which lets the request wait for another one's fetch.
    pub(crate) fn alone(self) -> Route {
        Route { mode: if self.mode == Mode::Run { Mode::Run } else { Mode::Alone }, ..self }
    }

    /// The same hops for one of two questions that have this `hedge_id`.
    pub(crate) fn hedged_as(self, hedge_id: Option<u64>) -> Route {
        Route { hedge_id, ..self }
    }

    /// The tier in which this node handles `request`: the one in which it was asked, or a higher
    /// one that it owns itself. Requests of viewers and of other nodes share a fetch there.
    pub(crate) fn rank(&self) -> Tier {
        self.hops.rank()
    }

    /// A route that only contains the origin.
    pub(crate) fn straight(world: &World, request: &CacheRequest) -> Route {
        let mut route = Route::plan(world, request);
        let peers = route.hops.clone().take_while(|hop| *hop != Hop::Origin).count();
        route.hops.by_ref().take(peers).for_each(drop);
        Route { object_owner: None, ..route }
    }

    /// Notes that a response broke off, which came from `source`.
    pub(crate) fn note_broken(&mut self, source: &Source) {
        self.lost_shield |= matches!(source, Source::Peer(_, Tier::Shield));
    }

    /// The first shield on the route, if it is another node.
    pub(crate) fn shield(mut self) -> Option<NodeName> {
        while let Some(Next::Peer(name, tier)) = self.next() {
            if tier == Tier::Shield {
                return Some(name);
            }
        }
        None
    }

    /// The question for the next peer, which is asked in `tier`.
    fn question(
        &self,
        world: &World,
        request: &CacheRequest,
        validators: Option<&Validators>,
        tier: Tier,
    ) -> Question {
        let mut headers = request.shared_upward_headers();
        validators.inspect(|validators| validators.add_to(Arc::make_mut(&mut headers)));
        if request.has_range() {
            request.add_range(Arc::make_mut(&mut headers));
        }
        Question { hedge_id: self.hedge_id, ..question(world, request, headers, tier, self.mode) }
    }

    /// The next regional owner, if there is another one.
    fn successor(&mut self) -> Option<NodeName> {
        match self.hops.clone().next()? {
            Hop::Peer { tier: Tier::Regional, .. } => match self.next()? {
                Next::Peer(name, _) => Some(name),
                Next::Origin => None,
            },
            Hop::Peer { .. } | Hop::Origin => None,
        }
    }

    fn next(&mut self) -> Option<Next> {
        Some(match self.hops.next()? {
            Hop::Origin => Next::Origin,
            Hop::Peer { seat, tier } => {
                let Member { name, .. } = self.mesh.view.member(seat);
                Next::Peer(name.clone(), tier)
            }
        })
    }
}

enum Next {
    Peer(NodeName, Tier),
    Origin,
}

/// Asks one hop after another, and returns the first answer.
pub(crate) async fn first_answer(
    world: &Arc<World>,
    request: &CacheRequest,
    validators: Option<&Validators>,
    route: &mut Route,
) -> Result<Box<Answered>, Failure> {
    if let Some(owner) = route.object_owner.take() {
        let question = route.question(world, request, validators, route.rank());
        if let Some(answer) = Box::pin(run::ask_cache(world, request, owner, question)).await {
            return Ok(answer);
        }
    }
    while let Some(next) = route.next() {
        match next {
            Next::Origin if route.lost_shield && world.tiers.contains(Tier::Shield) => {
                let question = route.question(world, request, validators, Tier::Shield);
                return Box::pin(ask_itself(world, request, question)).await;
            }
            Next::Origin => return Box::pin(origin::ask(world, request, validators)).await,
            Next::Peer(name, tier) => {
                let question = route.question(world, request, validators, tier);
                // The first peer may have asked the origin, and the next one must be able to.
                route.hedge_id = None;
                let verdict = match tier {
                    Tier::Regional => hedged(world, request, route, name, question).await,
                    Tier::Edge | Tier::Shield => ask_peer(world, request, name, question).await,
                };
                if let Some(verdict) = verdict {
                    return verdict;
                }
                route.lost_shield |= tier == Tier::Shield;
            }
        }
    }
    Err(Failure::Unreachable)
}

/// What a peer answered; `None` means that the next hop must be asked.
pub(crate) type Verdict = Option<Result<Box<Answered>, Failure>>;

/// Awaits the answer of a regional owner. If that takes longer than nearly all of them, its
/// successor is asked, too, and the first answer counts. The origin does not notice, since both ask
/// the same shield, which knows the two questions for one by their `hedge_id`.
async fn hedged(
    world: &World,
    request: &CacheRequest,
    route: &mut Route,
    name: NodeName,
    mut question: Question,
) -> Verdict {
    let regionals = &world.standings.regionals;
    let sent = regionals.send(world.host.now(), Occasion::Wish);
    let verdict = match regionals.hedge_after(world.host.now()) {
        None => ask_peer(world, request, name, question).await,
        Some(patience) => {
            question.hedge_id = Some(world.host.dice() as u64 ^ world.fills.next_hedge());
            let first = ask_peer(world, request, name, question.clone()).boxed();
            match within(&*world.host, patience, first).await {
                Either::Left(verdict) => verdict,
                Either::Right(first) => match route.successor() {
                    Some(name) if regionals.allows_extra() => {
                        let other = ask_peer(world, request, name, question).boxed();
                        let is_final = |verdict: &Verdict| {
                            !matches!(verdict, None | Some(Err(Failure::Crowded)))
                        };
                        best(first, other, is_final).await.into_inner()
                    }
                    Some(_) | None => first.await,
                },
            }
        }
    };
    sent.map(|sent| sent.ended(world.host.now(), Ok(()), 0));
    verdict
}

/// Asks this node in the role of a shield.
async fn ask_itself(
    world: &Arc<World>,
    request: &CacheRequest,
    question: Question,
) -> Result<Box<Answered>, Failure> {
    let requested_at = world.host.now();
    let (answer, body) = answer_itself(world.clone(), question, request.interim.clone()).await;
    let answer = PeerAnswer { answer, body: body.into_stream() };
    let name = world.name.clone();
    let verdict = verdict(world, request, answer, (name, Tier::Shield), requested_at);
    verdict.unwrap_or(Err(Failure::Unreachable))
}

/// With a named type, since the steps of an answer lead here again.
fn answer_itself(
    world: Arc<World>,
    question: Question,
    interim: Option<Interim>,
) -> BoxFuture<'static, (Answer, Body)> {
    async move { peer::answer(&world, question, interim).await }.boxed()
}

/// Asks a peer.
pub(crate) async fn ask_peer(
    world: &World,
    request: &CacheRequest,
    name: NodeName,
    question: Question,
) -> Verdict {
    let tier = question.tier;
    let Some(_permit) = world.fills.by_peer.permit(&*world.host, &name, request.site()).await
    else {
        return Some(Err(Failure::Overloaded));
    };
    let requested_at = world.host.now();
    let timeout = match question.mode == Mode::Cached {
        true => run::CACHE_TIMEOUT,
        false => origin::peer_timeout(&request.resolved, &request.headers),
    };
    match world.peers.ask(&name, question, timeout, request.interim.clone()).await {
        Ok(answer) => verdict(world, request, answer, (name, tier), requested_at),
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
    mut headers: Arc<HeaderMap>,
    tier: Tier,
    mode: Mode,
) -> Question {
    Detour::tell(request.resolved.detour(), &mut headers);
    let applied = request.applied.max(world.ledger.state().applied());
    let attributes = request.resolved.asked.clone();
    let CacheRequest { since, party, slice, .. } = *request;
    Question { tier, attributes, headers, applied, since, party, slice, mode, hedge_id: None }
}

fn verdict(
    world: &World,
    request: &CacheRequest,
    answer: PeerAnswer,
    (name, tier): (NodeName, Tier),
    requested_at: Moment,
) -> Verdict {
    match answer.answer {
        Answer::Behind(_) | Answer::Failed(Failure::Misdirected) => None,
        Answer::Failed(
            failure @ (Failure::Unreachable
            | Failure::TimedOut
            | Failure::Overloaded
            | Failure::Overtaken
            | Failure::LargeHead
            | Failure::ServerError
            | Failure::Crowded),
        ) => Some(Err(failure)),
        Answer::Response(said) => {
            let AnswerHead { status, mut headers, as_of, age, proof_age, body_bytes, .. } = said;
            let AnswerHead { trail, privacy, .. } = said;
            if privacy == Privacy::Unknown {
                legacy::drop_foreign_cookie(request, &trail, &mut headers);
            }
            let head = Head {
                status,
                headers,
                as_of,
                requested_at,
                received_at: world.host.now(),
                initial_age: age,
                proof_age,
            };
            let (source, bypass) = (Source::Peer(name, tier), CacheBypass::None);
            let (begins_at, body) = (0, answer.body);
            Some(Ok(Box::new(Answered {
                head,
                body_bytes,
                trail,
                source,
                bypass,
                begins_at,
                privacy,
                body,
            })))
        }
    }
}
