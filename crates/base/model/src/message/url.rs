//! The canonical URL. The cache key, purges and the upstream request all use the same parsed form,
//! so they cannot disagree about what a URL means.
//!
//! Host: lower case, no port, no trailing dot. Path: percent-encoding normalised (RFC 3986
//! §6.2.2: unreserved characters decoded, hex in upper case), dot segments removed (§5.2.4), the
//! query kept as sent. `%2F` stays encoded: it is data, not a separator. Double slashes are kept
//! unless a distribution merges them. A host in other letters than ASCII becomes the `xn--` name
//! that browsers send for it (UTS 46, RFC 5891).

mod authority;
mod input;
mod raw;
mod scheme;
pub(crate) mod spelling;

use std::borrow::Borrow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::limits::URL_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::percent;

pub use authority::Authority;
pub use input::{Url, split};
pub use raw::{escape, has_raw_query, with_raw_query};
pub use scheme::Scheme;

/// The host a viewer asked for: lower case, without a port or trailing dot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("shop.example", "*.shop.example")))]
#[serde(try_from = "String", into = "String")]
pub struct Host(Arc<str>);

impl Borrow<str> for Host {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Host {
    /// Parses the `Host` field or the authority of a URL; a port is dropped, since a site
    /// answers on any.
    pub fn parse(given: &str) -> Result<Host, Invalid> {
        let is_plain = |byte: &u8| matches!(byte, b'a'..=b'z' | b'.' | b'0'..=b'9' | b'-');
        let is_canonical = (1..=255).contains(&given.len())
            && !given.ends_with('.')
            && given.as_bytes().iter().all(is_plain);
        if is_canonical {
            return Ok(Host(given.into()));
        }
        let refuse = || Invalid::new("host", given, "a host name or address with an optional port");
        let name = strip_port(given).ok_or_else(refuse)?;
        let name = name.strip_suffix('.').unwrap_or(name);
        let bracketed = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Some(address) = bracketed {
            let address: std::net::Ipv6Addr = address.parse().map_err(|_| refuse())?;
            return Ok(Host(format!("[{address}]").into()));
        }
        let in_ascii = match name.is_ascii() {
            true => None,
            false => Some(idna::domain_to_ascii(name).map_err(|_| refuse())?),
        };
        let name = in_ascii.as_deref().unwrap_or(name);
        let known =
            |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'*');
        let fits = (1..=255).contains(&name.len()) && name.bytes().all(known);
        match fits && !name.ends_with('.') {
            true if name.bytes().any(|byte| byte.is_ascii_uppercase()) => {
                Ok(Host(name.to_ascii_lowercase().into()))
            }
            true => Ok(Host(name.into())),
            false => Err(refuse()),
        }
    }

    /// The host as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

checked_text!(Host);

fn strip_port(given: &str) -> Option<&str> {
    let after_address = given.bytes().rposition(|byte| byte == b']').map_or(0, |end| end + 1);
    match given[after_address..].bytes().position(|byte| byte == b':') {
        None => Some(given),
        Some(colon) => {
            let (name, port) = given.split_at(after_address + colon);
            let digits = &port[1..];
            (digits.is_empty() || digits.parse::<u16>().is_ok()).then_some(name)
        }
    }
}

/// A canonical path with its query, always starting with `/`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct Path(Arc<str>);

impl Path {
    /// Parses the origin-form of a request target (RFC 9112 §3.2.1) or the path of a purge. Bytes
    /// beyond ASCII are percent-encoded (RFC 3987 §3.1).
    #[inline]
    pub fn parse(given: &str) -> Result<Path, Invalid> {
        match is_plain(given.as_bytes()) {
            true => Ok(Path(given.into())),
            false => Path::parse_any(given),
        }
    }

    fn parse_any(given: &str) -> Result<Path, Invalid> {
        let expected = "printable characters starting with /, at most 8 KiB when percent-encoded";
        let refuse = || Invalid::new("path", given, expected);
        let printable = given.bytes().all(|byte| (0x21..=0x7e).contains(&byte) && byte != b'#');
        if !printable && !given.is_ascii() {
            return Path::parse(&escape(given.as_bytes(), b"")).map_err(|_| refuse());
        }
        if !given.starts_with('/') || given.len() > URL_BYTES_MAX || !printable {
            return Err(refuse());
        }
        let (path, query) = split_query(given);
        if is_canonical(path) {
            return Ok(Path(given.into()));
        }
        let mut canonical = remove_dot_segments(&normalise_percent(path));
        if let Some(query) = query {
            canonical.push('?');
            canonical.push_str(query);
        }
        Ok(Path(canonical.into()))
    }

    /// The path `/`.
    pub fn root() -> Path {
        Path("/".into())
    }

    /// Path and query as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The path without its query.
    #[inline]
    pub fn without_query(&self) -> &str {
        split_query(&self.0).0
    }

    /// The query, without its question mark, if there is one.
    pub fn query(&self) -> Option<&str> {
        split_query(&self.0).1
    }

