//! What the origin gets of a request: the parts in the cache key, those that the origin request
//! policy adds, and the fields that HTTP itself needs. Nothing else is sent.
//!
//! The edge filters the fields once. So every higher tier computes the same key from them, and a
//! `Vary` can only name fields that the origin got. A field that one policy allows is sent, even if
//! the other excludes it. If no policy names fields, all are sent between tiers, and [`behalf`]
//! decides which of them the origin gets.
//!
//! [`behalf`]: crate::behalf

use std::borrow::Cow;

use http::header::{self, COOKIE, USER_AGENT};
use http::{HeaderMap, HeaderName};
use model::origin::OriginProtocolPolicy;
use model::policy::Names;
use model::policy::origin_request::{ForwardedHeaders, ForwardedQueries};
use model::{CacheBehavior, Distribution, FieldName, Path, RequestHeaders};

use crate::cloudfront::{REQUEST_ID, US};
use crate::proxies::PROTO;
use crate::{accept, cookies, encoding, query};

/// Fields that HTTP itself needs: about the body, the viewer's copy, caching and the path of the
/// request.
static NEEDED: [HeaderName; 24] = [
    header::CACHE_CONTROL,
    header::PRAGMA,
    header::CONTENT_LENGTH,
    header::CONTENT_TYPE,
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_RANGE,
    header::EXPECT,
    header::HOST,
    header::IF_MATCH,
    header::IF_MODIFIED_SINCE,
    header::IF_NONE_MATCH,
    header::IF_RANGE,
    header::IF_UNMODIFIED_SINCE,
    header::MAX_FORWARDS,
    header::RANGE,
    header::TRAILER,
    header::VIA,
    // RFC 8586.
    HeaderName::from_static("cdn-loop"),
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("repr-digest"),
    // W3C Trace Context.
    HeaderName::from_static("traceparent"),
    HeaderName::from_static("tracestate"),
];

/// Fields that belong to the handshake of a WebSocket (RFC 6455 §4.1). Servers refuse pages of
/// other sites by `Origin`, so no policy can remove it.
static HANDSHAKE: [HeaderName; 3] =
    [header::ORIGIN, header::SEC_WEBSOCKET_EXTENSIONS, header::SEC_WEBSOCKET_PROTOCOL];

/// Keeps those of a viewer's fields that are sent towards the origin.
pub fn forwarded_headers(behavior: &CacheBehavior, headers: &mut RequestHeaders) {
    let (key, origin) = (&behavior.cache_policy, &behavior.origin_request_policy);
    encoding::normalise(key, headers);
    accept::normalize(key, headers);
    cookies::keep(headers, &key.cookies, &origin.cookies);
    let lists = |listed: &[FieldName], name: &HeaderName| {
        listed.iter().any(|listed| listed.as_header() == name)
    };
    let by_policy: &dyn Fn(&HeaderName) -> bool = match &origin.headers {
        ForwardedHeaders::Safe
        | ForwardedHeaders::AllViewer
        | ForwardedHeaders::AllViewerAndDerived(_) => return,
        ForwardedHeaders::None => &|_| false,
        ForwardedHeaders::Whitelist(listed) => &|name| lists(listed, name),
        ForwardedHeaders::AllExcept(listed) => &|name| !lists(listed, name),
    };
    let is_sent = |name: &HeaderName| {
        let is_settled = *name == COOKIE
            || *name == header::ACCEPT_ENCODING && key.normalises_accept_encoding()
            || *name == header::ACCEPT && key.normalize_accept;
        is_settled || NEEDED.contains(name) || lists(key.headers.listed(), name) || by_policy(name)
    };
    let dropped: Vec<HeaderName> = headers.keys().filter(|name| !is_sent(name)).cloned().collect();
    for name in &dropped {
        headers.remove(name);
    }
    if dropped.contains(&USER_AGENT) {
        headers.insert(USER_AGENT, US);
    }
}

/// The same, and keeps the fields that the distribution needs whatever the policies say: the
/// viewer's scheme for an origin that is reached with it, the id of the request, what a folder
/// needs, and the unkeyed headers of rules.
pub fn forwarded_within(
    site: &Distribution,
    behavior: &CacheBehavior,
    headers: &mut RequestHeaders,
) {
    if behavior.origin_request_policy.headers == ForwardedHeaders::Safe {
        return forwarded_headers(behavior, headers);
    }
    let mut origins = site.origins_of(behavior);
    let follows = origins.any(|origin| origin.protocol_policy == OriginProtocolPolicy::MatchViewer);
    let may_be_folder = site.origins_of(behavior).any(|origin| !origin.has_address());
    let needed = [
        follows.then_some(PROTO),
        site.cloudfront_headers.then_some(REQUEST_ID),
        may_be_folder.then_some(model::fields::folder::TARGET),
    ];
    let of_rules = site.rules.unkeyed_headers().iter().map(|name| name.as_header().clone());
    let names = needed.into_iter().flatten().chain(of_rules);
    let kept = Vec::from_iter(names.filter_map(|name| Some((headers.get(&name)?.clone(), name))));
    forwarded_headers(behavior, headers);
    kept.into_iter().for_each(|(value, name)| drop(headers.insert(name, value)));
}

