//! The handshake of a WebSocket over HTTP/1.1 (RFC 6455 §4): what viewers ask, and what origins are
//! asked.
//!
//! The two are independent. A viewer's key is confirmed by us, and an origin gets a key of ours, so
//! that viewers who use HTTP/2 or HTTP/3, where there are none, need nothing else.

use aws_lc_rs::{digest, rand};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::header::{
    CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, HeaderValue, Method, Version};

use crate::fields::lists;
use crate::framing::Length;

/// The protocol's name in `Upgrade` and `:protocol`.
pub const WEBSOCKET: &str = "websocket";
/// The only version that was ever in use.
pub const VERSION: HeaderValue = HeaderValue::from_static("13");
/// Is hashed with every key, so that no server answers correctly by chance (RFC 6455 §1.3).
const GUID: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// Characters of a key: 16 bytes in Base64.
const KEY_CHARS: usize = 24;

/// The `Sec-WebSocket-Accept` for a viewer's request, if it asks for a WebSocket (RFC 6455 §4.2.1).
/// Any other request is only what it is without its `Upgrade` (RFC 9110 §7.8).
pub fn asked(
    method: &Method,
    version: Version,
    headers: &HeaderMap,
    length: Length,
) -> Option<HeaderValue> {
    let asks = lists(headers, &UPGRADE, WEBSOCKET)
        && lists(headers, &CONNECTION, "upgrade")
        && (method, version) == (&Method::GET, Version::HTTP_11)
        && matches!(length, Length::Unsaid | Length::Bytes(0))
        && has_known_version(headers);
    let mut keys = headers.get_all(SEC_WEBSOCKET_KEY).iter().filter(|_| asks);
    match (keys.next(), keys.next()) {
        (Some(key), None) if is_key(key.as_bytes()) => Some(accept(key.as_bytes())),
        _ => None,
    }
}

/// Whether the request is for the version that everybody speaks.
pub fn has_known_version(headers: &HeaderMap) -> bool {
    headers.get_all(SEC_WEBSOCKET_VERSION).iter().eq([VERSION])
}

/// Makes the request with these `headers` ask for a WebSocket. Returns the `Sec-WebSocket-Accept`
/// that the origin must answer with.
pub fn ask(headers: &mut HeaderMap) -> HeaderValue {
    let mut nonce = [0; 16];
    // RFC 6455 §4.1 wants it random only so that caches cannot answer. Ours is never used twice.
    rand::fill(&mut nonce).expect("the system has random bytes");
    let key = base64(&nonce);
    let accept = accept(key.as_bytes());
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static(WEBSOCKET));
    headers.insert(SEC_WEBSOCKET_VERSION, VERSION);
    headers.insert(SEC_WEBSOCKET_KEY, key);
    accept
}

/// Whether a 101 with these `headers` opens the WebSocket that `expected` belongs to (RFC 6455
/// §4.1).
pub fn is_opened(headers: &HeaderMap, expected: &HeaderValue) -> bool {
    lists(headers, &UPGRADE, WEBSOCKET)
        && lists(headers, &CONNECTION, "upgrade")
        && headers.get_all(SEC_WEBSOCKET_ACCEPT).iter().eq([expected])
}

/// Whether `key` is the Base64 of 16 bytes.
fn is_key(key: &[u8]) -> bool {
    let is_digit = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/".contains(byte);
    key.len() == KEY_CHARS && key.ends_with(b"==") && key[..KEY_CHARS - 2].iter().all(is_digit)
}

/// The `Sec-WebSocket-Accept` that confirms `key` (RFC 6455 §4.2.2).
pub fn accept(key: &[u8]) -> HeaderValue {
    let mut hash = digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY);
    hash.update(key);
    hash.update(GUID);
    base64(hash.finish().as_ref())
}

fn base64(bytes: &[u8]) -> HeaderValue {
    HeaderValue::try_from(BASE64.encode(bytes)).expect("letters, digits and signs are a value")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_confirmed_as_in_the_standard() {
        // RFC 6455 §1.3.
        assert_eq!(accept(b"dGhlIHNhbXBsZSBub25jZQ=="), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    }

    #[test]
    fn an_origin_must_confirm_the_key_that_it_got() {
        let mut asked = HeaderMap::new();
        let expected = ask(&mut asked);
        assert!(is_key(asked[SEC_WEBSOCKET_KEY].as_bytes()) && has_known_version(&asked));
        let answer = |accept: &HeaderValue| {
            let mut headers = asked.clone();
            headers.insert(SEC_WEBSOCKET_ACCEPT, accept.clone());
            headers
        };
        assert!(is_opened(&answer(&expected), &expected));
        assert!(!is_opened(&answer(&HeaderValue::from_static("x")), &expected));
        assert!(!is_opened(&asked, &expected));
        let mut other = answer(&expected);
        other.insert(UPGRADE, HeaderValue::from_static("h2c"));
        assert!(!is_opened(&other, &expected));
    }
}
