//! Adds headers about the viewer, for the cache key and the origin, and removes
//! cookies and directives that mean nothing to them.
//!
//! They contain the viewer's address and scheme, and what is derived from them, such as the
//! country. A behavior selects which fields are part of the key and which the origin receives.

use caching::RequestDirectives;
use http::header::{CACHE_CONTROL, PRAGMA};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::policy::ViewerCacheControl;
use model::url::{RAW_QUERY, has_raw_query};

use crate::Edge;
use crate::request::ViewerRequest;

/// Adds the fields that describe the viewer.
pub(crate) fn describe_viewer(edge: &Edge, request: &mut ViewerRequest) {
    let mut headers = std::mem::take(&mut request.headers);
    describe(edge, request, &mut headers);
    request.headers = headers;
}

/// The same with `headers` of the request.
pub(crate) fn describe(edge: &Edge, request: &ViewerRequest, headers: &mut HeaderMap) {
    policy::drop_url_overrides(request.resolved.behavior(), headers);
    policy::tell_arrival(request.viewer, (request.scheme, request.port), headers);
    if !request.sent.target.is_ascii() && has_raw_query(&request.sent.target) {
        headers.insert(&RAW_QUERY, HeaderValue::from_static("1"));
    }
    let country = || request.viewer.and_then(|viewer| edge.ports.countries.of(viewer.address()));
    policy::derive(request.resolved.behavior(), country, headers);
}

/// Removes the cookies that the distribution ignores, from a request that a cache may answer. All
/// others are sent complete: for example, a shop may report orders with the cookies of analytics.
/// Returns the `Cookie` lines as they were sent, if it changes them.
pub(crate) fn ignore_cookies(request: &mut ViewerRequest) -> Vec<HeaderValue> {
    let ViewerRequest { resolved, headers, .. } = request;
    policy::ignore_cookies(&resolved.distribution, resolved.behavior(), headers)
}

/// Removes the viewer's cache directives if the policy ignores them, so that no tier and no cache
/// before the origin obeys them, and returns their lines. `only-if-cached` stays: it costs no
/// origin anything.
pub(crate) fn ignore_cache_control(request: &mut ViewerRequest) -> Vec<(HeaderName, HeaderValue)> {
    if request.resolved.behavior().cache_policy.viewer_cache_control == ViewerCacheControl::Obey {
        return Vec::new();
    }
    let only_if_cached = RequestDirectives::of(&request.headers).only_if_cached;
    let mut lines = Vec::new();
    for name in [CACHE_CONTROL, PRAGMA] {
        lines
            .extend(request.headers.get_all(&name).iter().map(|line| (name.clone(), line.clone())));
        request.headers.remove(name);
    }
    if only_if_cached {
        request.headers.insert(CACHE_CONTROL, HeaderValue::from_static("only-if-cached"));
    }
    lines
}