/// Keeps those of a viewer's fields that are sent to the origin with a request for a WebSocket.
pub fn forwarded_handshake(
    site: &Distribution,
    behavior: &CacheBehavior,
    headers: &mut RequestHeaders,
) {
    let own = headers.clone();
    forwarded_within(site, behavior, headers);
    for name in &HANDSHAKE {
        headers.remove(name);
        headers.extend(own.get_all(name).iter().map(|value| (name.clone(), value.clone())));
    }
}

/// Removes `Set-Cookie` from a response if the behavior sends no cookies: the viewer's answer to it
/// would never reach the origin.
pub fn withhold_cookies(behavior: &CacheBehavior, headers: &mut HeaderMap) {
    let policies = [&behavior.cache_policy.cookies, &behavior.origin_request_policy.cookies];
    if policies.iter().all(|names| **names == Names::None) {
        headers.remove(header::SET_COOKIE);
    }
}

/// The path and query that the origin gets.
pub fn forwarded_target(behavior: &CacheBehavior, behalf: Behalf, path: &Path) -> Path {
    let (key, order) =
        (&behavior.cache_policy.query_strings, behavior.cache_policy.query_string_order);
    let Some(query) = path.query() else { return path.clone() };
    let origin = match (&behavior.origin_request_policy.query_strings, behalf) {
        (ForwardedQueries::Safe, Behalf::Everybody) | (ForwardedQueries::None, _) => Names::None,
        (ForwardedQueries::Safe, Behalf::OneViewer) | (ForwardedQueries::All, _) => Names::All,
        (ForwardedQueries::Whitelist(listed), _) => Names::Whitelist(listed.clone()),
        (ForwardedQueries::AllExcept(listed), _) => Names::AllExcept(listed.clone()),
    };
    if query::is_untouched(key, &origin, order) {
        return path.clone();
    }
    path.with_query(query::selected(query, key, &origin, order).as_deref())
}

/// The fields of a request that are not in its cache key. Credentials and cookies in the key
/// are no obstacle to sharing its response.
pub fn beyond_the_key<'a>(
    behavior: &CacheBehavior,
    headers: &'a RequestHeaders,
) -> Cow<'a, RequestHeaders> {
    let policy = &behavior.cache_policy;
    let mut left = Cow::Borrowed(headers);
    for name in policy.headers.listed() {
        left.to_mut().remove(name.as_header());
    }
    if policy.cookies != Names::None
        && cookies::all(headers).all(|cookie| cookies::is_selected(&policy.cookies, &cookie))
    {
        left.to_mut().remove(COOKIE);
    }
    left
}

/// Removes `Authorization` and the cookies from a request, as far as they are not in its key.
pub fn drop_credentials(behavior: &CacheBehavior, headers: &mut RequestHeaders) {
    let policy = &behavior.cache_policy;
    let is_keyed = |name| policy.headers.listed().iter().any(|keyed| *keyed.as_header() == name);
    if !is_keyed(header::AUTHORIZATION) {
        headers.remove(header::AUTHORIZATION);
    }
    if !is_keyed(COOKIE) {
        cookies::keep(headers, &policy.cookies, &Names::None);
    }
}

