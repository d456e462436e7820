//! A pattern for names that others choose: those of cookies, and of the fields of forms.

use serde::{Deserialize, Serialize};

use crate::limits::NAME_PATTERN_BYTES_MAX;
use crate::name::{Invalid, checked_text};

/// The bit in which the two cases of a letter differ.
const CASE_BIT: u8 = b'a' ^ b'A';

/// The name of a cookie, a header, a query parameter or a form's field. One `*` in it stands for
/// any characters. Case matters, except for headers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("_ga_*")))]
#[serde(try_from = "String", into = "String")]
pub struct NamePattern(Parsed);

#[derive(Clone, PartialEq, Eq)]
struct Parsed {
    text: String,
    /// Where the `*` is.
    star: Option<usize>,
    /// The bits of the first byte that every covered name has too, and which bits these are. Lists
    /// of patterns are searched for every request, and most differ there.
    first: (u8, u8),
}

impl NamePattern {
    /// Parses a pattern.
    pub fn parse(given: &str) -> Result<NamePattern, Invalid> {
        let expected = "a name without spaces, =, ; or quotes, and at most one *";
        let known = |byte: u8| byte.is_ascii_graphic() && !b"=;,\"\\".contains(&byte);
        let fits = (1..=NAME_PATTERN_BYTES_MAX).contains(&given.len())
            && given.bytes().all(known)
            && given.matches('*').count() <= 1;
        if !fits {
            return Err(Invalid::new("name", given, expected));
        }
        let mask = if given.starts_with('*') { 0 } else { !CASE_BIT };
        let first = (given.as_bytes()[0] & mask, mask);
        Ok(NamePattern(Parsed { text: given.to_owned(), star: given.find('*'), first }))
    }

    /// The pattern as written.
    pub fn as_str(&self) -> &str {
        &self.0.text
    }

    /// Whether it covers the header called `name`, in which case does not matter.
    #[inline]
    pub fn matches_header(&self, name: &http::HeaderName) -> bool {
        self.covers(name.as_str().as_bytes(), <[u8]>::eq_ignore_ascii_case)
    }

    /// Whether it covers `name`.
    #[inline]
    pub fn matches(&self, name: &[u8]) -> bool {
        self.covers(name, <[u8]>::eq)
    }

    #[inline]
    fn covers(&self, name: &[u8], is_same: impl Fn(&[u8], &[u8]) -> bool) -> bool {
        let Parsed { text, star, first: (bits, mask) } = &self.0;
        if name.first().unwrap_or(&0) & mask != *bits {
            return false;
        }
        let text = text.as_bytes();
        let Some(star) = *star else { return is_same(text, name) };
        let start = &text[..star];
        let end = &text[star + 1..];
        name.len() >= start.len() + end.len()
            && is_same(start, &name[..start.len()])
            && is_same(end, &name[name.len() - end.len()..])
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
            ("*", "", true),
            ("a*a", "a", false),
            ("*_id", "user_id", true),
            ("AMP_*", "AMP_1", true),
            ("AMP_*", "amp_1", false),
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
