//! Sends a request to a member of a pool, and to another one if that fails.
//!
//! A request that only reads goes to the next member after any failure. All others do so only if
//! no byte of them was sent.

use flow::pool::{self, Affinity, Member};
use flow::{Admission, Choice, Fault, choose};
use futures_util::FutureExt;
use futures_util::future::Either;
use http::HeaderValue;
use http::header::{CONTENT_LOCATION, VARY};
use model::limits::origins::POOL_ATTEMPTS_MAX;
use model::{CacheKey, Origin, OriginGroup, Party};
use policy::Behalf;
use ports::OriginError;
use ports::resolved::Resolved;

use super::{Answered, Line, fails_over, may_be_quiet};
use crate::origin::outgoing::Outgoing;
use crate::origin::{exchange, unsent};
use crate::race::{best, within};
use crate::world::World;

/// The members that a request has not tried yet.
struct Members<'a> {
    origins: Vec<&'a Origin>,
    states: Vec<Member>,
    affinity: Affinity,
}

/// The mark of the member for a viewer whose cookie has the mark `present`.
pub fn member_for(
    world: &World,
    resolved: &Resolved,
    present: Option<u64>,
    party: Party,
    has_tls: bool,
) -> Option<u64> {
    let members = Members::of(world, resolved, affinity(present, party), |it| it.uses_tls(has_tls));
    Some(members.states[members.next(world)?].mark)
}

pub(super) async fn send(line: &Line<'_>, group: &OriginGroup, mut outgoing: Outgoing) -> Answered {
    let world = line.world;
    let affinity = affinity(outgoing.headers.base().metadata.pool_member, outgoing.party);
    let mut members = Members::of(world, line.resolved, affinity, |it| outgoing.uses_tls(it));
    let behalf = outgoing.behalf;
    let mut answered = Err(OriginError::Avoided(Fault::Unreachable));
    for _ in 0..POOL_ATTEMPTS_MAX {
        let Some(at) = members.next(world) else { break };
        let is_private = pool::is_only_for_own_viewers(&members.states, at);
        let (origin, admission) = members.take(at);
        if let Choice::Nobody(fault) = choose(admission, None) {
            return answered.or(Err(OriginError::Avoided(fault)));
        }
        // A response that is not wanted must not keep its connection.
        drop(answered);
        let next = match outgoing.again() {
            Some(again) => {
                answered = read(line, group, (origin, admission), &mut members, outgoing).await;
                has_failed(group, &answered).then_some(again)
            }
            None => {
                let spare = unsent::keep(&mut outgoing);
                answered = line.once(origin, outgoing).await;
                answered.as_ref().err().and_then(|error| spare.after(error))
            }
        };
        // With `Content-Location`, the response to a `POST` may be stored too.
        if let (true, Ok(answer)) = (is_private, &mut answered)
            && (behalf == Behalf::Everybody || answer.headers.contains_key(CONTENT_LOCATION))
        {
            answer.headers.append(VARY, HeaderValue::from_static("*"));
        }
        let Some(next) = next else { break };
        outgoing = next;
    }
    answered
}

/// Sends a request that may be repeated. If it finds out whether `origin` works again, and that
/// takes long, another member is asked too.
async fn read(
    line: &Line<'_>,
    group: &OriginGroup,
    (origin, admission): (&Origin, Admission),
    members: &mut Members<'_>,
    outgoing: Outgoing,
) -> Answered {
    let world = line.world;
    let is_probe = admission == Admission::Probe && !may_be_quiet(origin, outgoing.headers.base());
    let other = is_probe.then(|| members.next(world)).flatten();
    let choice = choose(admission, other.map(|at| members.states[at].admission));
    let again = other.and_then(|_| outgoing.again());
    let (Choice::FirstThenBoth(timeout), Some(other), Some(again)) = (choice, other, again) else {
        return line.hedged(origin, outgoing).await;
    };
    let standing = line.standing(origin, &outgoing);
    let began = world.host.now();
    let late = match within(&*world.host, timeout, line.once(origin, outgoing).boxed()).await {
        Either::Left(answered) => return answered,
        Either::Right(late) => late,
    };
    let second = line.once(members.origins[other], again).boxed();
    let winner = best(late, second, |answered| !has_failed(group, answered)).await;
    if let Either::Right(_) = winner {
        let change = standing.outrun(world.host.now(), began, world.host.dice() as u64);
        exchange::tell(&*world.journal, &standing.server, change);
    }
    winner.into_inner()
}

/// Whatever its statuses are, a pool asks another member if there was no connection.
fn has_failed(group: &OriginGroup, answered: &Answered) -> bool {
    fails_over(group, answered)
        || matches!(answered, Err(OriginError::Unusable(_)))
        || answered.as_ref().is_err_and(unsent::was_not_sent)
}

fn affinity(mark: Option<u64>, party: Party) -> Affinity {
    let viewer = || CacheKey::of(&[&wire::codec::encode(&party)]).ring_point();
    mark.map_or(Affinity::None, |mark| Affinity::Member(mark, viewer()))
}

impl<'a> Members<'a> {
    fn of(
        world: &World,
        resolved: &'a Resolved,
        affinity: Affinity,
        uses_tls: impl Fn(&Origin) -> bool,
    ) -> Members<'a> {
        let site = &resolved.distribution;
        let origins: Vec<_> = site.origins_of(resolved.behavior()).collect();
        let now = world.host.now();
        let state = |(at, origin): (usize, &&Origin)| {
            let standing = world.standings.of(&site.name, origin, uses_tls(origin));
            let (admission, under_way, recovered) = standing.in_pool(now);
            Member {
                mark: match site.pool_of(resolved.behavior()).and_then(|pool| pool.balance) {
                    Some(model::origin::Balance::Cookie) => policy::pool::mark(origin),
                    _ => (at as u64) << 32,
                },
                weight: origin.weight.unwrap_or(1),
                is_backup: origin.backup,
                is_drained: origin.drain,
                admission,
                under_way,
                recovered,
            }
        };
        let states = origins.iter().enumerate().map(state).collect();
        Members { origins, states, affinity }
    }

    fn next(&self, world: &World) -> Option<usize> {
        pool::choose(&self.states, self.affinity, world.host.dice() as u64)
    }

    fn take(&mut self, at: usize) -> (&'a Origin, Admission) {
        (self.origins.swap_remove(at), self.states.swap_remove(at).admission)
    }
}
