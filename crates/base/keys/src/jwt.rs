//! Verifies the signatures of JSON Web Tokens.

use jsonwebtoken::{Algorithm, DecodingKey};
use model::KeyKind;
use model::rule::JwtAlgorithm;
use policy::rules::jwt::Token;
use ports::JwtKey;

/// Whether `token` is signed with `key`, which must be one for `algorithm`.
pub fn is_signed(token: &Token, algorithm: JwtAlgorithm, key: JwtKey<'_>) -> bool {
    verify(token, algorithm, key).unwrap_or(false)
}

fn verify(token: &Token, algorithm: JwtAlgorithm, key: JwtKey<'_>) -> Option<bool> {
    if matches!(key, JwtKey::Jwk(key) if !key.is_for(algorithm)) {
        return None;
    }
    let algorithm: Algorithm =
        serde_json::from_value(serde_json::to_value(algorithm).ok()?).ok()?;
    let key = match key {
        JwtKey::Public(key) => {
            let pem = String::from(key.clone());
            match key.kind() {
                KeyKind::Rsa => DecodingKey::from_rsa_pem(pem.as_bytes()).ok()?,
                KeyKind::Ecdsa => DecodingKey::from_ec_pem(pem.as_bytes()).ok()?,
            }
        }
        JwtKey::Secret(secret) => DecodingKey::from_secret(secret.as_bytes()).ok()?,
        JwtKey::Jwk(key) => match key.get("kty") {
            "RSA" => DecodingKey::from_rsa_components(key.get("n"), key.get("e")).ok()?,
            "EC" => DecodingKey::from_ec_components(key.get("x"), key.get("y")).ok()?,
            _ => DecodingKey::from_ed_components(key.get("x")).ok()?,
        },
    };
    let fits = key.family().algorithms().contains(&algorithm);
    let (signature, message) = (&token.signature, token.message.as_bytes());
    Some(fits && jsonwebtoken::crypto::verify(signature, message, &key, algorithm).ok()?)
}
