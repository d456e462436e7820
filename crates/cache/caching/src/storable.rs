//! May a shared cache store this response, and on what terms (RFC 9111 §3)?
//!
//! The terms are computed once, when the response is stored, so that a hit parses nothing. After a
//! 304 they are computed again from the freshened head. `no-store` and `private` are always obeyed,
//! unless the policy has `dangerously_cache_private`.

use std::time::Duration;

use http::header::{AUTHORIZATION, CONTENT_LOCATION, COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderName, Method, StatusCode};
use model::limits::VARY_FIELDS_MAX;
use model::policy::{SetCookie, ShareDespiteCookie};
use model::{Attributes, CachePolicy, RequestHeaders};

use crate::directive::{CacheControl, RequestDirectives, Seconds};
use crate::freshness::{self, Rules};
use crate::revalidate::Validators;
use crate::unstorable::Unstorable;
use crate::variant::{Vary, selectors, vary};
use crate::{endless, invalidate, tags, unfinished};

/// How long `serve_stale_on_error` lets a copy outlast its lifetime: a night without an operator.
const STALE_ON_ERROR: Duration = Duration::from_secs(86_400);

/// How a stored response may be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// It is fresh below this age.
    pub lifetime: Duration,
    /// How long it may be served stale while it is refreshed.
    pub stale_while_revalidate: Option<Duration>,
    /// How long it may be served stale when the origin fails.
    pub stale_if_error: Option<Duration>,
    /// It may be served stale only within the two windows above, whatever a viewer accepts.
    /// `must-revalidate` and `proxy-revalidate` close both windows; `s-maxage` leaves those that
    /// the origin states with it, and the site's own for errors.
    pub must_revalidate: bool,
    /// It must be revalidated every time, even when it is fresh.
    pub no_cache: bool,
}

impl Terms {
    /// Whether a copy of this age is fresh (RFC 9111 §4.2).
    pub fn is_fresh_at(&self, age: Duration) -> bool {
        age < self.lifetime
    }

    /// Seconds of freshness left, negative when stale: `ttl` of RFC 9211 §2.4.
    pub fn ttl_at(&self, age: Duration) -> i64 {
        let whole = |time: Duration| i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        whole(self.lifetime.saturating_sub(age)) - whole(age.saturating_sub(self.lifetime))
    }

    /// The same terms, under which nothing older than `limit` is served.
    pub fn capped(self, limit: Duration) -> Terms {
        let lifetime = self.lifetime.min(limit);
        let cap = |window: Duration| window.min(limit.saturating_sub(lifetime));
        Terms {
            lifetime,
            stale_while_revalidate: self.stale_while_revalidate.map(cap),
            stale_if_error: self.stale_if_error.map(cap),
            ..self
        }
    }

    fn new(control: &CacheControl, lifetime: Duration, policy: &CachePolicy) -> Terms {
        // RFC 9111 §5.2.2.10: s-maxage implies proxy-revalidate, and so forbids stale responses
        // (§4.2.4). A window that the origin states with s-maxage is an extension that modifies it
        // (§5.2.3), and so is one that the site names for errors; with the other three directives
        // it would contradict them.
        let no_windows = control.no_cache || control.must_revalidate || control.proxy_revalidate;
        let room = policy.max_ttl().saturating_sub(lifetime);
        // The policy's windows apply where the origin states none.
        let window = |given: Option<Seconds>, by_policy: Duration| {
            let by_policy = Some(by_policy).filter(|length| !length.is_zero());
            let length = given.map(Seconds::duration).or(by_policy);
            length.filter(|_| !no_windows).map(|length| length.min(room))
        };
        let while_revalidating = match control.s_maxage {
            Some(_) => Duration::ZERO,
            None => policy.stale_while_revalidate(),
        };
        Terms {
            lifetime,
            stale_while_revalidate: window(control.stale_while_revalidate, while_revalidating),
            stale_if_error: window(control.stale_if_error, policy.stale_if_error()),
            must_revalidate: control.must_revalidate
                || control.proxy_revalidate
                || control.s_maxage.is_some(),
            no_cache: control.no_cache,
        }
    }

    /// Whether there is an age at which a copy may be served without revalidation.
    pub fn serves_unvalidated(&self) -> bool {
        let opens = |window: Option<Duration>| window.is_some_and(|length| !length.is_zero());
        let is_ever_fresh = !self.no_cache && !self.lifetime.is_zero();
        is_ever_fresh || opens(self.stale_while_revalidate) || opens(self.stale_if_error)
    }
}

/// What in a request can keep its response from being stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Obstacles {
    /// `no-store` (RFC 9111 §5.2.1.5).
    pub no_store: bool,
    /// `Authorization` (RFC 9111 §3.5).
    pub authorization: bool,
    /// A cookie.
    pub cookie: bool,
    /// A rule has authenticated it, for content that is not shared.
    pub identity: bool,
}

impl Obstacles {
    /// Those in a request with these headers beyond its cache key.
    pub fn of(request: &RequestHeaders) -> Obstacles {
        Obstacles {
            no_store: RequestDirectives::of_indexed(request).no_store,
            authorization: request.contains_key(AUTHORIZATION),
            cookie: request.contains_key(COOKIE),
            identity: false,
        }
    }

