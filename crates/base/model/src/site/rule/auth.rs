//! The settings of rules that authenticate viewers.

use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use super::jwt::Jwt;
use super::password::PasswordHash;
use crate::field::{FieldName, FieldValue};
use crate::name::{Invalid, checked_text};
use crate::origin::Origin;
use crate::url::{self, Authority, Path};

/// One way to authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Auth<'a> {
    /// By name and password.
    Basic(&'a BasicAuth),
    /// By a signed token.
    Jwt(&'a Jwt),
    /// By another server.
    Forward(&'a ForwardAuth),
    /// By the certificate of the viewer's TLS connection.
    Certificate(&'a ClientCertificate),
}

/// Basic authentication (RFC 7617). The origin does not get the password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct BasicAuth {
    /// Names and the hashes of their passwords. In a site's file, `htpasswd_file` names a file with
    /// them.
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, String>))]
    pub users: BTreeMap<String, PasswordHash>,
    /// The realm; by default the site's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub realm: Option<FieldValue>,
    /// A header in which the origin gets the user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_header: Option<FieldName>,
    /// Whether the content is the same for all who may have it, so that it is cached as usual.
    /// Otherwise a response is only stored if it says `public`, `s-maxage` or `must-revalidate`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub shared: bool,
}

/// Forward authentication: a server gets the headers of each request. A 2xx lets the request pass,
/// and the viewer gets any other response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ForwardAuth {
    /// Its URL, which every edge must reach.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub url: ServiceUrl,
    /// Headers of its 2xx response that the origin gets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copy_headers: Vec<FieldName>,
    /// Where a request for a page is redirected after a 401, with its own URL in `rd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sign_in_url: Option<super::Target>,
    /// Whether the content is the same for all who may have it, so that it is cached as usual.
    /// Otherwise a response is only stored if it says `public`, `s-maxage` or `must-revalidate`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub shared: bool,
}

/// A client certificate (mutual TLS).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ClientCertificate {
    /// A header in which the origin gets its subject, such as `CN=alice,O=Shop` (RFC 4514).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_header: Option<FieldName>,
    /// Whether the content is the same for all who may have it, so that it is cached as usual.
    /// Otherwise a response is only stored if it says `public`, `s-maxage` or `must-revalidate`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub shared: bool,
}

/// The URL of a server that edges ask.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ServiceUrl {
    text: String,
    /// The server.
    pub origin: Origin,
    /// Its `Host`.
    pub authority: Authority,
    /// Path and query.
    pub target: Path,
}

impl<'a> Auth<'a> {
    /// Whether all who pass get the same content.
    pub fn is_shared(self) -> bool {
        match self {
            Auth::Basic(basic) => basic.shared,
            Auth::Jwt(jwt) => jwt.shared,
            Auth::Forward(forward) => forward.shared,
            Auth::Certificate(certificate) => certificate.shared,
        }
    }

    /// The headers in which the origin learns who the viewer is.
    pub fn identity_headers(self) -> Vec<&'a FieldName> {
        match self {
            Auth::Basic(basic) => basic.user_header.iter().collect(),
            Auth::Jwt(jwt) => jwt.claim_headers.keys().collect(),
            Auth::Forward(forward) => forward.copy_headers.iter().collect(),
            Auth::Certificate(certificate) => certificate.subject_header.iter().collect(),
        }
    }
}

impl ServiceUrl {
    /// Parses a URL with `http` or `https`.
    pub fn parse(given: &str) -> Result<ServiceUrl, Invalid> {
        let (_, authority, target) = url::split(given);
        let origin = Origin::at(&given[..given.len() - target.len()]);
        let origin = origin.map_err(|error| Invalid::new("URL", given, error.expected))?;
        let target = Path::parse(&format!("/{}", target.strip_prefix('/').unwrap_or(target)))?;
        Ok(ServiceUrl {
            text: given.into(),
            origin,
            authority: Authority::parse(authority)?,
            target,
        })
    }

    /// The URL as written.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

checked_text!(ServiceUrl);
