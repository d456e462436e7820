//! A host with its port, as `Host` has it (RFC 9110 §7.2).
//!
//! Distributions and purges know only the host. The port is for the origin, which builds links and
//! redirects from it, and so for the cache key.

use std::fmt;

use http::{HeaderMap, HeaderName, HeaderValue};
use serde::{Deserialize, Serialize};

use crate::name::Invalid;
use crate::url::Host;

/// The request header in which the viewer's port travels inside a node, unless it is the default of
/// the viewer's scheme. Only nodes write it, and neither functions nor origins see it.
pub static VIEWER_PORT: HeaderName = HeaderName::from_static("shoal-port");

/// A host with an optional port.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Authority {
    /// The name or address.
    pub host: Host,
    /// The port, if one is named.
    pub port: Option<u16>,
}

impl Authority {
    /// Parses the `Host` header or the authority of a URL.
    pub fn parse(given: &str) -> Result<Authority, Invalid> {
        Ok(Authority { host: Host::parse(given)?, port: Authority::port_in(given) })
    }

    /// The port in `given`, which is a valid authority.
    pub fn port_in(given: &str) -> Option<u16> {
        let name = given.bytes().rposition(|byte| !byte.is_ascii_digit())?;
        (given.as_bytes()[name] == b':').then(|| given[name + 1..].parse().ok())?
    }

    /// What the viewer of a request for `host` with these `headers` asked for.
    pub fn requested(host: &Host, headers: &HeaderMap) -> Authority {
        let port = headers.get(&VIEWER_PORT).and_then(|port| port.to_str().ok()?.parse().ok());
        Authority { host: host.clone(), port }
    }

    /// Makes `port` the viewer's port in `headers`, whatever they said before.
    pub fn set_port(headers: &mut HeaderMap, port: Option<u16>) {
        match port {
            Some(port) => headers.insert(&VIEWER_PORT, HeaderValue::from(port)),
            None => headers.remove(&VIEWER_PORT),
        };
    }
}

impl From<Host> for Authority {
    fn from(host: Host) -> Authority {
        Authority { host, port: None }
    }
}

impl TryFrom<String> for Authority {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Authority, Invalid> {
        Authority::parse(&given)
    }
}

impl From<Authority> for String {
    fn from(authority: Authority) -> String {
        authority.to_string()
    }
}

impl fmt::Display for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.host.as_str())?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authority_keeps_its_port_in_canonical_form() {
        for (given, expect) in [
            ("Shop.Example.:08080", "shop.example:8080"),
            ("shop.example:", "shop.example"),
            ("web1", "web1"),
            ("192.0.2.1", "192.0.2.1"),
            ("192.0.2.1:80", "192.0.2.1:80"),
            ("[::1]", "[::1]"),
            ("[0::1]:443", "[::1]:443"),
        ] {
            assert_eq!(Authority::parse(given).unwrap().to_string(), expect);
        }
        assert!(Authority::parse("shop.example:65536").is_err());
    }
}
