//! Parses the head of an origin's response (RFC 9112 §4) almost as strictly as that of a request.
//!
//! On a reused connection, the bytes after an ambiguous response could be taken for the response to
//! another request (RFC 9112 §11.2).

use bytes::{Buf, Bytes, BytesMut};
use http::header::CONNECTION;
use http::{HeaderMap, Method, StatusCode, Version};

use crate::chunked::Decoder;
use crate::flaw::Flaw;
use crate::framing::{self, Length};
use crate::scan::{Hopeless, Scan};
use crate::{fields, start_line};

/// The head of a response.
#[derive(Debug, PartialEq, Eq)]
pub struct Head {
    /// The status.
    pub status: StatusCode,
    /// The fields, whose values share the memory of the bytes that were read.
    pub headers: HeaderMap,
    version: Version,
    length: Length,
}

impl Head {
    /// Takes the next head from the front of `input`, once it is complete. `scan` begins as
    /// [`Scan::response`], and is ready for another head afterwards.
    pub fn take(scan: &mut Scan, input: &mut BytesMut) -> Result<Option<Head>, Flaw> {
        let found = scan.advance(input).map_err(|hopeless| match hopeless {
            Hopeless::LongStart => Flaw::StartLine,
            Hopeless::Flawed(flaw) => flaw,
        })?;
        let Some(range) = found else { return Ok(None) };
        *scan = Scan::response();
        input.advance(range.start);
        Head::parse(input.split_to(range.len()).freeze()).map(Some)
    }

    /// Whether another head follows.
    pub fn kind(&self) -> Kind {
        match self.status.is_informational() && self.status != StatusCode::SWITCHING_PROTOCOLS {
            true => Kind::Interim,
            false => Kind::Final,
        }
    }

    /// The decoder for the body, if the request had this `method` (RFC 9112 §6.3).
    pub fn decoder(&self, method: &Method) -> Decoder {
        let is_empty = method == Method::HEAD || matches!(self.status.as_u16(), ..200 | 204 | 304);
        Decoder::of_response(if is_empty { Length::Bytes(0) } else { self.length })
    }

    /// Whether the origin takes another request on the connection (RFC 9112 §9.3).
    pub fn is_persistent(&self) -> bool {
        let lists = |option| fields::lists(&self.headers, &CONNECTION, option);
        !lists("close") && (self.version == Version::HTTP_11 || lists("keep-alive"))
    }

    /// Parses `head`, which ends in an empty line.
    fn parse(mut head: Bytes) -> Result<Head, Flaw> {
        let end = memchr::memchr(b'\n', &head).ok_or(Flaw::LineEnd)? + 1;
        let line = head[..end].strip_suffix(b"\r\n").ok_or(Flaw::LineEnd)?;
        let (version, status) = start_line::status(line)?;
        head.advance(end);
        head.truncate(head.len().saturating_sub(b"\r\n".len()));
        let headers = fields::parse_response(&head)?;
        let length = framing::length(&headers, version)?;
        // RFC 9110 §8.6 and RFC 9112 §6.1: interim responses have no body.
        if status.is_informational() && length != Length::Unsaid {
            return Err(Flaw::Length);
        }
        Ok(Head { status, headers, version, length })
    }
}

/// Checks `head`, which ends in an empty line; returns whether it is the final one.
pub fn check(head: &Bytes) -> Result<Kind, Flaw> {
    Head::parse(head.clone()).map(|head| head.kind())
}

/// Whether another head follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Yes: this is an interim response (RFC 9110 §15.2).
    Interim,
    /// No: the body follows, if there is one.
    Final,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_persists_by_version_unless_the_head_says_otherwise() {
        for (head, expect) in [
            ("HTTP/1.1 200 OK\r\n", true),
            ("HTTP/1.1 200 OK\r\nConnection: a, Close\r\n", false),
            ("HTTP/1.0 200 OK\r\n", false),
            ("HTTP/1.0 200 OK\r\nConnection: Keep-Alive\r\n", true),
            ("HTTP/1.0 200 OK\r\nConnection: close\r\nConnection: keep-alive\r\n", false),
        ] {
            let parsed = Head::parse(format!("{head}\r\n").into()).unwrap();
            assert_eq!(parsed.is_persistent(), expect, "{head:?}");
        }
    }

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
