//! Patterns for the `Content-Type` of a response.

use http::HeaderMap;
use http::header::CONTENT_TYPE;
use serde::{Deserialize, Serialize};

use crate::limits::NAME_PATTERN_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::wildcard::Wildcard;

/// A media type without parameters, in which `*` stands for any characters. Case does not matter.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("text/html", "image/*")))]
#[serde(try_from = "String", into = "String")]
pub struct MediaType(String);

impl MediaType {
    /// Parses `type/subtype`.
    pub fn parse(given: &str) -> Result<MediaType, Invalid> {
        let is_known = |byte: u8| byte.is_ascii_alphanumeric() || b"*+-._".contains(&byte);
        let is_name = |name: &str| !name.is_empty() && name.bytes().all(is_known);
        let fits = given.len() <= NAME_PATTERN_BYTES_MAX
            && given.split_once('/').is_some_and(|(kind, sub)| is_name(kind) && is_name(sub));
        let expected = "a type without parameters, such as text/html or image/*";
        let refuse = || Invalid::new("content type", given, expected);
        fits.then(|| MediaType(given.to_ascii_lowercase())).ok_or_else(refuse)
    }

    /// The pattern, in lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it covers the `Content-Type` in `headers`.
    pub fn matches(&self, headers: &HeaderMap) -> bool {
        let value = headers.get(CONTENT_TYPE).map(|value| value.as_bytes());
        let essence = value.and_then(|value| value.split(|byte| *byte == b';').next());
        essence.is_some_and(|it| Wildcard::StarIgnoringCase.matches(&self.0, it.trim_ascii()))
    }
}

checked_text!(MediaType);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_and_case_do_not_matter() {
        for (pattern, value, expect) in [
            ("text/html", "Text/HTML ; charset=utf-8", true),
            ("IMAGE/*", "image/svg+xml", true),
            ("text/html", "text/html5", false),
            ("text/*", "application/json; a=text/b", false),
        ] {
            let headers = HeaderMap::from_iter([(CONTENT_TYPE, value.parse().unwrap())]);
            assert_eq!(MediaType::parse(pattern).unwrap().matches(&headers), expect, "{value}");
        }
        for bad in ["", "html", "text/", "text/html; charset=utf-8", "a/b/c"] {
            assert!(MediaType::parse(bad).is_err(), "{bad}");
        }
    }
}