    /// The same path with another query, which must be made of parts of a parsed one.
    pub fn with_query(&self, query: Option<&str>) -> Path {
        let path = self.without_query();
        match query {
            Some(query) => Path(format!("{path}?{query}").into()),
            None => Path(path.into()),
        }
    }

    /// The same path without the query parameter `name`.
    pub fn without_parameter(&self, name: &str) -> Path {
        let Some(query) = self.query() else { return self.clone() };
        let others: Vec<_> =
            query.split('&').filter(|it| it.split('=').next() != Some(name)).collect();
        self.with_query((!others.is_empty()).then(|| others.join("&")).as_deref())
    }

    /// The same path with every run of slashes as one. Dot segments are gone already, so nothing
    /// else changes.
    pub fn with_slashes_merged(&self) -> Path {
        if !self.without_query().contains("//") {
            return self.clone();
        }
        let mut merged = String::with_capacity(self.0.len());
        for letter in self.without_query().chars() {
            if !(letter == '/' && merged.ends_with('/')) {
                merged.push(letter);
            }
        }
        match self.query() {
            Some(query) => Path(format!("{merged}?{query}").into()),
            None => Path(merged.into()),
        }
    }

    /// Every directory prefix of the path, shortest first: `/a/b/c` gives `/`, `/a/`, `/a/b/`.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        let path = self.without_query();
        path.match_indices('/').map(move |(at, _)| &path[..=at])
    }
}

checked_text!(Path);

/// Whether a target is valid and canonical at first sight, as most are.
#[inline]
fn is_plain(target: &[u8]) -> bool {
    const OTHER: u8 = 1;
    const DOT: u8 = 2;
    /// Shifted, it is [`DOT`].
    const SLASH: u8 = DOT << 1;
    static CLASSES: [u8; 256] = {
        let mut classes = [OTHER; 256];
        let mut byte = b'!';
        while byte <= b'~' {
            classes[byte as usize] = match byte {
                b'#' | b'%' => OTHER,
                b'.' => DOT,
                b'/' => SLASH,
                _ => 0,
            };
            byte += 1;
        }
        classes
    };
    let (found, _) = target.iter().fold((0, 0), |(found, before), byte| {
        let class = CLASSES[usize::from(*byte)];
        (found | (class & OTHER) | (class & (before >> 1) & DOT), class)
    });
    found == 0 && target.first() == Some(&b'/') && target.len() <= URL_BYTES_MAX
}

/// Whether a path has neither an escape nor a dot segment, which is the case for nearly all.
fn is_canonical(path: &str) -> bool {
    let bytes = path.as_bytes();
    !bytes.contains(&b'%') && !bytes.windows(2).any(|pair| pair == b"/.")
}

/// Path and query.
#[inline]
fn split_query(target: &str) -> (&str, Option<&str>) {
    let mark = memchr::memchr(b'?', target.as_bytes());
    mark.map_or((target, None), |at| (&target[..at], Some(&target[at + 1..])))
}

fn normalise_percent(path: &str) -> String {
    let bytes = path.as_bytes();
    let mut out = String::with_capacity(path.len());
    let mut at = 0;
    while at < bytes.len() {
        let decoded = percent::leading_escape(&bytes[at..]);
        match decoded {
            Some(byte) if percent::is_unreserved(byte) && !ends_inside_an_escape(&out) => {
                out.push(char::from(byte))
            }
            Some(_) => out.push_str(&path[at..at + 3].to_ascii_uppercase()),
            None => out.push(char::from(bytes[at])),
        }
        at += if decoded.is_some() { 3 } else { 1 };
    }
    out
}

/// Whether one more digit would complete an escape that was none: `%7%41` must not become `%7A`,
/// which would be decoded to another path the next time.
fn ends_inside_an_escape(out: &str) -> bool {
    matches!(out.as_bytes(), [.., b'%'] | [.., b'%', _])
}

