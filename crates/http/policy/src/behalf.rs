//! On whose behalf an origin is asked. A cacheable response is requested on everybody's behalf: no
//! header of one viewer's request may change what others get. So each has one of three roles.
//!
//! - It is *shared*: sent, and selects no copy. These are in the cache key, or an origin that uses
//!   them must say so (RFC 9110 §12.5.5, RFC 9111 §3.5).
//! - It is *withheld*: sent only once the origin has named it in `Vary`. These are the site's
//!   `ignore_headers`, and overrides of URL and method.
//! - It *selects*: it is sent, and the response is reused only for the same value. These are all
//!   others, whatever they are called.
//!
//! A viewer with credentials also sends its [`context`]: applications check it against forged
//! requests.
//!
//! [`context`]: crate::context

use http::header::{self, COOKIE, ORIGIN};
use http::{HeaderMap, HeaderName};
use model::distribution::is_id_header;
use model::fields::NameSet;
use model::fields::stored::CONTEXT;
use model::policy::origin_request::ForwardedHeaders;
use model::{CacheBehavior, CacheKey, Distribution, Path, RequestHeaders};

use crate::dictionary::{AVAILABLE_DICTIONARY, DICTIONARY_ID};
use crate::forward::{Behalf, forwarded_target};
use crate::{cloudfront, context, rules};

/// Fields that may be sent on everybody's behalf without being in the cache key.
static FOR_EVERYBODY: NameSet<20> = NameSet::new([
    // Negotiation (RFC 9110 §12.5, §10.1.5).
    header::ACCEPT,
    header::ACCEPT_CHARSET,
    header::ACCEPT_ENCODING,
    header::ACCEPT_LANGUAGE,
    header::USER_AGENT,
    // Credentials: the response is shared only if it is the same without them.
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
    // ourselves. The viewer's scheme is in the key.
    HeaderName::from_static("cdn-loop"),
    header::VIA,
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("x-forwarded-proto"),
    // Numbers that connect requests (W3C Trace Context).
    HeaderName::from_static("traceparent"),
    HeaderName::from_static("tracestate"),
]);

/// Those of them that select a copy if a policy with `vary_by_headers` lists them.
static NEGOTIATED: [HeaderName; 4] =
    [header::ACCEPT, header::ACCEPT_CHARSET, header::ACCEPT_LANGUAGE, header::USER_AGENT];

/// Headers that differ between equal requests: they describe the way that a request has taken, or
/// the asker's own copy, which the origin is not told about.
static INCIDENTAL: NameSet<7> = NameSet::new([
    cloudfront::REQUEST_ID,
    header::VIA,
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("traceparent"),
    HeaderName::from_static("tracestate"),
    header::IF_MODIFIED_SINCE,
    header::IF_NONE_MATCH,
]);

/// Fields about the content of a request.
static ABOUT_CONTENT: NameSet<7> = NameSet::new([
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_LENGTH,
    header::CONTENT_TYPE,
    header::TRAILER,
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("repr-digest"),
]);

/// Headers that make an origin answer for another URL or method, and those that mean nothing in a
/// `GET` without content.
static WITHHELD: NameSet<10> = NameSet::new([
    HeaderName::from_static("x-host"),
    HeaderName::from_static("x-original-host"),
    HeaderName::from_static("x-original-uri"),
    HeaderName::from_static("x-original-url"),
    HeaderName::from_static("x-rewrite-url"),
    HeaderName::from_static("x-http-method"),
    HeaderName::from_static("x-http-method-override"),
    HeaderName::from_static("x-method-override"),
    header::CONTENT_LENGTH,
    header::MAX_FORWARDS,
]);

/// A request whose response may be shared, with the settings that apply to it.
#[derive(Clone, Copy, Debug)]
pub struct SharedRequest<'a> {
    /// Its distribution.
    pub distribution: &'a Distribution,
    /// Its behavior.
    pub behavior: &'a CacheBehavior,
    /// Its path.
    pub path: &'a Path,
    /// Its headers, as they travel between tiers.
    pub headers: &'a RequestHeaders,
}

/// What a header is to a response that may be shared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It is sent, and selects no copy.
    Shared,
    /// It is only sent once the origin has named it in `Vary`.
    Withheld,
    /// It is sent, and selects the copy.
    Selecting,
    /// It is sent as part of the context, for which [`CONTEXT`] selects.
    Context,
}

