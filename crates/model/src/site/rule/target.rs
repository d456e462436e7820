//! Where a redirect or a rewrite leads.

use serde::{Deserialize, Serialize};

use crate::limits::rules::RULE_TEXT_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::url::{self, Authority};

/// A path, or a URL with `http` or `https`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct Target(Box<str>);

impl Target {
    /// Parses it, and percent-encodes what a URL cannot have. No capture can become part of a host.
    pub fn parse(given: &str) -> Result<Target, Invalid> {
        let refuse = |expected| Invalid::new("target", given, expected);
        let (scheme, authority, _) = url::split(given);
        let is_http = |it: &str| ["http", "https"].iter().any(|own| it.eq_ignore_ascii_case(own));
        let authority = authority.split("$0").next().unwrap_or_default();
        let is_url = scheme.is_some_and(is_http)
            && Authority::parse(authority).is_ok_and(|it| !it.host.as_str().contains('*'));
        let is_path = given.starts_with('/') && !given[1..].starts_with(['/', '\\']);
        if !(is_url || is_path) || given.contains(char::is_control) {
            return Err(refuse("a path such as /new, or a URL such as https://shop.example/new"));
        }
        let escaped = url::escape(given.as_bytes(), b"").replace(' ', "%20");
        let fits = escaped.len() <= RULE_TEXT_BYTES_MAX;
        fits.then(|| Target(escaped.into())).ok_or_else(|| refuse("at most 2 KiB"))
    }

    /// The target as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it is a path without a host.
    pub fn is_path(&self) -> bool {
        self.0.starts_with('/')
    }

    /// What follows each `$`.
    pub(crate) fn variables(&self) -> impl Iterator<Item = char> {
        self.0.split('$').skip(1).filter_map(|after| after.chars().next())
    }
}

checked_text!(Target);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_a_path_or_a_url_whose_host_is_fixed() {
        for (given, expect) in [
            ("/a b/é?c#d", Some("/a%20b/%C3%A9?c#d")),
            ("https://new.example$0", Some("https://new.example$0")),
            ("http://new.example:81/$1", Some("http://new.example:81/$1")),
            ("https://new.example$1", None),
            ("https://$1.example/", None),
            ("//new.example/", None),
            ("new.example/a", None),
            ("javascript://a/", None),
            ("/a\r\nb", None),
        ] {
            let parsed = Target::parse(given).ok();
            assert_eq!(parsed.as_ref().map(Target::as_str), expect, "{given}");
        }
    }
}
