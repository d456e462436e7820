//! Parses the head of a request (RFC 9112 §3), and refuses ambiguous ones.

use bytes::{Bytes, BytesMut};
use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, TE, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, Version};
use http_core::fields::{self, lists};
use http_core::flaw::Flaw;
use http_core::framing::{self, Length};
use http_core::start_line::words;
use http_core::{scan, websocket};
use model::RequestHeaders;
use model::limits::URL_BYTES_MAX;

use crate::refusal::Refusal;
use crate::response::After;
use crate::target::{self, Target};

/// A request without its body.
#[derive(Debug)]
pub(crate) struct Head {
    /// The method.
    pub(crate) method: Method,
    /// HTTP/1.0 or HTTP/1.1.
    pub(crate) version: Version,
    /// The host and path that it asks for.
    pub(crate) target: Target,
    /// All fields except `Expect`, which is handled here.
    pub(crate) headers: RequestHeaders,
    /// The length of its body.
    pub(crate) length: Length,
    /// Whether the viewer wants to keep the connection open.
    pub(crate) after: After,
    /// Whether the viewer waits for `100 Continue` before it sends the body.
    pub(crate) body: Upfront,
    /// Whether the viewer accepts trailers.
    pub(crate) trailers: Trailers,
    /// The `Sec-WebSocket-Accept` to answer with, if it asks for a WebSocket.
    pub(crate) websocket: Option<HeaderValue>,
}

/// Whether a viewer sends its body at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Upfront {
    /// It does.
    Sent,
    /// It waits for `100 Continue` (RFC 9110 §10.1.1).
    Held,
}

/// Whether a viewer accepts trailers (RFC 9110 §6.5.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trailers {
    /// It does, by `TE: trailers`.
    Taken,
    /// It did not say so; trailers are dropped.
    Dropped,
}

/// Takes the request out of `input` if that is one valid head and nothing else, as it mostly is.
/// Otherwise `input` stays as it is, and a [`scan::Scan`] must find the head or its flaw.
pub(crate) fn take_sole(input: &mut BytesMut) -> Option<Head> {
    // So few bytes are within the scan's limits of size, and `parse` checks all else that it does.
    if input.len() > URL_BYTES_MAX || !input.ends_with(b"\r\n\r\n") {
        return None;
    }
    let all = input.split().freeze();
    parse(&all).inspect_err(|_| input.extend_from_slice(&all)).ok()
}

/// Parses `head`, which ends in an empty line.
pub(crate) fn parse(head: &Bytes) -> Result<Head, Refusal> {
    let end = memchr::memchr(b'\n', head).ok_or(Flaw::LineEnd)? + 1;
    let (method, target, version) = start_line(&head[..end])?;
    let lines = head.slice(end..head.len() - b"\r\n".len());
    let mut headers = RequestHeaders::from(fields::parse(&lines)?);
    let length = match headers.may_have(&CONTENT_LENGTH) || headers.may_have(&TRANSFER_ENCODING) {
        true => framing::length(&headers, version)?,
        false => Length::Unsaid,
    };
    let target = target::parse(target, &method, version, &headers)?;
    let mut body = Upfront::Sent;
    if headers.contains_key(EXPECT) {
        body = expectation(&headers, version, length)?;
        headers.remove(EXPECT);
    }
    let after = persistence(&headers, version);
    let takes_trailers = headers.may_have(&TE) && lists(&headers, &TE, "trailers");
    let trailers = if takes_trailers { Trailers::Taken } else { Trailers::Dropped };
    let websocket = match headers.may_have(&UPGRADE) {
        true => websocket::asked(&method, version, &headers, length),
        false => None,
    };
    Ok(Head { method, version, target, headers, length, after, body, trailers, websocket })
}

impl From<Flaw> for Refusal {
    fn from(flaw: Flaw) -> Refusal {
        Refusal::Malformed(flaw)
    }
}

impl From<scan::Hopeless> for Refusal {
    fn from(hopeless: scan::Hopeless) -> Refusal {
        match hopeless {
            scan::Hopeless::LongStart => Refusal::LongTarget,
            scan::Hopeless::Flawed(flaw) => Refusal::Malformed(flaw),
        }
    }
}

