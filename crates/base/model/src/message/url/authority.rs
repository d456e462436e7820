//! A host with its port, as `Host` has it (RFC 9110 §7.2).
//!
//! Distributions and purges know only the host. The port is for the origin, which builds links and
//! redirects from it, and so for the cache key.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::Invalid;
use crate::url::Host;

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
