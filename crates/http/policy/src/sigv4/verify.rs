//! Verifies the signature in the `Authorization` header of a request, as services other than S3 do.
//!
//! The body is always signed, and the time is that of `X-Amz-Date`. The path is not normalized, so
//! that a signature for `/b` does not hold for `/a/../b`.

use std::time::{Duration, SystemTime};

use hex::FromHex;
use hmac::Mac;
use http::header::{AUTHORIZATION, HOST};
use http::request::Parts;
use http::{HeaderMap, HeaderName};

use super::{
    ALGORITHM, AccessKey, Canonical, DATE, PREFIX, SECURITY_TOKEN, canonical_query,
    canonical_value, encode_path, scope, sha256, timestamp,
};

/// How far a request's time may be from ours. A captured request can be replayed for that long.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5 * 60);

/// Why a request is not authenticated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// There is no signature of this kind.
    #[error("the request has no Authorization header with {ALGORITHM}")]
    Missing,
    /// The header cannot be parsed, or is given twice.
    #[error("Authorization needs Credential, sorted SignedHeaders and Signature, once each")]
    Malformed,
    /// The request has no valid time.
    #[error("the request needs one X-Amz-Date, such as 20150830T123600Z")]
    InvalidDate,
    /// The time is more than [`CLOCK_SKEW_MAX`] from ours.
    #[error("X-Amz-Date is too far from the server's time, {now}: check the clocks")]
    ClockSkew {
        /// Our time, in the form of `X-Amz-Date`.
        now: String,
    },
    /// The signature is for another day, region or service.
    #[error("the credential scope must be {expected}")]
    WrongScope {
        /// The scope that would be accepted.
        expected: String,
    },
    /// `Host` or an `X-Amz-*` header is left out of the signature.
    #[error("the header {0} must be signed")]
    UnsignedHeader(HeaderName),
    /// No key has this id.
    #[error("the access key id is unknown")]
    UnknownKey,
    /// The request was changed, or signed with another secret.
    #[error("the signature does not match: check the secret access key")]
    Mismatch,
    /// The session token is not that of the key.
    #[error("X-Amz-Security-Token does not belong to the access key")]
    WrongToken,
}

/// Returns the key that signed the request for `service`, given as name and region. `find_key` gets
/// the access key id.
pub fn verify<'k>(
    head: &Parts,
    body: &[u8],
    service: (&str, &str),
    now: SystemTime,
    find_key: impl FnOnce(&str) -> Option<&'k AccessKey>,
) -> Result<&'k AccessKey, VerifyError> {
    let given = Authorization::parse(&head.headers)?;
    let time = request_time(&head.headers, now)?;
    let expected = scope(service, &time);
    if given.scope != expected {
        return Err(VerifyError::WrongScope { expected });
    }
    let signed = signed_headers(head, &given.names)?;
    let key = find_key(given.key_id).ok_or(VerifyError::UnknownKey)?;
    let request = Canonical {
        method: &head.method,
        // Signers encode the escapes of the path once more.
        path: &encode_path(head.uri.path().as_bytes()),
        query: &canonical_query(head.uri.query().unwrap_or_default()),
        signed: &signed,
        payload: &sha256(body),
    };
    // `verify_slice` compares in constant time.
    let mac = request.mac(key, &expected, &time);
    mac.verify_slice(&given.signature).map_err(|_| VerifyError::Mismatch)?;
    // Hashes are compared, so that the time taken tells nothing about the token.
    let tokens = head.headers.get_all(SECURITY_TOKEN).iter().map(sha256);
    let has_token = tokens.eq(key.session_token.iter().map(sha256));
    if has_token { Ok(key) } else { Err(VerifyError::WrongToken) }
}

/// The access key id and the region that a request names. Nothing is verified.
pub fn credential(headers: &HeaderMap) -> Result<(&str, &str), VerifyError> {
    let Authorization { key_id, scope, .. } = Authorization::parse(headers)?;
    Ok((key_id, scope.split('/').nth(1).ok_or(VerifyError::Malformed)?))
}

struct Authorization<'a> {
    key_id: &'a str,
    scope: &'a str,
    names: Vec<&'a str>,
    signature: [u8; 32],
}

impl<'a> Authorization<'a> {
    fn parse(headers: &'a HeaderMap) -> Result<Authorization<'a>, VerifyError> {
        let mut values = headers.get_all(AUTHORIZATION).iter();
        let value = values.next().and_then(|value| value.to_str().ok());
        let parameters = value.and_then(|value| value.strip_prefix(ALGORITHM)?.strip_prefix(' '));
        let parsed = Authorization::from_parameters(parameters.ok_or(VerifyError::Missing)?);
        parsed.filter(|_| values.next().is_none()).ok_or(VerifyError::Malformed)
    }

    fn from_parameters(text: &'a str) -> Option<Authorization<'a>> {
        let parameters = text.split(',').map(str::trim_ascii);
        let find = |name: &str| parameters.clone().find_map(|one| one.strip_prefix(name));
        let (key_id, scope) = find("Credential=")?.split_once('/')?;
        let names: Vec<_> = find("SignedHeaders=")?.split(';').collect();
        let signature = FromHex::from_hex(find("Signature=")?).ok()?;
        let is_valid = parameters.count() == 3 && names.is_sorted_by(|a, b| a < b);
        is_valid.then_some(Authorization { key_id, scope, names, signature })
    }
}

/// `X-Amz-Date`, if it is close to `now`. Times in this form sort as their text does.
fn request_time(headers: &HeaderMap, now: SystemTime) -> Result<String, VerifyError> {
    let time = canonical_value(headers, &DATE);
    let shape = time.bytes().map(|byte| if byte.is_ascii_digit() { b'0' } else { byte });
    if !shape.eq(*b"00000000T000000Z") {
        return Err(VerifyError::InvalidDate);
    }
    let window = timestamp(now - CLOCK_SKEW_MAX)..=timestamp(now + CLOCK_SKEW_MAX);
    if window.contains(&time) {
        Ok(time)
    } else {
        Err(VerifyError::ClockSkew { now: timestamp(now) })
    }
}

/// The headers called `names`, with their canonical values.
fn signed_headers<'a>(
    head: &Parts,
    names: &[&'a str],
) -> Result<Vec<(&'a str, String)>, VerifyError> {
    let required = head.headers.keys().filter(|name| name.as_str().starts_with(PREFIX));
    let mut required = required.cloned().chain([HOST]);
    if let Some(name) = required.find(|name| names.binary_search(&name.as_str()).is_err()) {
        return Err(VerifyError::UnsignedHeader(name));
    }
    let value = |name: &str| {
        // Also refuses upper case, with which one header could be named many times.
        let name = HeaderName::from_lowercase(name.as_bytes()).ok()?;
        match head.headers.contains_key(&name) {
            // All bytes that are not UTF-8 have the same canonical form.
            true => Some(canonical_value(&head.headers, &name))
                .filter(|value| !value.contains(char::REPLACEMENT_CHARACTER)),
            // HTTP/2 has `:authority` instead.
            false => head.uri.authority().filter(|_| name == HOST).map(ToString::to_string),
        }
    };
    names.iter().map(|name| Ok((*name, value(name).ok_or(VerifyError::Mismatch)?))).collect()
}

#[cfg(test)]
mod tests;
