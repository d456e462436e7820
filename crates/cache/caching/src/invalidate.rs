//! Which stored responses an unsafe request invalidates (RFC 9111 §4.4, RFC 9875 §3).
//!
//! A non-error response to an unsafe or unknown method invalidates what is stored for its target,
//! and for its `Location` and `Content-Location` on the same host. URLs on other hosts are ignored:
//! otherwise one site could empty another's cache. Cache groups are invalidated whatever the
//! status, since the origin itself names them.

use http::header::{CONTENT_LOCATION, HeaderName, LOCATION};
use http::{HeaderMap, Method, StatusCode};
use model::limits::SCOPES_MAX;
use model::{Attributes, Guessed, Host, Path, Scope};

use crate::field;
use crate::groups::{self, CACHE_GROUP_INVALIDATION};

/// Methods that are registered as safe, besides GET, HEAD, OPTIONS and TRACE.
const SAFE: [&str; 4] = ["PROPFIND", "QUERY", "REPORT", "SEARCH"];

/// The scopes to invalidate once this response to a request for `target` has arrived. They never
/// reach beyond the target's host.
pub fn invalidated(
    method: &Method,
    status: StatusCode,
    response: &HeaderMap,
    target: &Attributes,
) -> Vec<Scope> {
    if is_safe(method) {
        return Vec::new();
    }
    let mut scopes = Vec::new();
    if status.is_success() || status.is_redirection() {
        scopes.push(url(target, target.path.clone()));
        for name in [LOCATION, CONTENT_LOCATION] {
            scopes.extend(named(response, &name, target).map(|path| url(target, path)));
        }
    }
    let groups = groups::listed(response, &CACHE_GROUP_INVALIDATION);
    scopes.extend(groups.iter().map(|group| Scope::Tag(groups::tag(&target.host, group))));
    scopes.sort();
    scopes.dedup();
    // One log entry holds at most this many: beyond it the whole host is invalidated.
    if scopes.len() > SCOPES_MAX { vec![Scope::Host(target.host.clone())] } else { scopes }
}

/// What a write says about other URLs than its own.
#[derive(Clone, Debug)]
pub struct Write {
    /// Its method.
    pub method: Method,
    /// The path of its `Destination` (RFC 4918 §10.3), if that is on its own host.
    pub destination: Option<Path>,
    /// Whether it has a query and credentials for the origin, as S3's multipart uploads have.
    pub is_signed_with_query: bool,
}

impl Write {
    /// The path that a `MOVE` or `COPY` of `target` with the headers `request` writes to.
    pub fn destination(method: &Method, request: &HeaderMap, target: &Attributes) -> Option<Path> {
        let has_one = matches!(method.as_str(), "MOVE" | "COPY");
        has_one.then(|| named(request, &HeaderName::from_static("destination"), target))?
    }

    /// The copies with a guessed TTL that its response with `status` invalidates, if it was for
    /// `target`.
    ///
    /// Many pages answer 200 to any method, so only a 201 or 204 counts for more than one URL. Some
    /// answer 204, so no directory counts outside the first one of `target`.
    pub fn guessed(&self, status: StatusCode, target: &Attributes) -> Vec<Guessed> {
        let Attributes { host, path, .. } = target;
        let mut all = Vec::new();
        if self.is_signed_with_query && (status.is_success() || status.is_redirection()) {
            all.push(Guessed::at(host, path));
        }
        if !matches!(status, StatusCode::CREATED | StatusCode::NO_CONTENT) {
            return all;
        }
        if matches!(self.method.as_str(), "MOVE" | "DELETE") {
            all.extend(Guessed::below(host, path));
        }
        if let Some(destination) = &self.destination {
            let first = |path: &Path| path.without_query().split('/').nth(1).map(str::to_owned);
            let is_near = first(destination) == first(path);
            all.push(Guessed::at(host, destination));
            all.extend(Guessed::below(host, destination).filter(|_| is_near));
        }
        all
    }
}

/// Whether a method is known to be safe (RFC 9110 §9.2.1).
pub fn is_safe(method: &Method) -> bool {
    matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE)
        || SAFE.contains(&method.as_str())
}

fn url(target: &Attributes, path: Path) -> Scope {
    Scope::Url { host: Some(target.host.clone()), path }
}

/// The path of the URL in the field `name`, if it is on the target's host.
pub(crate) fn named(response: &HeaderMap, name: &HeaderName, target: &Attributes) -> Option<Path> {
    let value = str::from_utf8(field::only(response, name)?.as_bytes()).ok()?;
    resolve(value.trim(), target)
}

/// Resolves a reference against the target (RFC 3986 §5.2); none when it leads to another host.
/// Schemes are not compared, since `http` and `https` share a copy.
fn resolve(reference: &str, target: &Attributes) -> Option<Path> {
    let reference = reference.split('#').next().unwrap_or_default();
    let base = target.path.without_query();
    let path = match authority(reference)? {
        (Some(host), _) if Host::parse(host).ok()? != target.host => return None,
        (Some(_), "") => "/".to_owned(),
        (Some(_), rest) if rest.starts_with('?') => format!("/{rest}"),
        (Some(_), rest) => rest.to_owned(),
        (None, "") => return Some(target.path.clone()),
        (None, rest) if rest.starts_with('/') => rest.to_owned(),
        (None, rest) if rest.starts_with('?') => format!("{base}{rest}"),
        (None, rest) => {
            let directory = base.rfind('/').map_or("/", |slash| &base[..=slash]);
            format!("{directory}{rest}")
        }
    };
    Path::parse(&path).ok()
}

