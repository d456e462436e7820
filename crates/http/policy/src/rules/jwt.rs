//! Reads a JSON Web Token, and checks all but its signature (RFC 7519, RFC 8725).

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue};
use model::limits::rules::JWT_LEEWAY;
use model::rule::{AnyOf, Jwk, Jwt, JwtAlgorithm};
use model::wildcard::Wildcard;
use model::{Distribution, RequestHeaders};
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
    /// Its `iss`. If the rule names issuers, it is one of those.
    pub issuer: Option<String>,
    /// Its `tid`, the tenant at Microsoft Entra.
    pub tenant: Option<String>,
    /// Whether it has the claims that the rule requires.
    pub is_sufficient: bool,
    /// The headers with its claims, for the origin.
    pub identity: HeaderMap,
}

impl Token {
    /// Whether `key` may have signed it, by its `kid` and by the `issuer` that Entra gives its
    /// keys.
    pub fn may_be_signed_by(&self, key: &Jwk) -> bool {
        let tenant = self.tenant.as_deref().unwrap_or_default();
        let allowed = key.get("issuer").replace("{tenantid}", tenant);
        let issuer = self.issuer.as_deref().unwrap_or_default();
        // Tokens of Entra's version 1 have another name for the same tenant.
        let is_alias = || {
            issuer.strip_prefix("https://sts.windows.net/").is_some_and(|tenant| {
                allowed == format!("https://login.microsoftonline.com/{tenant}v2.0")
            })
        };
        self.key_id.as_deref().is_none_or(|id| ["", id].contains(&key.get("kid")))
            && (key.get("issuer").is_empty() || allowed == issuer || is_alias())
    }
}

/// Why a request is not authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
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

/// The token of a request with this `query`, at `now` in seconds since 1970.
pub fn read(
    settings: &Jwt,
    (headers, query): (&HeaderMap, Option<&str>),
    now: u64,
) -> Result<Token, JwtError> {
    let text = find(settings, headers, query).ok_or(JwtError::Missing)?;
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
        if let Some(value) = find_claim(&claims, claim).filter(|value| !value.is_null()) {
            let value = HeaderValue::from_bytes(as_text(value).as_bytes());
            identity.insert(name.as_header(), value.map_err(|_| JwtError::Malformed)?);
        }
    }
    let text = |name: &str| Some(claims.get(name)?.as_str()?.to_owned());
    Ok(Token {
        message: message.into(),
        signature: signature.into(),
        key_id: kid,
        issuer: text("iss"),
        tenant: text("tid"),
        is_sufficient: has_required_claims(settings, &claims),
        identity,
    })
}

/// Removes the token from a request.
pub fn remove(settings: &Jwt, headers: &mut RequestHeaders) {
    if settings.header.is_none() && basic::token(headers, "bearer").is_some() {
        headers.remove(AUTHORIZATION);
    }
    settings.cookie.iter().for_each(|name| cookies::remove(headers, name));
}

/// `url` without the query parameters in which the rules of `site` look for a token.
pub fn without_tokens(site: &Distribution, url: &str) -> String {
    without(site, url, |_| false)
}

/// The same, and without the parameters that look like a JWT, which may be for another site.
pub fn without_any_token(site: &Distribution, url: &str) -> String {
    // The Base64 of `{"`, and three parts.
    without(site, url, |pair| pair.contains("=eyJ") && pair.matches('.').count() >= 2)
}

fn without(site: &Distribution, url: &str, is_token: fn(&str) -> bool) -> String {
    let (url, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
    let Some((path, query)) = url.split_once('?') else { return [url, fragment].concat() };
    let names = site.rules.token_parameters();
    let is_other = |pair: &&str| names.iter().all(|name| pair.split('=').next() != Some(name));
    let others: Vec<_> = query.split('&').filter(is_other).filter(|it| !is_token(it)).collect();
    [path, if others.is_empty() { "" } else { "?" }, &others.join("&"), fragment].concat()
}

/// The public keys in a JWKS (RFC 7517 §5), or in a single JWK, that may verify signatures.
pub fn keys(json: &[u8]) -> Option<Vec<Jwk>> {
    let json: Value =
        serde_json::from_slice(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)).ok()?;
    let all = match json.get("kty") {
        Some(_) => std::slice::from_ref(&json),
        None => json.get("keys")?.as_array()?,
    };
    let verifies = |key: &&Value| {
        let operations = key.get("key_ops").and_then(Value::as_array);
        key.get("use").is_none_or(|purpose| purpose == "sig")
            && operations.is_none_or(|all| all.iter().any(|operation| operation == "verify"))
    };
    let members = |key: &Value| {
        let member =
            |name: &str| Some((name.to_owned(), normalized(name, key.get(name)?.as_str()?)));
        Jwk(Jwk::MEMBERS.into_iter().filter_map(member).collect())
    };
    Some(all.iter().filter(verifies).map(members).collect())
}

