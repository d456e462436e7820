//! The URLs that a signed policy is for: `*` stands for any characters and `?` for exactly one,
//! each within the protocol, the domain, the path or the query.
//!
//! `\?` is the question mark before a query. Signers often forget the backslash, so `?` can also
//! stand for it. A path that ends with `*` includes all queries, and a domain that does so all
//! paths.
//!
//! A path with a wildcard must also cover all that an origin may read in the requested one.

use model::{Path, Wildcard};

use crate::behavior::glob;
use crate::readings::{Readings, decoded};

/// The parts of a requested URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Url<'a> {
    pub(super) scheme: &'static str,
    /// With its port, as sent.
    pub(super) host: &'a str,
    pub(super) path: &'a str,
    /// Without the parameters of the signature.
    pub(super) query: Option<String>,
}

impl Url<'_> {
    /// Whether `pattern` covers it.
    pub(super) fn is_covered_by(&self, pattern: &str) -> bool {
        let is_protocol = |text: &str| {
            text.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'*' || byte == b'?')
        };
        let (scheme, rest) = match pattern.split_once("://") {
            Some((scheme, rest)) if is_protocol(scheme) => (scheme, rest),
            Some(_) | None if pattern.starts_with('*') => ("*", pattern),
            Some(_) | None => return false,
        };
        let (domain, path) = match rest.find('/') {
            Some(at) => rest.split_at(at),
            None if rest.ends_with('*') => (rest, "/*"),
            None => (rest, "/"),
        };
        glob(scheme, self.scheme)
            && glob(domain, self.host)
            && splits(path).any(|(path, query)| self.ends_with(path, query))
    }

    fn ends_with(&self, path: &str, query: Option<&str>) -> bool {
        let is_same_query = match (query, self.query.as_deref()) {
            (None, None) | (Some("*"), _) => true,
            (None, Some(_)) => path.ends_with('*'),
            (Some(_), None) => false,
            (Some(pattern), Some(query)) => glob(pattern, query),
        };
        let is_exact = !path.contains(['*', '?']);
        is_same_query && glob(path, self.path) && (is_exact || self.stays_within(path))
    }

    fn stays_within(&self, pattern: &str) -> bool {
        let Ok(path) = Path::parse(self.path) else { return false };
        let patterns = decoded(pattern);
        let covers = |path: &[u8]| {
            patterns.iter().any(|pattern| Wildcard::StarAndQuestionMark.matches(pattern, path))
        };
        let readings = Readings::of_path(&path);
        pattern == "/*" || !readings.is_ambiguous() && readings.iter().all(covers)
    }
}

/// The ways to read `pattern` as a path and a query.
fn splits(pattern: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    let escaped = pattern.split_once("\\?").map(|(path, query)| (path, Some(query)));
    let unescaped = pattern.match_indices('?').filter(move |_| escaped.is_none());
    let unescaped = unescaped.map(|(at, _)| (&pattern[..at], Some(&pattern[at + 1..])));
    std::iter::once(escaped.unwrap_or((pattern, None))).chain(unescaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_stay_within_their_part_of_the_url() {
        for (pattern, url, expect) in [
            ("*", "https://x.example/a?b", true),
            ("https://x.example/a", "https://x.example/a", true),
            ("https://x.example/a", "http://x.example/a", false),
            ("http*://x.example/a", "https://x.example/a", true),
            ("*://x.example/a", "http://x.example/a", true),
            ("x.example/a", "https://x.example/a", false),
            ("https://*.example/*", "https://x.example/a/b", true),
            ("https://*.example/*", "https://evil.test/x.example/a", false),
            ("https://x.exa*", "https://x.example/a/b?c", true),
            ("https://x.example", "https://x.example/", true),
            ("https://x.example", "https://x.example/a", false),
            ("*x.example", "https://x.example/", true),
            ("*x.example", "https://x.example/a", false),
            ("*x.example/a", "http://www.x.example/a", true),
            ("https://x.example/a?", "https://x.example/ab", true),
            ("https://x.example/a?", "https://x.example/a", false),
            ("https://x.example/a", "https://x.example/a?b", false),
            ("https://x.example/a*", "https://x.example/a?b", true),
            ("https://x.example/a*b", "https://x.example/a?b", false),
            ("https://x.example/a?size=1", "https://x.example/a?size=1", true),
            ("https://x.example/a\\?size=1", "https://x.example/a?size=1", true),
            ("https://x.example/a\\?size=1", "https://x.example/aXsize=1", false),
            ("https://x.example/a?*", "https://x.example/a?size=1", true),
            ("https://x.example/a?*", "https://x.example/a", true),
            ("https://x.example/?.mp4?s=?", "https://x.example/a.mp4?s=1", true),
            ("https://x.example/1/*", "https://x.example/1/a/../b", true),
            ("https://x.example/1/*", "https://x.example/1/a%2Fb;c//d", true),
            ("https://x.example/1/*", "https://x.example/1/../2/a", false),
            ("https://x.example/1/*", "https://x.example/1/%2e%2e/2/a", false),
            ("https://x.example/1/*", "https://x.example/1/..%2F2/a", false),
            ("https://x.example/1/*", "https://x.example/1/..;/2/a", false),
            ("https://x.example/*.jpg", "https://x.example/a.mp4;.jpg", false),
            ("https://x.example/a%20b;c/*", "https://x.example/a%20b;c/d", true),
            ("https://x.example/1/..%2F2", "https://x.example/1/..%2F2", true),
            ("https://x.example:8443/a", "https://x.example:8443/a", true),
            ("https://x.example/a", "https://x.example:8443/a", false),
        ] {
            let (scheme, rest) = url.split_once("://").unwrap();
            let (host, target) = rest.split_at(rest.find('/').unwrap());
            let (path, query) = match target.split_once('?') {
                Some((path, query)) => (path, Some(query.to_owned())),
                None => (target, None),
            };
            let scheme = if scheme == "https" { "https" } else { "http" };
            let found = Url { scheme, host, path, query }.is_covered_by(pattern);
            assert_eq!(found, expect, "{pattern} {url}");
        }
    }
}
