//! The settings of a `jwt` rule.

use super::rules::for_origin;
use super::{count, misfit};
use crate::limits::rules::RULE_VALUES_MAX;
use crate::misfit::Misfit;
use crate::rule::JwtAlgorithm::*;
use crate::rule::{AnyOf, Jwk, Jwt, ServiceUrl, discovery_url};
use crate::site_key::KeyKind;

/// Bytes of a JWK's member: the modulus of RSA with 8,192 bits has 1,366.
const MEMBER_BYTES_MAX: usize = 2_048;

pub(super) fn check(at: &str, given: &Jwt) -> Result<(), Misfit> {
    for (key, list) in [("issuer", &given.issuer), ("audience", &given.audience)] {
        let length = list.as_ref().map_or(1, |list| list.as_slice().len());
        count(&format!("{at}.{key}"), length, RULE_VALUES_MAX)?;
        if length == 0 {
            return misfit(format!("{at}.{key}"), "an empty list would refuse every token");
        }
    }
    count(&format!("{at}.required_claims"), given.required_claims.len(), RULE_VALUES_MAX)?;
    for_origin(&format!("{at}.header"), &given.header)?;
    if given.header.as_ref().is_some_and(|name| name.as_str() == "cookie") {
        return misfit(format!("{at}.header"), "write cookie = \"NAME\" for a token in a cookie");
    }
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
    if given.query.as_ref().is_some_and(|name| name.is_empty() || !name.bytes().all(is_plain)) {
        return misfit(format!("{at}.query"), "expected a name such as access_token");
    }
    match fits_algorithm(at, given)? {
        true => Ok(()),
        false => misfit(format!("{at}.algorithm"), "is not one for this kind of key"),
    }
}

/// Checks the source of the keys.
fn fits_algorithm(at: &str, given: &Jwt) -> Result<bool, Misfit> {
    let is_hmac = matches!(given.algorithm, Hs256 | Hs384 | Hs512);
    let refuse = |key: &str, problem: &str| misfit(format!("{at}{key}"), problem).map(|()| false);
    let without_audience = "needs `audience`, or the issuer's tokens for other sites would pass";
    match (&given.key, &given.jwks[..], &given.secret, &given.jwks_url, &given.issuer) {
        (Some(key), [], None, None, _) => Ok(match key.kind() {
            KeyKind::Rsa => {
                matches!(given.algorithm, Rs256 | Rs384 | Rs512 | Ps256 | Ps384 | Ps512)
            }
            KeyKind::Ecdsa => given.algorithm == Es256,
        }),
        (None, keys @ [_, ..], None, None, _) => {
            public_keys(&format!("{at}.jwks"), keys)?;
            Ok(keys.iter().any(|key| key.is_for(given.algorithm)))
        }
        // RFC 7518 §3.2 asks this of HS256. Issuers use the same secrets for longer hashes.
        (None, [], Some(secret), None, _) => {
            match secret.is_shown() && secret.reveal().as_str().len() < 32 {
                true => refuse(".secret", "expected at least 32 characters"),
                false => Ok(is_hmac),
            }
        }
        (None, [], None, Some(_), _) if given.audience.is_none() => {
            refuse(".jwks_url", without_audience)
        }
        (None, [], None, Some(_), _) => Ok(!is_hmac),
        (None, [], None, None, Some(issuers)) if !is_hmac => match given.audience {
            None => refuse(".issuer", without_audience),
            Some(_) if are_urls(issuers) => Ok(true),
            Some(_) => refuse(".issuer", "expected a URL for OpenID discovery, or add jwks_url"),
        },
        _ => {
            refuse("", "expected exactly one of key_file, secret_file and jwks_url, or only issuer")
        }
    }
}

fn are_urls(issuers: &AnyOf) -> bool {
    let is_url = |issuer: &String| {
        issuer.contains(['.', ':'])
            && !issuer.contains('?')
            && ServiceUrl::parse(&discovery_url(issuer)).is_ok()
    };
    issuers.as_slice().iter().all(is_url)
}

fn public_keys(at: &str, keys: &[Jwk]) -> Result<(), Misfit> {
    count(at, keys.len(), RULE_VALUES_MAX)?;
    let is_unknown = |(name, value): (&String, &String)| {
        !Jwk::MEMBERS.contains(&name.as_str()) || value.len() > MEMBER_BYTES_MAX
    };
    match keys.iter().flat_map(|key| &key.0).any(is_unknown) {
        true => misfit(at, format!("expected public keys with only {}", Jwk::MEMBERS.join(", "))),
        false => Ok(()),
    }
}
