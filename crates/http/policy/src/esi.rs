//! Edge Side Includes (ESI 1.0), as far as Varnish has them, with `alt` and `onerror`: which
//! responses are templates, what is in one, and where its includes lead.

mod scanner;

use http::header::ACCEPT_ENCODING;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::fields::stored;
use model::{Authority, CacheBehavior, Path, url};

pub use scanner::{Include, Part, scan};

const CAPABILITY: HeaderName = HeaderName::from_static("surrogate-capability");
const CONTROL: HeaderName = HeaderName::from_static("surrogate-control");

/// Tells an origin that it may use ESI, and asks it for uncompressed responses.
pub fn announce(headers: &mut HeaderMap) {
    headers.insert(CAPABILITY, HeaderValue::from_static("shoal=\"ESI/1.0\""));
    headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
}

/// Marks an origin's response if it is a template for `behavior`, which has ESI.
pub fn mark(behavior: &CacheBehavior, status: StatusCode, headers: &mut HeaderMap) {
    let says_esi = |line: &HeaderValue| line.to_str().is_ok_and(|line| line.contains("ESI/1.0"));
    let has_content = !status.is_informational() && !matches!(status.as_u16(), 204 | 205 | 304);
    if has_content
        && (headers.get_all(CONTROL).iter().any(says_esi)
            || behavior.esi_content_types.iter().any(|listed| listed.matches(headers)))
    {
        stored::set_template(headers);
    }
}

/// Whether a response that `behavior` covers has the mark of a template.
pub fn is_template(behavior: &CacheBehavior, headers: &HeaderMap) -> bool {
    behavior.esi && stored::is_template(headers)
}

/// The URL of a template or fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// Its host and port.
    pub authority: Authority,
    /// Its path and query.
    pub path: Path,
}

impl Source {
    /// Where `reference` in this template leads (RFC 3986 §5.2). A fragment has the scheme of its
    /// viewer, and on the viewer's host also the port, since Magento always writes `http://`.
    pub fn join(&self, reference: &str) -> Option<Source> {
        let reference = reference.trim().split('#').next().filter(|it| !it.is_empty())?;
        let is_http =
            |scheme: &str| ["http", "https"].iter().any(|it| scheme.eq_ignore_ascii_case(it));
        let (authority, target) = match (reference.strip_prefix("//"), url::split(reference)) {
            (Some(rest), _) => {
                let (_, authority, target) = url::split(rest);
                (authority, target)
            }
            (None, (Some(scheme), authority, target)) if is_http(scheme) => (authority, target),
            (None, (Some(_), ..)) => return None,
            (None, (None, ..)) => return self.join_path(reference),
        };
        let named = Authority::parse(authority).ok()?;
        let authority =
            if named.host == self.authority.host { self.authority.clone() } else { named };
        let path = Path::parse(&format!("/{}", target.strip_prefix('/').unwrap_or(target))).ok()?;
        Some(Source { authority, path })
    }

    fn join_path(&self, reference: &str) -> Option<Source> {
        let own = self.path.without_query();
        let path = match reference.as_bytes() {
            [b'/', ..] => Path::parse(reference),
            [b'?', ..] => Path::parse(&[own, reference].concat()),
            _ => Path::parse(&[&own[..=own.rfind('/')?], reference].concat()),
        };
        Some(Source { authority: self.authority.clone(), path: path.ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_resolved_against_their_template() {
        let authority = Authority::parse("shop.example:8443").unwrap();
        let base = Source { authority, path: Path::parse("/a/b?c=/d").unwrap() };
        for (reference, expect) in [
            ("/x?u=http://y/%2f#z", Some("shop.example:8443/x?u=http://y/%2f")),
            ("x", Some("shop.example:8443/a/x")),
            ("../../x", Some("shop.example:8443/x")),
            ("?x", Some("shop.example:8443/a/b?x")),
            ("http://Shop.Example/x", Some("shop.example:8443/x")),
            ("https://other.example:1?x", Some("other.example:1/?x")),
            ("//other.example/x", Some("other.example/x")),
            ("file:///etc/passwd", None),
            ("http://user@shop.example/", None),
            ("/a b", None),
            ("", None),
        ] {
            let joined = base.join(reference).map(|it| format!("{}{}", it.authority, it.path));
            assert_eq!(joined.as_deref(), expect, "{reference}");
        }
    }
}