    /// Whether one of them is a credential that the origin gets.
    pub fn has_credentials(&self) -> bool {
        self.authorization || self.cookie
    }
}

/// For which requests a response may be stored, and on what terms. It is read once for all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Storability {
    /// The result for a request without obstacles.
    pub anonymous: Result<Terms, Unstorable>,
    /// Whether it states a lifetime; only known if it may be stored.
    pub states_lifetime: bool,
    /// Whether neither the origin nor the site gives it one; only known if it may be stored.
    pub is_guessed: bool,
    /// Whether the origin gives it a lifetime for shared caches; only known if it may be stored.
    pub is_public: bool,
    /// Whether [`reusable`] may leave out some of its headers.
    pub may_withhold: bool,
    /// Those that count, and come before the reason in `anonymous`.
    obstacles: Obstacles,
}

impl Storability {
    /// That of a response which is stored for no request.
    pub fn never(reason: Unstorable) -> Storability {
        Storability {
            anonymous: Err(reason),
            states_lifetime: false,
            is_guessed: false,
            is_public: false,
            may_withhold: true,
            obstacles: Obstacles::default(),
        }
    }

    /// That of the response to a `GET`. Call [`crate::ensure_date`] first, in case it has no `Date`.
    pub fn of(status: StatusCode, response: &HeaderMap, rules: &Rules<'_>) -> Storability {
        let mut found = Storability::never(Unstorable::Status);
        found.anonymous = judge(status, response, rules, &mut found);
        found
    }

    /// The result for a request. Its obstacles are only asked for if they matter.
    #[inline]
    pub fn terms(&self, request: impl FnOnce() -> Obstacles) -> Result<Terms, Unstorable> {
        if self.obstacles == Obstacles::default() {
            return self.anonymous;
        }
        let Obstacles { no_store, authorization, cookie, identity } = request();
        if no_store && self.obstacles.no_store {
            Err(Unstorable::NoStore)
        } else if authorization && self.obstacles.authorization
            || identity && self.obstacles.identity
        {
            Err(Unstorable::Authorization)
        } else if cookie && self.obstacles.cookie {
            Err(Unstorable::Cookie)
        } else {
            self.anonymous
        }
    }
}

/// Whether the response to a request may be stored, and on what terms.
pub fn storable(
    method: &Method,
    request: &HeaderMap,
    status: StatusCode,
    response: &HeaderMap,
    rules: &Rules<'_>,
) -> Result<Terms, Unstorable> {
    if *method != Method::GET {
        return Err(Unstorable::Method);
    }
    Storability::of(status, response, rules).terms(|| Obstacles::of(&request.clone().into()))
}

/// The result for a request without obstacles. The rest is noted in `found` on the way.
fn judge(
    status: StatusCode,
    response: &HeaderMap,
    rules: &Rules<'_>,
    found: &mut Storability,
) -> Result<Terms, Unstorable> {
    let Rules { policy, error_min_ttl, default_ttl, .. } = *rules;
    let control = directives(response, policy);
    found.may_withhold = !control.withheld.is_empty();
    check_status(status, &control)?;
    if !policy.dangerously_cache_private {
        check_privacy(&control)?;
    }
    found.obstacles.no_store = true;
    // RFC 9111 §3.5.
    let allows_authorization =
        control.public || control.must_revalidate || control.s_maxage.is_some();
    found.obstacles.identity = !allows_authorization;
    found.obstacles.authorization = !allows_authorization;
    let selectors = check_sharing(response)?;
    // An application does not know of the login in front of it. With `Vary`, the copy only answers
    // the same credential.
    let is_trusted = |credential| rules.trusts_origin() || selectors.contains(credential);
    found.obstacles.authorization |= !is_trusted(&AUTHORIZATION);
    if policy.max_ttl().is_zero() {
        return Err(Unstorable::Disabled);
    }
    let explicit = freshness::explicit_lifetime(&control, response);
    found.states_lifetime = explicit.is_some();
    found.is_guessed = explicit.is_none() && !rules.gives_lifetime(status);
    found.is_public =
        explicit.is_some() && (control.public || control.s_maxage.is_some() || control.is_targeted);
    let is_public = control.public && !is_about_the_request(status);
    let is_wanted = is_public
        || error_min_ttl.max(default_ttl).is_some_and(|time| !time.is_zero())
        || policy.cache_temporary_redirects && matches!(status.as_u16(), 302 | 303 | 307);
    if explicit.is_none() && !is_wanted && !is_cacheable_by_default(status) {
        return Err(Unstorable::Status);
    }
    // A cookie is shared with other viewers only if both the site and the origin itself ask for it:
    // the policy's default or minimum does not count, nor does a 304 to another viewer's request.
    let reuse_asked = explicit.is_some_and(|time| !time.is_zero()) && !control.no_cache;
    let is_kept = |name| response.contains_key(&name) && !control.withheld.contains(&name);
    if is_kept(SET_COOKIE) && !(reuse_asked && policy.set_cookie == SetCookie::Share) {
        return Err(Unstorable::SetCookie);
    }
    let is_overridden = policy.min_ttl_overrides_no_cache && !reuse_asked;
    // Many applications mean a bare `max-age` for the viewer's own browser.
    let outweighs_cookie = match policy.share_despite_cookie {
        ShareDespiteCookie::IfPublic => {
            found.is_public && is_trusted(&COOKIE) || policy.dangerously_cache_private
        }
        ShareDespiteCookie::IfTtl => true,
        ShareDespiteCookie::IfEqual => false,
    };
    let is_for_all = explicit.is_some() && !is_overridden && outweighs_cookie;
    found.obstacles.cookie = !is_for_all;
    let heuristic = match explicit {
        Some(_) => Duration::ZERO,
        None => freshness::heuristic_lifetime(response),
    };
    let lifetime = freshness::lifetime(explicit, heuristic, status, rules);
    let mut terms = Terms::new(&control, lifetime, policy);
    if terms.no_cache && policy.min_ttl_overrides_no_cache && status < StatusCode::BAD_REQUEST {
        terms = Terms { lifetime: policy.min_ttl(), no_cache: false, ..terms };
    }
    if unfinished::is_marked(response) {
        terms.lifetime = terms.lifetime.min(unfinished::LIFETIME);
        terms.stale_while_revalidate = None;
    }
    // A stale 404 would hide the failure. Since the copy has a lifetime, it is storable anyway.
    let is_lasting = !lifetime.is_zero() && status < StatusCode::BAD_REQUEST;
    if rules.serves_stale && is_lasting && !terms.must_revalidate && !terms.no_cache {
        let room = policy.max_ttl().saturating_sub(terms.lifetime);
        terms.stale_if_error.get_or_insert(STALE_ON_ERROR.min(room));
    }
    if !terms.serves_unvalidated() && Validators::of(response).is_none() {
        return Err(Unstorable::NeverFresh);
    }
    if !reuse_asked && endless::is_endless(response) {
        return Err(Unstorable::Endless);
    }
    Ok(terms)
}

