//! Requests for which a behavior does not use the cache.

use serde::{Deserialize, Serialize};

use super::PathPattern;
use crate::name_pattern::NamePattern;

/// Requests that go to the origin, whatever is cached, and whose responses are not stored. One
/// match in any list is enough.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Bypass {
    /// Path patterns.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<PathPattern>,
    /// Names of cookies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cookies: Vec<NamePattern>,
    /// Names of headers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<NamePattern>,
    /// Names of query parameters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub query_strings: Vec<NamePattern>,
}

impl Bypass {
    /// Whether no request matches.
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty()
            && self.cookies.is_empty()
            && self.headers.is_empty()
            && self.query_strings.is_empty()
    }
}