impl SharedRequest<'_> {
    /// The headers that the origin gets and that select the copy. [`CONTEXT`] stands for all of the
    /// context.
    pub fn selecting(&self) -> Vec<HeaderName> {
        let own = self.headers.keys().filter(|name| self.role(name) == Role::Selecting);
        own.cloned().chain(self.sends_context().then_some(CONTEXT)).collect()
    }

    /// Whether a request that has the header `name` is only given a copy for the same value.
    pub fn may_select(&self, name: &HeaderName) -> bool {
        *name == CONTEXT || self.role(name) == Role::Selecting
    }

    /// Finds the role of each header in the request for the origin.
    pub fn roles(&self) -> impl Fn(&HeaderName) -> Role {
        let sends_context = self.sends_context();
        move |name| match self.role(name) {
            Role::Withheld if sends_context && context::is_part(name) => Role::Context,
            role => role,
        }
    }

    /// The headers with [`CONTEXT`], by which a copy is selected.
    pub fn with_context(&self) -> HeaderMap {
        let mut headers = HeaderMap::clone(self.headers);
        if self.sends_context() {
            headers.insert(CONTEXT, context::digest(self.headers));
        }
        headers
    }

    /// The headers without those that select, except the ones in `kept`.
    pub fn selecting_only(&self, kept: &[HeaderName]) -> RequestHeaders {
        let mut headers = self.headers.clone();
        let role_of = self.roles();
        for name in self.headers.keys().filter(|name| !kept.contains(name)) {
            let is_dropped = match role_of(name) {
                Role::Shared | Role::Withheld => false,
                Role::Context => !kept.contains(&CONTEXT),
                Role::Selecting => true,
            };
            if is_dropped {
                headers.remove(name);
            }
        }
        headers
    }

    /// Whether it may identify its viewer: by a cookie, `Authorization`, or a header such as an API
    /// key.
    pub fn has_credentials(&self) -> bool {
        context::has_credentials(self.headers) || self.has_own_header()
    }

    /// Whether it has a header that only its application knows.
    pub fn has_own_header(&self) -> bool {
        // ffmpeg and the players that are built on it send `Icy-MetaData: 1` with every request.
        let is_anonymous = |name: &HeaderName| name == ORIGIN || name == "icy-metadata";
        self.headers.keys().any(|name| !is_anonymous(name) && self.role(name) == Role::Selecting)
    }

    /// A hash that is the same for requests that are equal to an origin whose response varies by
    /// `vary`; `None` if it has credentials, since such a request is equal to no other.
    pub fn fingerprint(&self, vary: &[HeaderName]) -> Option<CacheKey> {
        if self.has_credentials() {
            return None;
        }
        let counts = |name: &HeaderName| {
            vary.contains(name)
                || !INCIDENTAL.contains(name)
                    && self.role(name) != Role::Withheld
                    && !rules::headers::is_unkeyed(self.distribution, name)
        };
        let mut lines: Vec<_> = self.headers.iter().filter(|(name, _)| counts(name)).collect();
        lines.sort_by_key(|(name, _)| name.as_str());
        let target = forwarded_target(self.behavior, Behalf::Everybody, self.path);
        let mut parts = vec![target.as_str().as_bytes()];
        parts.extend(lines.iter().flat_map(|(name, value)| [name.as_ref(), value.as_bytes()]));
        Some(CacheKey::of(&parts))
    }

    /// Whether it asks for an image, a script, a style sheet, a font or media.
    pub fn is_for_subresource(&self) -> bool {
        context::is_for_subresource(self.path, self.headers)
    }

    fn sends_context(&self) -> bool {
        let is_withheld = |name| context::is_part(name) && self.role(name) == Role::Withheld;
        context::has_credentials(self.headers)
            && !self.is_for_subresource()
            && self.headers.keys().any(is_withheld)
    }

    fn role(&self, name: &HeaderName) -> Role {
        if self.behavior.origin_request_policy.headers != ForwardedHeaders::Safe
            && let Some(role) = self.role_by_policy(name)
        {
            return role;
        }
        if is_shared(self.behavior, name)
            || self.distribution.cloudfront_headers && name == cloudfront::REQUEST_ID
            || rules::headers::is_unkeyed(self.distribution, name)
            // They are in the key, and no longer the viewer's word.
            || self.distribution.versioned_files.is_on()
                && (name == AVAILABLE_DICTIONARY || name == DICTIONARY_ID)
        {
            return Role::Shared;
        }
        // S3 sends `Vary: Origin` only if it got an `Origin`, so no setting makes that header safe.
        if name == ORIGIN {
            return Role::Selecting;
        }
        let is_withheld = WITHHELD.contains(name)
            || name.as_str().starts_with(crate::derived::PREFIX)
            || self.distribution.ignore_headers.iter().any(|ignored| ignored.matches_header(name));
        if is_withheld { Role::Withheld } else { Role::Selecting }
    }

    /// A header that the policy lists is sent, whatever the site ignores. So are the ids that it
    /// lets through, which would give each request a copy of its own.
    fn role_by_policy(&self, name: &HeaderName) -> Option<Role> {
        if is_id_header(name) {
            return Some(Role::Shared);
        }
        let policy = &self.behavior.origin_request_policy;
        let is_listed = !matches!(policy.headers, ForwardedHeaders::AllExcept(_))
            && policy.headers.listed().iter().any(|listed| listed.as_header() == name);
        let is_negotiated =
            policy.vary_by_headers && NEGOTIATED.contains(name) && !is_keyed(self.behavior, name);
        let is_shared =
            is_shared(self.behavior, name) || rules::headers::is_unkeyed(self.distribution, name);
        (is_listed && (is_negotiated || !is_shared)).then_some(Role::Selecting)
    }
}

/// Whether HTTP itself gives the header `name` its meaning in any request.
pub(crate) fn is_general(name: &HeaderName) -> bool {
    FOR_EVERYBODY.contains(name) || ABOUT_CONTENT.contains(name)
}

fn is_shared(behavior: &CacheBehavior, name: &HeaderName) -> bool {
    FOR_EVERYBODY.contains(name) || is_keyed(behavior, name)
}

fn is_keyed(behavior: &CacheBehavior, name: &HeaderName) -> bool {
    behavior.cache_policy.headers.listed().iter().any(|keyed| keyed.as_header() == name)
}

/// Whether a request has no fields specific to its viewer except those about its content. If it has
/// others, its response cannot answer a `GET` of the same URL, whatever the origin says.
pub fn brings_only_content(behavior: &CacheBehavior, headers: &HeaderMap) -> bool {
    headers.keys().all(|name| is_shared(behavior, name) || ABOUT_CONTENT.contains(name))
}
