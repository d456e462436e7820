//! Exchanges with nodes that speak protocol 3 or older. They know nothing of headers that select a
//! copy without `Vary`, and they share cookies.

use http::HeaderMap;
use http::HeaderValue;
use http::header::{SET_COOKIE, VARY};
use model::fields::stored;
use model::policy::SetCookie;

use crate::cache_request::CacheRequest;

/// Names in `Vary` what else of the request selects the response, so that the older node does not
/// give it to other viewers. Without such headers, it stores the response for all.
pub(crate) fn make_vary_explicit(request: &CacheRequest, response: &mut HeaderMap) {
    let (implicit, sent) = (caching::implicit_vary(response), request.shared().selecting());
    stored::set_implicit_vary(response, &[]);
    for name in implicit.into_iter().filter(|name| sent.contains(name)) {
        match name == stored::CONTEXT {
            true => {
                response.append(VARY, HeaderValue::from_static("Authorization, Cookie, Referer"))
            }
            false => response.append(VARY, name.into()),
        };
    }
}

/// Removes the cookie from an older node's response if the `Cache-Status` in `trail` shows that it
/// may have been set for another viewer.
pub(crate) fn drop_foreign_cookie(request: &CacheRequest, trail: &str, response: &mut HeaderMap) {
    let is_reused = ["; hit", "; collapsed", "; fwd=partial", "; fwd-status=304"]
        .iter()
        .any(|sign| trail.contains(sign));
    if is_reused && request.behavior().cache_policy.set_cookie != SetCookie::Share {
        response.remove(SET_COOKIE);
    }
}
