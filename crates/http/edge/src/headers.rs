//! Adds headers about the viewer, for the cache key and the origin, and removes
//! cookies and directives that mean nothing to them.
//!
//! They contain the viewer's address and scheme, and what is derived from them, such as the
//! country. A behavior selects which fields are part of the key and which the origin receives.

use caching::RequestDirectives;
use http::header::{CACHE_CONTROL, ORIGIN, PRAGMA};
use http::{HeaderName, HeaderValue};
use model::policy::ViewerCacheControl;
use model::url::has_raw_query;
use model::{CacheBehavior, RequestHeaders, Viewer};
use policy::proxies::spelled;
use policy::{Scheme, versioned};

use crate::Edge;
use crate::request::ViewerRequest;

/// Adds the fields that describe the viewer, whose `address` is the result of [`spelled`].
pub(crate) fn describe_viewer(
    edge: &Edge,
    request: &mut ViewerRequest,
    address: Option<HeaderValue>,
) {
    let ViewerRequest { resolved, viewer, scheme, port, sent, headers, .. } = request;
    let arrival = (*viewer, address, *scheme, *port);
    describe(edge, resolved.behavior(), arrival, &sent.target, headers);
}

/// The headers that `request` would have after that.
pub(crate) fn described(edge: &Edge, request: &ViewerRequest) -> RequestHeaders {
    let mut headers = request.headers.clone();
    let arrival = (request.viewer, request.viewer.and_then(spelled), request.scheme, request.port);
    describe(edge, request.behavior(), arrival, &request.sent.target, &mut headers);
    headers
}

fn describe(
    edge: &Edge,
    behavior: &CacheBehavior,
    (viewer, address, scheme, port): (Option<Viewer>, Option<HeaderValue>, Scheme, Option<u16>),
    target: &str,
    headers: &mut RequestHeaders,
) {
    policy::drop_url_overrides(behavior, headers);
    policy::tell_arrival(address, (scheme, port), headers);
    headers.metadata.has_raw_query = !target.is_ascii() && has_raw_query(target);
    let country = || viewer.and_then(|viewer| edge.ports.countries.of(viewer.address()));
    policy::derive(behavior, country, headers);
}

/// Removes the cookies that the distribution ignores, from a request that a cache may answer. All
/// others are sent complete: for example, a shop may report orders with the cookies of analytics.
/// Returns the `Cookie` lines as they were sent, if it changes them.
pub(crate) fn ignore_cookies(request: &mut ViewerRequest) -> Vec<(HeaderName, HeaderValue)> {
    let ViewerRequest { resolved, headers, .. } = request;
    policy::ignore_cookies(&resolved.distribution, resolved.behavior(), headers)
}

/// Moves `Origin` to `sent` if one copy is to serve every page: where the edge answers CORS for the
/// origin, and if it is the site's own in the request for a versioned file. Likewise for a header
/// that only some players send.
pub(crate) fn ignore_origin(
    request: &mut ViewerRequest,
    sent: &mut Vec<(HeaderName, HeaderValue)>,
) {
    let ViewerRequest { resolved, headers, scheme, .. } = request;
    let files = &resolved.distribution.versioned_files;
    let behavior = resolved.behavior();
    let is_own = || {
        versioned::has_own_origin(headers, *scheme, &resolved.requested_url.host)
            && versioned::may_be_versioned(files, &resolved.stored_url.path)
    };
    if behavior.ignore_origin_header && behavior.response_headers_policy.cors.is_some()
        || files.is_on() && is_own()
    {
        sent.extend(headers.remove(ORIGIN).map(|line| (ORIGIN, line)));
    }
    if behavior.prefetch_segments {
        // ffmpeg and ExoPlayer send it with every request, in case that is for a radio stream.
        let name = HeaderName::from_static("icy-metadata");
        sent.extend(headers.remove(&name).map(|line| (name, line)));
    }
}

/// Removes the viewer's cache directives if the policy ignores them, so that no tier and no cache
/// before the origin obeys them, and adds their lines to `sent`. `only-if-cached` stays: it costs no
/// origin anything.
pub(crate) fn ignore_cache_control(
    request: &mut ViewerRequest,
    sent: &mut Vec<(HeaderName, HeaderValue)>,
) {
    if request.resolved.behavior().cache_policy.viewer_cache_control == ViewerCacheControl::Obey {
        return;
    }
    let only_if_cached = RequestDirectives::of_indexed(&request.headers).only_if_cached;
    for name in [CACHE_CONTROL, PRAGMA] {
        if request.headers.may_have(&name) {
            let lines = request.headers.get_all(&name).iter();
            sent.extend(lines.map(|line| (name.clone(), line.clone())));
            request.headers.remove(name);
        }
    }
    if only_if_cached {
        request.headers.insert(CACHE_CONTROL, HeaderValue::from_static("only-if-cached"));
    }
}