/// Some issuers pad numbers, or put a zero byte before a modulus, against RFC 7518 §6.3.1.1.
fn normalized(member: &str, value: &str) -> String {
    if !["n", "e", "x", "y"].contains(&member) {
        return value.to_owned();
    }
    let text = value.trim_end_matches('=').replace('+', "-").replace('/', "_");
    match BASE64_URL_SAFE_NO_PAD.decode(&text).as_deref() {
        Ok([0, rest @ ..]) if member == "n" => BASE64_URL_SAFE_NO_PAD.encode(rest),
        _ => text,
    }
}

fn find<'a>(settings: &Jwt, headers: &'a HeaderMap, query: Option<&'a str>) -> Option<&'a str> {
    let in_header = || match &settings.header {
        // With or without `Bearer`.
        Some(name) => headers.get(name.as_header())?.to_str().ok()?.split_whitespace().last(),
        None => basic::token(headers, "bearer"),
    };
    let in_query = || {
        let name = settings.query.as_deref()?;
        query?.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
    };
    let in_cookie =
        || str::from_utf8(cookies::values(headers, settings.cookie.as_ref()?).next()?).ok();
    in_header().or_else(in_query).or_else(in_cookie)
}

fn decode<T: DeserializeOwned>(part: &str) -> Result<T, JwtError> {
    let json = BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|_| JwtError::Malformed)?;
    serde_json::from_slice(&json).map_err(|_| JwtError::Malformed)
}

fn check_claims(settings: &Jwt, claims: &Map<String, Value>, now: u64) -> Result<(), JwtError> {
    let (now, leeway) = (now as f64, JWT_LEEWAY.as_secs_f64());
    let is_among = |own: &Option<AnyOf>, claim: &Value| {
        own.iter().flat_map(AnyOf::as_slice).any(|own| claim == own)
    };
    let has_audience = match claims.get("aud") {
        None if settings.audience.is_none() => true,
        // Access tokens of Amazon Cognito name their client only here.
        None => claims.get("client_id").is_some_and(|client| is_among(&settings.audience, client)),
        Some(Value::Array(all)) => all.iter().any(|one| is_among(&settings.audience, one)),
        Some(one) => is_among(&settings.audience, one),
    };
    let has_issuer = claims.get("iss").is_some_and(|issuer| is_among(&settings.issuer, issuer));
    if claims.get("exp").and_then(Value::as_f64).is_none_or(|expiry| expiry + leeway <= now) {
        Err(JwtError::Expired)
    } else if claims.get("nbf").is_some_and(|it| it.as_f64().is_none_or(|it| now + leeway < it)) {
        Err(JwtError::Early)
    } else if settings.issuer.is_some() && !has_issuer {
        Err(JwtError::Issuer)
    } else {
        has_audience.then_some(()).ok_or(JwtError::Audience)
    }
}

fn has_required_claims(settings: &Jwt, claims: &Map<String, Value>) -> bool {
    settings.required_claims.iter().all(|(name, patterns)| {
        let values: Vec<String> = match find_claim(claims, name) {
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Array(list)) => list.iter().map(as_text).collect(),
            // RFC 8693 §4.2; Microsoft calls it `scp`.
            Some(Value::String(text)) if name == "scope" || name == "scp" => {
                text.split(' ').map(str::to_owned).collect()
            }
            Some(one) => vec![as_text(one)],
        };
        values.iter().any(|value| patterns.0.iter().any(|it| Wildcard::Star.matches(it, value)))
    })
}

/// The claim with this whole name, which may be a URL; or else the one that its dots lead to.
fn find_claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let nested = |(dot, _): (usize, &str)| {
        find_claim(claims.get(&name[..dot])?.as_object()?, &name[dot + 1..])
    };
    claims.get(name).or_else(|| name.match_indices('.').find_map(nested))
}

fn as_text(claim: &Value) -> String {
    match claim {
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(as_text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
