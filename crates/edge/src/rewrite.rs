//! Rewrite: adds request fields about the viewer, for the cache key and the origin, and removes
//! cookies and directives that mean nothing to them.
//!
//! They contain the viewer's address and scheme, and what is derived from them, such as the
//! country. A behavior selects which fields are part of the key and which the origin receives.

use caching::RequestDirectives;
use http::header::{CACHE_CONTROL, PRAGMA};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::policy::ViewerCacheControl;
use model::url::{RAW_QUERY, has_raw_query};
use serve::World;

use crate::visit::Visit;

/// Adds the fields that describe the viewer.
pub(crate) fn fields(world: &World, visit: &mut Visit) {
    let mut headers = std::mem::take(&mut visit.headers);
    describe(world, visit, &mut headers);
    visit.headers = headers;
}

/// The same with `headers` of the visit.
pub(crate) fn describe(world: &World, visit: &Visit, headers: &mut HeaderMap) {
    policy::tell_arrival(visit.viewer, (visit.scheme, visit.port), headers);
    policy::drop_url_overrides(visit.resolved.behavior(), headers);
    if !visit.sent.target.is_ascii() && has_raw_query(&visit.sent.target) {
        headers.insert(&RAW_QUERY, HeaderValue::from_static("1"));
    }
    let country = || visit.viewer.and_then(|viewer| world.countries.of(viewer.address()));
    policy::derive(visit.resolved.behavior(), country, headers);
}

/// Removes the cookies that the distribution ignores, from a request that a cache may answer. All
/// others are sent complete: for example, a shop may report orders with the cookies of analytics.
/// Returns the `Cookie` lines as they were sent, if it changes them.
pub(crate) fn cookies(visit: &mut Visit) -> Vec<HeaderValue> {
    let Visit { resolved, headers, .. } = visit;
    policy::ignore_cookies(&resolved.distribution, resolved.behavior(), headers)
}

/// Removes the viewer's cache directives if the policy ignores them, so that no tier and no cache
/// before the origin obeys them, and returns their lines. `only-if-cached` stays: it costs no
/// origin anything.
pub(crate) fn cache_control(visit: &mut Visit) -> Vec<(HeaderName, HeaderValue)> {
    if visit.resolved.behavior().cache_policy.viewer_cache_control == ViewerCacheControl::Obey {
        return Vec::new();
    }
    let only_if_cached = RequestDirectives::of(&visit.headers).only_if_cached;
    let mut lines = Vec::new();
    for name in [CACHE_CONTROL, PRAGMA] {
        lines.extend(visit.headers.get_all(&name).iter().map(|line| (name.clone(), line.clone())));
        visit.headers.remove(name);
    }
    if only_if_cached {
        visit.headers.insert(CACHE_CONTROL, HeaderValue::from_static("only-if-cached"));
    }
    lines
}
