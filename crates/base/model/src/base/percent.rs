//! Percent-encoding (RFC 3986 §2.1).

use std::borrow::Cow;

use hex::FromHex;
use percent_encoding::{percent_decode, percent_encode_byte};

/// Whether `byte` never needs an escape (RFC 3986 §2.3).
pub fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

/// Encodes `given` as one path segment, or one name or value of a query.
pub fn component(given: impl AsRef<[u8]>) -> String {
    encode(given.as_ref(), is_unreserved)
}

/// Escapes every byte but those that `is_kept` accepts, which must be ASCII.
pub fn encode(given: &[u8], is_kept: impl Fn(u8) -> bool) -> String {
    let mut text = String::with_capacity(given.len());
    for &byte in given {
        match is_kept(byte) {
            true => text.push(char::from(byte)),
            false => text.push_str(percent_encode_byte(byte)),
        }
    }
    text
}

/// Decodes all escapes. A `%` that begins none stays.
pub fn decode(given: &[u8]) -> Vec<u8> {
    percent_decode(given).collect()
}

/// Decodes all escapes; `None` if a `%` begins none.
pub fn decode_strict(given: &[u8]) -> Option<Vec<u8>> {
    let is_valid = |at| given[at] != b'%' || leading_escape(&given[at..]).is_some();
    (0..given.len()).all(is_valid).then(|| decode(given))
}

/// Like [`decode_strict`]; also `None` if the result is not UTF-8.
pub fn decode_text(given: &str) -> Option<Cow<'_, str>> {
    match memchr::memchr(b'%', given.as_bytes()).is_some() {
        true => String::from_utf8(decode_strict(given.as_bytes())?).ok().map(Cow::Owned),
        false => Some(Cow::Borrowed(given)),
    }
}

/// Decodes the escapes that `is_decoded` accepts, given the byte and its two digits.
pub(crate) fn decode_if(mut rest: &[u8], is_decoded: impl Fn(u8, &[u8]) -> bool) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(rest.len());
    while let Some(first) = rest.first() {
        let escaped = leading_escape(rest).filter(|byte| is_decoded(*byte, &rest[1..3]));
        bytes.push(escaped.unwrap_or(*first));
        rest = &rest[if escaped.is_some() { 3 } else { 1 }..];
    }
    bytes
}

/// The byte whose escape `given` starts with.
pub(crate) fn leading_escape(given: &[u8]) -> Option<u8> {
    <[u8; 1]>::from_hex(given.strip_prefix(b"%")?.get(..2)?).ok().map(|[byte]| byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escape_has_two_digits() {
        for (given, expect) in [
            ("", Some("")),
            ("a+b", Some("a+b")),
            ("%41%7e%c3%A4", Some("A~ä")),
            ("%", None),
            ("%4", None),
            ("%4g", None),
            ("%+1", None),
            ("%ff", None),
        ] {
            assert_eq!(decode_text(given).as_deref(), expect, "{given}");
        }
    }

    #[test]
    fn lenient_decoding_keeps_broken_escapes() {
        assert_eq!(decode(b"%41%%4g%+1%ff%4"), b"A%%4g%+1\xff%4");
    }

    #[test]
    fn component_keeps_only_unreserved_characters() {
        assert_eq!(component("deploy-42"), "deploy-42");
        assert_eq!(component("a/b ?é%"), "a%2Fb%20%3F%C3%A9%25");
    }
}
