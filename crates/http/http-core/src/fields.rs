//! Parses field lines strictly (RFC 9112 §5): no folding, no control characters, and in a
//! request no space before the colon. Values share the memory of the bytes that were read.

mod common;

use bytes::Bytes;
use http::header::{self, HeaderName};
use http::{HeaderMap, HeaderValue};
use model::limits::origins::{RESPONSE_FIELDS_MAX, RESPONSE_HEADER_BYTES_MAX};
use model::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX};

use crate::flaw::Flaw;

/// Announces the idle timeout of an HTTP/1 connection.
pub const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");
/// What old clients send to a proxy in place of `Connection`.
pub const PROXY_CONNECTION: HeaderName = HeaderName::from_static("proxy-connection");

/// Fields for framing, routing, caching or access control, which are meaningless after the body
/// (RFC 9110 §6.5.1).
static NEVER_TRAILERS: [HeaderName; 13] = [
    header::TRANSFER_ENCODING,
    header::CONTENT_LENGTH,
    header::HOST,
    header::CONNECTION,
    header::TRAILER,
    header::TE,
    header::UPGRADE,
    header::CACHE_CONTROL,
    header::AUTHORIZATION,
    header::SET_COOKIE,
    header::CONTENT_ENCODING,
    header::CONTENT_TYPE,
    header::CONTENT_RANGE,
];

/// Most responses have fewer fields, with those that a node adds.
const RESPONSE_FIELDS_USUAL: usize = 24;

/// The fields of `lines`, each of which ends in CRLF.
pub fn parse(lines: &Bytes) -> Result<HeaderMap, Flaw> {
    let mut fields = HeaderMap::with_capacity(16);
    let parse_name = |name: &[u8]| common::request_name(name).map_or_else(|| exact_name(name), Ok);
    let bytes = append_all(&mut fields, lines, parse_name)?;
    let fits = fields.len() <= HEADER_FIELDS_MAX && bytes <= HEADER_BYTES_MAX;
    if fits { Ok(fields) } else { Err(Flaw::LargeHead) }
}

/// The same for the head of a response.
pub(crate) fn parse_response(lines: &Bytes) -> Result<HeaderMap, Flaw> {
    parse_large(lines, |name| common::response_name(name).map_or_else(|| padded_name(name), Ok))
}

/// The same for the trailers of a response.
pub(crate) fn parse_response_trailers(lines: &Bytes) -> Result<HeaderMap, Flaw> {
    parse_large(lines, exact_name)
}

/// Parses `lines` within the limits for a response.
fn parse_large(
    lines: &Bytes,
    parse_name: impl Fn(&[u8]) -> Result<HeaderName, Flaw>,
) -> Result<HeaderMap, Flaw> {
    let mut fields = HeaderMap::with_capacity(RESPONSE_FIELDS_USUAL);
    let bytes = append_all(&mut fields, lines, parse_name)?;
    let fits = fields.len() <= RESPONSE_FIELDS_MAX && bytes <= RESPONSE_HEADER_BYTES_MAX;
    if fits { Ok(fields) } else { Err(Flaw::LargeHead) }
}

/// Adds `lines` to `fields`, and returns the bytes of their names and values.
fn append_all(
    fields: &mut HeaderMap,
    lines: &Bytes,
    parse_name: impl Fn(&[u8]) -> Result<HeaderName, Flaw>,
) -> Result<usize, Flaw> {
    let mut bytes = 0;
    let mut rest = &lines[..];
    while !rest.is_empty() {
        let (name, value) = take_line(&mut rest)?;
        let name = parse_name(name)?;
        bytes += name.as_str().len() + value.len();
        let value = HeaderValue::from_maybe_shared(lines.slice_ref(value));
        let value = value.map_err(|_| Flaw::FieldValue)?;
        fields.try_append(name, value).map_err(|_| Flaw::LargeHead)?;
    }
    Ok(bytes)
}

fn exact_name(name: &[u8]) -> Result<HeaderName, Flaw> {
    HeaderName::from_bytes(name).map_err(|_| match u16::try_from(name.len()) {
        Ok(_) => Flaw::FieldName,
        // More than a `HeaderName` holds.
        Err(_) => Flaw::LargeHead,
    })
}