/// A policy that sends nothing besides the cache key.
#[cfg(test)]
pub(crate) fn strictest() -> model::OriginRequestPolicy {
    model::OriginRequestPolicy {
        query_strings: ForwardedQueries::None,
        headers: ForwardedHeaders::None,
        cookies: Names::None,
        ..model::OriginRequestPolicy::default()
    }
}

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
        match behavior.cache_policy.is_disabled() {
            true => Behalf::OneViewer,
            false => Behalf::Everybody,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::OriginRequestPolicy;
    use model::policy::KeyHeaders;

    use super::*;
    use crate::testing::{fields, listed, names, sent_fields};

    fn sends(behavior: &CacheBehavior, sent: &str, expect: &str) {
        let mut headers = sent_fields(sent);
        forwarded_headers(behavior, &mut headers);
        assert_eq!(headers, sent_fields(expect), "{sent}");
        let once = headers.clone();
        forwarded_headers(behavior, &mut headers);
        assert_eq!(headers, once, "not idempotent: {sent}");
    }

    fn strict() -> CacheBehavior {
        let origin_request_policy = strictest();
        CacheBehavior { origin_request_policy, ..CacheBehavior::to_origin("main") }
    }

    #[test]
    fn a_default_behavior_sends_what_the_viewer_sent() {
        let sent = "accept:a|accept-encoding:gzip, br|cookie:a=1; b=2|user-agent:x|authorization:y";
        let behavior = CacheBehavior::to_origin("main");
        sends(&behavior, sent, sent);
        let path = Path::parse("/a?b=1&a=2&").unwrap();
        assert_eq!(forwarded_target(&behavior, Behalf::Everybody, &path), path);
    }

    #[test]
    fn a_query_outside_the_key_is_sent_only_for_uncacheable_requests() {
        let mut behavior = CacheBehavior::to_origin("main");
        behavior.cache_policy.query_strings = Names::Whitelist(listed(&["page"]));
        let path = Path::parse("/a?page=1&utm=2").unwrap();
        let sent = |behavior: &CacheBehavior, behalf| forwarded_target(behavior, behalf, &path);
        assert_eq!(sent(&behavior, Behalf::Everybody).as_str(), "/a?page=1");
        assert_eq!(sent(&behavior, Behalf::OneViewer), path);
        behavior.origin_request_policy.query_strings = ForwardedQueries::All;
        assert_eq!(sent(&behavior, Behalf::Everybody), path);
    }

    #[test]
    fn what_is_in_neither_policy_is_not_sent() {
        let sent = "accept:a|accept-encoding:gzip|cookie:a=1|user-agent:x|authorization:y\
                    |range:bytes=0-1|if-none-match:\"a\"|cache-control:no-cache\
                    |x-forwarded-for:::1";
        let expect = "user-agent:Shoal|range:bytes=0-1|if-none-match:\"a\"|cache-control:no-cache\
                      |x-forwarded-for:::1";
        sends(&strict(), sent, expect);
        let path = Path::parse("/a?b=1").unwrap();
        let behavior = CacheBehavior {
            cache_policy: model::CachePolicy {
                query_strings: Names::None,
                ..model::CachePolicy::default()
            },
            ..strict()
        };
        assert_eq!(forwarded_target(&behavior, Behalf::OneViewer, &path).as_str(), "/a");
    }

    #[test]
    fn every_policy_sends_the_handshake_of_a_websocket() {
        let sent = "origin:https://a|sec-websocket-protocol:x|sec-websocket-protocol:y|accept:a";
        for (behavior, expect) in [
            (CacheBehavior::to_origin("main"), sent),
            (strict(), "origin:https://a|sec-websocket-protocol:x|sec-websocket-protocol:y"),
        ] {
            let mut headers = sent_fields(sent);
            forwarded_handshake(&crate::testing::distribution(Vec::new()), &behavior, &mut headers);
            assert_eq!(headers, sent_fields(expect));
        }
        sends(&strict(), sent, "");
    }

    #[test]
    fn an_origin_that_gets_no_cookies_sets_none() {
        let answer = fields("set-cookie:a=1|set-cookie:b=2|x:y");
        let mut headers = answer.clone();
        withhold_cookies(&CacheBehavior::to_origin("main"), &mut headers);
        assert_eq!(headers, answer);
        withhold_cookies(&strict(), &mut headers);
        assert_eq!(headers, fields("x:y"));
    }

    #[test]
    fn what_is_in_the_key_is_sent_and_the_origin_policy_adds_to_it() {
        let mut behavior = strict();
        let key = &mut behavior.cache_policy;
        key.headers = KeyHeaders::Whitelist(names(&["X-Key"]));
        key.cookies = Names::Whitelist(listed(&["key"]));
        key.query_strings = Names::Whitelist(listed(&["key"]));
        key.enable_accept_encoding_gzip = true;
        behavior.origin_request_policy = OriginRequestPolicy {
            headers: ForwardedHeaders::Whitelist(names(&["X-More"])),
            cookies: Names::Whitelist(listed(&["more"])),
            query_strings: ForwardedQueries::Whitelist(listed(&["more"])),
            ..strictest()
        };
        sends(
            &behavior,
            "x-key:1|x-more:2|x-none:3|cookie:key=1; none=2; more=3|accept-encoding:gzip, br",
            "x-key:1|x-more:2|cookie:key=1; more=3|accept-encoding:gzip",
        );
        let path = Path::parse("/a?none=1&more=2&key=3").unwrap();
        let sent = forwarded_target(&behavior, Behalf::Everybody, &path);
        assert_eq!(sent.as_str(), "/a?more=2&key=3");
    }

    #[test]
    fn an_allow_list_beats_the_other_policys_block_list() {
        let mut behavior = strict();
        behavior.cache_policy.headers = KeyHeaders::Whitelist(names(&["x-a"]));
        behavior.origin_request_policy.headers =
            ForwardedHeaders::AllExcept(names(&["x-a", "x-b"]));
        sends(&behavior, "x-a:1|x-b:2|x-c:3", "x-a:1|x-c:3");
    }

    #[test]
    fn credentials_in_the_key_do_not_prevent_sharing() {
        let mut behavior = CacheBehavior::to_origin("main");
        let sent = fields("authorization:x|cookie:a=1|accept:y");
        assert_eq!(**beyond_the_key(&behavior, &sent.clone().into()), sent);
        behavior.cache_policy.headers = KeyHeaders::Whitelist(names(&["Authorization"]));
        behavior.cache_policy.cookies = Names::Whitelist(listed(&["a"]));
        assert_eq!(**beyond_the_key(&behavior, &sent.clone().into()), fields("accept:y"));
        let more = fields("cookie:a=1; b=2");
        assert_eq!(**beyond_the_key(&behavior, &more.clone().into()), more);
    }
}
