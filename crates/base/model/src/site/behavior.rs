//! Cache behaviors: which requests one covers, which origin gets them, and the policies that apply
//! to them. Names and most defaults are CloudFront's. A behavior without further keys allows every
//! method, caches what the origin allows to be cached, and passes everything else through.

mod bypass;
mod fixed_response;

use http::Method;
use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::function::EdgeFunctions;
use crate::limits::PATTERN_CHARS_MAX;
use crate::media_type::MediaType;
use crate::name::{Invalid, checked_text};
use crate::origin::{ORIGIN_ID, origin_id};
use crate::policy::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy, managed, named};
use crate::rollout_id::RolloutId;
use crate::url::Path;

pub use bypass::Bypass;
pub use fixed_response::FixedResponse;

/// A cache behavior: how requests are handled whose path matches a pattern.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CacheBehavior {
    /// The paths that it covers: `*` matches any characters, and `?` one. The default behavior has
    /// no pattern.
    #[serde(default)]
    pub path_pattern: Option<PathPattern>,
    /// The `id` of one of the origins.
    #[serde(default = "origin_id")]
    #[cfg_attr(feature = "schema", schema(default = origin_id))]
    pub target_origin_id: String,
    /// Methods that viewers may use: `GET` and `HEAD`; these and `OPTIONS`; or these and `PUT`,
    /// `POST`, `PATCH` and `DELETE`. Other methods get a 405. Without this key, an origin with
    /// `access` gets only `GET` and `HEAD`.
    #[serde(default = "Methods::unlisted", skip_serializing_if = "Methods::is_unlisted")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, default = Methods::all))]
    pub allowed_methods: Methods,
    /// Methods that may be served from the cache: `GET` and `HEAD`. CloudFront also accepts
    /// `OPTIONS`, whose responses are not cacheable (RFC 9110 §9.3.7).
    #[serde(default = "Methods::reading")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, default = Methods::reading))]
    pub cached_methods: Methods,
    /// Whether requests without TLS are served, redirected, or refused with 403.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = ViewerProtocolPolicy::default))]
    pub viewer_protocol_policy: ViewerProtocolPolicy,
    /// Whether the edge compresses responses that the origin sent uncompressed. In a `[[site]]`, the
    /// default is `true`.
    #[serde(default)]
    pub compress: bool,
    /// Whether a copy that had a TTL is served for a further day while the origin fails, unless the
    /// origin or the cache policy says how long. In a `[[site]]`, the default is `true`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub serve_stale_on_error: bool,
    /// The origin counts as failing for a request once its fetch has had no response for so long, if
    /// a stale copy may then be served. The fetch goes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::bounds::OriginTimeout::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<crate::bounds::OriginTimeout>))]
    pub serve_stale_after_seconds: Option<u32>,
    /// How long responses are cached, and which parts of a request are in the cache key.
    #[serde(default, deserialize_with = "managed::table_or_name")]
    #[serde(serialize_with = "named::serialize")]
    #[cfg_attr(feature = "schema", schema(schema_with = managed::schema::<CachePolicy>))]
    pub cache_policy: CachePolicy,
    /// Which parts of a request the origin gets besides those in the cache key.
    #[serde(default, deserialize_with = "managed::table_or_name")]
    #[serde(serialize_with = "named::serialize")]
    #[cfg_attr(feature = "schema", schema(schema_with = managed::schema::<OriginRequestPolicy>))]
    pub origin_request_policy: OriginRequestPolicy,
    /// Which response headers are added, replaced or removed for viewers.
    #[serde(default, deserialize_with = "managed::table_or_name")]
    #[serde(serialize_with = "named::serialize")]
    #[cfg_attr(feature = "schema", schema(schema_with = managed::schema::<ResponseHeadersPolicy>))]
    pub response_headers_policy: ResponseHeadersPolicy,
    /// A response for all of these requests, instead of one from the cache or the origin.
    #[serde(default)]
    pub fixed_response: Option<FixedResponse>,
    /// Names of key groups. If there are any, every request needs a signed URL or signed cookies
    /// from one of their keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 4))]
    pub trusted_key_groups: Vec<DefinitionName>,
    /// The name of a field-level encryption for forms that viewers send.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field_level_encryption: Option<DefinitionName>,
    /// The name of a real-time log, which gets records of these requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_time_log_config: Option<DefinitionName>,
    /// The functions that edges run for these requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub functions: Option<EdgeFunctions>,
    /// Requests for which the cache is not used.
    #[serde(default, skip_serializing_if = "Bypass::is_empty")]
    pub bypass: Bypass,
    /// The page that is sent with 200 if the origin answers 403 or 404 to a request that accepts
    /// `text/html`: for single-page applications.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback_page: Option<Path>,
    /// Whether the edge processes ESI in responses that have `Surrogate-Control: content="ESI/1.0"`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub esi: bool,
    /// With `esi`, responses of these types are processed without that header too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub esi_content_types: Vec<MediaType>,
    /// With `esi`, whether every include counts as having `onerror="continue"`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub esi_continue_on_error: bool,
    /// Whether the edge fetches the next numbered media segment after a miss, and after a hit on a
    /// prefetched one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prefetch_segments: bool,
    /// With `cors` in the response headers policy: whether the origin gets no `Origin` header with
    /// requests for cacheable content, so that the pages of all hosts share one copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignore_origin_header: bool,
    /// The rollout that gave it copies of its own. It is in their keys, and not in the document.
    #[serde(skip)]
    pub salt: RolloutId,
}

