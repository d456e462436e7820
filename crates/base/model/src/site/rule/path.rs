//! The patterns for paths in rules, compiled when they are read.
//!
//! Each can be compared with the canonical path exactly, or loosely with a decoded spelling of it:
//! then neither case nor a final slash matters, as for many origins.

use std::fmt;
use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};
use serde::{Serialize, Serializer};

use super::values::Value;
use crate::limits::GLOB_STARS_MAX;
use crate::limits::rules::{REGEX_BYTES_MAX, RULE_TEXT_BYTES_MAX};
use crate::name::Invalid;
use crate::percent;
use crate::url::Path;
use crate::wildcard::Wildcard;

/// A path in which `*` stands for any characters.
#[derive(Clone, PartialEq, Eq)]
pub struct PathWildcard {
    text: Arc<str>,
    canonical: Arc<str>,
    /// Decoded, and without a final slash unless that follows a star, and so means directories.
    loose: Arc<[u8]>,
}

/// A regular expression for paths. Matching takes linear time.
#[derive(Clone)]
pub struct PathRegex(Arc<[Regex; 2]>);

impl PathWildcard {
    /// Whether it matches a canonical `path`.
    pub fn matches(&self, path: &str) -> bool {
        Wildcard::Star.matches(&*self.canonical, path)
    }

    /// Whether it matches a decoded `path` loosely. `/a/*` then matches `/a` too.
    #[inline]
    pub fn matches_loosely(&self, path: &[u8]) -> bool {
        let matches = |pattern: &[u8], path| Wildcard::StarIgnoringCase.matches(pattern, path);
        let bare = path.strip_suffix(b"/").unwrap_or(path);
        matches(&self.loose, bare)
            || bare.len() < path.len() && matches(&self.loose, path)
            || self.loose.strip_suffix(b"/*").is_some_and(|directory| matches(directory, bare))
    }

    /// What each star stands for in `path`, if it matches. Earlier stars take as little as they
    /// can.
    pub fn captures<'a>(&self, path: &'a str) -> Option<Vec<&'a str>> {
        let mut parts = self.canonical.split('*');
        let mut rest = path.strip_prefix(parts.next()?)?;
        let Some(last) = parts.next_back() else { return rest.is_empty().then(Vec::new) };
        rest = rest.strip_suffix(last)?;
        let mut captures = Vec::new();
        for part in parts {
            let (capture, after) = rest.split_once(part)?;
            captures.push(capture);
            rest = after;
        }
        captures.push(rest);
        Some(captures)
    }

    /// The pattern in canonical form.
    pub fn canonical(&self) -> &str {
        &self.canonical
    }

    /// What every matching path begins with.
    pub fn start(&self) -> &str {
        self.canonical.split('*').next().unwrap_or_default()
    }

    /// What all paths that it matches loosely begin with, in some case.
    pub(super) fn literal_start(&self) -> &[u8] {
        let start = self.loose.split(|byte| *byte == b'*').next().unwrap_or_default();
        start.strip_suffix(b"/").unwrap_or(start)
    }

    pub(super) fn captures_len(&self) -> usize {
        self.canonical.matches('*').count()
    }
}

impl Value for PathWildcard {
    type Error = Invalid;
    fn read(given: &str) -> Result<PathWildcard, Invalid> {
        let refuse = |expected| Err(Invalid::new("path", given, expected));
        if !given.starts_with(['/', '*']) {
            return refuse("a path such as /admin/* or *.php; a regular expression is path_regex");
        } else if given.contains(['?', '#']) {
            return refuse(
                "no ? or #: only * is a wildcard, and `query` is a condition of its own",
            );
        } else if given.len() > RULE_TEXT_BYTES_MAX || given.matches('*').count() > GLOB_STARS_MAX {
            return refuse("at most 2 KiB and 8 stars");
        }
        let slash = if given.starts_with('/') { "" } else { "/" };
        let path = Path::parse(&[slash, &given.replace(' ', "%20")].concat())?;
        let loose = percent::decode(path.with_slashes_merged().as_str().as_bytes());
        let bare = loose.strip_suffix(b"/").filter(|bare| !bare.ends_with(b"*"));
        let loose = bare.unwrap_or(&loose).into();
        Ok(PathWildcard { text: given.into(), canonical: path.as_str().into(), loose })
    }
}

impl PathRegex {
    /// Whether it is found in a canonical `path`.
    pub fn matches(&self, path: &str) -> bool {
        self.0[0].is_match(path.as_bytes())
    }

    /// Whether it is found in a decoded `path` loosely.
    pub fn matches_loosely(&self, path: &[u8]) -> bool {
        let [_, loose] = &*self.0;
        loose.is_match(path)
            || match path.strip_suffix(b"/") {
                Some(bare) => loose.is_match(bare),
                None => self.names_directory(path),
            }
    }

