//! Rules for the responses of origins, as in Varnish's `vcl_backend_response`.

use serde::{Deserialize, Serialize};

use crate::behavior::PathPattern;
use crate::field::{FieldName, FieldValue};
use crate::media_type::MediaType;
use crate::name_pattern::NamePattern;
use crate::tag::Tag;

/// Changes the origin's responses to `GET` and `HEAD` before the cache decides what to store. It
/// applies if all its conditions hold. Of rules that set the same thing, the first wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct OriginResponseRule {
    /// Condition: the path matches this pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path_pattern: Option<PathPattern>,
    /// Condition: the status is one of these. A 206 counts as 200.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub status_codes: Vec<u16>,
    /// Condition: the `Content-Type` is one of these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub content_types: Vec<MediaType>,
    /// Condition: the response sets a cookie with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sets_cookie: Option<NamePattern>,
    /// Condition: the response comes from a target in the origin's `follow_redirects`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub redirect_target: bool,
    /// Headers that replace those of the origin.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub set_headers: Vec<ResponseHeader>,
    /// Headers that are removed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove_headers: Vec<FieldName>,
    /// The compression with which the origin stores these files, but does not declare.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_encoding: Option<StoredEncoding>,
    /// The TTL if the origin gives none, like nginx's `proxy_cache_valid`. `private` and `no-store`
    /// still hold. Without `status_codes`, only 200, 301 and 308 get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_ttl_seconds: Option<u32>,
    /// Raises `default_ttl_seconds` to a tenth of the time since `Last-Modified`, up to this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heuristic_max_ttl_seconds: Option<u32>,
    /// The longest time for which a copy is served, fresh or stale. It makes nothing cacheable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_ttl_seconds: Option<u32>,
    /// The `max-age` that viewers get with a shared copy; 0 is `no-cache`. Without `status_codes`,
    /// errors and temporary redirects do not get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub browser_ttl_seconds: Option<u32>,
    /// Tags for purges, besides those that the origin sends.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub tags: Vec<Tag>,
}

impl OriginResponseRule {
    /// The headers that it sets or removes.
    pub fn changed_headers(&self) -> impl Iterator<Item = &FieldName> {
        self.set_headers.iter().map(|header| &header.name).chain(&self.remove_headers)
    }
}

/// The `Content-Encoding` of files that are stored compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum StoredEncoding {
    /// gzip.
    Gzip,
    /// Brotli.
    Br,
}

/// A header that a rule sets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ResponseHeader {
    /// Its name.
    pub name: FieldName,
    /// Its value.
    pub value: FieldValue,
}