impl CacheBehavior {
    /// A behavior with all defaults, whose origin is the one with this id.
    pub fn to_origin(target_origin_id: &str) -> CacheBehavior {
        CacheBehavior {
            path_pattern: None,
            target_origin_id: target_origin_id.to_owned(),
            allowed_methods: Methods::All,
            cached_methods: Methods::Reading,
            viewer_protocol_policy: ViewerProtocolPolicy::default(),
            compress: false,
            serve_stale_on_error: false,
            serve_stale_after_seconds: None,
            cache_policy: CachePolicy::default(),
            origin_request_policy: OriginRequestPolicy::default(),
            response_headers_policy: ResponseHeadersPolicy::default(),
            fixed_response: None,
            trusted_key_groups: Vec::new(),
            field_level_encryption: None,
            real_time_log_config: None,
            functions: None,
            bypass: Bypass::default(),
            fallback_page: None,
            esi: false,
            esi_content_types: Vec::new(),
            esi_continue_on_error: false,
            prefetch_segments: false,
            ignore_origin_header: false,
            salt: RolloutId::default(),
        }
    }

    /// The function that runs before the cache is searched.
    pub fn request_function(&self) -> Option<&DefinitionName> {
        self.functions.as_ref()?.viewer_request.as_ref()
    }

    /// The function that runs before a response is sent.
    pub fn response_function(&self) -> Option<&DefinitionName> {
        self.functions.as_ref()?.viewer_response.as_ref()
    }

    /// The default behavior of a site that has no such table.
    pub(crate) fn unwritten() -> CacheBehavior {
        CacheBehavior { allowed_methods: Methods::Unlisted, ..CacheBehavior::default() }
    }
}

impl Default for CacheBehavior {
    fn default() -> CacheBehavior {
        CacheBehavior::to_origin(ORIGIN_ID)
    }
}

/// One of the three sets of methods that a behavior may name, in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub enum Methods {
    /// GET and HEAD.
    Reading,
    /// GET, HEAD and OPTIONS.
    ReadingAndOptions,
    /// GET, HEAD, OPTIONS, PUT, POST, PATCH and DELETE.
    All,
    /// The site names none: `Reading` for an origin that gets signed requests, else `All`. Only
    /// sites with such an origin have it.
    Unlisted,
}

impl Methods {
    #[cfg(feature = "schema")]
    fn all() -> Methods {
        Methods::All
    }

    fn unlisted() -> Methods {
        Methods::Unlisted
    }

    fn is_unlisted(&self) -> bool {
        *self == Methods::Unlisted
    }

    fn reading() -> Methods {
        Methods::Reading
    }

