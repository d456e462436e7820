//! What the origin gets of a request besides the parts in the cache key: CloudFront's origin
//! request policy. The origin gets what either policy lists, even if the other excludes it.
//!
//! Under every policy, the headers that the origin gets of one viewer's request also select the
//! copy, so they cannot influence what the next viewer gets.

use serde::{Deserialize, Serialize};

use super::Names;
use crate::bounds;
use crate::definition_name::DefinitionName;
use crate::field::FieldName;
use crate::limits::REQUEST_BODY_BYTES_MAX;

/// What the origin gets of a request besides the parts in the cache key. Nothing else is sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct OriginRequestPolicy {
    /// The name by which behaviors refer to it. A table inside a behavior has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<DefinitionName>,
    /// The query parameters that the origin gets.
    pub query_strings: ForwardedQueries,
    /// The headers that the origin gets.
    pub headers: ForwardedHeaders,
    /// The cookies that the origin gets.
    pub cookies: Names,
    /// Largest request body in bytes; larger ones get a 413.
    #[serde(deserialize_with = "bounds::BodyBytes::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::BodyBytes))]
    pub body_bytes_max: u64,
    /// Whether the origin gets the viewer's `Host`, whatever its own `host` says.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forward_host: bool,
    /// Whether `Accept`, `Accept-Charset`, `Accept-Language` and `User-Agent` select the copy if
    /// `headers` lists them, as other headers always do.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub vary_by_headers: bool,
}

impl Default for OriginRequestPolicy {
    fn default() -> Self {
        OriginRequestPolicy {
            name: None,
            query_strings: ForwardedQueries::Safe,
            headers: ForwardedHeaders::Safe,
            cookies: Names::All,
            body_bytes_max: REQUEST_BODY_BYTES_MAX,
            forward_host: false,
            vary_by_headers: false,
        }
    }
}

/// Which query strings the origin gets, by name. Case matters, and `*` stands for any characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "camelCase")]
pub enum ForwardedQueries {
    /// Those in the key for cacheable requests, all of them for others.
    Safe,
    /// Those in the key.
    None,
    /// Those in the key and the listed ones.
    Whitelist(Vec<String>),
    /// All but the listed ones.
    AllExcept(Vec<String>),
    /// All.
    All,
}

impl ForwardedQueries {
    /// The listed names, if there is a list.
    pub fn listed(&self) -> Option<&[String]> {
        match self {
            ForwardedQueries::Safe | ForwardedQueries::None | ForwardedQueries::All => None,
            ForwardedQueries::Whitelist(listed) | ForwardedQueries::AllExcept(listed) => {
                Some(listed)
            }
        }
    }
}

/// Which headers the origin gets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "camelCase")]
pub enum ForwardedHeaders {
    /// For cacheable requests, all but those in `ignore_headers` and overrides of URL and method;
    /// a response is only reused for the same values. For others, all of the viewer's.
    Safe,
    /// The headers in the key, and those that HTTP itself needs.
    None,
    /// Like `none`, and the listed ones, which may be derived headers.
    Whitelist(Vec<FieldName>),
    /// All of the viewer's.
    AllViewer,
    /// All of the viewer's, and the listed derived headers.
    #[serde(rename = "allViewerAndWhitelistCloudFront")]
    AllViewerAndDerived(Vec<FieldName>),
    /// All of the viewer's but the listed ones.
    AllExcept(Vec<FieldName>),
}

impl ForwardedHeaders {
    /// The listed fields; empty if there is no list.
    pub fn listed(&self) -> &[FieldName] {
        match self {
            ForwardedHeaders::Safe | ForwardedHeaders::None | ForwardedHeaders::AllViewer => &[],
            ForwardedHeaders::Whitelist(listed)
            | ForwardedHeaders::AllViewerAndDerived(listed)
            | ForwardedHeaders::AllExcept(listed) => listed,
        }
    }
}
