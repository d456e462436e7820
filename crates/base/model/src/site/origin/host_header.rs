//! The `Host` that an origin gets.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::Invalid;
use crate::url::Authority;

/// Which `Host` an origin gets. If it is not the viewer's, that one is in `X-Forwarded-Host`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum HostHeader {
    /// The one that the viewer asked for: `viewer`.
    Viewer,
    /// The origin's own `domain_name`: `origin`.
    Origin,
    /// This one, which may have a port.
    Named(Authority),
}

impl TryFrom<String> for HostHeader {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Self, Invalid> {
        match given.as_str() {
            "viewer" => return Ok(HostHeader::Viewer),
            "origin" => return Ok(HostHeader::Origin),
            _ => {}
        }
        let expected = "\"viewer\", \"origin\", or a host name or address, with an optional port";
        let host = Authority::parse(&given).ok();
        let host = host.filter(|host| host.port != Some(0) && !given.ends_with(':'));
        host.map(HostHeader::Named).ok_or_else(|| Invalid::new("host", &given, expected))
    }
}

impl From<HostHeader> for String {
    fn from(choice: HostHeader) -> String {
        match choice {
            HostHeader::Viewer => "viewer".to_owned(),
            HostHeader::Origin => "origin".to_owned(),
            HostHeader::Named(host) => host.to_string(),
        }
    }
}

impl fmt::Debug for HostHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_choice_or_a_name_with_an_optional_port() {
        for given in ["viewer", "origin", "shop.example", "[::1]", "192.0.2.1", "a:80", "[::1]:81"]
        {
            let parsed = HostHeader::try_from(given.to_owned()).unwrap();
            assert_eq!(String::from(parsed), given);
        }
        for given in ["", "a:", "a:0", "a b", "a:65536"] {
            assert!(HostHeader::try_from(given.to_owned()).is_err(), "{given}");
        }
    }
}