    /// The names, as configuration and `Allow` list them.
    pub const fn names(self) -> &'static [&'static str] {
        match self {
            Methods::Reading => &["GET", "HEAD"],
            Methods::ReadingAndOptions => &["GET", "HEAD", "OPTIONS"],
            Methods::All | Methods::Unlisted => {
                &["GET", "HEAD", "OPTIONS", "PUT", "POST", "PATCH", "DELETE"]
            }
        }
    }

    /// Whether the set has `method`.
    pub fn has(self, method: &Method) -> bool {
        self.names().contains(&method.as_str())
    }
}

impl TryFrom<Vec<String>> for Methods {
    type Error = Invalid;
    fn try_from(given: Vec<String>) -> Result<Self, Invalid> {
        let expected = "[\"GET\", \"HEAD\"], that and \"OPTIONS\", or that and \"PUT\", \"POST\", \
            \"PATCH\", \"DELETE\"";
        let is = |set: &Methods| {
            let names = set.names();
            let all_known = given.iter().all(|name| names.contains(&name.as_str()));
            all_known && names.iter().all(|name| given.iter().any(|given| given == name))
        };
        let sets = [Methods::Reading, Methods::ReadingAndOptions, Methods::All];
        let refuse = || Invalid::new("set of methods", &given.join(", "), expected);
        sets.into_iter().find(is).ok_or_else(refuse)
    }
}

impl From<Methods> for Vec<String> {
    fn from(methods: Methods) -> Vec<String> {
        methods.names().iter().map(|name| (*name).to_owned()).collect()
    }
}

/// Whether requests without TLS are served, redirected, or refused with 403.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ViewerProtocolPolicy {
    /// The same response as over TLS.
    #[default]
    AllowAll,
    /// A redirect to the same URL with `https`.
    RedirectToHttps,
    /// 403.
    HttpsOnly,
}

/// A pattern for paths: `*` matches any number of characters, also slashes; `?` matches exactly one
/// character. Case matters; a leading slash may be left out.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("/images/*.jpg")))]
#[serde(try_from = "String", into = "String")]
pub struct PathPattern(String);

impl PathPattern {
    /// Parses a pattern of CloudFront's characters.
    pub fn parse(given: &str) -> Result<PathPattern, Invalid> {
        let expected = "1 to 255 of A-Z a-z 0-9 _ - . * $ / ~ \" ' @ : + & ?";
        let known = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.*$/~\"'@:+&?".contains(&byte);
        let fits = (1..=PATTERN_CHARS_MAX).contains(&given.len()) && given.bytes().all(known);
        let refuse = || Invalid::new("path pattern", given, expected);
        fits.then(|| PathPattern(given.to_owned())).ok_or_else(refuse)
    }

    /// The pattern as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

checked_text!(PathPattern);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_of_methods_is_one_of_three_in_any_order() {
        let parse = |list: &[&str]| {
            Methods::try_from(list.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
        };
        assert_eq!(parse(&["HEAD", "GET"]), Ok(Methods::Reading));
        assert_eq!(parse(&["GET", "OPTIONS", "HEAD"]), Ok(Methods::ReadingAndOptions));
        assert_eq!(parse(Methods::All.names()), Ok(Methods::All));
        for bad in [&[][..], &["GET"], &["get", "head"], &["GET", "HEAD", "POST"], &["TRACE"]] {
            assert!(parse(bad).is_err(), "{bad:?}");
        }
        assert!(Methods::All.has(&Method::PATCH) && !Methods::Reading.has(&Method::OPTIONS));
    }

    #[test]
    fn a_pattern_is_made_of_cloudfronts_characters() {
        for good in ["*", "/images/*.jp?g", "a", "~'\"@:+&$", &"x".repeat(PATTERN_CHARS_MAX)] {
            assert_eq!(PathPattern::parse(good).unwrap().as_str(), good);
        }
        for bad in ["", "/a b", "/a%20b", "/ä", "/a#", &"x".repeat(PATTERN_CHARS_MAX + 1)] {
            assert!(PathPattern::parse(bad).is_err(), "{bad:?}");
        }
    }
}