/// The same for the response to a `POST` for `target`. It answers later GETs if it has an explicit
/// lifetime and its `Content-Location` is the target (RFC 9110 §9.3.3). One with `Vary` is not
/// stored, since no GET has shown these fields yet.
pub fn storable_post(
    target: &Attributes,
    request: Obstacles,
    status: StatusCode,
    response: &HeaderMap,
    rules: &Rules<'_>,
) -> Result<Terms, Unstorable> {
    let control = CacheControl::of(response, &rules.policy.cache_control_targets);
    let is_explicit = freshness::explicit_lifetime(&control, response).is_some();
    let lies_there = invalidate::named(response, &CONTENT_LOCATION, target)
        .is_some_and(|path| path == target.path);
    if !status.is_success() || !is_explicit || !lies_there || vary(response) != Vary::None {
        return Err(Unstorable::Method);
    }
    Storability::of(status, response, rules).terms(|| request)
}

/// The fields of a response that may be reused; none if all may be. Those that `no-cache` or
/// `private` name are only for the request that got them (RFC 9111 §5.2.2.4 and §5.2.2.7).
pub fn reusable(response: &HeaderMap, policy: &CachePolicy) -> Option<HeaderMap> {
    let CacheControl { withheld, .. } = directives(response, policy);
    withheld.iter().any(|name| response.contains_key(name)).then(|| {
        let mut kept = response.clone();
        withheld.iter().for_each(|name| drop(kept.remove(name)));
        kept
    })
}

/// Whether a 5xx that is not stored may still go to equal requests that waited for it: nothing but
/// its status and its lifetime forbids storing it.
pub fn is_shareable_error(response: &HeaderMap, policy: &CachePolicy) -> bool {
    let control = directives(response, policy);
    check_privacy(&control).and(check_sharing(response)).is_ok()
        && (!response.contains_key(SET_COOKIE) || control.withheld.contains(&SET_COOKIE))
}

/// Whether the origin says in so many words that a response is the same for everybody.
pub fn is_public(response: &HeaderMap, policy: &CachePolicy) -> bool {
    let control = directives(response, policy);
    control.public || control.s_maxage.is_some()
}

/// The directives of a response. Stripping its cookie is like `private="Set-Cookie"`.
fn directives(response: &HeaderMap, policy: &CachePolicy) -> CacheControl {
    let mut control = CacheControl::of(response, &policy.cache_control_targets);
    if policy.set_cookie == SetCookie::Strip {
        control.withheld.push(SET_COOKIE);
    }
    control
}

/// Checks the status and `must-understand` (RFC 9111 §3).
fn check_status(status: StatusCode, control: &CacheControl) -> Result<(), Unstorable> {
    if status == StatusCode::PARTIAL_CONTENT {
        return Err(Unstorable::Partial);
    }
    if is_bound_to_its_request(status) || control.must_understand && !is_understood(status) {
        return Err(Unstorable::Status);
    }
    Ok(())
}

/// Checks `no-store` and `private` (RFC 9111 §5.2.2.5 and §5.2.2.7). Only a policy with
/// `dangerously_cache_private` skips this.
fn check_privacy(control: &CacheControl) -> Result<(), Unstorable> {
    if control.no_store && !control.must_understand {
        return Err(Unstorable::NoStore);
    }
    if control.private {
        return Err(Unstorable::Private);
    }
    Ok(())
}

