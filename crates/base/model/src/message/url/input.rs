//! URLs and hosts as people type or paste them, for commands, the admin API and site files.
//!
//! A URL means what a browser would fetch for it (WHATWG URL Standard, §4.4): the scheme is
//! optional, letter case matters only in path and query, the fragment is dropped, and a missing
//! path is `/`. Requests of viewers are parsed strictly instead: see [`Host`] and [`Path`].

use std::fmt;

use crate::name::Invalid;
use crate::url::{Authority, Host, Path, escape, spelling};

/// An HTTP or HTTPS URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    /// Whether the scheme is `https`; `None` if none was given.
    pub is_https: Option<bool>,
    /// The host, with the port unless that is the default of the given scheme.
    pub authority: Authority,
    /// Path and query. Only what no request can contain is escaped: spaces and non-ASCII.
    pub path: Path,
    /// Path and query as a browser sends them.
    pub target: String,
}

impl Url {
    /// Parses a URL with a host: `https://shop.example/my café.jpg#top`, `shop.example:8080`.
    pub fn parse(given: &str) -> Result<Url, Invalid> {
        let refuse = |expected| Invalid::new("URL", given, expected);
        let (scheme, authority, target) = split(given.trim());
        let is_https = match scheme {
            None => None,
            Some(scheme) if scheme.eq_ignore_ascii_case("https") => Some(true),
            Some(scheme) if scheme.eq_ignore_ascii_case("http") => Some(false),
            Some(_) => return Err(refuse("the scheme http or https")),
        };
        if let Some((_, host)) = authority.rsplit_once('@') {
            // The message must not repeat the password.
            return Err(Invalid::new("URL", &format!("…@{host}"), "no user name or password"));
        }
        if authority.is_empty() {
            return Err(refuse("a URL with a host, such as https://shop.example/style.css"));
        }
        // A `/` or `#` in a password ends the authority, and the error would quote its start.
        let hide = |error| match crate::redact::userinfo(given) {
            Some(_) => refuse("no user name or password"),
            None => error,
        };
        let mut authority = Authority::parse(authority.trim_end()).map_err(hide)?;
        let default_port = is_https.map(|is_https| if is_https { 443 } else { 80 });
        authority.port = authority.port.filter(|port| Some(*port) != default_port);
        let target =
            escape_input(&format!("/{}", target.strip_prefix(['/', '\\']).unwrap_or(target)))?;
        let (path, target) = (Path::parse(&target)?, spelling::of_browser(&target));
        Ok(Url { is_https, authority, path, target })
    }

    /// Whether `given` starts with a scheme, or with a host that is unlikely to be the name of a
    /// file or directory: `shop.example/a` and `web:8080` do, `a.css` and `img/a.css` do not.
    pub fn is_absolute(given: &str) -> bool {
        let (scheme, authority, target) = split(given.trim());
        let is_host = |Authority { host, port }: Authority| {
            let name = host.as_str();
            let is_domain = name.rsplit_once('.').is_some_and(|(labels, top)| {
                !labels.is_empty() && top.starts_with(|first: char| first.is_ascii_alphabetic())
            });
            let is_address = name.starts_with('[') || name.parse::<std::net::Ipv4Addr>().is_ok();
            let has_path = target.starts_with('/');
            port.is_some() || is_address || (has_path && (is_domain || name == "localhost"))
        };
        scheme.is_some() || Authority::parse(authority).is_ok_and(is_host)
    }

    /// The scheme; `https` if none was given.
    pub fn scheme(&self) -> &'static str {
        if self.is_https == Some(false) { "http" } else { "https" }
    }
}

/// The URL as a browser requests it.
impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.scheme(), self.authority, self.target)
    }
}

impl Host {
    /// Parses a host as typed, also in the form of a URL without a path: `https://Shop.Example/`.
    pub fn from_input(given: &str) -> Result<Host, Invalid> {
        let url = Url::parse(given)?;
        match url.path == Path::root() {
            true => Ok(url.authority.host),
            false => Err(Invalid::new("host", given, "a host without a path or query")),
        }
    }
}

impl Path {
    /// Parses a path as typed: escapes spaces and non-ASCII, and drops the fragment.
    pub fn from_input(given: &str) -> Result<Path, Invalid> {
        Path::parse(&escape_input(given)?)
    }
}

