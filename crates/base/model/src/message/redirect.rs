//! The URL to which a redirect leads, and what a request for it tells the next tier.

use std::fmt;

use http::HeaderValue;

use crate::limits::URL_BYTES_MAX;
use crate::url::{self, Authority, Path};

/// How the parameters of S3 and of Azure begin that choose a header, such as a file's name.
const HEADER_PARAMETERS: [&str; 6] = ["response-", "rscc=", "rscd=", "rsce=", "rscl=", "rsct="];

/// An absolute URL whose path and query are as they were written, since a signature may cover them.
/// The query is a secret, which `Display` and `Debug` leave out.
#[derive(Clone, PartialEq, Eq)]
pub struct Location {
    /// Whether its scheme is `https`, and not `http`.
    pub is_https: bool,
    /// Its host, and its port unless that is the default.
    pub authority: Authority,
    path_and_query: String,
}

/// What a request fetches in place of the origin's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedirectTarget {
    /// The URL to which its viewer was redirected.
    pub location: Location,
    /// Which copies may answer it, besides those that the target has sent for this very URL.
    pub accepts: Accepts,
}

/// Which copies a request takes that were fetched with another query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Accepts {
    /// All. The viewer's edge then has the target confirm the copy.
    Any,
    /// Those with this strong `ETag`, which the target has named for the viewer's URL.
    Etag(HeaderValue),
    /// None.
    Nothing,
}

impl Location {
    /// Parses an absolute URL with the scheme `http` or `https`, and without a user name.
    pub fn parse(given: &str) -> Option<Location> {
        let (scheme, authority, rest) = url::split(given.split('#').next()?);
        let is_https = scheme?.eq_ignore_ascii_case("https");
        let mut authority = Authority::parse(authority).ok()?;
        authority.port.take_if(|port| *port == default_port(is_https));
        let slash = if rest.starts_with('/') { "" } else { "/" };
        let path_and_query = [slash, &url::escape(rest.as_bytes(), b" ")].concat();
        let is_valid = (is_https || scheme?.eq_ignore_ascii_case("http"))
            && !authority.host.as_str().contains('*')
            && !rest.starts_with('\\')
            && path_and_query.len() <= URL_BYTES_MAX
            && path_and_query.bytes().all(|byte| byte.is_ascii_graphic());
        is_valid.then_some(Location { is_https, authority, path_and_query })
    }

    /// Resolves `reference` against this URL (RFC 3986 §5.2).
    pub fn join(&self, reference: &str) -> Option<Location> {
        let reference = reference.split('#').next()?;
        let has_scheme = reference.split(['/', '?']).next()?.contains(':');
        let path = match reference.as_bytes() {
            _ if has_scheme => return Location::parse(reference),
            [b'/', b'/', ..] => return Location::parse(&format!("{}:{reference}", self.scheme())),
            [] => return None,
            [b'/', ..] => reference.to_owned(),
            [b'?', ..] => [self.path(), reference].concat(),
            _ => {
                let (directory, _) = self.path().rsplit_once('/')?;
                Path::parse(&format!("{directory}/{reference}")).ok()?.as_str().to_owned()
            }
        };
        Location::parse(&(self.server() + &path))
    }

    /// Its scheme, host and port.
    pub fn server(&self) -> String {
        format!("{}://{}", self.scheme(), self.authority)
    }

    /// Its port, also if that is the default.
    pub fn port(&self) -> u16 {
        self.authority.port.unwrap_or(default_port(self.is_https))
    }

    /// The request target.
    pub fn path_and_query(&self) -> &str {
        &self.path_and_query
    }

    /// The whole URL.
    pub fn reveal(&self) -> HeaderValue {
        HeaderValue::try_from(self.server() + &self.path_and_query).expect("it is printable")
    }

    /// The same for all URLs of one file: those that differ only in their query. Parameters that
    /// choose headers count, or one viewer would get the headers that were chosen for another.
    pub fn resource(&self) -> String {
        let query = self.path_and_query.split_once('?').map_or("", |(_, query)| query);
        let is_chosen = |pair: &&str| HEADER_PARAMETERS.iter().any(|it| pair.starts_with(it));
        format!("{self}?{}", Vec::from_iter(query.split('&').filter(is_chosen)).join("&"))
    }

    /// A hash of the whole URL.
    pub fn fingerprint(&self) -> HeaderValue {
        let hash = blake3::hash(self.reveal().as_bytes()).to_hex();
        HeaderValue::from_str(&hash).expect("digits are printable")
    }

    fn scheme(&self) -> &'static str {
        if self.is_https { "https" } else { "http" }
    }

    fn path(&self) -> &str {
        self.path_and_query.split_once('?').map_or(&self.path_and_query, |(path, _)| path)
    }
}

fn default_port(is_https: bool) -> u16 {
    if is_https { 443 } else { 80 }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.server(), self.path())
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn url(given: &str) -> Location {
        Location::parse(given).unwrap()
    }

    #[test]
    fn reference_is_resolved_and_keeps_its_spelling() {
        let base = url("https://a.example/dir/file?sig=1");
        for (reference, expect) in [
            ("HTTP://B.example:80/%7e//x?s=%2f#top", Some("http://b.example/%7e//x?s=%2f")),
            ("https://b.example:8443?s=1", Some("https://b.example:8443/?s=1")),
            ("//b.example/a b", Some("https://b.example/a%20b")),
            ("/x?to=http://c", Some("https://a.example/x?to=http://c")),
            ("?sig=2", Some("https://a.example/dir/file?sig=2")),
            ("../x", Some("https://a.example/x")),
            ("", None),
            ("ftp://b.example/x", None),
            ("tunnel://office", None),
            ("https://b.example@c.example/", None),
            ("https://b.example\\@c.example/", None),
            ("https://*.example/", None),
        ] {
            let found = base.join(reference).map(|it| it.reveal());
            assert_eq!(found, expect.map(HeaderValue::from_static), "{reference}");
        }
    }

    #[test]
    fn resource_ignores_the_signature_but_not_chosen_headers() {
        let resource = |rest: &str| url(&format!("https://a.example{rest}")).resource();
        assert_eq!(resource("/f?sig=1"), resource("/f?sig=2"));
        for other in ["/g", ":8443/f", "/f?response-content-disposition=ann.pdf", "/f?a&rscd=b"] {
            assert_ne!(resource("/f"), resource(other), "{other}");
        }
    }

    #[test]
    fn query_is_not_printed() {
        let signed = url("https://a.example/f?sig=secret");
        assert_eq!(format!("{signed} {signed:?}"), "https://a.example/f https://a.example/f");
    }

    proptest! {
        #[test]
        fn next_tier_reads_the_same_url(reference in "(https?:|)[/a.:?#%@\\\\ é\\t0-9]{0,12}") {
            if let Some(found) = url("http://a.example/b/c?d").join(&reference) {
                prop_assert_eq!(Location::parse(found.reveal().to_str().unwrap()), Some(found));
            }
        }
    }
}
