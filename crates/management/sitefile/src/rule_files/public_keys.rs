//! The `key_file` of a `jwt` rule: public keys in the forms in which issuers hand them out.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use model::SiteKey;
use model::rule::Jwk;
use x509_parser::oid_registry::OID_SIG_ED25519;
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};
use x509_parser::public_key::{PublicKey, RSAPublicKey};

const EXPECTED: &str = "expected a public key or a certificate in PEM, or a JWKS, with RSA of 2,048 \
    to 8,192 bits, P-256, P-384 or Ed25519";

/// What the file becomes.
pub(super) enum PublicKeys {
    /// The value of `key`, which nodes of all releases read.
    Pem(String),
    /// The value of `jwks`.
    Jwks(Vec<Jwk>),
}

/// Reads the text of the file. No error quotes it, since it may be a private key.
pub(super) fn parse(text: &str) -> Result<PublicKeys, String> {
    if text.trim_start().starts_with('{') {
        let keys = policy::rules::jwt::keys(text.as_bytes()).filter(|keys| !keys.is_empty());
        return keys
            .map(PublicKeys::Jwks)
            .ok_or_else(|| "the JSON has no key for signatures".into());
    }
    let pem = match text.contains("-----BEGIN") {
        true => text::pem::normalize(text).map_err(|error| error.to_string())?,
        // As Keycloak shows the key of a realm.
        false => format!("-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n", text.trim()),
    };
    if SiteKey::try_from(pem.clone()).is_ok() {
        return Ok(PublicKeys::Pem(pem));
    }
    // The first certificate of a chain is the one that signs.
    let blocks = text::pem::blocks(&pem).unwrap_or_default();
    let block = blocks.first().ok_or(EXPECTED)?;
    let der = block.contents();
    let key = match block.tag() {
        "PUBLIC KEY" => SubjectPublicKeyInfo::from_der(der).ok().and_then(|(_, it)| of_info(&it)),
        "RSA PUBLIC KEY" => RSAPublicKey::from_der(der).ok().and_then(|(_, it)| of_rsa(&it)),
        "CERTIFICATE" => {
            X509Certificate::from_der(der).ok().and_then(|(_, it)| of_info(it.public_key()))
        }
        _ if block.tag().contains("PRIVATE") => {
            return Err(
                "this is a private key: `openssl pkey -pubout` prints its public one".into()
            );
        }
        _ => None,
    };
    Ok(PublicKeys::Jwks(vec![key.ok_or(EXPECTED)?]))
}

fn of_info(info: &SubjectPublicKeyInfo<'_>) -> Option<Jwk> {
    let bits = &*info.subject_public_key.data;
    if info.algorithm.algorithm == OID_SIG_ED25519 {
        return Some(jwk([("kty", "OKP"), ("crv", "Ed25519")], [("x", bits)]));
    }
    match info.parsed().ok()? {
        PublicKey::RSA(key) => of_rsa(&key),
        PublicKey::EC(_) => {
            let curve = info.algorithm.parameters.as_ref()?.as_oid().ok()?;
            let curve = match curve.to_id_string().as_str() {
                "1.2.840.10045.3.1.7" => "P-256",
                "1.3.132.0.34" => "P-384",
                _ => return None,
            };
            // SEC 1 §2.3.3: an uncompressed point.
            let point = bits.strip_prefix(&[4])?;
            let (x, y) = point.split_at(point.len() / 2);
            Some(jwk([("kty", "EC"), ("crv", curve)], [("x", x), ("y", y)]))
        }
        _ => None,
    }
}

fn of_rsa(key: &RSAPublicKey<'_>) -> Option<Jwk> {
    let modulus = key.modulus.strip_prefix(&[0]).unwrap_or(key.modulus);
    let fits = (256..=1_024).contains(&modulus.len());
    fits.then(|| jwk([("kty", "RSA")], [("n", modulus), ("e", key.exponent)]))
}

fn jwk<const T: usize, const N: usize>(
    texts: [(&str, &str); T],
    numbers: [(&str, &[u8]); N],
) -> Jwk {
    let texts = texts.map(|(name, text)| (name.to_owned(), text.to_owned()));
    let numbers = numbers.map(|(name, it)| (name.to_owned(), BASE64_URL_SAFE_NO_PAD.encode(it)));
    Jwk(texts.into_iter().chain(numbers).collect())
}
