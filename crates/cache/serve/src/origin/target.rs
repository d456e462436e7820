//! Requests to the targets of followed redirects.

use std::sync::Arc;
use std::time::Duration;

use caching::CDN_LOOP;
use caching::redirect::{for_target, is_content, of_target};
use http::header::{RANGE, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::object::Head;
use model::redirect::{Accepts, Location, RedirectTarget};
use model::{CacheKey, DistributionName, RequestHeaders};
use policy::follow::{self, Hop};
use ports::{Body, BodyError, Chunk, Journal, OriginAnswer, OriginError, OriginRequest};
use wire::exchange::Failure;

use crate::cache_request::CacheRequest;
use crate::origin::exchange;
use crate::origin::{self, passage};
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::world::permit::OriginPermit;

/// How long the log does not name the same host again.
const LOG_INTERVAL: Duration = Duration::from_secs(600);
/// The hosts that it names for one site in that time: an origin may redirect to any number.
const LOGGED_HOSTS_MAX: u8 = 16;

/// Where the response with `head` redirects the viewer's `request`, if that is followed. It is the
/// origin's, unless it is `from` a target.
pub(crate) fn followed(
    world: &World,
    request: &CacheRequest,
    from: Option<&Location>,
    head: &Head,
) -> Option<Location> {
    let host = &request.resolved.requested_url.host;
    match follow::hop(request.shared(), host, from, (head.status, &head.headers))? {
        Hop::Follow(location) => Some(location),
        Hop::Unfollowed(location, reason) => {
            let server = location.server();
            if is_news(world, request.site(), &server) {
                world.journal.redirect_not_followed(request.site(), &server, reason.cause());
            }
            None
        }
    }
}

/// Whether the log is to name `server` now.
fn is_news(world: &World, site: &DistributionName, server: &str) -> bool {
    let marks = &world.fills.marks.unfollowed;
    let now = world.host.now();
    let of_site = CacheKey::of(&[site.as_str().as_bytes()]);
    let of_server = CacheKey::of(&[of_site.as_bytes(), server.as_bytes()]);
    let one_more = |count: Option<&u8>| {
        Some(count.map_or(1, |it| it + 1)).filter(|it| *it <= LOGGED_HOSTS_MAX)
    };
    !marks.has(of_server, now)
        && marks.update(of_site, now, LOG_INTERVAL, one_more)
        && marks.add(of_server, 0, now, LOG_INTERVAL)
}

/// Asks for the first byte at `location`, to learn what it has there. A `HEAD` would not do, since
/// many signatures only cover `GET`.
pub(crate) async fn probe(
    world: &World,
    request: &CacheRequest,
    location: &Location,
    mut headers: HeaderMap,
) -> Result<Box<UpstreamResponse>, Failure> {
    headers.insert(RANGE, HeaderValue::from_static("bytes=0-0"));
    let answer = send(world, request, location, Method::GET, &headers).await;
    Ok(origin::passed(request, answer.map_err(origin::failure_of)?))
}

/// Sends those of `headers` that a target gets to `location`, and returns what is kept of the answer.
pub(crate) async fn send(
    world: &World,
    request: &CacheRequest,
    location: &Location,
    method: Method,
    headers: &HeaderMap,
) -> Result<OriginAnswer, OriginError> {
    let site = &request.resolved.distribution;
    let listing = site.origins_of(request.behavior()).find(|it| follow::lists(it, location));
    let origin = listing.and_then(|it| follow::as_origin(it, location)).ok_or_else(|| {
        OriginError::Unreachable(format!("follow_redirects does not name {}", location.server()))
    })?;
    let permit = OriginPermit::check(&*world.ledger, &site.name, &origin)?;
    let mut headers = RequestHeaders::from(for_target(headers));
    let target = RedirectTarget { location: location.clone(), accepts: Accepts::Any };
    // By this, the connection is made without the node's client certificate.
    headers.metadata.redirect_target = Some(Arc::new(target));
    headers.insert(USER_AGENT, HeaderValue::from_static("shoal"));
    headers.append(CDN_LOOP.clone(), passage(world, site).field_value());
    let outgoing = OriginRequest {
        method,
        tls: location.is_https,
        host: location.authority.clone(),
        forwarded_host: None,
        target: location.path_and_query().to_owned(),
        headers: headers.into(),
        body: Body::Empty,
        websocket: None,
        interim: None,
        party: request.party,
        site: None,
        connection: None,
    };
    let answered = world.origins.fetch(permit, outgoing).await;
    let health = world.health.of(&site.name, &origin, location.is_https);
    let outcome = answered.as_ref().map(|it| it.status);
    exchange::report(world, (&site.name, &origin), &health, exchange::Purpose::Viewers, outcome);
    let answer = answered?;
    let (status, mut headers) = of_target(location, answer.status, &answer.headers);
    let rules = request.resolved.origin_rules();
    match status {
        StatusCode::NOT_MODIFIED => rules.apply_to_update(&mut headers),
        _ if is_content(status) => rules.apply(status, &mut headers),
        _ => {}
    }
    rules.add_tags(status, &mut headers);
    caching::ensure_date(&mut headers, world.host.corrected_wall());
    let body = if is_content(status) { answer.body } else { Body::Empty };
    Ok(OriginAnswer { status, headers, body: counted(world, &site.name, body) })
}

/// The same `body`, whose bytes count as traffic from the origin of `site`.
fn counted(world: &World, site: &DistributionName, body: Body) -> Body {
    let mut traffic = Traffic { journal: world.journal.clone(), site: site.clone(), bytes: 0 };
    if !matches!(body, Body::Stream { .. }) {
        traffic.bytes = body.bytes().unwrap_or_default();
    }
    body.holding(traffic, Traffic::add)
}

struct Traffic {
    journal: Arc<dyn Journal>,
    site: DistributionName,
    bytes: u64,
}

impl Traffic {
    fn add(&mut self, piece: &Result<Chunk, BodyError>) {
        if let Ok(Chunk::Data(data)) = piece {
            self.bytes += data.len() as u64;
        }
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.journal.origin_sent(&self.site, self.bytes);
    }
}