    /// Whether it is found in `path` with a final slash, because of that directory's name: `/$`
    /// stands for directories, and not for all files.
    fn names_directory(&self, path: &[u8]) -> bool {
        let [_, loose] = &*self.0;
        let parent = path.iter().rposition(|byte| *byte == b'/').map_or(path, |at| &path[..=at]);
        self.as_str().trim_end_matches(['$', ')', '*', '.']).ends_with('/')
            && loose.is_match(&[path, b"/"].concat())
            && !loose.is_match(&[parent, b"\0/"].concat())
    }

    /// Its groups in `path`, if it is found. One that took no part is empty.
    pub fn captures<'a>(&self, path: &'a str) -> Option<Vec<&'a str>> {
        let found = self.0[0].captures(path.as_bytes())?;
        let groups = found.iter().skip(1);
        Some(groups.map(|it| it.and_then(|it| path.get(it.range())).unwrap_or_default()).collect())
    }

    pub(super) fn captures_len(&self) -> usize {
        self.0[0].captures_len() - 1
    }

    /// What all paths that it matches begin with, in some case, as far as that is obvious.
    pub fn literal_start(&self) -> &[u8] {
        let anchored = self.as_str().strip_prefix('^').filter(|rest| !rest.contains('|'));
        let rest = anchored.unwrap_or_default().as_bytes();
        let is_literal = |byte: &&u8| byte.is_ascii_alphanumeric() || b"/-_".contains(byte);
        let end = rest.iter().take_while(is_literal).count();
        // Repetitions can be stacked, as in `a+?` or `a+*`.
        let is_repeated = matches!(rest.get(end), Some(b'?' | b'*' | b'+' | b'{'));
        &rest[..end.saturating_sub(is_repeated.into())]
    }

    fn as_str(&self) -> &str {
        self.0[0].as_str()
    }
}

impl Value for PathRegex {
    type Error = RegexError;
    fn read(given: &str) -> Result<PathRegex, RegexError> {
        if given.len() > RULE_TEXT_BYTES_MAX || !given.is_ascii() {
            return Err(RegexError::Text);
        }
        let build = |expression: &str, is_loose| {
            let mut builder = RegexBuilder::new(expression);
            builder.unicode(false).dot_matches_new_line(true).case_insensitive(is_loose);
            builder.size_limit(REGEX_BYTES_MAX).dfa_size_limit(REGEX_BYTES_MAX).build()
        };
        let exact = build(given, false)?;
        // A stored expression must stay readable, even if the longer one is beyond the limit.
        let loose = build(&with_decoded_escapes(given), true).or_else(|_| build(given, true))?;
        Ok(PathRegex(Arc::new([exact, loose])))
    }
}

/// `expression`, in which each escape such as `%20` also matches its byte. Classes stay as they are.
fn with_decoded_escapes(expression: &str) -> String {
    let mut decoded = String::with_capacity(expression.len());
    let mut classes = 0_usize;
    let mut rest = expression;
    while let Some(first) = rest.bytes().next() {
        let unescaped = rest.strip_prefix("\\%").map_or(rest, |_| &rest[1..]);
        if let Some(byte) = percent::leading_escape(unescaped.as_bytes()).filter(|_| classes == 0) {
            decoded += &format!("(?:{}|\\x{byte:02X})", &unescaped[..3]);
            rest = &unescaped[3..];
            continue;
        }
        match first {
            b'[' => classes += 1,
            b']' => classes = classes.saturating_sub(1),
            _ => {}
        }
        let (token, after) = rest.split_at(if first == b'\\' { rest.len().min(2) } else { 1 });
        decoded += token;
        rest = after;
    }
    decoded
}

/// Why a regular expression is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RegexError {
    #[error("expected at most 2 KiB of ASCII: write other characters as in a URL, such as %C3%A9")]
    Text,
    #[error("not a regular expression: {}", reason(.0))]
    Syntax(#[from] regex::Error),
}

/// The last line of the library's message, which first draws the expression.
fn reason(error: &regex::Error) -> String {
    let message = error.to_string();
    message.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

impl PartialEq for PathRegex {
    fn eq(&self, other: &PathRegex) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for PathRegex {}

impl Serialize for PathWildcard {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl Serialize for PathRegex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl fmt::Debug for PathWildcard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for PathRegex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn captures_exist_for_every_match_and_rebuild_it(
            pattern in "/[ab/*]{0,6}",
            path in "/[ab/]{0,8}",
        ) {
            let wildcard = PathWildcard::read(&pattern).unwrap();
            let captures = wildcard.captures(&path);
            prop_assert_eq!(captures.is_some(), wildcard.matches(&path));
            if let Some(captures) = captures {
                let rebuilt = captures.iter().fold(pattern, |text, it| text.replacen('*', it, 1));
                prop_assert_eq!(rebuilt, path);
            }
        }
    }

    #[test]
    fn mistakes_in_patterns_are_named() {
        for given in ["admin/*", "^/admin", "/a?b=1", "/*/*/*/*/*/*/*/*/*"] {
            assert!(PathWildcard::read(given).is_err(), "{given}");
        }
        let error = PathRegex::read("^/(?!a)").unwrap_err().to_string();
        assert!(error.contains("look-around") && !error.contains('\n'), "{error}");
        assert!(PathRegex::read("(a{1000}){1000}").is_err());
    }
}
