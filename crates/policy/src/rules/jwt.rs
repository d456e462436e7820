//! Reads a JSON Web Token, and checks all but its signature (RFC 7519, RFC 8725).

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue};
use model::RequestHeaders;
use model::limits::rules::JWT_LEEWAY;
use model::rule::{Jwt, JwtAlgorithm};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::basic;
use crate::cookies;

/// A token whose claims are accepted, if its signature is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// What is signed.
    pub message: String,
    /// The signature, in Base64.
    pub signature: String,
    /// Its `kid`.
    pub key_id: Option<String>,
    /// The headers with its claims, for the origin.
    pub identity: HeaderMap,
}

/// Why a request is not authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say it")]
pub enum JwtError {
    #[error("this needs a token")]
    Missing,
    #[error("the token is malformed")]
    Malformed,
    #[error("the token has another algorithm")]
    Algorithm,
    #[error("the token has expired, or has no expiry")]
    Expired,
    #[error("the token is not valid yet")]
    Early,
    #[error("the token is from another issuer")]
    Issuer,
    #[error("the token is for another audience")]
    Audience,
    #[error("the token's signature is wrong")]
    Signature,
}

#[derive(Deserialize)]
struct Header {
    alg: Value,
    kid: Option<String>,
    /// RFC 7515 §4.1.11: no extension is understood.
    crit: Option<Value>,
}

/// The token of a request, at `now` in seconds since 1970.
pub fn read(settings: &Jwt, headers: &HeaderMap, now: u64) -> Result<Token, JwtError> {
    let in_cookie =
        || str::from_utf8(cookies::values(headers, settings.cookie.as_ref()?).next()?).ok();
    let text = basic::token(headers, "bearer").or_else(in_cookie).ok_or(JwtError::Missing)?;
    let (message, signature) = text.rsplit_once('.').ok_or(JwtError::Malformed)?;
    let (header, claims) = message.split_once('.').ok_or(JwtError::Malformed)?;
    let (Header { alg, kid, crit }, claims) = (decode(header)?, decode(claims)?);
    if JwtAlgorithm::deserialize(alg).ok() != Some(settings.algorithm) {
        return Err(JwtError::Algorithm);
    }
    crit.map_or(Ok(()), |_| Err(JwtError::Malformed))?;
    check_claims(settings, &claims, now)?;
    let mut identity = HeaderMap::new();
    for (name, claim) in &settings.claim_headers {
        if let Some(value) = claims.get(claim).filter(|value| !value.is_null()) {
            let value = HeaderValue::from_bytes(as_text(value).as_bytes());
            identity.insert(name.as_header(), value.map_err(|_| JwtError::Malformed)?);
        }
    }
    Ok(Token { message: message.into(), signature: signature.into(), key_id: kid, identity })
}

/// Removes the token from a request.
pub fn remove(settings: &Jwt, headers: &mut RequestHeaders) {
    if basic::token(headers, "bearer").is_some() {
        headers.remove(AUTHORIZATION);
    }
    settings.cookie.iter().for_each(|name| cookies::remove(headers, name));
}

/// The keys of a JWKS (RFC 7517 §5) that may verify signatures, each as JSON with its `kid`.
pub fn keys(jwks: &[u8]) -> Option<Vec<(Option<String>, String)>> {
    let jwks: Value = serde_json::from_slice(jwks).ok()?;
    let all = jwks.get("keys")?.as_array()?.iter();
    let signing = all.filter(|key| key.get("use").is_none_or(|purpose| purpose == "sig"));
    let id = |key: &Value| Some(key.get("kid")?.as_str()?.to_owned());
    Some(signing.map(|key| (id(key), key.to_string())).collect())
}

fn decode<T: DeserializeOwned>(part: &str) -> Result<T, JwtError> {
    let json = BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|_| JwtError::Malformed)?;
    serde_json::from_slice(&json).map_err(|_| JwtError::Malformed)
}

fn check_claims(settings: &Jwt, claims: &Map<String, Value>, now: u64) -> Result<(), JwtError> {
    let (now, leeway) = (now as f64, JWT_LEEWAY.as_secs_f64());
    let is_ours = |audience: &Value| settings.audience.as_ref().is_some_and(|own| audience == own);
    let has_audience = match claims.get("aud") {
        None => settings.audience.is_none(),
        Some(Value::Array(all)) => all.iter().any(is_ours),
        Some(one) => is_ours(one),
    };
    if claims.get("exp").and_then(Value::as_f64).is_none_or(|expiry| expiry + leeway <= now) {
        Err(JwtError::Expired)
    } else if claims.get("nbf").is_some_and(|it| it.as_f64().is_none_or(|it| now + leeway < it)) {
        Err(JwtError::Early)
    } else if settings
        .issuer
        .as_ref()
        .is_some_and(|own| claims.get("iss").is_none_or(|it| it != own))
    {
        Err(JwtError::Issuer)
    } else {
        has_audience.then_some(()).ok_or(JwtError::Audience)
    }
}

fn as_text(claim: &Value) -> String {
    match claim {
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(as_text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
