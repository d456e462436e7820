//! Health checks: requests by which the mesh finds out whether an origin works, without viewers.
//!
//! Only two nodes send them: the first living owners of the origin's server among the shields that
//! stand before it. The breaker learns from the results as from any other request, and gossip tells
//! the other nodes. Each check has its own time within the interval, by a hash, so that a thousand
//! of them are spread evenly.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use control::State;
use futures_util::future::{BoxFuture, pending, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use http::Method;
use model::limits::origins::CHECKS_MAX;
use model::{Attributes, CacheKey, Distribution, Moment, Origin, Party, Path, RequestHeaders};
use placement::Shields;
use policy::Scheme;
use ports::resolved::Resolved;

use crate::origin::exchange::{self, Purpose};
use crate::origin::outgoing::Outgoing;
use crate::origin::shields::living;
use crate::quota::Quota;
use crate::world::World;

/// How often this node looks which checks are due.
const TICK: Duration = Duration::from_secs(1);
/// The nodes that check one origin: two, so that one with a broken network is not alone.
const CHECKERS: usize = 2;

/// Sends the health checks that this node is responsible for, and keeps its shares of what origins
/// take up to date, until the future is dropped.
pub fn tend(world: Arc<World>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut running = FuturesUnordered::new();
        let quota = Arc::new(Quota::new(CHECKS_MAX as u64));
        let mut looked_at = world.host.now();
        loop {
            review_limits(&world);
            let now = world.host.now();
            for (distribution, at) in due(&world, looked_at, now) {
                let Some(permit) = quota.permit(&distribution.name) else { continue };
                let world = world.clone();
                let check = async move { check(&world, &distribution, at).await };
                running.push(check.map(|()| drop(permit)).boxed());
            }
            looked_at = now;
            let work = async {
                while running.next().await.is_some() {}
                pending::<()>().await;
            };
            select(world.host.sleep(TICK), pin!(work)).await;
        }
    })
}

/// The checks that became due between two moments. Each distribution has its own: its
/// `Host` and headers differ, and the result only concerns its own breaker.
fn due(world: &World, since: Moment, now: Moment) -> Vec<SiteOrigin> {
    each_once(&world.ledger.state(), |distribution, origin| {
        let check = origin.health_check.as_ref()?;
        let parts = [distribution.name.as_str(), &origin.route(), check.path.as_str()];
        let key = CacheKey::of(&parts.map(str::as_bytes));
        let is_due = is_due(&key, check.interval(), since, now);
        (is_due && is_checker(world, origin)).then_some(key)
    })
}

/// An origin: its distribution, and its place in the list there.
type SiteOrigin = (Arc<Distribution>, usize);

/// The origins for which `key_of` returns a key: one for each key.
fn each_once(
    state: &State,
    key_of: impl Fn(&Distribution, &Origin) -> Option<CacheKey>,
) -> Vec<SiteOrigin> {
    let mut seen = BTreeSet::new();
    let mut places = Vec::new();
    for distribution in state.distributions() {
        for (at, origin) in distribution.origins.iter().enumerate() {
            if key_of(distribution, origin).is_some_and(|key| seen.insert(key)) {
                places.push((distribution.clone(), at));
            }
        }
    }
    places
}

/// Whether something that happens once in each `interval`, at a time that follows from `key`,
/// happens between two moments.
fn is_due(key: &CacheKey, interval: Duration, since: Moment, now: Moment) -> bool {
    let interval = interval.as_millis().max(1);
    let phase = u128::from(key.ring_point()) % interval;
    let round = |moment: Moment| (moment.since_start().as_millis() + phase) / interval;
    round(now) > round(since)
}

fn is_checker(world: &World, origin: &Origin) -> bool {
    let mesh = world.members.mesh();
    let Some(me) = mesh.view.seat_of(&world.name) else { return false };
    let chosen = world.shields(origin);
    let shields = match chosen.as_shields() {
        Shields::Nobody => Shields::All,
        shields => shields,
    };
    let key = CacheKey::of(&[origin.server().as_bytes()]);
    living(world, &mesh, shields, &key).take(CHECKERS).any(|seat| seat == me)
}

async fn check(world: &World, distribution: &Arc<Distribution>, at: usize) {
    let origin = &distribution.origins[at];
    let Some(check) = &origin.health_check else { return };
    let asked = (Method::GET, check.path.clone());
    ask(world, distribution, origin, asked, Purpose::Check).await;
}

/// Sends a request of the mesh itself, and reads the response to its end, so that the connection
/// can be used again. Returns how long it took to begin; `None` if there was none.
pub(super) async fn ask(
    world: &World,
    distribution: &Arc<Distribution>,
    origin: &Origin,
    (method, path): (Method, Path),
    purpose: Purpose,
) -> Option<Duration> {
    let began = world.host.now();
    let named = distribution.aliases.iter().find(|alias| !alias.as_str().contains('*')).cloned();
    let host = named.or_else(|| origin.own_host())?;
    let attributes = Attributes { distribution: distribution.name.clone(), host, path };
    let resolved = Resolved::of(distribution.clone(), Arc::new(attributes));
    // A check is no long poll.
    let origin = &Origin { long_poll_timeout_seconds: None, ..origin.clone() };
    let outgoing = own_request(method, RequestHeaders::default());
    let answer = exchange::with(world, &resolved, origin, outgoing, purpose).await.ok()?;
    let took = world.host.now().since(began);
    let mut body = answer.body.into_stream();
    while let Some(Ok(_)) = body.next().await {}
    Some(took)
}

/// Whether the origin answers a `GET` for `resolved` without a 5xx, for an anonymous viewer with
/// this scheme and port.
pub async fn works(world: &World, resolved: &Resolved, arrival: (Scheme, Option<u16>)) -> bool {
    if resolved.behavior().fixed_response.is_some() {
        return true;
    }
    let mut headers = RequestHeaders::default();
    policy::tell_arrival(None, arrival, &mut headers);
    let answer = super::send(world, resolved, own_request(Method::GET, headers)).await;
    answer.is_ok_and(|answer| !answer.status.is_server_error())
}

fn own_request(method: Method, headers: RequestHeaders) -> Outgoing {
    Outgoing::new(method, headers, Party::NOBODY)
}

/// Notes changes of the roster, and lets requests continue whose turn has come by them.
fn review_limits(world: &World) {
    let is_member = world.members.mesh().view.seat_of(&world.name).is_some();
    let state = world.ledger.state();
    for site in state.distributions() {
        for limit in site.origins.iter().filter_map(|origin| world.limit(&site.name, origin)) {
            limit.admit(&world.host);
        }
    }
    if is_member {
        world.standings.limits.is_newcomer.store(false, Ordering::Relaxed);
    }
}
