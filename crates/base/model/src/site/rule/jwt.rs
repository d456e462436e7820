//! The settings of rules that require a JSON Web Token.

use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use super::auth::ServiceUrl;
use super::conditions::Patterns;
use crate::field::FieldName;
use crate::origin::SecretValue;
use crate::site_key::SiteKey;

/// A JSON Web Token (RFC 7519) in `Authorization: Bearer`, or where the keys below say. It must have
/// `exp`. Without a key, secret or `jwks_url`, the keys of `issuer` are found by OpenID discovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Jwt {
    /// The only algorithm that is accepted.
    pub algorithm: JwtAlgorithm,
    /// The public key in PEM: RSA with 2,048 bits, or P-256. In a site's file also `key_file`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub key: Option<SiteKey>,
    /// Public keys of any type, as JWKs (RFC 7517). In a site's file also `key_file`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<BTreeMap<String, String>>))]
    pub jwks: Vec<Jwk>,
    /// The secret of an HMAC, of at least 32 characters. In a site's file also `secret_file` or
    /// `secret_env`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretValue>,
    /// Where the issuer publishes its keys. It needs `audience`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub jwks_url: Option<ServiceUrl>,
    /// The value that `iss` must have, or a list of such.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<super::values::OneOrMore>))]
    pub issuer: Option<AnyOf>,
    /// A value that `aud` must have, or `client_id` in a token without `aud`; or a list of such.
    /// Without it, a token with `aud` is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<super::values::OneOrMore>))]
    pub audience: Option<AnyOf>,
    /// Claims that a token must have, each with one of these values; `*` stands for any characters.
    /// Of a list or of `scope`, one item must match. Other tokens get 403.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, super::values::OneOrMore>))]
    pub required_claims: BTreeMap<String, Patterns>,
    /// A header that has the token, in place of `Authorization`. The origin does not get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub header: Option<FieldName>,
    /// A query parameter that may have the token. It is removed from the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// A cookie that may have the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cookie: Option<String>,
    /// Headers for the origin, and the claim that each gets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, String>))]
    pub claim_headers: BTreeMap<FieldName, String>,
    /// Whether the content is the same for all who may have it, so that it is cached as usual.
    /// Otherwise a response is only stored if it says `public`, `s-maxage` or `must-revalidate`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub shared: bool,
}

/// One text or several, of which one must match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected text in quotes, or a list of such")]
pub enum AnyOf {
    /// A single one.
    One(String),
    /// A list.
    Several(Vec<String>),
}

/// The members of a public key that verifying needs (RFC 7517).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Jwk(pub BTreeMap<String, String>);

/// The algorithm of a signature (RFC 7518 §3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "UPPERCASE")]
pub enum JwtAlgorithm {
    Hs256,
    Hs384,
    Hs512,
    Rs256,
    Rs384,
    Rs512,
    Ps256,
    Ps384,
    Ps512,
    Es256,
    Es384,
    #[serde(rename = "EdDSA")]
    EdDsa,
}

impl Jwt {
    /// Whether its keys are found through its issuer.
    pub fn uses_discovery(&self) -> bool {
        self.key.is_none()
            && self.jwks.is_empty()
            && self.secret.is_none()
            && self.jwks_url.is_none()
    }

    /// Whether edges fetch its keys.
    pub fn fetches_keys(&self) -> bool {
        self.jwks_url.is_some() || self.uses_discovery()
    }
}

impl AnyOf {
    /// The texts.
    pub fn as_slice(&self) -> &[String] {
        match self {
            AnyOf::One(text) => std::slice::from_ref(text),
            AnyOf::Several(texts) => texts,
        }
    }
}

impl Jwk {
    /// The members that it may have.
    pub const MEMBERS: [&str; 9] = ["kty", "kid", "issuer", "alg", "crv", "n", "e", "x", "y"];

    /// The value of a member; empty if it has none.
    pub fn get(&self, member: &str) -> &str {
        self.0.get(member).map_or("", String::as_str)
    }

    /// Whether it is of the type for `algorithm`, and names no other (RFC 8725 §3.1).
    pub fn is_for(&self, algorithm: JwtAlgorithm) -> bool {
        use JwtAlgorithm::*;

        let (kind, curve) = match algorithm {
            Hs256 | Hs384 | Hs512 => return false,
            Rs256 | Rs384 | Rs512 | Ps256 | Ps384 | Ps512 => ("RSA", ""),
            Es256 => ("EC", "P-256"),
            Es384 => ("EC", "P-384"),
            EdDsa => ("OKP", "Ed25519"),
        };
        let name = self.get("alg");
        // RFC 9864 names EdDSA after its curve.
        let is_named =
            ["", curve].contains(&name) || name.eq_ignore_ascii_case(&format!("{algorithm:?}"));
        self.get("kty") == kind && self.get("crv") == curve && is_named
    }
}

/// Where an issuer describes itself (OpenID Connect Discovery §4). Google leaves the scheme out of
/// some tokens.
pub fn discovery_url(issuer: &str) -> String {
    let scheme = if issuer.contains("://") { "" } else { "https://" };
    format!("{scheme}{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
}