/// Parses three words with one space between them (RFC 9112 §3).
fn start_line(line: &[u8]) -> Result<(Method, &[u8], Version), Flaw> {
    let (method, target, version) = words(line.strip_suffix(b"\r\n").ok_or(Flaw::LineEnd)?)?;
    let method = Method::from_bytes(method).map_err(|_| Flaw::StartLine)?;
    Ok((method, target, version))
}

/// Reads `Expect` (RFC 9110 §10.1.1): only `100-continue` is known, and HTTP/1.0 has no
/// expectations.
fn expectation(headers: &HeaderMap, version: Version, length: Length) -> Result<Upfront, Refusal> {
    let mut values = headers.get_all(EXPECT).iter();
    match (values.next(), values.next()) {
        (None, _) => Ok(Upfront::Sent),
        (Some(_), _) if version == Version::HTTP_10 => Ok(Upfront::Sent),
        (Some(one), None) if one.as_bytes().eq_ignore_ascii_case(b"100-continue") => match length {
            Length::Unsaid | Length::Bytes(0) => Ok(Upfront::Sent),
            Length::Bytes(_) | Length::Chunked => Ok(Upfront::Held),
        },
        (Some(_), _) => Err(Refusal::Expectation),
    }
}

/// Whether the connection stays open (RFC 9112 §9.3).
fn persistence(headers: &RequestHeaders, version: Version) -> After {
    let asks = |option| headers.may_have(&CONNECTION) && lists(headers, &CONNECTION, option);
    match version {
        _ if asks("close") => After::Close,
        Version::HTTP_10 if !asks("keep-alive") => After::Close,
        _ => After::Keep,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(head: &str) -> Result<Head, Refusal> {
        parse(&Bytes::from(format!("{head}\r\n")))
    }

    proptest! {
        #[test]
        fn only_what_the_scan_accepts_whole_is_taken_without_it(
            before in "(\r\n|\n|\r| )?",
            rest in "(\r\n|\r\nA: b|\r\nHost: a|\r\nGET / HTTP/1\\.1|\n|\r|A:| ){0,4}",
        ) {
            let sent = format!("{before}GET / HTTP/1.1\r\nHost: a{rest}\r\n\r\n");
            let is_sole = scan::Scan::request().advance(sent.as_bytes()) == Ok(Some(0..sent.len()))
                && parse(&Bytes::from(sent.clone())).is_ok();
            let mut input = BytesMut::from(&*sent);
            prop_assert_eq!(take_sole(&mut input).is_some(), is_sole);
            prop_assert_eq!(input, if is_sole { "" } else { &sent });
        }
    }

    #[test]
    fn a_larger_head_is_left_to_the_scan_with_its_limits() {
        const { assert!(URL_BYTES_MAX <= model::limits::HEADER_BYTES_MAX) };
        let head = |bytes: usize| {
            BytesMut::from(&*format!("{:1$}\r\n\r\n", "GET / HTTP/1.1\r\nHost: a", bytes - 4))
        };
        assert!(take_sole(&mut head(URL_BYTES_MAX)).is_some());
        assert!(take_sole(&mut head(URL_BYTES_MAX + 1)).is_none());
    }

    #[test]
    fn a_start_line_is_three_words() {
        let (start, version) = (Flaw::StartLine, Flaw::Version);
        for (line, flaw) in [
            ("GET  / HTTP/1.1", start),
            ("GET /  HTTP/1.1", start),
            ("GET / HTTP/1.1 ", start),
            ("GET\t/ HTTP/1.1", start),
            ("GET /\tHTTP/1.1", start),
            (" GET / HTTP/1.1", start),
            ("GET / a HTTP/1.1", start),
            ("GET /", start),
            ("GET", start),
            ("G@T / HTTP/1.1", start),
            ("G\u{e9}T / HTTP/1.1", start),
            ("G\0T / HTTP/1.1", start),
            ("GET / http/1.1", start),
            ("GET / HTTP/1.1x", start),
            ("GET / HTTP/1.10", start),
            ("GET / HTTP/01.1", start),
            ("GET / HTTP/1", start),
            ("GET / HTTP/1,1", start),
            ("GET / HTTP/-1.1", start),
            ("GET / HTTP 1.1", start),
            ("GET / HTTP/1.1\r", start),
            ("GET / HTTP/0.9", version),
            ("GET / HTTP/1.2", version),
            ("GET / HTTP/2.0", version),
            ("PRI * HTTP/2.0", version),
            ("GET / HTTP/9.9", version),
        ] {
            let refusal = read(&format!("{line}\r\nHost: a\r\n")).unwrap_err();
            assert_eq!(refusal, Refusal::Malformed(flaw), "{line:?}");
        }
        let head = read("M-SEARCH /a HTTP/1.1\r\nHost: a\r\n").unwrap();
        assert_eq!((head.method.as_str(), head.version), ("M-SEARCH", Version::HTTP_11));
    }

    #[test]
    fn http_1_1_keeps_connections_by_default_and_http_1_0_on_request() {
        // RFC 9112 §9.3.
        for (version, fields, expect) in [
            ("1.1", "", After::Keep),
            ("1.1", "Connection: close\r\n", After::Close),
            ("1.1", "Connection: x, Close\r\n", After::Close),
            ("1.1", "Connection: x\r\nConnection: close\r\n", After::Close),
            ("1.1", "Connection: upgrade\r\n", After::Keep),
            ("1.0", "", After::Close),
            ("1.0", "Connection: Keep-Alive\r\n", After::Keep),
            ("1.0", "Connection: keep-alive, close\r\n", After::Close),
            ("1.0", "Proxy-Connection: keep-alive\r\n", After::Close),
        ] {
            let head = read(&format!("GET / HTTP/{version}\r\nHost: a\r\n{fields}")).unwrap();
            assert_eq!(head.after, expect, "{version} {fields:?}");
        }
    }

    #[test]
    fn one_expectation_is_known() {
        // RFC 9110 §10.1.1.
        let length = "Content-Length: 3\r\n";
        for (version, fields, expect) in [
            ("1.1", format!("Expect: 100-Continue\r\n{length}"), Ok(Upfront::Held)),
            ("1.1", "Expect: 100-continue\r\n".into(), Ok(Upfront::Sent)),
            ("1.1", "Expect: tea\r\n".into(), Err(Refusal::Expectation)),
            ("1.1", "Expect: 100-continue, tea\r\n".into(), Err(Refusal::Expectation)),
            ("1.0", format!("Expect: 100-continue\r\n{length}"), Ok(Upfront::Sent)),
        ] {
            let head = read(&format!("PUT / HTTP/{version}\r\nHost: a\r\n{fields}"));
            let body = head.map(|head| {
                assert!(!head.headers.contains_key(EXPECT));
                head.body
            });
            assert_eq!(body, expect, "{version} {fields:?}");
        }
    }

    #[test]
    fn only_a_whole_handshake_asks_for_a_websocket() {
        const KEY: &str = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
        let upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\n";
        let version = "Sec-WebSocket-Version: 13\r\n";
        let asks = |start: &str, fields: &[&str]| {
            let head = format!("{start}\r\nHost: a\r\n{}\r\n", fields.concat());
            parse(&Bytes::from(head)).unwrap().websocket.is_some()
        };
        let get = "GET / HTTP/1.1";
        assert!(asks(get, &[upgrade, version, KEY]));
        assert!(asks(get, &[upgrade, version, KEY, "Content-Length: 0\r\n"]));
        let firefox = "Connection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n";
        assert!(asks(get, &[firefox, version, KEY]));
        for (start, fields) in [
            ("GET / HTTP/1.0", &[upgrade, version, KEY][..]),
            ("POST / HTTP/1.1", &[upgrade, version, KEY]),
            (get, &[upgrade, version, KEY, "Content-Length: 1\r\n"]),
            (get, &[upgrade, version, KEY, "Transfer-Encoding: chunked\r\n"]),
            (get, &["Connection: upgrade\r\n", version, KEY]),
            (get, &["Upgrade: websocket\r\n", version, KEY]),
            (get, &["Upgrade: h2c\r\nConnection: upgrade\r\n", version, KEY]),
            (get, &[upgrade, KEY]),
            (get, &[upgrade, "Sec-WebSocket-Version: 8\r\n", KEY]),
            (get, &[upgrade, version, version, KEY]),
            (get, &[upgrade, version]),
            (get, &[upgrade, version, KEY, KEY]),
            (get, &[upgrade, version, "Sec-WebSocket-Key: dGhlIHNhbXBsZQ==\r\n"]),
        ] {
            assert!(!asks(start, fields), "{start} {fields:?}");
        }
    }
}
