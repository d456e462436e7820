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
use flow::Fault;
use futures_util::future::{BoxFuture, pending, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use http::header::{ACCEPT, LOCATION, USER_AGENT};
use http::{HeaderValue, Method};
use model::behavior::ViewerProtocolPolicy;
use model::limits::origins::CHECKS_MAX;
use model::{
    Attributes, CacheKey, Distribution, Host, Moment, Origin, Party, Path, RequestHeaders,
};
use policy::Scheme;
use ports::resolved::Resolved;
use ports::{CheckOutcome, OriginAnswer, OriginError};

use crate::origin::exchange::{self, Purpose};
use crate::origin::outgoing::Outgoing;
use crate::origin::shields;
use crate::quota::Quota;
use crate::world::World;
use crate::world::health::outages::Blame;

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
            select(world.host.tick(TICK), pin!(work)).await;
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
    let key = CacheKey::of(&[origin.server().as_bytes()]);
    shields::owners(world, origin, &key).iter().take(CHECKERS).any(|name| *name == world.name)
}

async fn check(world: &World, site: &Arc<Distribution>, at: usize) {
    let origin = &site.origins[at];
    let Some(check) = &origin.health_check else { return };
    let Some(resolved) = resolve(site, origin, check.path.clone()) else { return };
    let timeout = check.effective_timeout_seconds();
    let origin = &Origin {
        connection_timeout_seconds: origin.connection_timeout_seconds.min(timeout),
        response_timeout_seconds: timeout,
        response_completion_timeout_seconds: Some(timeout),
        ..origin.clone()
    };
    let health =
        |viewer_has_tls| world.health.of(&site.name, origin, origin.uses_tls(viewer_has_tls));
    let send = || send(world, &resolved, origin, Method::GET, Purpose::Check);
    let mut answered = send().await;
    // A viewer would follow it.
    if matches!(judge(&answered), Some(Ok(CheckOutcome::Redirected(_))))
        && !health(false).needs_https.swap(true, Ordering::Relaxed)
    {
        drop(answered);
        answered = send().await;
    }
    let Some(result) = judge(&answered) else { return };
    let note =
        |has_tls| health(has_tls).note_check(world.host.now(), result.clone(), check.interval());
    if origin.uses_tls(true) != origin.uses_tls(false) {
        note(true);
    }
    if let Some(outcome) = note(false) {
        world.journal.check_changed(&site.name, &origin.id, &outcome);
    }
    if let Ok(answer) = answered {
        read_to_end(answer).await;
    }
}

/// The outcome of a check that has passed, or why it has failed; `None` if it was not sent.
fn judge(
    answered: &Result<OriginAnswer, OriginError>,
) -> Option<Result<CheckOutcome, (Fault, String)>> {
    let OriginAnswer { status, headers, .. } = match answered {
        Ok(answer) => answer,
        Err(error) => return Some(Err((Blame::of(error).fault()?, error.to_string()))),
    };
    if exchange::fails(*status, Purpose::Check) {
        return Some(Err((Fault::Status, status.to_string())));
    }
    // The query of a redirect to a login differs each time.
    let location = headers.get(LOCATION).and_then(|it| it.to_str().ok()?.split('?').next());
    let location = location.filter(|it| status.is_redirection() && it.starts_with("https://"));
    Some(Ok(location.map_or(CheckOutcome::Up, |it| CheckOutcome::Redirected(it.to_owned()))))
}

/// How long the response to a `HEAD` takes; `None` if there is none.
pub(super) async fn time(
    world: &World,
    site: &Arc<Distribution>,
    origin: &Origin,
    path: Path,
) -> Option<Duration> {
    let began = world.host.now();
    let resolved = resolve(site, origin, path)?;
    let answer = send(world, &resolved, origin, Method::HEAD, Purpose::Time).await.ok()?;
    let took = world.host.now().since(began);
    read_to_end(answer).await;
    Some(took)
}

/// `path` at a host that viewers of `site` use.
fn resolve(site: &Arc<Distribution>, origin: &Origin, path: Path) -> Option<Resolved> {
    let named = site.aliases.iter().find(|alias| !alias.as_str().contains('*')).cloned();
    let below =
        |alias: &Host| Host::parse(&format!("www.{}", alias.as_str().strip_prefix("*.")?)).ok();
    let host =
        named.or_else(|| site.aliases.iter().find_map(below)).or_else(|| origin.own_host())?;
    let attributes = Attributes { distribution: site.name.clone(), host, path };
    Some(Resolved::of(site.clone(), Arc::new(attributes)))
}

/// Sends a request of the mesh itself, which looks like a viewer's.
async fn send(
    world: &World,
    resolved: &Resolved,
    origin: &Origin,
    method: Method,
    purpose: Purpose,
) -> Result<OriginAnswer, OriginError> {
    let health = world.health.of(&resolved.distribution.name, origin, origin.uses_tls(false));
    let is_https = resolved.behavior().viewer_protocol_policy != ViewerProtocolPolicy::AllowAll
        || health.needs_https.load(Ordering::Relaxed);
    let mut headers = RequestHeaders::from_iter([
        (USER_AGENT, HeaderValue::from_static("Shoal-HealthCheck")),
        (ACCEPT, HeaderValue::from_static("*/*")),
    ]);
    let scheme = if is_https { Scheme::Https } else { Scheme::Http };
    policy::tell_arrival(None, (scheme, None), &mut headers);
    // A check is no long poll.
    let origin = &Origin { long_poll_timeout_seconds: None, ..origin.clone() };
    exchange::with(world, resolved, origin, &mut own_request(method, headers), purpose).await
}

/// So that its connection can be used again.
async fn read_to_end(answer: OriginAnswer) {
    let mut body = answer.body.into_stream();
    while let Some(Ok(_)) = body.next().await {}
}

/// Whether the origin answers a `GET` for `resolved` without a 5xx, for an anonymous viewer with
/// this scheme and port.
pub async fn works(world: &World, resolved: &Resolved, arrival: (Scheme, Option<u16>)) -> bool {
    if resolved.behavior().fixed_response.is_some() {
        return true;
    }
    let mut headers = RequestHeaders::default();
    policy::tell_arrival(None, arrival, &mut headers);
    let answer = super::send(world, resolved, &mut own_request(Method::GET, headers)).await;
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
        world.health.limits.is_newcomer.store(false, Ordering::Relaxed);
    }
}