fn escape_input(given: &str) -> Result<String, Invalid> {
    // A browser would remove line breaks, and so turn a list of URLs into one.
    if given.trim().contains(|letter: char| letter.is_ascii_control()) {
        return Err(Invalid::new("path", given, "one path, without tabs or line breaks"));
    }
    let target = given.split_once('#').map_or(given, |(target, _)| target);
    Ok(escape(target.trim().as_bytes(), b" "))
}

/// Splits a URL into its scheme, its authority and the rest, as written and unchecked. A `://` in
/// the path or query ends no scheme.
pub fn split(given: &str) -> (Option<&str>, &str, &str) {
    let (scheme, rest) = match given.split_once("://") {
        Some((scheme, rest)) if !scheme.contains(['/', '?', '#']) => (Some(scheme), rest),
        Some(_) | None => (None, given),
    };
    let (authority, target) = rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()));
    (scheme, authority, target)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn url_means_what_a_browser_fetches() {
        for (given, expect) in [
            ("https://p.example/café.jpg", "https://p.example/caf%C3%A9.jpg"),
            ("https://p.example/my a.jpg?q=a b", "https://p.example/my%20a.jpg?q=a%20b"),
            ("https://p.example/docs#top?x", "https://p.example/docs"),
            ("https://p.example", "https://p.example/"),
            ("https://p.example#top", "https://p.example/"),
            ("https://p.example?a=1", "https://p.example/?a=1"),
            (" HTTP://P.Example:80/A \r\n", "http://p.example/A"),
            ("https://p.example:80/", "https://p.example:80/"),
            ("https://Bücher.example:443/", "https://xn--bcher-kva.example/"),
            ("p.example/a?next=http://b/", "https://p.example/a?next=http://b/"),
            ("[::1]:8080", "https://[::1]:8080/"),
            ("http://p.example\\a\\b?c\\d", "http://p.example/a/b?c\\d"),
            ("http://p.example/{a}'@?{\"b\"}'", "http://p.example/%7Ba%7D'@?{%22b%22}%27"),
            ("http://p.example/a/../%7eb", "http://p.example/%7eb"),
            ("http://p.example//a%40/100%", "http://p.example//a%40/100%"),
        ] {
            assert_eq!(Url::parse(given).unwrap().to_string(), expect, "{given}");
        }
    }

    #[test]
    fn invalid_url_is_refused_with_its_cause() {
        for (given, expect) in [
            ("", "a URL with a host"),
            ("/a.css", "a URL with a host"),
            ("ftp://p.example/a", "http or https"),
            ("https://p.example:99999/", "an optional port"),
            ("https://me:secret@p.example/", "no user name or password"),
            ("https://p.example/a#b\nhttps://p.example/c", "line breaks"),
        ] {
            let error = Url::parse(given).unwrap_err().to_string();
            assert!(error.contains(expect) && !error.contains("secret"), "{given}: {error}");
        }
    }

    #[test]
    fn relative_path_is_not_taken_for_a_host() {
        for url in ["http://web", "p.example/a", "p.example/", "web:8080", "localhost/a", "[::1]"] {
            assert!(Url::is_absolute(url), "{url}");
        }
        for path in ["", "/a", "//a.b/c", "a.css", "a.css?b/c", "img/a", "v1.2/a", ".well-known/a"]
        {
            assert!(!Url::is_absolute(path), "{path}");
        }
    }

    #[test]
    fn host_may_be_pasted_as_a_url() {
        for given in ["Shop.Example", " shop.example:8080 ", "HTTPS://shop.example./"] {
            assert_eq!(Host::from_input(given).unwrap().as_str(), "shop.example");
        }
        let error = Host::from_input("https://shop.example/a").unwrap_err();
        assert_eq!(error.expected, "a host without a path or query");
    }

    proptest! {
        #[test]
        fn any_input_parses_or_is_refused(given in "(https?://)?[a.:é]{0,4}[ -~é]{0,12}") {
            let is_absolute = Url::is_absolute(&given);
            if let Ok(url) = Url::parse(&given) {
                let again = Url::parse(&url.to_string()).unwrap();
                prop_assert_eq!(again.authority.host, url.authority.host);
                prop_assert!(is_absolute || url.is_https.is_none());
            }
        }
    }
}
