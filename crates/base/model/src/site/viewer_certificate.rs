//! The TLS connections of a distribution's viewers: which protocol versions and ciphers they may
//! use, and which versions of HTTP. Names are CloudFront's.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::limits::rules::CLIENT_ROOTS_BYTES_MAX;

use crate::name::Invalid;

/// How viewers connect with TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ViewerCertificate {
    /// `auto` orders a certificate for each domain by ACME, and `imported` requires an imported one.
    /// By default, domains are served with whatever certificates there are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateChoice>,
    /// The oldest protocol version and the ciphers that viewers may use.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = "TLSv1.2_2021"))]
    pub minimum_protocol_version: SecurityPolicy,
}

/// The CAs of client certificates, in PEM.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ClientRoots(Arc<str>);

impl ClientRoots {
    /// The certificates and CRLs.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for ClientRoots {
    type Error = &'static str;
    fn try_from(pem: String) -> Result<ClientRoots, &'static str> {
        if pem.contains("PRIVATE KEY-----") {
            Err("it has a private key, expected only certificates")
        } else if !pem.contains("-----BEGIN CERTIFICATE-----") {
            Err("expected certificates in PEM")
        } else if pem.len() > CLIENT_ROOTS_BYTES_MAX {
            Err("expected at most 64 KiB")
        } else {
            Ok(ClientRoots(pem.into()))
        }
    }
}

impl From<ClientRoots> for String {
    fn from(roots: ClientRoots) -> String {
        roots.as_str().to_owned()
    }
}

/// Where the certificates for a site's aliases come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum CertificateChoice {
    /// The mesh orders certificates for the aliases that no imported one covers.
    Auto,
    /// Operators import them: every alias must be covered.
    Imported,
}

/// One of CloudFront's security policies. All of them allow TLS 1.3.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(try_from = "String")]
pub enum SecurityPolicy {
    /// TLS 1.2 with AES-GCM or ChaCha20-Poly1305.
    #[default]
    #[serde(rename = "TLSv1.2_2021")]
    Tls12From2021,
    /// TLS 1.2 with AES-GCM.
    #[serde(rename = "TLSv1.2_2025")]
    Tls12From2025,
    /// TLS 1.3 with AES-GCM.
    #[serde(rename = "TLSv1.3_2025")]
    Tls13From2025,
}

impl SecurityPolicy {
    /// All policies, the most tolerant one first.
    pub const ALL: [SecurityPolicy; 3] = [
        SecurityPolicy::Tls12From2021,
        SecurityPolicy::Tls12From2025,
        SecurityPolicy::Tls13From2025,
    ];

    /// CloudFront's name for it.
    pub const fn as_str(self) -> &'static str {
        match self {
            SecurityPolicy::Tls12From2021 => "TLSv1.2_2021",
            SecurityPolicy::Tls12From2025 => "TLSv1.2_2025",
            SecurityPolicy::Tls13From2025 => "TLSv1.3_2025",
        }
    }
}

/// CloudFront's policies that allow what is broken or outdated: TLS 1.0 and 1.1, CBC, RSA key
/// exchange.
pub const OUTDATED: [&str; 6] =
    ["SSLv3", "TLSv1", "TLSv1_2016", "TLSv1.1_2016", "TLSv1.2_2018", "TLSv1.2_2019"];

impl TryFrom<String> for SecurityPolicy {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Self, Invalid> {
        let expected = match OUTDATED.contains(&given.as_str()) {
            true => "TLSv1.2_2021, the nearest policy without outdated ciphers",
            false => "TLSv1.2_2021, TLSv1.2_2025 or TLSv1.3_2025",
        };
        let known = SecurityPolicy::ALL.into_iter().find(|policy| policy.as_str() == given);
        known.ok_or_else(|| Invalid::new("security policy", &given, expected))
    }
}

/// The versions of HTTP that viewers may use with TLS. HTTP/1.1 is always among them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum HttpVersion {
    /// HTTP/1.1 only.
    #[serde(rename = "http1.1")]
    Http1,
    /// HTTP/2 too.
    #[default]
    #[serde(rename = "http2")]
    Http2,
    /// HTTP/3 too, and not HTTP/2.
    #[serde(rename = "http3")]
    Http3,
    /// HTTP/2 and HTTP/3 too.
    #[serde(rename = "http2and3")]
    Http2And3,
}

impl HttpVersion {
    /// Whether HTTP/2 is allowed.
    pub const fn has_http2(self) -> bool {
        matches!(self, HttpVersion::Http2 | HttpVersion::Http2And3)
    }

    /// Whether HTTP/3 is allowed.
    pub const fn has_http3(self) -> bool {
        matches!(self, HttpVersion::Http3 | HttpVersion::Http2And3)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outdated_policy_is_refused_with_the_nearest_one() {
        for policy in SecurityPolicy::ALL {
            assert_eq!(SecurityPolicy::try_from(policy.as_str().to_owned()), Ok(policy));
        }
        for (given, hint) in [
            ("TLSv1.2_2019", "expected TLSv1.2_2021, the nearest"),
            ("SSLv3", "expected TLSv1.2_2021, the nearest"),
            ("TLSv1.3", "expected TLSv1.2_2021, TLSv1.2_2025 or TLSv1.3_2025"),
        ] {
            let refusal = SecurityPolicy::try_from(given.to_owned()).unwrap_err().to_string();
            assert!(refusal.contains(hint), "{refusal}");
        }
    }
}
