//! Sends a request to a member of a pool, and to another one if that fails.
//!
//! A request that only reads goes to the next member after any failure. All others do so only if
//! no byte of them was sent.

use std::pin::pin;
use std::time::Duration;

use flow::pool::{self, Affinity, Member};
use flow::{Admission, Choice, Fault, choose};
use futures_util::FutureExt;
use futures_util::future::{Either, select};
use http::HeaderValue;
use http::header::{CONTENT_LOCATION, VARY};
use model::fields::stored::{self, PoolMember};
use model::limits::origins::POOL_ATTEMPTS_MAX;
use model::limits::versioned::POOL_SEARCH_MAX;
use model::origin::Balance;
use model::{CacheKey, Origin, OriginGroup, Party};
use policy::Behalf;
use ports::resolved::Resolved;
use ports::{OriginAnswer, OriginError};

use super::{Answered, Line, fails_over};
use crate::origin::outgoing::Outgoing;
use crate::origin::{exchange, unsent};
use crate::race::{best, within};
use crate::versioned::lacks_file;
use crate::world::World;

/// How often a request that waits looks at the health checks of its member.
const REVIEW: Duration = Duration::from_millis(500);

/// How long a member may take to say whether it has a file that another one lacks.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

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

pub(super) async fn send(
    line: &Line<'_>,
    group: &OriginGroup,
    outgoing: &mut Outgoing,
) -> Answered {
    let world = line.world;
    let affinity = affinity(outgoing.headers.base().metadata.pool_member, outgoing.party);
    let mut members = Members::of(world, line.resolved, affinity, |it| outgoing.uses_tls(it));
    let behalf = outgoing.behalf;
    let own = outgoing.headers.base().metadata.pool_member;
    let names_member = own.is_some() || outgoing.demand.is_some();
    let mut is_own_up = false;
    let mut answered = Err(OriginError::Avoided(Fault::Unreachable));
    for _ in 0..POOL_ATTEMPTS_MAX {
        let Some(at) = members.next(world) else { break };
        let is_private = pool::is_only_for_own_viewers(&members.states, at);
        let is_own = own == Some(members.states[at].mark) && !members.states[at].is_down;
        let (mut origin, admission) = members.take(at);
        if let Choice::Nobody(fault) = choose(admission, None) {
            return answered.or(Err(OriginError::Avoided(fault)));
        }
        // A response that is not wanted must not keep its connection.
        drop(answered);
        let has_next = match outgoing.may_be_repeated() {
            true => {
                // Only its own member has the viewer's session, or the object's `ETag`.
                let admission = if is_own { Admission::Go } else { admission };
                (origin, answered) =
                    read(line, group, (origin, admission), &members, outgoing).await;
                if !is_private
                    && answered.as_ref().is_ok_and(|it| lacks_file(line.resolved, origin, it))
                    && let Some((other, answer)) =
                        Box::pin(find_file(line, &mut members, outgoing, &mut answered)).await
                {
                    origin = other;
                    answered = Ok(answer);
                    is_own_up |= is_own;
                }
                // The adaptive limits of the others are reached too, or it would have gone there.
                let is_shed = matches!(answered, Err(OriginError::Overloaded))
                    && outgoing.demand.is_some()
                    && origin.requests_max.is_none();
                has_failed(group, &answered) && !is_shed
            }
            false => {
                if origin.is_relayed() || line.health(origin, outgoing).ways.lock().has_relay() {
                    unsent::buffer(&mut outgoing.body).await?;
                }
                let spare = unsent::keep(outgoing);
                answered = line.once(origin, outgoing).await;
                answered.as_ref().is_err_and(|error| spare.restore(outgoing, error))
            }
        };
        // With `Content-Location`, the response to a `POST` may be stored too.
        if let (true, Ok(answer)) = (is_private, &mut answered)
            && (behalf == Behalf::Everybody || answer.headers.contains_key(CONTENT_LOCATION))
        {
            answer.headers.append(VARY, HeaderValue::from_static("*"));
        }
        if names_member && let Ok(answer) = &mut answered {
            let member = PoolMember { mark: policy::pool::mark(origin), is_substitute: is_own_up };
            stored::set_pool_member(&mut answer.headers, member);
        }
        if !has_next {
            break;
        }
        is_own_up |= is_own
            && !matches!(answered, Err(OriginError::Unreachable(_) | OriginError::Unconnected(_)));
    }
    answered
}

