//! The headers between a folder's server and the nodes in front of it.
//!
//! A folder sends a file only at that file's own URL. For any other URL, it names the file in a 404,
//! and the edge requests it under its own guards. What does not know the header sees the 404.

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use crate::url::Path;

/// The `Cache-Control` of a response whose lifetime the site may choose. It is short, so that a
/// changed file needs no purge. Earlier releases send the same.
pub const DEFAULT_CACHE_CONTROL: &str = "public, max-age=2, stale-if-error=600";
/// In a request: a rule has authenticated the viewer.
pub const AUTHENTICATED: HeaderName = HeaderName::from_static("shoal-authenticated");
/// In a response: why the folder does not serve a file that it has.
pub const REFUSED: HeaderName = HeaderName::from_static("shoal-refused");

/// In a response, see [`Target`]. In a request: it is for a target, to which no row applies.
pub const TARGET: HeaderName = HeaderName::from_static("shoal-file");
/// The value of that header in a request that is for no target, but asks for the present one.
pub const ASKED_AGAIN: &str = "again";

/// The file that the viewer is to get in place of a 404.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The status that it is sent with.
    pub status: StatusCode,
    /// Its own URL, without a query.
    pub path: Path,
    /// Whether the copy of its own URL would be wrong, so that it must come from the folder.
    pub is_passed: bool,
    /// The headers in which `_headers` makes the requested URL differ from that. An empty value
    /// removes one.
    pub headers: HeaderMap,
}

impl Target {
    /// Takes the one that [`Target::put`] has put into a `response` out of it.
    pub fn take(response: &mut HeaderMap) -> Option<Target> {
        let lines = Vec::from_iter(response.get_all(TARGET).iter().cloned());
        response.remove(TARGET);
        let (first, others) = lines.split_first()?;
        let (status, path) = first.to_str().ok()?.split_once(' ')?;
        let (path, mode) = path.split_once(' ').unwrap_or((path, ""));
        let header = |line: &HeaderValue| {
            let (name, value) = str::from_utf8(line.as_bytes()).ok()?.split_once(':')?;
            Some((name.parse().ok()?, value.as_bytes().try_into().ok()?))
        };
        Some(Target {
            status: status.parse().ok().filter(|it: &StatusCode| !it.is_informational())?,
            path: Path::parse(path).ok()?.with_query(None),
            is_passed: mode == "pass",
            headers: others.iter().filter_map(header).collect::<HeaderMap>(),
        })
    }

    /// Puts it into a `response`, with a line for each of its headers.
    pub fn put(&self, response: &mut HeaderMap) {
        let mode = if self.is_passed { " pass" } else { "" };
        let first = format!("{} {}{mode}", self.status.as_u16(), self.path).into_bytes();
        let others = self.headers.iter();
        let others =
            others.map(|(name, it)| [name.as_str().as_bytes(), b":", it.as_bytes()].concat());
        for line in [first].into_iter().chain(others) {
            response.append(TARGET, HeaderValue::try_from(line).expect("its parts are printable"));
        }
    }

    /// Whether it is the file `/about.html` for the `requested` path `/about`.
    pub fn is_page_of(&self, requested: &Path) -> bool {
        self.status == StatusCode::OK
            && self.path.as_str().strip_suffix(".html") == Some(requested.without_query())
    }
}

/// The paths at which a folder may have the same page as at `path`, which comes first.
pub fn spellings(path: &str) -> Vec<String> {
    let mut all = vec![path.to_owned()];
    if let Some(directory) = path.strip_suffix("index.html").filter(|it| it.ends_with('/')) {
        all.extend([directory.to_owned(), format!("{directory}index")]);
    } else if path.ends_with('/') {
        all.extend([format!("{path}index.html"), format!("{path}index")]);
    } else {
        all.extend(path.strip_suffix(".html").map(str::to_owned));
    }
    all
}

/// Whether a redirect to `location` only gives the page at `path` another of its [`spellings`].
pub fn is_respelling(location: &str, path: &str) -> bool {
    let to = location.split(['?', '#']).next().unwrap_or_default();
    spellings(path).iter().any(|it| it.trim_end_matches('/') == to.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_keeps_its_form() {
        let link = HeaderValue::from_bytes("<a:b>; ä".as_bytes()).unwrap();
        let headers = HeaderMap::from_iter([(http::header::LINK, link)]);
        let path = Path::parse("/a").unwrap();
        let target = Target { status: StatusCode::GONE, path, is_passed: true, headers };
        let mut response = HeaderMap::new();
        target.put(&mut response);
        assert_eq!(Vec::from_iter(response.get_all(TARGET)), ["410 /a pass", "link:<a:b>; ä"]);
        assert_eq!(Target::take(&mut response), Some(target));
        assert!(response.is_empty());
    }
}
