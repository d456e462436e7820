//! The location of a redirect, and the path of a rewrite.

use model::rule::{Conditions, Redirect, Target, with_query};
use model::{Authority, Host, Path, Url};

use super::Request;
use crate::readings::has_parent_segment;
use crate::verdict::Scheme;

pub(super) fn redirect(request: &Request<'_>, when: &Conditions, to: &Redirect) -> Option<String> {
    let path = request.path.without_query();
    let location = match &to.host {
        Some(other) => origin(request.scheme, &other.host, other.port.or(request.port)) + path,
        None => to.to.as_ref()?.expand(&captures(when, path)?, request.variables),
    };
    Some(with_query(location, request.path.query().filter(|_| to.keep_query)))
}

/// `None` if a capture makes a `..`, or the path gets too long.
pub(super) fn rewrite(path: &Path, when: &Conditions, to: &Target) -> Option<Path> {
    let target = to.expand(&captures(when, path.without_query())?, None);
    let climbs = has_parent_segment(target.split('?').next()?);
    Path::parse(&with_query(target, path.query())).ok().filter(|_| !climbs)
}

/// The path of a rewrite to `to`, with a letter for each capture.
pub(super) fn without_captures(to: &Target) -> Option<Path> {
    let mut captures = ["x"; 10];
    captures[0] = "/x";
    Path::parse(&to.expand(&captures, None)).ok()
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

/// Whether `location` is at the request's host, with any scheme or port.
pub(super) fn is_own_host(request: &Request<'_>, location: &str) -> bool {
    match model::url::split(location) {
        (None, "", path) => !path.starts_with("//"),
        (_, authority, _) => Authority::parse(authority).is_ok_and(|it| it.host == *request.host),
    }
}

/// Whether a browser would send the same request for `location`.
pub(super) fn is_own_url(request: &Request<'_>, location: &str) -> bool {
    let origin = request.origin();
    let start = if location.starts_with('/') { origin.as_str() } else { "" };
    let [there, here] = [[start, location], [&origin, request.path.as_str()]].map(|parts| {
        Url::parse(&parts.concat()).ok().map(|it| (it.is_https, it.authority, it.path))
    });
    there.is_some() && there == here
}