/// Sends a request that may be repeated. Another member is asked too if `origin` is late while it is
/// probed, or stops answering its health checks. Returns the member that has answered.
async fn read<'a>(
    line: &Line<'_>,
    group: &OriginGroup,
    (origin, admission): (&'a Origin, Admission),
    members: &Members<'a>,
    outgoing: &mut Outgoing,
) -> (&'a Origin, Answered) {
    let world = line.world;
    let is_probe = admission == Admission::Probe && !origin.may_be_quiet(outgoing.headers.base());
    let other = (is_probe || origin.health_check.is_some()).then(|| members.next(world)).flatten();
    let Some((other, mut again)) = other.and_then(|at| Some((at, outgoing.again()?))) else {
        return (origin, line.hedged(origin, outgoing).await);
    };
    let health = line.health(origin, outgoing);
    let began = world.host.now();
    let is_late = async {
        match choose(admission, Some(members.states[other].admission)) {
            Choice::FirstThenBoth(timeout) if is_probe => world.host.sleep(timeout).await,
            _ => loop {
                world.host.sleep(REVIEW).await;
                if health.ignores_checks(world.host.now()) {
                    break;
                }
            },
        }
    };
    let late = match select(line.hedged(origin, outgoing).boxed(), pin!(is_late)).await {
        Either::Left((answered, _)) => return (origin, answered),
        Either::Right(((), late)) => late,
    };
    let second = line.once(members.origins[other], &mut again).boxed();
    match best(late, second, |answered| !has_failed(group, answered)).await {
        Either::Left(answered) => (origin, answered),
        Either::Right(answered) => {
            let change = health.outrun(world.host.now(), began, world.host.dice() as u64);
            exchange::tell(&*world.journal, &health.server, change);
            (members.origins[other], answered)
        }
    }
}

/// Asks the other active members for the file that the `first` answer lacks: in a rolling deploy,
/// they may have another release. Returns the file, or a 410.
async fn find_file<'a>(
    line: &Line<'_>,
    members: &mut Members<'a>,
    outgoing: &mut Outgoing,
    first: &mut Answered,
) -> Option<(&'a Origin, OriginAnswer)> {
    // That frees its connection.
    if let Ok(answer) = first
        && unsent::buffer(&mut answer.body).await.is_err()
    {
        *first = Err(OriginError::Unusable("the body broke off".into()));
    }
    for _ in 0..POOL_SEARCH_MAX {
        let is_active = |it: &Member| {
            !it.is_backup
                && !it.is_drained
                && matches!(it.admission, Admission::Go | Admission::Probe)
        };
        let (origin, _) =
            members.take(members.next(line.world).filter(|at| is_active(&members.states[*at]))?);
        let request = line.once(origin, outgoing).boxed();
        if let Either::Left(Ok(answer)) = within(&*line.world.host, SEARCH_TIMEOUT, request).await
            && matches!(answer.status.as_u16(), 200 | 206 | 304 | 410)
            && !lacks_file(line.resolved, origin, &answer)
        {
            return Some((origin, answer));
        }
    }
    None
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
        let balance = site.pool_of(resolved.behavior()).and_then(|pool| pool.balance);
        let needs_marks = affinity != Affinity::None || balance == Some(Balance::Cookie);
        let state = |(at, origin): (usize, &&Origin)| {
            let mark = if needs_marks { policy::pool::mark(origin) } else { (at as u64) << 32 };
            let tls = uses_tls(origin);
            let health = world.health.of(&site.name, origin, tls);
            let mut member = health.as_member(origin, mark, now);
            if site.prefer.is_some() {
                world.measure_member(origin, tls, &health);
                member.delay = health.member_delay();
            }
            member
        };
        let mut states = Vec::from_iter(origins.iter().enumerate().map(state));
        // If all fail, as in an overload, no viewer gains from another member.
        if states.iter().all(|it| it.is_down || it.is_drained) {
            states
                .iter_mut()
                .for_each(|it| it.is_down &= it.admission == Admission::Avoid(Fault::Unconnected));
        }
        Members { origins, states, affinity }
    }

    fn next(&self, world: &World) -> Option<usize> {
        pool::choose(&self.states, self.affinity, world.host.dice() as u64)
    }

    fn take(&mut self, at: usize) -> (&'a Origin, Admission) {
        (self.origins.swap_remove(at), self.states.swap_remove(at).admission)
    }
}
