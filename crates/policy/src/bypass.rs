//! Whether a behavior's `bypass` covers a request.

use http::HeaderMap;
use model::behavior::Bypass;
use model::{NamePattern, Path, percent};

use crate::behavior::matches;
use crate::cookies;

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

/// Why a request for `path`, which means the file `resource`, bypasses the cache, if it does. Names
/// of query parameters are decoded, as origins do.
pub fn find(bypass: &Bypass, [path, resource]: [&Path; 2], headers: &HeaderMap) -> Option<Match> {
    let lists = |names: &[NamePattern], name: &[u8]| names.iter().any(|it| it.matches(name));
    let is_listed_pair = |pair: &str| {
        let name = pair.split('=').next().unwrap_or(pair);
        lists(&bypass.query_strings, &percent::decode(name.as_bytes()))
    };
    let is_listed = |path: &Path| bypass.paths.iter().any(|it| matches(it, path.without_query()));
    if is_listed(path) || resource != path && is_listed(resource) {
        Some(Match::Path)
    } else if cookies::all(headers).any(|it| lists(&bypass.cookies, it.name.trim_ascii())) {
        Some(Match::Cookie)
    } else if bypass.headers.iter().any(|it| headers.keys().any(|name| it.matches_header(name))) {
        Some(Match::Header)
    } else {
        path.query()?.split('&').any(is_listed_pair).then_some(Match::Query)
    }
}