/// Checks the tags and `Vary` (RFC 9111 §4.1), and returns the headers that select the response.
fn check_sharing(response: &HeaderMap) -> Result<Vec<HeaderName>, Unstorable> {
    tags::check(response)?;
    match selectors(response) {
        Vary::Any => Err(Unstorable::VaryAny),
        Vary::Fields(fields) if fields.len() > VARY_FIELDS_MAX => Err(Unstorable::VaryTooMany),
        named @ (Vary::None | Vary::Fields(_)) => Ok(named.into_fields()),
    }
}

/// Whether a status is interim, or depends on conditions or a range, which are not in the cache
/// key.
fn is_bound_to_its_request(status: StatusCode) -> bool {
    status.is_informational() || matches!(status.as_u16(), 304 | 412 | 416)
}

/// Whether a status is about an error in this one request: a correct request for the same URL would
/// get another response. Such an error is shared only if the origin or the site gives it a lifetime.
fn is_about_the_request(status: StatusCode) -> bool {
    matches!(status.as_u16(), 400 | 405 | 413 | 414 | 431)
}

/// The statuses that are cacheable by default (RFC 9110 §15.1), without 206 and those that are
/// about one request.
fn is_cacheable_by_default(status: StatusCode) -> bool {
    matches!(status.as_u16(), 200 | 203 | 204 | 300 | 301 | 308 | 404 | 410 | 501)
}

/// The final statuses of RFC 9110 §15, whose caching rules this crate implements (RFC 9111
/// §5.2.2.3).
fn is_understood(status: StatusCode) -> bool {
    matches!(status.as_u16(), 200..=205 | 300..=303 | 305 | 307 | 308 | 400..=411 | 413..=415)
        || matches!(status.as_u16(), 417 | 421 | 422 | 426 | 500..=505)
}

#[cfg(test)]
mod tests {
    use model::FieldName;

    use super::*;
    use crate::testing::{EARLIER, LATER, NOON, attributes, fields, secs};

    /// Under a policy with a default lifetime of one day.
    fn verdict(request: &str, status: u16, response: &str) -> Result<Terms, Unstorable> {
        let status = StatusCode::from_u16(status).unwrap();
        let policy = CachePolicy { default_ttl_seconds: 86_400, ..CachePolicy::default() };
        storable(&Method::GET, &fields(request), status, &fields(response), &Rules::of(&policy))
    }

    fn under(policy: CachePolicy, response: &str) -> Result<Terms, Unstorable> {
        storable(&Method::GET, &fields(""), StatusCode::OK, &fields(response), &Rules::of(&policy))
    }

    fn check(request: &str, status: u16, response: &str, expect: Result<u64, Unstorable>) {
        let found = verdict(request, status, response).map(|terms| terms.lifetime.as_secs());
        assert_eq!(found, expect, "{request} -> {status} {response}");
    }

    #[test]
    fn only_answers_to_get_are_kept() {
        // RFC 9110 §9.2.3; a HEAD must not make an entry that a GET could use.
        let (request, response) = (fields(""), fields("cache-control:max-age=60"));
        for method in [Method::HEAD, Method::POST, Method::OPTIONS, Method::PUT] {
            let policy = CachePolicy::default();
            let found = storable(&method, &request, StatusCode::OK, &response, &Rules::of(&policy));
            assert_eq!(found, Err(Unstorable::Method), "{method}");
        }
    }

    #[test]
    fn a_post_is_kept_when_it_says_for_how_long_and_what_it_is() {
        // RFC 9110 §9.3.3, RFC 9111 §3.
        let fresh = "cache-control:max-age=60|content-location:";
        for (status, response, expect) in [
            (200, format!("{fresh}/a?b"), Ok(60)),
            (200, format!("{fresh}https://shop.example/a?b"), Ok(60)),
            (201, format!("{fresh}?b"), Ok(60)),
            (200, format!("{fresh}/a"), Err(Unstorable::Method)),
            (200, format!("{fresh}https://other.example/a?b"), Err(Unstorable::Method)),
            (200, "cache-control:max-age=60".into(), Err(Unstorable::Method)),
            (200, "content-location:/a?b".into(), Err(Unstorable::Method)),
            (200, "cache-control:public|content-location:/a?b".into(), Err(Unstorable::Method)),
            (404, format!("{fresh}/a?b"), Err(Unstorable::Method)),
            (303, format!("{fresh}/a?b"), Err(Unstorable::Method)),
            (200, format!("{fresh}/a?b|vary:x"), Err(Unstorable::Method)),
            (200, format!("{fresh}/a?b|cache-control:private"), Err(Unstorable::Private)),
            (206, format!("{fresh}/a?b"), Err(Unstorable::Partial)),
        ] {
            let target = attributes("shop.example", "/a?b");
            let (status, policy) = (StatusCode::from_u16(status).unwrap(), CachePolicy::default());
            let found = storable_post(
                &target,
                Obstacles::default(),
                status,
                &fields(&response),
                &Rules::of(&policy),
            );
            assert_eq!(found.map(|terms| terms.lifetime.as_secs()), expect, "{status} {response}");
        }
    }

