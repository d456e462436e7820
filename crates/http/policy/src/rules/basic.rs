//! Reads the credentials of Basic authentication (RFC 7617).

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use model::limits::rules::PASSWORD_BYTES_MAX;

/// The name and password of a request.
pub fn credentials(headers: &HeaderMap) -> Option<(String, Vec<u8>)> {
    let mut name = BASE64_STANDARD.decode(token(headers, "basic")?).ok()?;
    let password = name.split_off(name.iter().position(|byte| *byte == b':')? + 1);
    name.pop();
    Some((String::from_utf8(name).ok()?, password)).filter(|it| it.1.len() <= PASSWORD_BYTES_MAX)
}

/// What follows `scheme` in the only `Authorization` of a request (RFC 9110 §11.6.2).
pub(super) fn token<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let mut lines = headers.get_all(AUTHORIZATION).iter();
    let line = lines.next().filter(|_| lines.next().is_none())?;
    let (own, token) = line.to_str().ok()?.split_once(' ')?;
    own.eq_ignore_ascii_case(scheme).then_some(token.trim())
}
