//! On whose behalf an origin is asked. A cacheable response is requested on everybody's behalf: the
//! origin gets no field of one viewer's request that could change the response for others.
//!
//! Fields in the cache key are safe to send. So are those of content negotiation, since an origin
//! that uses them must name them in `Vary` (RFC 9110 §12.5.5). The origin gets any other field only
//! after it has named it in `Vary`. So `X-Forwarded-Host` and the like cannot influence a cached
//! page, whatever an origin does with them.
//!
//! `Cookie` and `Authorization` are sent too: a response to them is only stored if its origin
//! allows it (RFC 9111 §3.5).

use http::header::{self, COOKIE};
use http::{HeaderMap, HeaderName};
use model::CacheBehavior;
use model::policy::origin_request::ForwardedHeaders;

/// On whose behalf an origin is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behalf {
    /// Everybody's: the response may be stored and shared.
    Everybody,
    /// That of the one viewer who sent the request.
    OneViewer,
}

impl Behalf {
    /// On whose behalf a `GET` is sent that `behavior` covers. With a maximum lifetime of zero,
    /// nothing is stored, so each request is one viewer's own.
    pub fn of(behavior: &CacheBehavior) -> Behalf {
        match behavior.cache_policy.max_ttl().is_zero() {
            true => Behalf::OneViewer,
            false => Behalf::Everybody,
        }
    }
}

/// Fields that may be sent on everybody's behalf without being in the cache key.
static FOR_EVERYBODY: [HeaderName; 22] = [
    // Negotiation (RFC 9110 §12.5, §10.1.5).
    header::ACCEPT,
    header::ACCEPT_CHARSET,
    header::ACCEPT_ENCODING,
    header::ACCEPT_LANGUAGE,
    header::USER_AGENT,
    // Credentials: the response is shared only if the origin says so.
    header::AUTHORIZATION,
    COOKIE,
    // About cached copies: conditions and ranges are set by us.
    header::CACHE_CONTROL,
    header::IF_MATCH,
    header::IF_MODIFIED_SINCE,
    header::IF_NONE_MATCH,
    header::IF_RANGE,
    header::IF_UNMODIFIED_SINCE,
    header::RANGE,
    // About the path of the request: `CDN-Loop` finds loops (RFC 8586), and we write the others
    // ourselves. The viewer's scheme and port are in the key.
    HeaderName::from_static("cdn-loop"),
    header::VIA,
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("x-forwarded-proto"),
    HeaderName::from_static("shoal-port"),
    HeaderName::from_static("x-forwarded-raw-query"),
    // Numbers that connect requests (W3C Trace Context).
    HeaderName::from_static("traceparent"),
    HeaderName::from_static("tracestate"),
];

/// Fields about the content of a request; a `GET` is sent without them.
static ABOUT_CONTENT: [HeaderName; 7] = [
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_LENGTH,
    header::CONTENT_TYPE,
    header::TRAILER,
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("repr-digest"),
];

/// Removes from `headers` the fields that are specific to one viewer, and returns them: the origin
/// gets those that it names in `Vary`. Does nothing if the behavior's policy says which fields to
/// send.
pub fn take_own(behavior: &CacheBehavior, headers: &mut HeaderMap) -> HeaderMap {
    let mut own = HeaderMap::new();
    if behavior.origin_request_policy.headers != ForwardedHeaders::Safe {
        return own;
    }
    let keyed = behavior.cache_policy.headers.listed();
    let is_own = |name: &&HeaderName| {
        !FOR_EVERYBODY.contains(name) && !keyed.iter().any(|keyed| keyed.as_header() == *name)
    };
    let names: Vec<HeaderName> = headers.keys().filter(is_own).cloned().collect();
    for name in names {
        own.extend(headers.get_all(&name).iter().map(|value| (name.clone(), value.clone())));
        headers.remove(&name);
    }
    // We add our own member later, and a viewer may have written these.
    headers.remove(header::VIA);
    own
}

/// Whether a request has no fields specific to its viewer except those about its content. If it has
/// others, its response cannot answer a `GET` of the same URL, whatever the origin says.
pub fn brings_only_content(behavior: &CacheBehavior, headers: &HeaderMap) -> bool {
    let own = take_own(behavior, &mut headers.clone());
    own.keys().all(|name| ABOUT_CONTENT.contains(name))
}

#[cfg(test)]
mod tests {
    use model::CachePolicy;
    use model::policy::KeyHeaders;

    use super::*;
    use crate::testing::{fields, names};

    fn check(behavior: &CacheBehavior, sent: &str, kept: &str, own: &str) {
        let mut headers = fields(sent);
        assert_eq!(take_own(behavior, &mut headers), fields(own), "{sent}");
        assert_eq!(headers, fields(kept), "{sent}");
        assert_eq!(take_own(behavior, &mut headers), HeaderMap::new(), "not idempotent: {sent}");
    }

    #[test]
    fn fields_that_could_change_the_page_for_others_are_held_back() {
        let mut behavior = CacheBehavior::to_origin("main");
        let own = "x-forwarded-host:evil|x-original-url:/b|origin:x|x-a:1|x-a:2|referer:y";
        let common = "accept:a|accept-language:de|user-agent:me|cookie:a=1|authorization:b\
                      |if-none-match:\"a\"|range:bytes=0-1|cdn-loop:c";
        check(&behavior, &format!("{own}|{common}"), common, own);
        behavior.cache_policy.headers = KeyHeaders::Whitelist(names(&["X-A"]));
        check(&behavior, "x-a:1|x-b:2", "x-a:1", "x-b:2");
        behavior.origin_request_policy.headers = ForwardedHeaders::AllViewer;
        check(
            &behavior,
            "x-a:1|x-b:2|x-forwarded-for:a, b",
            "x-a:1|x-b:2|x-forwarded-for:a, b",
            "",
        );
    }

    #[test]
    fn a_viewers_via_is_dropped() {
        let sent = "via:1.1 evil|cdn-loop:a, b";
        check(&CacheBehavior::to_origin("main"), sent, "cdn-loop:a, b", "");
    }

    #[test]
    fn a_post_may_have_content_and_no_other_fields_of_its_own() {
        let behavior = CacheBehavior::to_origin("main");
        let ordinary = "content-type:text/plain|content-length:1|accept:a|x-forwarded-for:b";
        assert!(brings_only_content(&behavior, &fields(ordinary)));
        let own = format!("{ordinary}|x-forwarded-host:evil");
        assert!(!brings_only_content(&behavior, &fields(&own)));
    }

    #[test]
    fn an_uncacheable_response_is_requested_for_one_viewer() {
        let mut behavior = CacheBehavior::to_origin("main");
        assert_eq!(Behalf::of(&behavior), Behalf::Everybody);
        behavior.cache_policy = CachePolicy { max_ttl_seconds: 0, ..CachePolicy::default() };
        assert_eq!(Behalf::of(&behavior), Behalf::OneViewer);
    }
}
