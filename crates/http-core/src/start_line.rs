//! The words of a request line (RFC 9112 §3), and the version, which a status line has too.

use http::Version;

use crate::flaw::Flaw;

/// Splits a request line into method, target and version.
pub fn words(line: &[u8]) -> Result<(&[u8], &[u8], Version), Flaw> {
    let mut words = line.split(|byte| *byte == b' ');
    let (Some(method), Some(target), Some(version), None) =
        (words.next(), words.next(), words.next(), words.next())
    else {
        return Err(Flaw::StartLine);
    };
    let is_there = !method.is_empty() && !target.is_empty();
    if is_there { Ok((method, target, self::version(version)?)) } else { Err(Flaw::StartLine) }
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
