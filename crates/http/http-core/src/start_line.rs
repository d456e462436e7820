//! The request line (RFC 9112 §3) and the status line (§4).

use http::{StatusCode, Version};

use crate::flaw::Flaw;

/// Splits a request line into method, target and version.
pub fn words(line: &[u8]) -> Result<(&[u8], &[u8], Version), Flaw> {
    let mut spaces = memchr::memchr_iter(b' ', line);
    let (Some(first), Some(second), None) = (spaces.next(), spaces.next(), spaces.next()) else {
        return Err(Flaw::StartLine);
    };
    let method = &line[..first];
    let target = &line[first + 1..second];
    let version = &line[second + 1..];
    let is_there = !method.is_empty() && !target.is_empty();
    if is_there { Ok((method, target, self::version(version)?)) } else { Err(Flaw::StartLine) }
}

/// Parses a status line (RFC 9112 §4). The space before an empty reason may be missing, as it often
/// is.
pub(crate) fn status(line: &[u8]) -> Result<(Version, StatusCode), Flaw> {
    let (version, rest) = line.split_at_checked(b"HTTP/1.1".len()).ok_or(Flaw::StartLine)?;
    let version = self::version(version)?;
    let rest = rest.strip_prefix(b" ").ok_or(Flaw::StartLine)?;
    let (code, reason) = rest.split_at_checked(3).ok_or(Flaw::StartLine)?;
    let is_text = |byte: &u8| *byte == b'\t' || (*byte >= b' ' && *byte != 0x7f);
    let is_reason = reason.is_empty() || reason[0] == b' ' && reason.iter().all(is_text);
    let status = StatusCode::from_bytes(code).map_err(|_| Flaw::StartLine)?;
    if is_reason { Ok((version, status)) } else { Err(Flaw::StartLine) }
}

/// Parses a version (RFC 9112 §2.3): case matters, and both digits are required.
pub fn version(word: &[u8]) -> Result<Version, Flaw> {
    match word {
        b"HTTP/1.1" => Ok(Version::HTTP_11),
        b"HTTP/1.0" => Ok(Version::HTTP_10),
        [b'H', b'T', b'T', b'P', b'/', major, b'.', minor]
            if major.is_ascii_digit() && minor.is_ascii_digit() =>
        {
            Err(Flaw::Version)
        }
        _ => Err(Flaw::StartLine),
    }
}