/// The host of a reference, if it has one, and the rest; none if its scheme is not HTTP.
fn authority(reference: &str) -> Option<(Option<&str>, &str)> {
    let after_scheme = match reference.find([':', '/', '?']) {
        Some(colon) if reference[colon..].starts_with(':') => {
            let (scheme, rest) = reference.split_at(colon);
            let is_ours = ["http", "https"].iter().any(|ours| scheme.eq_ignore_ascii_case(ours));
            let rest = &rest[1..];
            return (is_ours && rest.starts_with("//")).then(|| split_host(&rest[2..]));
        }
        Some(_) | None => reference,
    };
    match after_scheme.strip_prefix("//") {
        Some(rest) => Some(split_host(rest)),
        None => Some((None, after_scheme)),
    }
}

fn split_host(rest: &str) -> (Option<&str>, &str) {
    let (host, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    (Some(host), rest)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{attributes, fields};

    fn scopes(method: &str, status: u16, response: &str) -> Vec<String> {
        let method = Method::from_bytes(method.as_bytes()).unwrap();
        let status = StatusCode::from_u16(status).unwrap();
        let target = attributes("shop.example", "/a/b?c=d");
        let scopes = invalidated(&method, status, &fields(response), &target);
        scopes.iter().map(Scope::to_string).collect()
    }

    const TARGET: &str = "https://shop.example/a/b?c=d";

    #[test]
    fn a_method_not_known_to_be_safe_invalidates_its_target() {
        // RFC 9111 §4.4, RFC 9110 §9.2.1.
        for method in ["POST", "PUT", "DELETE", "PATCH", "M-SEARCH", "FOO", "get"] {
            assert_eq!(scopes(method, 200, ""), [TARGET], "{method}");
        }
        for method in ["GET", "HEAD", "OPTIONS", "TRACE", "PROPFIND", "QUERY"] {
            let response = "location:/x|cache-group-invalidation:\"g\"";
            assert!(scopes(method, 200, response).is_empty(), "{method}");
        }
    }

    #[test]
    fn only_a_non_error_answer_invalidates() {
        // RFC 9111 §4.4: 2xx and 3xx.
        for status in [200, 201, 204, 299, 301, 303, 304, 399] {
            assert_eq!(scopes("POST", status, ""), [TARGET], "{status}");
        }
        for status in [400, 404, 409, 500, 503, 599] {
            assert!(scopes("POST", status, "location:/x").is_empty(), "{status}");
        }
    }

    #[test]
    fn urls_in_the_response_on_the_same_host_are_invalidated_too() {
        // RFC 9111 §4.4, RFC 3986 §5.4.
        for (reference, expect) in [
            ("/x", "/x"),
            ("/x?y", "/x?y"),
            ("x", "/a/x"),
            ("./x", "/a/x"),
            ("../x", "/x"),
            ("?y", "/a/b?y"),
            ("/x#fragment", "/x"),
            ("//shop.example/x", "/x"),
            ("http://shop.example/x", "/x"),
            ("HTTPS://SHOP.example:443/x", "/x"),
            ("https://shop.example", "/"),
            ("https://shop.example?y", "/?y"),
            ("x:y/../z", ""),
            ("/x/%7ea/../b", "/x/b"),
        ] {
            for field in ["location", "content-location"] {
                let found = scopes("POST", 201, &format!("{field}:{reference}"));
                let other = format!("https://shop.example{expect}");
                match expect.is_empty() {
                    true => assert_eq!(found, [TARGET], "{field}: {reference}"),
                    false => assert!(found.contains(&other), "{field}: {reference}: {found:?}"),
                }
            }
        }
        let both = scopes("PUT", 200, "location:/x|content-location:/y");
        assert_eq!(both.len(), 3);
        assert_eq!(scopes("PUT", 200, "location:/a/b?c=d|content-location:"), [TARGET]);
    }

    #[test]
    fn urls_on_other_hosts_are_not_invalidated() {
        // RFC 9111 §4.4: a different origin must not be invalidated.
        for reference in [
            "https://other.example/x",
            "//other.example/x",
            "https://shop.example.evil/x",
            "https://shop.example@other.example/x",
            "https://user@shop.example/x",
            "ftp://shop.example/x",
            "mailto:a@shop.example",
            "https:/x",
            "/x|location:/y",
        ] {
            assert_eq!(scopes("POST", 200, &format!("location:{reference}")), [TARGET]);
        }
    }

    #[test]
    fn groups_are_invalidated_whatever_the_status() {
        // RFC 9875 §3.
        let field = "cache-group-invalidation:\"one\", \"two\";p=1";
        let groups = ["tag cache-group:shop.example:one", "tag cache-group:shop.example:two"];
        assert_eq!(scopes("POST", 500, field), groups);
        assert_eq!(scopes("POST", 200, field).len(), 3);
        assert_eq!(scopes("POST", 200, "cache-group-invalidation:one"), [TARGET]);
    }

    #[test]
    fn more_scopes_than_a_purge_can_hold_become_the_whole_host() {
        let list = |count: usize| {
            let groups: Vec<String> = (0..count).map(|at| format!("\"{at}\"")).collect();
            format!("cache-group-invalidation:{}", groups.join(","))
        };
        assert_eq!(scopes("POST", 200, &list(SCOPES_MAX - 1)).len(), SCOPES_MAX);
        assert_eq!(scopes("POST", 200, &list(SCOPES_MAX)), ["https://shop.example/*"]);
    }

    proptest! {
        #[test]
        fn no_reference_leads_to_another_host(reference in "[a-c:/?#.@%\\[\\]-]{0,24}") {
            let response = fields(&format!("location:{reference}"));
            let target = attributes("a", "/b/c");
            for scope in invalidated(&Method::POST, StatusCode::OK, &response, &target) {
                prop_assert_eq!(scope.host(), Some(&target.host));
            }
        }
    }
}
