//! Rewrites redirects that lead to an origin, as nginx's `proxy_redirect` does.

use http::header::LOCATION;
use http::{HeaderMap, HeaderValue};
use model::{Authority, Origin, url};

/// How a request reached an origin.
#[derive(Clone, Copy, Debug)]
pub struct Hop<'a> {
    /// The origin.
    pub origin: &'a Origin,
    /// Whether it was reached with TLS.
    pub tls: bool,
    /// The host that the viewer requested.
    pub requested: &'a Authority,
}

impl Hop<'_> {
    /// Makes `Location` lead to the viewer's URL for the same resource.
    pub fn rewrite(self, headers: &mut HeaderMap) {
        let location =
            headers.get(LOCATION).and_then(|value| str::from_utf8(value.as_bytes()).ok());
        let public = location.and_then(|it| self.public(it));
        if let Some(Ok(value)) = public.map(|it| HeaderValue::from_bytes(it.as_bytes())) {
            headers.insert(LOCATION, value);
        }
    }

    fn public(self, location: &str) -> Option<String> {
        let (start, target) = match url::split(location) {
            (None, "", target) if !target.starts_with("//") => (String::new(), target),
            (Some(scheme), authority, target) => (self.start(scheme, authority)?, target),
            (None, ..) if location.starts_with("//") => {
                let scheme = if self.tls { "https:" } else { "http:" };
                let public = self.public(&format!("{scheme}{location}"))?;
                return Some(public.trim_start_matches(scheme).to_owned());
            }
            _ => return None,
        };
        let below = self.origin.origin_path.as_ref().map_or("", |path| path.as_str());
        let rest = target.strip_prefix(below)?;
        let is_whole_segment = rest.is_empty() || rest.starts_with(['/', '?', '#']);
        // A path that begins with two slashes would be read as a host.
        let rest = rest.trim_start_matches(['/', '\\']);
        let is_absolute = target.starts_with('/') || location != target;
        (is_whole_segment && is_absolute).then(|| format!("{start}/{rest}"))
    }

    /// What replaces the scheme and authority of a URL; `None` if it leads elsewhere.
    fn start(self, scheme: &str, authority: &str) -> Option<String> {
        let is_https = scheme.eq_ignore_ascii_case("https");
        // An app's own scheme, such as `capacitor://localhost`, leads to the viewer's device.
        let is_http = is_https || scheme.eq_ignore_ascii_case("http");
        let named = Authority::parse(authority).ok().filter(|_| is_http)?;
        let default_port = if is_https { 443 } else { 80 };
        let port = named.port.unwrap_or(default_port);
        if named.host == self.requested.host && port == self.requested.port.unwrap_or(default_port)
        {
            return Some(format!("{scheme}://{authority}"));
        }
        let sent = self.origin.host_for(self.requested);
        let own_port = if self.tls { self.origin.https_port } else { self.origin.http_port };
        let is_own_name = match self.origin.tunnel().or(self.origin.local()) {
            Some(_) => matches!(named.host.as_str(), "localhost" | "127.0.0.1"),
            None if self.origin.is_loopback() => {
                Origin::at(&format!("http://{authority}")).is_ok_and(|it| it.is_loopback())
            }
            None => named.host.as_str().eq_ignore_ascii_case(&self.origin.domain_name),
        };
        // Apps that sign in return to `http://localhost/`, which is not the origin on its own port.
        let takes_sent_port = named.host == sent.host || !self.origin.is_loopback();
        let is_origin = (named.host == sent.host || is_own_name)
            && (port == own_port || takes_sent_port && port == sent.port.unwrap_or(default_port));
        // With another scheme, the origin wants other connections, which no viewer can give it.
        // On its own port, it has only repeated the viewer's scheme.
        (is_origin && (is_https == self.tls || named.port == Some(own_port))).then(String::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_urls_of_the_origin_below_its_path_are_rewritten() {
        let origin = Origin::at("http://app:3000/v1").unwrap();
        let requested = Authority::parse("shop.example").unwrap();
        for (location, expect) in [
            ("/v1/docs/", Some("/docs/")),
            ("/v1", Some("/")),
            ("/v1?a=/v1#b", Some("/?a=/v1#b")),
            ("/v1//evil.example", Some("/evil.example")),
            ("/v1/\\evil.example", Some("/evil.example")),
            ("http://app:3000/v1/a", Some("/a")),
            ("http://shop.example:3000/v1/a", Some("/a")),
            ("https://shop.example/v1/a", Some("https://shop.example/a")),
            ("//app:3000/v1/a", Some("/a")),
            ("/v10/a", None),
            ("/other", None),
            ("v1/a", None),
            ("//other.example/v1/a", None),
            ("https://app:3000/v1/a", Some("/a")),
            ("https://app/v1/a", None),
            ("http://app:3001/v1/a", None),
            ("https://other.example/v1/a", None),
        ] {
            let hop = Hop { origin: &origin, tls: false, requested: &requested };
            assert_eq!(hop.public(location).as_deref(), expect, "{location}");
        }
        let origin = Origin::at("http://app:3000").unwrap();
        let hop = Hop { origin: &origin, tls: false, requested: &requested };
        assert_eq!(hop.public("http://app:3000?a").as_deref(), Some("/?a"));
        assert_eq!(hop.public("?a"), None);
    }

    #[test]
    fn loopback_is_the_origin_by_any_name_but_only_on_its_port() {
        let origin = Origin::at("http://localhost:3000").unwrap();
        let requested = Authority::parse("shop.example").unwrap();
        let hop = Hop { origin: &origin, tls: false, requested: &requested };
        for own in ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"] {
            assert_eq!(hop.public(&format!("http://{own}:3000/a")).as_deref(), Some("/a"), "{own}");
        }
        for app in ["http://localhost/a", "capacitor://localhost/a", "myapp://localhost:3000/a"] {
            assert_eq!(hop.public(app), None, "{app}");
        }
    }
}
