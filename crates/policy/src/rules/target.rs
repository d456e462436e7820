//! The location of a redirect, and the path of a rewrite.

use model::rule::{Conditions, Redirect, Target};
use model::{Host, Path, RedirectList, Url, percent};

use super::Request;
use crate::readings::{has_parent_segment, local};
use crate::verdict::Scheme;

/// `None` if the request is for that location.
pub(super) fn redirect(request: &Request<'_>, when: &Conditions, to: &Redirect) -> Option<String> {
    let path = request.path.without_query();
    let location = match &to.host {
        Some(other) => origin(request.scheme, &other.host, other.port.or(request.port)) + path,
        None => expand(to.to.as_ref()?, &captures(when, path)?),
    };
    elsewhere(request, with_query(location, request.path.query().filter(|_| to.keep_query)))
}

/// The status and location that `list` has for the request.
pub(super) fn listed(request: &Request<'_>, list: &RedirectList) -> Option<(u16, String)> {
    let Request { host, path, .. } = *request;
    let with_own_query = path.query().and_then(|_| list.find(host, path.as_str()));
    let found = with_own_query.or_else(|| list.find(host, path.without_query()))?;
    let query = path.query().filter(|_| with_own_query.is_none());
    Some((found.status, elsewhere(request, with_query(found.to.to_string(), query))?))
}

/// `None` if a capture makes a `..`, or the path gets too long.
pub(super) fn rewrite(path: &Path, when: &Conditions, to: &Target) -> Option<Path> {
    let target = expand(to, &captures(when, path.without_query())?);
    let climbs = has_parent_segment(target.split('?').next()?);
    Path::parse(&with_query(target, path.query())).ok().filter(|_| !climbs)
}

/// The path of a rewrite to `to`, with a letter for each capture.
pub(super) fn without_captures(to: &Target) -> Option<Path> {
    let mut captures = ["x"; 10];
    captures[0] = "/x";
    Path::parse(&expand(to, &captures)).ok()
}

pub(super) fn origin(scheme: Scheme, host: &Host, port: Option<u16>) -> String {
    let port = port.filter(|port| *port != scheme.default_port());
    format!("{}://{host}{}", scheme.as_str(), port.map(|it| format!(":{it}")).unwrap_or_default())
}

/// The whole path, then the captures of the first pattern that matches.
pub(super) fn captures<'a>(when: &Conditions, path: &'a str) -> Option<Vec<&'a str>> {
    let mut captures = match (&when.path_regex[..], &when.path[..]) {
        ([], []) => Vec::new(),
        ([], wildcards) => wildcards.iter().find_map(|it| it.captures(path))?,
        (regexes, _) => regexes.iter().find_map(|it| it.captures(path))?,
    };
    captures.insert(0, path);
    Some(captures)
}

/// In a query, a capture stays one value.
fn expand(target: &Target, captures: &[&str]) -> String {
    let mut parts = target.as_str().split('$');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let number = part.chars().next().and_then(|first| first.to_digit(10));
        let Some(capture) = number.and_then(|number| captures.get(number as usize)) else {
            text.extend(["$", part]);
            continue;
        };
        let special: &[u8] = if text.contains('?') { b"&+;=" } else { b"" };
        text += &percent::encode(capture.as_bytes(), |byte| !special.contains(&byte));
        text += &part[1..];
    }
    if target.is_path() { local(&text) } else { text }
}

fn with_query(location: String, query: Option<&str>) -> String {
    let Some(query) = query.filter(|query| !query.is_empty()) else { return location };
    let (url, fragment) = location.split_at(location.find('#').unwrap_or(location.len()));
    [url, if url.contains('?') { "&" } else { "?" }, query, fragment].concat()
}

/// `location`, unless a browser would send the same request for it.
fn elsewhere(request: &Request<'_>, location: String) -> Option<String> {
    let origin = request.origin();
    let start = if location.starts_with('/') { origin.as_str() } else { "" };
    let [there, here] = [[start, &location], [&origin, request.path.as_str()]].map(|parts| {
        Url::parse(&parts.concat()).ok().map(|it| (it.is_https, it.authority, it.path))
    });
    (there.is_none() || there != here).then_some(location)
}
