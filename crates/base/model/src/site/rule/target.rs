//! Where a redirect or a rewrite leads.

use serde::{Deserialize, Serialize};

use super::variables::{Variable, Variables};
use crate::limits::rules::RULE_TEXT_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::percent;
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
        let sample = |text: String, it: Variable| match it {
            Variable::Scheme => text.replace(it.as_str(), "https"),
            _ => text.replace(it.as_str(), "x"),
        };
        let sample = Variable::all_in(given).fold(given.to_owned(), sample);
        let (scheme, authority, _) = url::split(&sample);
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

    /// Whether its scheme or host has a variable.
    pub fn has_variable_host(&self) -> bool {
        let (_, _, rest) = url::split(&self.0);
        Variable::all_in(&self.0[..self.0.len() - rest.len()]).next().is_some()
    }

    /// It with `captures` for `$0` to `$9`, and with the values of `variables`. Each stays one
    /// value in a query, and a variable one segment in a path.
    pub fn expand(&self, captures: &[&str], variables: Option<&Variables>) -> String {
        let mut text = String::with_capacity(self.0.len());
        let mut rest = self.as_str();
        while let Some(at) = rest.find('$') {
            text += &rest[..at];
            rest = &rest[at..];
            let number = rest[1..].chars().next().and_then(|first| first.to_digit(10));
            if let Some(capture) = number.and_then(|number| captures.get(number as usize)) {
                let special: &[u8] = if text.contains('?') { b"&+;=" } else { b"" };
                text += &percent::encode(capture.as_bytes(), |byte| !special.contains(&byte));
                rest = &rest[2..];
            } else if let Some((variable, all)) = Variable::leading(rest).zip(variables) {
                let value = all.get(variable);
                let is_host = variable == Variable::Host && url::split(&text).2.is_empty();
                text += &if is_host { value.into_owned() } else { percent::component(&*value) };
                rest = &rest[variable.as_str().len()..];
            } else {
                text.push('$');
                rest = &rest[1..];
            }
        }
        text += rest;
        // A browser takes `//a` and `/\a` for the host `a`.
        if self.is_path() { ["/", text.trim_start_matches(['/', '\\'])].concat() } else { text }
    }

    /// What begins with each `$`.
    pub(crate) fn references(&self) -> impl Iterator<Item = &str> {
        self.0.match_indices('$').map(|(at, _)| &self.0[at..])
    }
}

/// `location` with `query` after its own.
pub fn with_query(location: String, query: Option<&str>) -> String {
    let Some(query) = query.filter(|query| !query.is_empty()) else { return location };
    let (url, fragment) = location.split_at(location.find('#').unwrap_or(location.len()));
    [url, if url.contains('?') { "&" } else { "?" }, query, fragment].concat()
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
