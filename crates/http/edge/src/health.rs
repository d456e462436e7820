//! Whether this edge answers viewers: other nodes ask that, `shoal announce`, and load balancers.
//!
//! The question is any request for the host `health.shoal.invalid`, which no site can have (RFC
//! 6761 §6.4), at the port that viewers use. It leaves no record. What the answer says can also be
//! seen in `Cache-Status`.

use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::Tier;
use ports::Body;
use serve::{Request, Response, World};

/// The host for which edges answer themselves.
pub const HEALTH_HOST: &str = "health.shoal.invalid";

/// The answer, if the request is for one.
pub(crate) fn answer(world: &World, request: &Request) -> Option<Response> {
    let rest = request.host.strip_prefix(HEALTH_HOST)?;
    if !(rest.is_empty() || rest.starts_with(':')) || !world.tiers.contains(Tier::Edge) {
        return None;
    }
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let body = match request.method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(condition(world).into()),
    };
    Some(Response::new(StatusCode::OK, headers, body))
}

/// `serving`, `fenced`, or `draining` with the time for which resolvers may still send viewers, in
/// seconds.
fn condition(world: &World) -> String {
    let known = world.ledger.knowledge();
    if known.state.draining_since(&world.name).is_some() {
        return format!("draining {}\n", known.state.dns_ttl_seconds().unwrap_or(0));
    }
    let is_leased = known.valid_until.is_some_and(|until| world.host.now() <= until);
    if is_leased { "serving\n".into() } else { "fenced\n".into() }
}
