//! Parses the head of an origin's response (RFC 9112 §4) almost as strictly as that of a request.
//!
//! On a reused connection, the bytes after an ambiguous response could be taken for the response to
//! another request (RFC 9112 §11.2).

use std::sync::LazyLock;

use bytes::{Buf, Bytes, BytesMut};
use http::header::CONNECTION;
use http::{HeaderMap, Method, StatusCode, Version};
use memchr::memmem::Finder;
use model::limits::URL_BYTES_MAX;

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
        if scan.is_new()
            && input.starts_with(b"HTTP/")
            && let Some(head) = Head::take_whole(input)
        {
            return Ok(Some(head));
        }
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

    /// Takes a valid head that has arrived at once, as most do. Otherwise `input` has the same
    /// bytes afterwards, and the scan must wait for the rest or name the flaw.
    fn take_whole(input: &mut BytesMut) -> Option<Head> {
        static END: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(b"\r\n\r\n"));
        // So few bytes are within the scan's limits of size, and `parse` checks all else.
        let length = END.find(&input[..input.len().min(URL_BYTES_MAX)])? + END.needle().len();
        let bytes = input.split_to(length).freeze();
        let head = Head::parse(bytes.clone()).ok();
        if head.is_none() {
            *input = BytesMut::from_iter(bytes.iter().chain(&input[..]));
        }
        head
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

    #[test]
    fn a_head_is_read_alike_whether_it_arrives_at_once_or_byte_by_byte() {
        let parts = ["HTTP/1.1 200 OK\r\n", "A: b\r\n", "\r\n", "\n", "\r", " c\r\n", "body"];
        for number in 0..parts.len().pow(5) {
            let part = |place| parts[number / parts.len().pow(place) % parts.len()];
            let text: String = (0..5).map(part).collect();
            let mut input = BytesMut::from(text.as_str());
            let at_once = Head::take(&mut Scan::response(), &mut input);
            let (mut scan, mut arrived, mut rest) =
                (Scan::response(), BytesMut::new(), text.bytes());
            let mut in_pieces = Ok(None);
            while let (Ok(None), true) = (&in_pieces, rest.len() > 0) {
                arrived.extend(rest.next());
                in_pieces = Head::take(&mut scan, &mut arrived);
            }
            assert_eq!(at_once, in_pieces, "{text:?}");
            assert!(at_once.is_err() || input.iter().copied().eq(arrived.into_iter().chain(rest)));
        }
    }
}
