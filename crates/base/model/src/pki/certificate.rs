//! Certificates for viewers that the mesh distributes: an edge finds them in the log, with their
//! private keys sealed.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::name::{Invalid, checked_text};
use crate::url::Host;

/// The name of a certificate: an operator's, or the host that it was ordered for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct CertificateName(Arc<str>);

impl CertificateName {
    fn parse(given: &str) -> Result<Self, Invalid> {
        let ordinary = |byte: u8| {
            byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-._*".contains(&byte)
        };
        match (1..=253).contains(&given.len()) && given.bytes().all(ordinary) {
            true => Ok(CertificateName(given.into())),
            false => {
                let expected = "1 to 253 characters of a-z, 0-9, -, ., _ and *";
                Err(Invalid::new("certificate name", given, expected))
            }
        }
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for CertificateName {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        CertificateName::parse(given)
    }
}

checked_text!(CertificateName);

/// Where a certificate comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateOrigin {
    /// An operator imported it.
    Imported,
    /// The mesh ordered it from a certificate authority.
    Ordered,
}

impl CertificateOrigin {
    /// The word for it in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            CertificateOrigin::Imported => "imported",
            CertificateOrigin::Ordered => "ordered",
        }
    }
}

/// A certificate for viewers, without its private key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Where it comes from.
    pub origin: CertificateOrigin,
    /// The hosts that it is for; `*.` stands for one label.
    pub hosts: Vec<Host>,
    /// When it begins to be valid, in seconds since 1970.
    pub issued: u64,
    /// When the first certificate of its chain expires, in seconds since 1970.
    pub expires: u64,
    /// The certificate, followed by those of its issuers, each in DER.
    pub chain: Vec<Vec<u8>>,
}

/// A certificate as a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamedCertificate {
    /// The operator's name for it, or the host that it was ordered for.
    pub name: CertificateName,
    /// The public part; the private key is in the vault.
    pub certificate: Arc<Certificate>,
}

impl Certificate {
    /// Whether viewers of `host`, which may start with `*.`, can verify it.
    pub fn covers(&self, host: &Host) -> bool {
        certificate_names(host.as_str())
            .any(|name| self.hosts.iter().any(|covered| covered.as_str() == name))
    }
}

/// The names of which a certificate must have one to be valid for `host`, the best one first: the
/// host itself, and the wildcard that replaces its first label (RFC 6125 §6.4.3).
pub fn certificate_names(host: &str) -> impl Iterator<Item = String> + use<> {
    let wildcard = host.split_once('.').map(|(_, parent)| format!("*.{parent}"));
    [Some(host.to_owned()), wildcard].into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        for (host, expect) in [
            ("shop.example", &["shop.example", "*.example"][..]),
            ("a.b.example", &["a.b.example", "*.b.example"]),
            // An alias with a wildcard needs a certificate with the same one.
            ("*.example", &["*.example", "*.example"]),
            ("localhost", &["localhost"]),
        ] {
            assert_eq!(certificate_names(host).collect::<Vec<_>>(), expect, "{host}");
        }
    }

    #[test]
    fn a_certificate_may_be_named_after_its_host() {
        for good in ["shop", "www.shop.example", "*.shop.example"] {
            assert!(good.parse::<CertificateName>().is_ok(), "{good}");
        }
        for bad in ["", "Shop", "a/b", "a b", &"a".repeat(254)] {
            assert!(bad.parse::<CertificateName>().is_err(), "{bad}");
        }
    }
}
