//! A pattern for names that others choose: those of cookies, and of the fields of forms.

use serde::{Deserialize, Serialize};

use crate::limits::NAME_PATTERN_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::wildcard::Wildcard;

/// The name of a cookie, a header, a query parameter or a form's field. One `*` in it stands for
/// any characters. Case matters, except for headers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("_ga_*")))]
#[serde(try_from = "String", into = "String")]
pub struct NamePattern(String);

impl NamePattern {
    /// Parses a pattern.
    pub fn parse(given: &str) -> Result<NamePattern, Invalid> {
        let expected = "a name without spaces, =, ; or quotes, and at most one *";
        let known = |byte: u8| byte.is_ascii_graphic() && !b"=;,\"\\".contains(&byte);
        let fits = (1..=NAME_PATTERN_BYTES_MAX).contains(&given.len())
            && given.bytes().all(known)
            && given.matches('*').count() <= 1;
        match fits {
            true => Ok(NamePattern(given.to_owned())),
            false => Err(Invalid::new("name", given, expected)),
        }
    }

    /// The pattern as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it covers the header called `name`, in which case does not matter.
    #[inline]
    pub fn matches_header(&self, name: &http::HeaderName) -> bool {
        Wildcard::StarIgnoringCase.matches(&self.0, name.as_str())
    }

    /// Whether it covers `name`.
    #[inline]
    pub fn matches(&self, name: &[u8]) -> bool {
        Wildcard::Star.matches(&self.0, name)
    }
}

checked_text!(NamePattern);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_characters() {
        for (pattern, name, expect) in [
            ("_ga", "_ga", true),
            ("_ga", "_ga_ABC", false),
            ("_ga", "_GA", false),
            ("_ga_*", "_ga_ABC", true),
            ("_ga_*", "_ga", false),
            ("mp_*_mixpanel", "mp_0f_mixpanel", true),
            ("mp_*_mixpanel", "mp_mixpanel", false),
            ("mp_*_mixpanel", "mp_basket", false),
            ("*", "session", true),
        ] {
            let pattern = NamePattern::parse(pattern).unwrap();
            assert_eq!(pattern.matches(name.as_bytes()), expect, "{pattern} {name}");
        }
    }

    #[test]
    fn a_name_has_no_other_special_characters() {
        for bad in ["", "a b", "a=1", "a;b", "_ga*_*", "ä", &"x".repeat(NAME_PATTERN_BYTES_MAX + 1)]
        {
            assert!(NamePattern::parse(bad).is_err(), "{bad:?}");
        }
    }
}
