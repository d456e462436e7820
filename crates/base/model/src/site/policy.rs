//! The policies of a cache behavior: how long responses are cached and what is in their key, what
//! else the origin gets, and which fields viewers get.
//!
//! Every value has a default, and together the defaults follow the standards: a response is cached
//! for as long as its origin says, the key has all query strings, and no viewer's request
//! influences what others get.

use std::time::Duration;

use http::HeaderName;
use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::field::FieldName;
use crate::wildcard::Wildcard;

pub(crate) mod managed;
pub(crate) mod named;
pub mod origin_request;
pub mod response_headers;

pub use managed::{is_reserved_by_any as is_reserved, names as managed_names};
pub use named::Named;
pub use origin_request::OriginRequestPolicy;
pub use response_headers::ResponseHeadersPolicy;

/// The target field of RFC 9213 that all CDNs share.
const CDN_CACHE_CONTROL: HeaderName = HeaderName::from_static("cdn-cache-control");

/// Fields about a viewer that we derive ourselves. What the viewer sends under these names is
/// dropped.
pub const DERIVED_HEADERS: [&str; 6] = [
    "cloudfront-viewer-country",
    "cloudfront-is-mobile-viewer",
    "cloudfront-is-desktop-viewer",
    "cloudfront-is-tablet-viewer",
    "cloudfront-is-smarttv-viewer",
    FORWARDED_PROTO,
];
/// The derived header with the viewer's scheme.
pub const FORWARDED_PROTO: &str = "cloudfront-forwarded-proto";

/// How long responses are cached, and what is in their key: CloudFront's cache policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct CachePolicy {
    /// The name by which behaviors refer to it. A table inside a behavior has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<DefinitionName>,
    /// The shortest TTL. `no-store` and `private` are still obeyed.
    pub min_ttl_seconds: u32,
    /// The TTL if the origin gives none. If 0, it is estimated from `Last-Modified`.
    pub default_ttl_seconds: u32,
    /// The longest TTL that is estimated from `Last-Modified`.
    pub heuristic_max_ttl_seconds: u32,
    /// The longest TTL, whatever the origin says.
    pub max_ttl_seconds: u32,
    /// How long a stale response may be served while it is revalidated, unless the origin sets
    /// `stale-while-revalidate`.
    pub stale_while_revalidate_seconds: u32,
    /// How long a stale response may be served when the origin fails, unless the origin sets
    /// `stale-if-error`. It also holds with `s-maxage`, and keeps dynamic pages for that purpose.
    pub stale_if_error_seconds: u32,
    /// Headers that replace `Cache-Control` for this cache (RFC 9213), the most specific first.
    pub cache_control_targets: Vec<FieldName>,
    /// Query parameters in the cache key.
    pub query_strings: Names,
    /// With `normalised`, `?a&b` and `?b&a` have the same cache key.
    pub query_string_order: QueryOrder,
    /// Headers in the cache key.
    pub headers: KeyHeaders,
    /// Cookies in the cache key.
    pub cookies: Names,
    /// Whether `gzip` in the viewer's `Accept-Encoding` is kept, in the cache key and for the
    /// origin.
    pub enable_accept_encoding_gzip: bool,
    /// Like `enable_accept_encoding_gzip`, for `br`.
    pub enable_accept_encoding_brotli: bool,
    /// Like `enable_accept_encoding_gzip`, for `zstd`.
    pub enable_accept_encoding_zstd: bool,
    /// Whether `Accept` is reduced to AVIF, WebP or neither, in the cache key and for the origin.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub normalize_accept: bool,
    /// Whether responses with `private` or `no-store` are cached nevertheless, and shared by all
    /// viewers. If that is wrong for a page, one viewer gets the page of another.
    pub dangerously_cache_private: bool,
    /// For responses with `Set-Cookie`. `pass` does not store them, `strip` stores them without the
    /// cookie, and `share` stores the cookie for all viewers.
    #[serde(skip_serializing_if = "SetCookie::is_default")]
    pub set_cookie: SetCookie,
    /// When the response to a request with a cookie outside the key may go to other viewers.
    #[serde(skip_serializing_if = "ShareDespiteCookie::is_default")]
    pub share_despite_cookie: ShareDespiteCookie,
    /// Whether a response to a cookie or `Authorization` goes to other viewers because the origin
    /// calls it public (RFC 9111 §3.5). Strangers then get it without the origin's login.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub share_if_public: bool,
    /// Milliseconds that a viewer with credentials waits for another viewer's fetch of a URL that
    /// is not known to be cacheable. Then it sends its own request.
    #[serde(skip_serializing_if = "is_default_collapse_timeout")]
    pub collapse_timeout_ms: u32,
    /// Whether `Cache-Control` in a viewer's request can force a revalidation.
    #[serde(skip_serializing_if = "ViewerCacheControl::is_default")]
    pub viewer_cache_control: ViewerCacheControl,
    /// Whether a response with `no-cache` is served for `min_ttl_seconds` without revalidation.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub min_ttl_overrides_no_cache: bool,
    /// Whether a 302, 303 or 307 without a TTL gets the default TTL, like a 301.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cache_temporary_redirects: bool,
    /// Whether the origin gets the viewer's `Host`, whatever its own `host` says.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forward_host: bool,
}

/// What `Cache-Control` in a viewer's request does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum ViewerCacheControl {
    /// It is obeyed, but makes the cache ask for an object at most ten times a second.
    #[default]
    Obey,
    /// Nothing, apart from `only-if-cached`.
    Ignore,
}

impl ViewerCacheControl {
    fn is_default(&self) -> bool {
        *self == ViewerCacheControl::default()
    }
}