/// A proxy removes spaces before a colon from a response (RFC 9112 §5.1). In the fields that
/// delimit the body they stay a flaw: a proxy before us may have ignored such a field.
fn padded_name(given: &[u8]) -> Result<HeaderName, Flaw> {
    let length = given.iter().rposition(|byte| !is_blank(*byte)).map_or(0, |last| last + 1);
    let name = exact_name(&given[..length])?;
    let is_ambiguous = length < given.len()
        && (name == header::CONTENT_LENGTH || name == header::TRANSFER_ENCODING);
    if is_ambiguous { Err(Flaw::FieldName) } else { Ok(name) }
}

/// Whether `fields` are within the limits for a response.
pub fn fit_a_response(fields: &HeaderMap) -> bool {
    let bytes: usize = fields.iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
    fields.len() <= RESPONSE_FIELDS_MAX && bytes <= RESPONSE_HEADER_BYTES_MAX
}

/// Takes the name and the trimmed value of the first line off `rest`.
#[inline(always)]
fn take_line<'a>(rest: &mut &'a [u8]) -> Result<(&'a [u8], &'a [u8]), Flaw> {
    let length = memchr::memchr(b'\n', rest).ok_or(Flaw::LineEnd)?;
    let line = rest[..length].strip_suffix(b"\r").ok_or(Flaw::LineEnd)?;
    let colon = colon(line)?;
    *rest = &rest[length + 1..];
    Ok((&line[..colon], trimmed(&line[colon + 1..])))
}

/// Removes fields from `trailers` that must not come after a body.
pub fn clean_trailers(trailers: &mut HeaderMap) {
    for name in &NEVER_TRAILERS {
        trailers.remove(name);
    }
}

/// Whether the list in the field `name` contains `member`, in any case.
pub fn lists(headers: &HeaderMap, name: &HeaderName, member: &str) -> bool {
    let lines = headers.get_all(name).into_iter();
    let mut members = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    members.any(|found| found.trim_ascii().eq_ignore_ascii_case(member.as_bytes()))
}

/// Removes fields about the connection from a head: HTTP/2 and HTTP/3 do not allow them (RFC
/// 9113 §8.2.2, RFC 9114 §4.2).
pub fn disconnect(headers: &mut HeaderMap) {
    use header::{CONNECTION, TE, TRANSFER_ENCODING, UPGRADE};
    for name in [CONNECTION, TRANSFER_ENCODING, UPGRADE, TE, KEEP_ALIVE, PROXY_CONNECTION] {
        headers.remove(name);
    }
}

/// The index of the colon behind the name.
#[inline]
fn colon(line: &[u8]) -> Result<usize, Flaw> {
    if line.first().is_some_and(|first| is_blank(*first)) {
        return Err(Flaw::Folded);
    }
    // Eight bytes at once, since names are too short for `memchr`: the first byte that XOR makes
    // zero is the first that borrows in the subtraction.
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    let mut at = 0;
    while let Some(word) = line[at..].first_chunk() {
        let word = u64::from_le_bytes(*word) ^ (ONES * u64::from(b':'));
        let zeros = word.wrapping_sub(ONES) & !word & (ONES << 7);
        if zeros != 0 {
            return Ok(at + zeros.trailing_zeros() as usize / 8);
        }
        at += 8;
    }
    line[at..].iter().position(|byte| *byte == b':').map(|rest| at + rest).ok_or(Flaw::FieldName)
}

/// `value` without surrounding spaces.
fn trimmed(mut value: &[u8]) -> &[u8] {
    while let [b' ' | b'\t', rest @ ..] = value {
        value = rest;
    }
    while let [rest @ .., b' ' | b'\t'] = value {
        value = rest;
    }
    value
}

fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(lines: &'static [u8], expect: Result<&[(&str, &[u8])], Flaw>) {
        let fields = parse(&Bytes::from_static(lines));
        let shown = lines.escape_ascii().to_string();
        match (fields, expect) {
            (Ok(fields), Ok(expect)) => {
                let pairs = fields.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
                assert_eq!(pairs.collect::<Vec<_>>(), expect, "{shown}");
            }
            (fields, expect) => {
                assert_eq!(fields.err(), expect.err(), "{shown}");
            }
        }
    }

    #[test]
    fn a_field_is_a_token_a_colon_and_a_value() {
        check(b"", Ok(&[]));
        check(b"A:b\r\nc-D: \t e f \t\r\n", Ok(&[("a", b"b"), ("c-d", b"e f")]));
        check(b"A:\r\nB: \t \r\n", Ok(&[("a", b""), ("b", b"")]));
        check(b"A: b\xe9\r\n", Ok(&[("a", b"b\xe9")]));
        check(b"A: b:c\r\n", Ok(&[("a", b"b:c")]));
    }

    #[test]
    fn the_first_colon_ends_the_name_wherever_it_is() {
        for byte in (0..=u8::MAX).filter(|byte| *byte != b':' && !is_blank(*byte)) {
            for length in 0..26 {
                let name = vec![byte; length];
                assert_eq!(colon(&name), Err(Flaw::FieldName));
                for value in [&b":"[..], b":;:;:;:;:"] {
                    assert_eq!(colon(&[&name, value].concat()), Ok(length));
                }
            }
        }
    }

    #[test]
    fn a_field_of_any_other_shape_is_refused() {
        // RFC 9112 §5.1 and §5.2, RFC 9110 §5.1 and §5.5.
        for (lines, flaw) in [
            (&b"A : b\r\n"[..], Flaw::FieldName),
            (b"A\t: b\r\n", Flaw::FieldName),
            (b": b\r\n", Flaw::FieldName),
            (b"A\r\n", Flaw::FieldName),
            (b"A(: b\r\n", Flaw::FieldName),
            (b"\xe9: b\r\n", Flaw::FieldName),
            (b"A\0: b\r\n", Flaw::FieldName),
            (b"A: b\r\n c\r\n", Flaw::Folded),
            (b"A: b\r\n\tc: d\r\n", Flaw::Folded),
            (b" A: b\r\n", Flaw::Folded),
            (b"A: b\0c\r\n", Flaw::FieldValue),
            (b"A: b\x01\r\n", Flaw::FieldValue),
            (b"A: b\x7f\r\n", Flaw::FieldValue),
            (b"A: b\rc: d\r\n", Flaw::FieldValue),
            (b"A: b\r\r\n", Flaw::FieldValue),
            (b"\rA: b\r\n", Flaw::FieldName),
            (b"A: b\n", Flaw::LineEnd),
            (b"A: b", Flaw::LineEnd),
        ] {
            check(lines, Err(flaw));
        }
    }

    #[test]
    fn response_has_only_tokens_in_names_and_no_controls_in_values() {
        // RFC 9110 §5.6.2 and §5.5.
        for byte in (0..=u8::MAX).filter(|byte| *byte != b':') {
            let is_valid = |line: &[u8]| parse_response(&Bytes::copy_from_slice(line)).is_ok();
            let is_token = byte.is_ascii_alphanumeric() || b"-_!#$%&'*+.^`|~".contains(&byte);
            let is_control = byte.is_ascii_control() && byte != b'\t';
            assert_eq!(is_valid(&[b'a', byte, b'b', b':', b'\r', b'\n']), is_token, "{byte}");
            assert_eq!(is_valid(&[b'a', b':', byte, b'b', b'\r', b'\n']), !is_control, "{byte}");
        }
    }

    #[test]
    fn fields_are_counted_and_measured() {
        let line = |bytes: usize| Bytes::from(format!("X: {}\r\n", "x".repeat(bytes - 1)));
        assert!(parse(&line(HEADER_BYTES_MAX)).is_ok());
        assert_eq!(parse(&line(HEADER_BYTES_MAX + 1)), Err(Flaw::LargeHead));
        let many = |count: usize| Bytes::from("X: 1\r\n".repeat(count));
        assert!(parse(&many(HEADER_FIELDS_MAX)).is_ok());
        assert_eq!(parse(&many(HEADER_FIELDS_MAX + 1)), Err(Flaw::LargeHead));
    }
}
