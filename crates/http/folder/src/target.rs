//! What the edge is told about a file that answers another URL than its own.

use caching::unfinished::{FORBIDDING, states_lifetime};
use http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::Path;
use model::fields::folder::{Target, is_respelling};
use model::fields::remove_where;

use crate::lookup::Lookup;
use crate::settings::{Action, has_directive};

/// The target at `path`, for a `url` to which `_headers` gives the headers `wanted`.
pub(crate) fn target(
    lookup: &Lookup<'_>,
    url: &Path,
    status: StatusCode,
    path: Path,
    wanted: HeaderMap,
) -> Target {
    let Lookup { settings, host, .. } = *lookup;
    let of_file = settings.headers(&path, &mut |_, _| {});
    let mut headers = HeaderMap::new();
    for name in wanted.keys().chain(of_file.keys().filter(|it| !wanted.contains_key(*it))) {
        if !wanted.contains_key(name) {
            headers.insert(name, HeaderValue::from_static(""));
        } else if wanted.get_all(name) != of_file.get_all(name) {
            headers.extend(wanted.get_all(name).iter().map(|it| (name.clone(), it.clone())));
        }
    }
    // No purge of the requested URL's tags would cover the copy.
    let has_own_tags = headers.keys().any(caching::is_tag_field);
    let is_kept = |name: &HeaderName| {
        status.is_success()
            && [CONTENT_ENCODING, CONTENT_TYPE].contains(name)
            && wanted.contains_key(name)
            || name == CACHE_CONTROL && FORBIDDING.iter().any(|it| has_directive(&wanted, name, it))
    };
    remove_where(&mut headers, |name| is_about_file(name) && !is_kept(name));
    // The file's lifetime would keep browsers from the file that the next deploy brings for `url`.
    if status.is_success() && !is_respelling(url.without_query(), path.as_str()) {
        let is_short = |name| {
            FORBIDDING.iter().chain(&["max-age=0"]).any(|it| has_directive(&of_file, name, it))
        };
        for name in of_file.keys().filter(|it| states_lifetime(it) && !is_short(it)) {
            let value = if name == CACHE_CONTROL { "max-age=2" } else { "" };
            headers.entry(name).or_insert(HeaderValue::from_static(value));
        }
    }
    let has_row = match settings.action(host, &path, Some(&path)) {
        Some(Action::Serve { status, path: to, .. }) => !status.is_success() || to != path,
        action => action.is_some(),
    };
    Target { status, path, is_passed: has_own_tags || has_row, headers }
}

/// Whether a header of `_headers` is only right for the URL's own file. With its lifetime, a 404 or
/// a fallback page would outlast the deploy that brings the file.
pub(crate) fn is_about_file(name: &HeaderName) -> bool {
    [CONTENT_ENCODING, CONTENT_TYPE].contains(name)
        || states_lifetime(name)
        || caching::is_tag_field(name)
}
