//! Whether a behavior's `bypass` covers a request.

use http::HeaderMap;
use model::behavior::Bypass;
use model::{Distribution, NamePattern, Path, percent};

use crate::cookies;
use crate::readings::{Readings, covers_loosely};

/// What of a request is in the lists of `bypass`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Match {
    /// Its path.
    Path,
    /// One of its cookies.
    Cookie,
    /// One of its headers.
    Header,
    /// One of its query parameters.
    Query,
    /// None of these, but a rule has `bypass_cache`.
    Rule,
}

impl Match {
    /// The reason for `detail` in `Cache-Status` and logs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Match::Path => "bypass-path",
            Match::Cookie => "bypass-cookie",
            Match::Header => "bypass-header",
            Match::Query => "bypass-query",
            Match::Rule => "bypass-rule",
        }
    }
}

/// Why a request for `path` bypasses the cache, if it does. It was for `viewer_path` before a
/// rewrite. Names of query parameters are decoded, as origins do.
pub fn find(
    (distribution, bypass): (&Distribution, &Bypass),
    path: &Path,
    viewer_path: Option<&Path>,
    headers: &HeaderMap,
) -> Option<Match> {
    let lists = |names: &[NamePattern], name: &[u8]| names.iter().any(|it| it.matches(name));
    let is_listed_pair = |pair: &str| {
        let name = pair.split('=').next().unwrap_or(pair);
        lists(&bypass.query_strings, &percent::decode(name.as_bytes()))
    };
    let is_listed = |path: &Path| {
        let readings = Readings::of(distribution, path);
        readings.any(|path| bypass.paths.iter().any(|it| covers_loosely(it, path)))
    };
    if !bypass.paths.is_empty() && (is_listed(path) || viewer_path.is_some_and(is_listed)) {
        Some(Match::Path)
    } else if cookies::all(headers).any(|it| lists(&bypass.cookies, it.name.trim_ascii())) {
        Some(Match::Cookie)
    } else if bypass.headers.iter().any(|it| headers.keys().any(|name| it.matches_header(name))) {
        Some(Match::Header)
    } else {
        path.query()?.split('&').any(is_listed_pair).then_some(Match::Query)
    }
}
