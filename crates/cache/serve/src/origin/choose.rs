//! Chooses the origin that a request goes to, and the one that is asked when that one fails.
//!
//! Only requests that may be repeated are sent more than once: to the other origin of the group if
//! the first one fails, or takes longer than it usually does; or again to an only origin, if there
//! was no connection, or if it allows that for late responses.

pub(super) mod pool;

use std::sync::Arc;
use std::time::Duration;

use flow::{Admission, Choice, backoff, choose};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use http::HeaderMap;
use http::header::{CONTENT_RANGE, IF_RANGE, RANGE};
use model::limits::PEER_FIRST_BYTE;
use model::limits::origins::PEER_MARGIN;
use model::{Origin, OriginGroup};
use ports::resolved::Resolved;
use ports::{OriginAnswer, OriginError, boxed};
use wire::limits::Claim;

use crate::cache_request::Occasion;
use crate::limits::budget;
use crate::origin::exchange::{self, Purpose};
use crate::origin::outgoing::Outgoing;
use crate::race::{best, within};
use crate::world::World;
use crate::world::health::OriginHealth;

type Answered = Result<OriginAnswer, OriginError>;

/// Sends `outgoing` to the origin of `resolved`, or to the other one of its group.
pub fn send<'a>(
    world: &'a World,
    resolved: &'a Resolved,
    outgoing: &'a mut Outgoing,
) -> BoxFuture<'a, Answered> {
    match resolved.behavior().esi && outgoing.headers.base().contains_key(RANGE) {
        true => whole_if_template(world, resolved, outgoing).boxed(),
        false => boxed(|| choose_and_send(world, resolved, outgoing)),
    }
}

/// Asks again without the range if that is of an ESI template: no page can be made of a part.
async fn whole_if_template(
    world: &World,
    resolved: &Resolved,
    outgoing: &mut Outgoing,
) -> Answered {
    let again = outgoing.again();
    let answer = Box::pin(choose_and_send(world, resolved, outgoing)).await?;
    let is_part = matches!(answer.status.as_u16(), 206 | 416);
    // The type of several parts says nothing about the whole.
    let has_several = answer.status == 206 && !answer.headers.contains_key(CONTENT_RANGE);
    let is_template = policy::esi::is_template(resolved.behavior(), &answer.headers);
    let Some(mut again) = again.filter(|_| is_part && is_template || has_several) else {
        return Ok(answer);
    };
    drop(answer);
    again.headers.remove(&RANGE);
    again.headers.remove(&IF_RANGE);
    Box::pin(choose_and_send(world, resolved, &mut again)).await
}

async fn choose_and_send(world: &World, resolved: &Resolved, outgoing: &mut Outgoing) -> Answered {
    let (distribution, behavior) = (&resolved.distribution, resolved.behavior());
    let Some(first) = distribution.origin_of(behavior) else {
        return Err(OriginError::Unreachable("the site has no such origin".into()));
    };
    if let Some(budget) = distribution.origin_budget {
        let is_unknown = outgoing.occasion == Occasion::Wish
            && outgoing.headers.base().metadata.is_unknown_viewer;
        let claim = if is_unknown { Claim::Unknown } else { Claim::Known };
        Box::pin(budget::take(world, &distribution.name, budget.requests_per_second, claim))
            .await?;
    }
    let line = Line { world, resolved };
    let group = distribution.group_of(behavior);
    if let Some(group) = group.filter(|group| group.is_pool()) {
        return Box::pin(pool::send(&line, group, outgoing)).await;
    }
    if !outgoing.may_be_repeated() {
        line.admitted(first, outgoing)?;
        return line.once(first, outgoing).await;
    }
    let second = group.and_then(|group| distribution.origin_called(group.members.get(1)?));
    match group.zip(second) {
        Some((group, second)) => Box::pin(line.either(group, [first, second], outgoing)).await,
        None => line.alone(first, outgoing).await,
    }
}

/// How long a peer may take to begin its answer to a request with `headers`: longer than it waits
/// for any origin, or the next peer would send the request again.
pub(crate) fn peer_timeout(resolved: &Resolved, headers: &HeaderMap) -> Duration {
    let origins = resolved.distribution.origins_of(resolved.behavior());
    origins.map(|origin| origin.head_timeout(headers) + PEER_MARGIN).fold(PEER_FIRST_BYTE, Ord::max)
}

/// The way from this node to the origins of one distribution.
struct Line<'a> {
    world: &'a World,
    resolved: &'a Resolved,
}