    #[test]
    fn a_status_is_kept_by_default_or_on_request() {
        // RFC 9111 §3, RFC 9110 §15.1.
        for status in [200, 203, 204, 300, 301, 308] {
            check("", status, "", Ok(86_400));
        }
        for (status, seconds) in [(404, 1), (410, 10), (501, 10)] {
            check("", status, "", Ok(seconds));
        }
        for status in [201, 302, 307, 400, 403, 405, 413, 414, 431, 500, 503, 299] {
            check("", status, "", Err(Unstorable::Status));
            check("", status, "etag:\"a\"|cache-control:no-cache", Err(Unstorable::Status));
            check("", status, "cache-control:max-age=60", Ok(60));
            check("", status, &format!("date:{NOON}|expires:{LATER}"), Ok(10));
        }
        check("", 302, "cache-control:public", Ok(86_400));
    }

    #[test]
    fn an_error_in_the_request_is_shared_only_with_a_lifetime_or_a_custom_response() {
        let policy = CachePolicy::default();
        for status in [400, 405, 413, 414, 431] {
            let public = "cache-control:public";
            check("", status, public, Err(Unstorable::Status));
            check(
                "",
                status,
                &format!("{public}|last-modified:{EARLIER}"),
                Err(Unstorable::Status),
            );
            check("", status, &format!("{public}, max-age=60"), Ok(60));
            let status = StatusCode::from_u16(status).unwrap();
            let rules = Rules { error_min_ttl: Some(secs(5)), ..Rules::of(&policy) };
            let named = storable(&Method::GET, &fields(""), status, &fields(""), &rules);
            assert_eq!(named.map(|terms| terms.lifetime), Ok(secs(5)), "{status}");
        }
    }

    #[test]
    fn a_response_without_a_lifetime_has_none_by_default() {
        // RFC 9111 §4.2.2.
        let kept = |status: u16, response: &str| {
            let (status, policy) = (StatusCode::from_u16(status).unwrap(), CachePolicy::default());
            let rules = Rules::of(&policy);
            let found = storable(&Method::GET, &fields(""), status, &fields(response), &rules);
            found.map(|terms| terms.lifetime.as_secs())
        };
        assert_eq!(kept(200, ""), Err(Unstorable::NeverFresh));
        assert_eq!(kept(200, "etag:\"a\""), Ok(0), "it is revalidated each time");
        assert_eq!(kept(200, &format!("date:{NOON}|last-modified:{EARLIER}")), Ok(1));
        assert_eq!(kept(410, ""), Ok(10), "an error is cached for ten seconds");
    }

    #[test]
    fn a_response_that_depends_on_conditions_or_a_range_is_never_stored() {
        // RFC 9111 §3: 206 and 304 need support for them; 412 and 416 depend on unkeyed fields.
        check("", 206, "cache-control:max-age=60", Err(Unstorable::Partial));
        for status in [100, 103, 304, 412, 416] {
            check("", status, "cache-control:max-age=60, public", Err(Unstorable::Status));
        }
    }

