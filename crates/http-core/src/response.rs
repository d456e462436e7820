//! Checks the head of an origin's response (RFC 9112 §4) almost as strictly as that of a request.
//!
//! hyper parses responses; this module only checks that a head is unambiguous. It must be stricter
//! than hyper: a head that both accept but read differently would be a risk.

use bytes::Bytes;
use http::{StatusCode, Version};

use crate::flaw::Flaw;
use crate::framing::{self, Length};
use crate::{fields, start_line};

/// Checks `head`, which ends in an empty line; returns whether it is the final one.
pub fn check(head: &Bytes) -> Result<Kind, Flaw> {
    let end = head.iter().position(|byte| *byte == b'\n').ok_or(Flaw::LineEnd)? + 1;
    let line = head[..end].strip_suffix(b"\r\n").ok_or(Flaw::LineEnd)?;
    let (version, status) = status_line(line)?;
    let headers = fields::framing_of_response(&head.slice(end..head.len() - b"\r\n".len()))?;
    let length = framing::length(&headers, version)?;
    match (status.is_informational(), length) {
        // RFC 9110 §8.6 and RFC 9112 §6.1: interim responses have no body.
        (true, Length::Bytes(_) | Length::Chunked) => Err(Flaw::Length),
        (true, Length::Unsaid) if status == StatusCode::SWITCHING_PROTOCOLS => Ok(Kind::Final),
        (true, Length::Unsaid) => Ok(Kind::Interim),
        (false, _) => Ok(Kind::Final),
    }
}

/// Whether another head follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Yes: this is an interim response (RFC 9110 §15.2).
    Interim,
    /// No: the body follows, if there is one.
    Final,
}

/// Checks whether `line` can be the first line of a response.
pub fn check_start(line: &[u8]) -> Result<(), Flaw> {
    status_line(line).map(drop)
}

/// Parses a status line (RFC 9112 §4). The space before an empty reason may be missing, as it often
/// is.
fn status_line(line: &[u8]) -> Result<(Version, StatusCode), Flaw> {
    let (version, rest) = line.split_at_checked(b"HTTP/1.1".len()).ok_or(Flaw::StartLine)?;
    let version = start_line::version(version)?;
    let rest = rest.strip_prefix(b" ").ok_or(Flaw::StartLine)?;
    let (code, reason) = rest.split_at_checked(3).ok_or(Flaw::StartLine)?;
    let is_text = |byte: &u8| *byte == b'\t' || (*byte >= b' ' && *byte != 0x7f);
    let is_reason = reason.is_empty() || reason[0] == b' ' && reason.iter().all(is_text);
    let status = StatusCode::from_bytes(code).map_err(|_| Flaw::StartLine)?;
    if is_reason { Ok((version, status)) } else { Err(Flaw::StartLine) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unambiguous_head_is_accepted() {
        let start = Err(Flaw::StartLine);
        for (head, expect) in [
            ("HTTP/1.1 200 OK\r\n", Ok(Kind::Final)),
            ("HTTP/1.0 200 OK\r\n", Ok(Kind::Final)),
            ("HTTP/1.1 200 \r\n", Ok(Kind::Final)),
            ("HTTP/1.1 200\r\n", Ok(Kind::Final)),
            ("HTTP/1.1 404 Nicht gefunden \u{e9}\r\n", Ok(Kind::Final)),
            ("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n", Ok(Kind::Interim)),
            ("HTTP/1.1 101 Switching Protocols\r\n", Ok(Kind::Final)),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n", Ok(Kind::Final)),
            ("HTTP/2.0 200 OK\r\n", Err(Flaw::Version)),
            ("HTTP/1.1  200 OK\r\n", start),
            ("HTTP/1.1 20 OK\r\n", start),
            ("HTTP/1.1 2000 OK\r\n", start),
            ("HTTP/1.1 099 OK\r\n", start),
            ("HTTP/1.1 200 O\0K\r\n", start),
            ("HTTP/1.1 200 OK\r\r\n", start),
            ("ICY 200 OK\r\n", start),
            ("HTTP/1.1\r\n", start),
            ("HELLO\r\n", start),
            ("HTTP/1.1 200 OK\r\nA \t: b\r\n", Ok(Kind::Final)),
            ("HTTP/1.1 200 OK\r\nA B: c\r\n", Err(Flaw::FieldName)),
            ("HTTP/1.1 200 OK\r\nContent-Length : 1\r\n", Err(Flaw::FieldName)),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding : chunked\r\n", Err(Flaw::FieldName)),
            ("HTTP/1.1 200 OK\r\nA: b\r\n c\r\n", Err(Flaw::Folded)),
            ("HTTP/1.1 200 OK\r\nA: b\rc\r\n", Err(Flaw::FieldValue)),
            ("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 1\r\n", Err(Flaw::Length)),
            (
                "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n",
                Err(Flaw::LengthAndCoding),
            ),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n", Err(Flaw::UnknownCoding)),
            ("HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n", Err(Flaw::EarlyCoding)),
            ("HTTP/1.1 103 Early Hints\r\nContent-Length: 1\r\n", Err(Flaw::Length)),
        ] {
            assert_eq!(check(&Bytes::from(format!("{head}\r\n"))), expect, "{head:?}");
        }
    }
}