impl Line<'_> {
    fn health(&self, origin: &Origin, outgoing: &Outgoing) -> Arc<OriginHealth> {
        self.world.health.of(&self.resolved.distribution.name, origin, outgoing.uses_tls(origin))
    }

    /// The health of an origin that has no substitute; an error if it is not to be asked now.
    fn admitted(
        &self,
        origin: &Origin,
        outgoing: &Outgoing,
    ) -> Result<Arc<OriginHealth>, OriginError> {
        let health = self.health(origin, outgoing);
        match choose(health.admission(self.world.host.now()), None) {
            Choice::Nobody(fault) => Err(OriginError::Avoided(fault)),
            Choice::First | Choice::FirstThenBoth(_) | Choice::Second => Ok(health),
        }
    }

    /// Asks an origin that has no substitute.
    async fn alone(&self, origin: &Origin, outgoing: &mut Outgoing) -> Answered {
        let health = self.admitted(origin, outgoing)?;
        let mut answered = self.hedged(origin, outgoing).await;
        for repeated in 0..origin.connection_attempts.saturating_sub(1) {
            let is_repeated = match answered {
                // All requests through a connector or a node break with it, so no budget suffices.
                Err(OriginError::Unreachable(_) | OriginError::Unusable(_))
                    if origin.is_relayed() =>
                {
                    true
                }
                Err(OriginError::Unreachable(_)) => health.allows_extra(),
                // A connection that broke was tried again already.
                _ => false,
            };
            if !is_repeated {
                break;
            }
            self.world.host.sleep(backoff(repeated, self.world.host.dice() as u64)).await;
            outgoing.occasion = Occasion::Repetition;
            answered = self.once(origin, outgoing).await;
        }
        answered
    }

    /// Asks the two origins of a group: the second one if the first one fails.
    async fn either(
        &self,
        group: &OriginGroup,
        [first, second]: [&Origin; 2],
        outgoing: &mut Outgoing,
    ) -> Answered {
        if group.always_try_primary && outgoing.occasion != Occasion::Completion {
            let answered = self.once(first, outgoing).await;
            let has_failed = fails_over(group, &answered);
            return if has_failed { self.hedged(second, outgoing).await } else { answered };
        }
        let host = &self.world.host;
        let health = self.health(first, outgoing);
        let others = self.health(second, outgoing).admission(host.now());
        let fails = |answered: &Answered| fails_over(group, answered);
        let choice = match (outgoing.occasion, others) {
            // The body has probably broken off at the first one.
            (Occasion::Completion, Admission::Go | Admission::Probe) => Choice::Second,
            _ => choose(health.admission(host.now()), Some(others)),
        };
        let patience = match choice {
            Choice::Nobody(fault) => return Err(OriginError::Avoided(fault)),
            Choice::Second => {
                outgoing.occasion = Occasion::Wish;
                return self.hedged(second, outgoing).await;
            }
            // That it takes long says nothing about the origin.
            Choice::First if first.may_be_quiet(outgoing.headers.base()) => {
                first.head_timeout(outgoing.headers.base())
            }
            Choice::First => health.substitute_after(host.now()),
            Choice::FirstThenBoth(patience) => patience,
        };
        let began = host.now();
        let again = &mut outgoing.head();
        let late = match within(&*self.world.host, patience, self.once(first, outgoing).boxed())
            .await
        {
            Either::Left(answered) if fails(&answered) => return self.hedged(second, again).await,
            Either::Left(answered) => return answered,
            Either::Right(late) => late,
        };
        match best(late, self.once(second, again).boxed(), |answered| !fails(answered)).await {
            Either::Left(answered) => answered,
            Either::Right(answered) => {
                let change = health.outrun(host.now(), began, host.dice() as u64);
                exchange::tell(&*self.world.journal, &health.server, change);
                answered
            }
        }
    }

    /// Sends a request. If the origin allows it, sends it again if there is no response within the
    /// usual time.
    fn hedged<'a>(
        &'a self,
        origin: &'a Origin,
        outgoing: &'a mut Outgoing,
    ) -> impl Future<Output = Answered> + 'a {
        // A request that only waits for its turn gains nothing from a second one.
        let may_hedge = origin.hedge
            && !origin.may_be_quiet(outgoing.headers.base())
            && !self.world.health.limits.is_reached(origin);
        match may_hedge {
            true => Either::Left(Box::pin(self.twice_if_late(origin, outgoing))),
            false => Either::Right(self.once(origin, outgoing)),
        }
    }

    async fn twice_if_late(&self, origin: &Origin, outgoing: &mut Outgoing) -> Answered {
        let health = self.health(origin, outgoing);
        let usual = health.hedge_after(self.world.host.now());
        let Some((patience, mut again)) = usual.and_then(|usual| Some((usual, outgoing.again()?)))
        else {
            return self.once(origin, outgoing).await;
        };
        match within(&*self.world.host, patience, self.once(origin, outgoing).boxed()).await {
            Either::Left(answered) => answered,
            Either::Right(late) if health.allows_extra() => {
                again.occasion = Occasion::Repetition;
                let other = self.once(origin, &mut again).boxed();
                best(late, other, Result::is_ok).await.into_inner()
            }
            Either::Right(late) => late.await,
        }
    }

    fn once<'a>(
        &'a self,
        origin: &'a Origin,
        outgoing: &'a mut Outgoing,
    ) -> impl Future<Output = Answered> + 'a {
        exchange::with(self.world, self.resolved, origin, outgoing, Purpose::Viewers)
    }
}

/// Whether the other origin of `group` is asked after this answer, by CloudFront's rules.
fn fails_over(group: &OriginGroup, answered: &Answered) -> bool {
    match answered {
        Ok(answer) => group.fails_over(answer.status.as_u16()),
        Err(
            OriginError::Unreachable(_)
            | OriginError::Unusable(_)
            | OriginError::Unconnected(_)
            | OriginError::Misnamed(_)
            | OriginError::NoKey(_)
            | OriginError::Avoided(_)
            | OriginError::Overloaded
            | OriginError::NotEntitled,
        ) => group.fails_over(503),
        Err(OriginError::TimedOut(_)) => group.fails_over(504),
        Err(
            OriginError::Crowded
            | OriginError::OverBudget
            | OriginError::LargeHead(_)
            | OriginError::Unsent(_),
        ) => false,
    }
}