    #[test]
    fn no_store_wins_whoever_says_it() {
        // RFC 9111 §5.2.1.5 and §5.2.2.5.
        check("", 200, "cache-control:no-store, max-age=60, public", Err(Unstorable::NoStore));
        check("cache-control:no-store", 200, "cache-control:max-age=9", Err(Unstorable::NoStore));
        check("", 200, r#"cache-control:x="|cache-control:no-store"#, Err(Unstorable::NoStore));
    }

    #[test]
    fn must_understand_replaces_no_store_where_the_status_is_known() {
        // RFC 9111 §5.2.2.3.
        let both = "cache-control:no-store, must-understand, max-age=60";
        check("", 200, both, Ok(60));
        check("", 299, both, Err(Unstorable::Status));
        check("", 299, "cache-control:must-understand, max-age=60", Err(Unstorable::Status));
        check("cache-control:no-store", 200, both, Err(Unstorable::NoStore));
    }

    #[test]
    fn private_is_never_kept() {
        // RFC 9111 §5.2.2.7.
        for value in ["private", "private, max-age=60", "public, s-maxage=60, private=\"\""] {
            check("", 200, &format!("cache-control:{value}"), Err(Unstorable::Private));
        }
    }

    #[test]
    fn private_and_no_store_are_stored_only_with_dangerously_cache_private() {
        let loud = CachePolicy {
            dangerously_cache_private: true,
            default_ttl_seconds: 86_400,
            ..CachePolicy::default()
        };
        let least = CachePolicy { min_ttl_seconds: 60, ..CachePolicy::default() };
        for (directives, seconds) in [
            ("private", 86_400),
            ("private, max-age=5", 5),
            ("no-store", 86_400),
            ("no-store, max-age=5", 5),
        ] {
            let response = format!("cache-control:{directives}");
            assert_eq!(under(loud.clone(), &response).unwrap().lifetime, secs(seconds));
            assert!(under(least.clone(), &response).is_err(), "{directives}");
        }
        let cookie = under(loud, "cache-control:private|set-cookie:a=b");
        assert_eq!(cookie, Err(Unstorable::SetCookie));
    }

    #[test]
    fn the_policys_stale_windows_apply_where_the_origin_states_none() {
        // RFC 5861; RFC 9111 §4.2.4.
        let policy = CachePolicy {
            stale_while_revalidate_seconds: 7,
            stale_if_error_seconds: 9,
            max_ttl_seconds: 100,
            ..CachePolicy::default()
        };
        for (directives, revalidate, error) in [
            ("max-age=60", Some(7), Some(9)),
            // RFC 9111 §5.2.2.10: it implies proxy-revalidate.
            ("s-maxage=60", None, Some(9)),
            ("s-maxage=60, stale-if-error=3", None, Some(3)),
            ("max-age=60, stale-if-error=0", Some(7), Some(0)),
            ("max-age=60, stale-while-revalidate=3", Some(3), Some(9)),
            ("max-age=96", Some(4), Some(4)),
            ("max-age=60, must-revalidate", None, None),
            ("max-age=60, proxy-revalidate", None, None),
            ("max-age=60, no-cache, s-maxage=1", None, None),
        ] {
            let response = format!("etag:\"a\"|cache-control:{directives}");
            let terms = under(policy.clone(), &response).unwrap();
            assert_eq!(terms.stale_while_revalidate, revalidate.map(secs), "{directives}");
            assert_eq!(terms.stale_if_error, error.map(secs), "{directives}");
        }
    }

    #[test]
    fn ttl_for_a_path_holds_below_the_policys_minimum() {
        let policy = CachePolicy { min_ttl_seconds: 600, ..CachePolicy::default() };
        let rules = Rules { default_ttl: Some(secs(1)), ..Rules::of(&policy) };
        let terms = storable(&Method::GET, &fields(""), StatusCode::OK, &fields(""), &rules);
        assert_eq!(terms.unwrap().lifetime, secs(1));
    }

    #[test]
    fn serve_stale_on_error_adds_a_day_and_makes_nothing_storable() {
        let policy = CachePolicy::default();
        let rules = Rules { serves_stale: true, ..Rules::of(&policy) };
        for (status, response, expect) in [
            (200, "cache-control:max-age=60", Ok(Some(86_400))),
            (301, "cache-control:max-age=60", Ok(Some(86_400))),
            (200, "cache-control:max-age=60, stale-if-error=0", Ok(Some(0))),
            (200, "cache-control:max-age=60, must-revalidate", Ok(None)),
            (200, "cache-control:s-maxage=60", Ok(None)),
            (200, "cache-control:max-age=60, no-cache|etag:\"a\"", Ok(None)),
            (200, "etag:\"a\"", Ok(None)),
            (404, "cache-control:max-age=60", Ok(None)),
            (200, "cache-control:max-age=0", Err(Unstorable::NeverFresh)),
            (200, "", Err(Unstorable::NeverFresh)),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            let terms = storable(&Method::GET, &fields(""), status, &fields(response), &rules);
            let window = terms.map(|it| it.stale_if_error.map(|time| time.as_secs()));
            assert_eq!(window, expect, "{status} {response}");
        }
    }

    #[test]
    fn an_error_with_a_custom_response_is_cached() {
        let policy = CachePolicy { max_ttl_seconds: 100, ..CachePolicy::default() };
        let of = |status: u16, response: &str, least: Option<u64>| {
            let status = StatusCode::from_u16(status).unwrap();
            let rules = Rules { error_min_ttl: least.map(secs), ..Rules::of(&policy) };
            let found = storable(&Method::GET, &fields(""), status, &fields(response), &rules);
            found.map(|terms| terms.lifetime)
        };
        for (status, response, least, expect) in [
            (503, "", None, Err(Unstorable::Status)),
            (503, "", Some(5), Ok(secs(5))),
            (503, "", Some(0), Err(Unstorable::Status)),
            (404, "", None, Ok(secs(1))),
            (404, "", Some(30), Ok(secs(30))),
            (404, "", Some(300), Ok(secs(300))),
            (404, "cache-control:max-age=60", Some(30), Ok(secs(60))),
            (404, "cache-control:max-age=600", Some(30), Ok(secs(100))),
            (404, "cache-control:max-age=0", Some(30), Ok(secs(30))),
            (503, "cache-control:no-store", Some(30), Err(Unstorable::NoStore)),
        ] {
            assert_eq!(of(status, response, least), expect, "{status} {response} {least:?}");
        }
    }

    #[test]
    fn fields_named_by_no_cache_and_private_are_not_stored() {
        // RFC 9111 §5.2.2.4 and §5.2.2.7.
        for (directives, expect) in [
            ("no-cache=\"a\", max-age=60", "b:2|c:3"),
            ("private=\"A, c\", max-age=60", "b:2"),
            ("no-cache=\"a\", private=\"b\", max-age=60", "c:3"),
        ] {
            let response = format!("a:1|b:2|c:3|cache-control:{directives}");
            check("", 200, &response, Ok(60));
            let kept = reusable(&fields(&response), &CachePolicy::default()).unwrap();
            assert_eq!(kept, fields(&format!("{expect}|cache-control:{directives}")));
        }
        let all = fields("a:1|cache-control:no-cache=\"x\", max-age=60");
        assert_eq!(reusable(&all, &CachePolicy::default()), None);
    }

    #[test]
    fn an_excluded_cookie_does_not_prevent_storing_the_rest() {
        // RFC 9111 §5.2.2.4.
        check("", 200, "set-cookie:a=b|cache-control:no-cache=\"Set-Cookie\"", Ok(86_400));
        check("", 200, "set-cookie:a=b|cache-control:no-cache=\"x\"", Err(Unstorable::SetCookie));
    }

    #[test]
    fn an_essential_field_cannot_be_excluded() {
        for name in ["Vary", "cache-control", "Content-Encoding"] {
            let response = format!("cache-control:private=\"{name}\"");
            check("", 200, &response, Err(Unstorable::Private));
        }
    }

    #[test]
    fn a_targeted_field_decides_alone() {
        // RFC 9213 §2.2.
        let date = format!("date:{NOON}|expires:{LATER}|");
        for (targeted, rest, expect) in [
            ("max-age=60", "cache-control:no-store", Ok(60)),
            ("max-age=60", "cache-control:private, max-age=5", Ok(60)),
            ("max-age=60", "expires:0", Ok(60)),
            ("s-maxage=60, max-age=5", "cache-control:max-age=9", Ok(60)),
            ("no-store", "cache-control:max-age=60", Err(Unstorable::NoStore)),
            ("private", "cache-control:max-age=60", Err(Unstorable::Private)),
            ("max-age=0", &date, Err(Unstorable::NeverFresh)),
            ("foo", &date, Ok(86_400)),
            ("no-cache", "etag:\"a\"", Ok(86_400)),
            ("&&&", "cache-control:no-store", Err(Unstorable::NoStore)),
            ("max-age=\"60\"", "cache-control:max-age=5", Ok(5)),
        ] {
            check("", 200, &format!("cdn-cache-control:{targeted}|{rest}"), expect);
        }
    }

    #[test]
    fn the_policy_names_the_targeted_fields() {
        // RFC 9213 §2.2: the target list is the cache's own.
        let targets = |names: &[&str]| CachePolicy {
            cache_control_targets: names
                .iter()
                .map(|name| FieldName::parse(name).unwrap())
                .collect(),
            ..CachePolicy::default()
        };
        let response =
            "shoal-cache-control:max-age=1|cdn-cache-control:max-age=2|cache-control:max-age=3";
        for (names, expect) in [
            (&["shoal-cache-control", "cdn-cache-control"][..], 1),
            (&["CDN-Cache-Control", "shoal-cache-control"], 2),
            (&[], 3),
        ] {
            let lifetime = under(targets(names), response).map(|terms| terms.lifetime);
            assert_eq!(lifetime, Ok(secs(expect)), "{names:?}");
        }
    }

    #[test]
    fn a_response_without_directives_gets_a_heuristic_lifetime() {
        // RFC 9111 §4.2.2, RFC 9110 §15.1.
        let policy = CachePolicy::default();
        let response = format!("date:{NOON}|last-modified:{EARLIER}");
        let guessed = |status: u16, lines: &str| {
            let status = StatusCode::from_u16(status).unwrap();
            let response = fields(&format!("{response}|{lines}"));
            storable(&Method::GET, &fields(""), status, &response, &Rules::of(&policy))
        };
        // An error is good for ten seconds and a 404 for one, whenever it was made.
        let expect = |status: u16| if status <= 404 && status != 403 { secs(1) } else { secs(10) };
        for status in [200, 203, 204, 300, 301, 308, 404, 410, 501] {
            let found = guessed(status, "").map(|terms| terms.lifetime);
            assert_eq!(found, Ok(expect(status)), "{status}");
        }
        for status in [201, 202, 302, 307, 403, 500, 502, 503, 504, 599] {
            assert_eq!(guessed(status, ""), Err(Unstorable::Status), "{status}");
            let public = guessed(status, "cache-control:public").map(|terms| terms.lifetime);
            assert_eq!(public, Ok(expect(status)), "{status}");
        }
        let silent =
            storable(&Method::GET, &fields(""), StatusCode::OK, &fields(""), &Rules::of(&policy));
        assert_eq!(silent, Err(Unstorable::NeverFresh));
    }

    #[test]
    fn an_authorized_answer_is_kept_only_when_it_says_so_and_its_word_counts() {
        // RFC 9111 §3.5.
        let authorized = "authorization:Basic eDp5";
        let usual = CachePolicy::default();
        let trusting = CachePolicy { share_if_public: true, ..CachePolicy::default() };
        for (value, expect) in [
            ("max-age=60", Err(Unstorable::Authorization)),
            ("max-age=60, proxy-revalidate", Err(Unstorable::Authorization)),
            ("max-age=60, public", Ok(60)),
            ("max-age=60, must-revalidate", Ok(60)),
            ("max-age=60, s-maxage=30", Ok(30)),
        ] {
            let lines = format!("cache-control:{value}");
            check(authorized, 200, &lines, Err(Unstorable::Authorization));
            for rules in [Rules::of(&trusting), Rules { is_admitted: true, ..Rules::of(&usual) }] {
                let request = fields(authorized);
                let found =
                    storable(&Method::GET, &request, StatusCode::OK, &fields(&lines), &rules);
                assert_eq!(found.map(|terms| terms.lifetime.as_secs()), expect, "{value}");
            }
        }
        check(authorized, 200, "", Err(Unstorable::Authorization));
    }

    #[test]
    fn a_response_that_varies_by_anything_is_not_kept() {
        // RFC 9111 §4.1.
        check("", 200, "vary:accept, *", Err(Unstorable::VaryAny));
        check("", 200, "vary:accept-encoding", Ok(86_400));
        let wide: Vec<String> = (0..=VARY_FIELDS_MAX).map(|at| format!("x-{at}")).collect();
        check("", 200, &format!("vary:{}", wide[1..].join(",")), Ok(86_400));
        check("", 200, &format!("vary:{}", wide.join(",")), Err(Unstorable::VaryTooMany));
    }

    #[test]
    fn cookie_is_shared_only_if_site_and_origin_ask_for_it() {
        // RFC 9111 §7.3 leaves it to explicit directives.
        let stored = |set_cookie, control: &str| {
            let policy = CachePolicy { set_cookie, ..CachePolicy::default() };
            under(policy, &format!("set-cookie:a=b|etag:\"a\"|cache-control:{control}")).map(drop)
        };
        for control in ["max-age=60", "s-maxage=60"] {
            assert_eq!(stored(SetCookie::Pass, control), Err(Unstorable::SetCookie));
            assert_eq!(stored(SetCookie::Share, control), Ok(()));
        }
        for control in ["", "public", "max-age=0", "max-age=60, no-cache"] {
            assert_eq!(stored(SetCookie::Share, control), Err(Unstorable::SetCookie));
            assert_eq!(stored(SetCookie::Strip, control), Ok(()));
        }
    }

    #[test]
    fn a_response_that_could_never_be_served_is_not_stored() {
        check("", 200, "cache-control:max-age=0", Err(Unstorable::NeverFresh));
        check("", 200, "cache-control:no-cache", Err(Unstorable::NeverFresh));
        check("", 200, "expires:0", Err(Unstorable::NeverFresh));
        check("", 200, "etag:no tag|expires:0", Err(Unstorable::NeverFresh));
        check("", 200, "etag:\"a\"|cache-control:max-age=0", Ok(0));
        check("", 200, "etag:\"a\"|cache-control:no-cache", Ok(86_400));
        check("", 200, "cache-control:max-age=0, stale-while-revalidate=5", Ok(0));
    }

    #[test]
    fn a_policy_with_maximum_zero_keeps_nothing() {
        let policy = CachePolicy { max_ttl_seconds: 0, ..CachePolicy::default() };
        let found = under(policy, "etag:\"a\"|cache-control:max-age=60");
        assert_eq!(found, Err(Unstorable::Disabled));
    }

    #[test]
    fn must_revalidate_and_its_like_close_the_stale_windows() {
        // RFC 9111 §4.2.4 and §5.2.3.
        let windows = "stale-while-revalidate=5, stale-if-error=50, max-age=10";
        for (also, expect, must_revalidate) in [
            ("", (Some(secs(5)), Some(secs(50))), false),
            (", s-maxage=9", (Some(secs(5)), Some(secs(50))), true),
            (", must-revalidate", (None, None), true),
            (", proxy-revalidate", (None, None), true),
            (", no-cache", (None, None), false),
        ] {
            let response = format!("etag:\"a\"|cache-control:{windows}{also}");
            let terms = verdict("", 200, &response).unwrap();
            assert_eq!((terms.stale_while_revalidate, terms.stale_if_error), expect, "{also}");
            assert_eq!(terms.must_revalidate, must_revalidate, "{also}");
            assert_eq!(terms.no_cache, also == ", no-cache");
        }
    }

    #[test]
    fn a_stale_window_does_not_outlive_the_maximum() {
        let policy = CachePolicy { max_ttl_seconds: 100, ..CachePolicy::default() };
        let response = "cache-control:max-age=90, stale-if-error=99, stale-while-revalidate=5";
        let terms = under(policy, response).unwrap();
        assert_eq!(terms.stale_if_error, Some(secs(10)));
        assert_eq!(terms.stale_while_revalidate, Some(secs(5)));
    }

    #[test]
    fn the_policys_minimum_never_overrides_no_cache() {
        let policy = CachePolicy { min_ttl_seconds: 100, ..CachePolicy::default() };
        assert!(under(policy, "etag:\"a\"|cache-control:no-cache").unwrap().no_cache);
    }

    #[test]
    fn ttl_counts_down_through_zero() {
        let terms = verdict("", 200, "cache-control:max-age=60").unwrap();
        for (age, ttl) in [(0, 60), (59, 1), (60, 0), (75, -15)] {
            assert_eq!(terms.ttl_at(secs(age)), ttl);
            assert_eq!(terms.is_fresh_at(secs(age)), ttl > 0);
        }
        assert!(terms.ttl_at(Duration::MAX) < 0);
    }
}