/// What happens to a response with `Set-Cookie`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum SetCookie {
    /// It is not stored.
    #[default]
    Pass,
    /// It is stored without the cookie, which only the viewer gets whose request was answered.
    Strip,
    /// It is stored with the cookie if the origin gives it a lifetime: all viewers get that cookie.
    Share,
}

impl SetCookie {
    fn is_default(&self) -> bool {
        *self == SetCookie::default()
    }
}

/// `if-equal`: if the origin gives the same to a request without credentials. `if-public`: the same,
/// or with `share_if_public` if the origin calls it public. `if-ttl`: if it has any explicit TTL.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ShareDespiteCookie {
    /// If the comparison finds it equal. Where the origin's word counts, also if that calls it
    /// public.
    #[default]
    IfPublic,
    /// If the origin gives it any TTL. Nothing is compared.
    IfTtl,
    /// Only if the comparison finds it equal, whatever the origin says.
    IfEqual,
}

impl ShareDespiteCookie {
    fn is_default(&self) -> bool {
        *self == ShareDespiteCookie::default()
    }
}

const COLLAPSE_TIMEOUT_MS: u32 = 1_000;

fn is_default_collapse_timeout(milliseconds: &u32) -> bool {
    *milliseconds == COLLAPSE_TIMEOUT_MS
}

/// Which query strings or cookies a policy selects, by name. Case matters, and `*` stands for any
/// characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "camelCase")]
pub enum Names {
    /// None.
    None,
    /// The listed ones.
    Whitelist(Vec<String>),
    /// All but the listed ones.
    AllExcept(Vec<String>),
    /// All.
    All,
}

impl Names {
    /// Whether the one called `name` is selected.
    pub fn has(&self, name: &str) -> bool {
        let matches = |pattern: &String| Wildcard::Star.matches(pattern, name);
        match self {
            Names::None => false,
            Names::Whitelist(listed) => listed.iter().any(matches),
            Names::AllExcept(listed) => !listed.iter().any(matches),
            Names::All => true,
        }
    }

    /// The listed names; empty for `None` and `All`.
    pub fn listed(&self) -> &[String] {
        match self {
            Names::None | Names::All => &[],
            Names::Whitelist(listed) | Names::AllExcept(listed) => listed,
        }
    }
}

/// Whether `?a=1&b=2` and `?b=2&a=1` are one object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum QueryOrder {
    /// They are two objects, since the origin may treat them differently.
    #[default]
    Kept,
    /// They are one object: query strings are sorted by name, and keep their order within a name.
    Normalised,
}

/// Which headers are in the cache key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "camelCase")]
pub enum KeyHeaders {
    /// None.
    None,
    /// The listed ones, which may be derived headers such as `CloudFront-Is-Mobile-Viewer`.
    Whitelist(Vec<FieldName>),
}

impl KeyHeaders {
    /// The fields.
    pub fn listed(&self) -> &[FieldName] {
        match self {
            KeyHeaders::None => &[],
            KeyHeaders::Whitelist(listed) => listed,
        }
    }
}

impl CachePolicy {
    /// The minimum lifetime.
    pub fn min_ttl(&self) -> Duration {
        seconds(self.min_ttl_seconds)
    }

    /// The lifetime when the origin says nothing.
    pub fn default_ttl(&self) -> Duration {
        seconds(self.default_ttl_seconds)
    }

    /// The longest lifetime that may be estimated.
    pub fn heuristic_max_ttl(&self) -> Duration {
        seconds(self.heuristic_max_ttl_seconds)
    }

    /// The maximum lifetime.
    pub fn max_ttl(&self) -> Duration {
        seconds(self.max_ttl_seconds)
    }

    /// How long a stale object is served while it is refreshed, when the origin does not say.
    pub fn stale_while_revalidate(&self) -> Duration {
        seconds(self.stale_while_revalidate_seconds)
    }

    /// How long a stale object is served when the origin fails, when the origin does not say.
    pub fn stale_if_error(&self) -> Duration {
        seconds(self.stale_if_error_seconds)
    }

    /// How long a viewer with credentials waits for another viewer's fetch of an unknown URL.
    pub fn collapse_timeout(&self) -> Duration {
        Duration::from_millis(self.collapse_timeout_ms.into())
    }

    /// Whether nothing is ever stored.
    pub fn is_disabled(&self) -> bool {
        self.max_ttl_seconds == 0
    }

    /// Whether `Accept-Encoding` is reduced to the codings enabled here, instead of used as it was
    /// sent.
    pub fn normalises_accept_encoding(&self) -> bool {
        self.enable_accept_encoding_gzip
            || self.enable_accept_encoding_brotli
            || self.enable_accept_encoding_zstd
    }
}

fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}

impl Default for CachePolicy {
    fn default() -> Self {
        CachePolicy {
            name: None,
            min_ttl_seconds: 0,
            default_ttl_seconds: 0,
            heuristic_max_ttl_seconds: 120,
            max_ttl_seconds: 31_536_000,
            stale_while_revalidate_seconds: 0,
            stale_if_error_seconds: 0,
            cache_control_targets: vec![FieldName::of(&CDN_CACHE_CONTROL)],
            query_strings: Names::All,
            query_string_order: QueryOrder::Kept,
            headers: KeyHeaders::None,
            cookies: Names::None,
            enable_accept_encoding_gzip: false,
            enable_accept_encoding_brotli: false,
            enable_accept_encoding_zstd: false,
            normalize_accept: false,
            dangerously_cache_private: false,
            set_cookie: SetCookie::default(),
            share_despite_cookie: ShareDespiteCookie::default(),
            share_if_public: false,
            collapse_timeout_ms: COLLAPSE_TIMEOUT_MS,
            viewer_cache_control: ViewerCacheControl::default(),
            min_ttl_overrides_no_cache: false,
            cache_temporary_redirects: false,
            forward_host: false,
        }
    }
}