fn remove_dot_segments(path: &str) -> String {
    let mut kept: Vec<&str> = Vec::new();
    let mut segments = path[1..].split('/').peekable();
    while let Some(segment) = segments.next() {
        let last = segments.peek().is_none();
        match segment {
            "." | ".." => {
                if segment == ".." {
                    kept.pop();
                }
                if last {
                    kept.push("");
                }
            }
            _ => kept.push(segment),
        }
    }
    let mut out = String::with_capacity(path.len());
    for segment in &kept {
        out.push('/');
        out.push_str(segment);
    }
    if kept.is_empty() {
        out.push('/');
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn equivalent_paths_become_one() {
        for (given, expect) in [
            ("/", "/"),
            ("/a/./b", "/a/b"),
            ("/a/../b", "/b"),
            ("/%7%41", "/%7%41"),
            ("/%%41%2f%41", "/%%41%2FA"),
            ("/../../b", "/b"),
            ("/a/..", "/"),
            ("/a/b/.", "/a/b/"),
            ("/%7Ea%2fb", "/~a%2Fb"),
            ("/a%2E%2E/b", "/a../b"),
            ("/%2e%2e/b", "/b"),
            ("/a//b", "/a//b"),
            ("/x?q=%7e/../y", "/x?q=%7e/../y"),
            ("/100%", "/100%"),
            ("/ä?q=ä&j={\"a\":1}", "/%C3%A4?q=%C3%A4&j={\"a\":1}"),
            ("/%zz", "/%zz"),
        ] {
            let path = Path::parse(given).unwrap();
            assert_eq!(path.as_str(), expect, "{given}");
            assert_eq!(Path::parse(path.as_str()).unwrap(), path, "not idempotent: {given}");
        }
    }

    #[test]
    fn slashes_are_merged_in_the_path_and_nowhere_else() {
        for (given, expect) in [
            ("/a//b", "/a/b"),
            ("//", "/"),
            ("///a///", "/a/"),
            ("/a?b//c", "/a?b//c"),
            ("//a?b//c", "/a?b//c"),
            ("/a/%2F/b", "/a/%2F/b"),
            ("/a//../b", "/a/b"),
        ] {
            let merged = Path::parse(given).unwrap().with_slashes_merged();
            assert_eq!(merged.as_str(), expect, "{given}");
            assert_eq!(merged.with_slashes_merged(), merged, "not idempotent: {given}");
            assert_eq!(Path::parse(merged.as_str()), Ok(merged), "not canonical: {given}");
        }
    }

    proptest! {
        #[test]
        fn a_canonical_url_is_its_own_canonical_form(
            given in "/([a.%/~2eEfF]|%2[eEfF]|%7[eE]|\\.\\.|//){0,24}(\\?[!-~&&[^#]]{0,12})?",
        ) {
            let path = Path::parse(&given).unwrap();
            prop_assert_eq!(Path::parse(path.as_str()).unwrap(), path.clone());
            let merged = path.with_slashes_merged();
            prop_assert_eq!(merged.with_slashes_merged(), merged.clone());
            prop_assert_eq!(Path::parse(merged.as_str()).unwrap(), merged);
            let plain = given.split('?').next().unwrap();
            if is_canonical(plain) {
                prop_assert_eq!(remove_dot_segments(&normalise_percent(plain)), plain);
            }
            let is_dot = |segment: &str| segment == "." || segment == "..";
            prop_assert!(!path.without_query().split('/').any(is_dot), "{path}");
            prop_assert_eq!(path.query(), given.split_once('?').map(|(_, query)| query));
        }

        #[test]
        fn a_plain_target_is_one_that_parsing_leaves_as_it_is(given in "/?[a./%?# é]{0,8}") {
            prop_assert_eq!(Path::parse(&given), Path::parse_any(&given));
        }

        #[test]
        fn a_canonical_host_is_its_own_canonical_form(
            given in "[a-zA-Z0-9-]{1,8}(\\.[a-zA-Z0-9-]{1,8}){0,2}\\.?(:[0-9]{0,4})?",
        ) {
            let host = Host::parse(&given).unwrap();
            prop_assert_eq!(Host::parse(host.as_str()).unwrap(), host.clone());
            prop_assert_eq!(Host::parse(&given.to_ascii_uppercase()).unwrap(), host);
        }

        #[test]
        fn any_text_parses_or_is_refused(given in any::<String>()) {
            let _ = (Path::parse(&given), Host::parse(&given));
        }
    }

    #[test]
    fn an_ambiguous_path_is_refused() {
        for bad in [
            "",
            "a",
            "*",
            "/a b",
            "/a\tb",
            "/ä b",
            "/a#b",
            &format!("/{}", "x".repeat(URL_BYTES_MAX)),
        ] {
            assert!(Path::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_host_loses_case_port_and_final_dot() {
        for (given, expect) in [
            ("Shop.Example:8080", "shop.example"),
            ("shop.example.", "shop.example"),
            ("[::1]:80", "[::1]"),
            ("[0:0::0:1]", "[::1]"),
            ("[2001:DB8::A]", "[2001:db8::a]"),
            ("127.0.0.1:1", "127.0.0.1"),
            ("a:", "a"),
            ("BÜCHER.example:80", "xn--bcher-kva.example"),
            ("*.bücher.example", "*.xn--bcher-kva.example"),
            ("xn--bcher-kva.example", "xn--bcher-kva.example"),
        ] {
            assert_eq!(Host::parse(given).unwrap().as_str(), expect);
        }
        for bad in ["", ":80", "a..", ".", "a b", "a/b", "a:x", "[::1", "[zz]", "a@b", "a\u{2028}b"]
        {
            assert!(Host::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn directories_run_from_the_root_down() {
        let path = Path::parse("/a/b/c?d=/e/").unwrap();
        assert_eq!(path.directories().collect::<Vec<_>>(), ["/", "/a/", "/a/b/"]);
    }
}
