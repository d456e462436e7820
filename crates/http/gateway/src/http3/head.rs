//! Reads the head of a request from its field section (RFC 9114 §4.3.1), as strictly as that of an
//! HTTP/1 request.

use bytes::Bytes;
use http::header::{CONNECTION, COOKIE, EXPECT, HeaderName, TE, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, Version};
use http_core::fields::{KEEP_ALIVE, PROXY_CONNECTION};
use http_core::flaw::Flaw;
use http_core::framing::{self, Length};
use model::limits::streams::FIELD_SECTION_BYTES_MAX;
use model::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX, URL_BYTES_MAX};

use crate::http3::code::Code;
use crate::http3::inbound::Stop;
use crate::http3::qpack::{Line, Lines, Undecodable};
use crate::refusal::Refusal;
use crate::{heads, target};

/// Lines of a section within the size that we announce: each counts 32 bytes (RFC 9114 §4.2.2).
const LINES_MAX: usize = FIELD_SECTION_BYTES_MAX / 32;

/// A request without its body.
#[derive(Debug)]
pub(crate) struct Head {
    pub(crate) method: Method,
    /// Host and port, as sent.
    pub(crate) host: String,
    /// Path and query, as sent.
    pub(crate) path: String,
    /// All fields except `Expect`, which is handled here.
    pub(crate) headers: HeaderMap,
    /// The length that its body must have.
    pub(crate) length: Option<u64>,
    /// Whether the viewer waits for `100 Continue` before it sends the body.
    pub(crate) expects_continue: bool,
    /// Whether it asks for a WebSocket.
    pub(crate) is_for_websocket: bool,
}

/// Why a request is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unfit {
    /// QPACK is broken, and so is the connection.
    Undecodable,
    /// Malformed in the sense of RFC 9114 §4.1.2: there is no response.
    Malformed,
    /// There is a response with the reason.
    Refused(Refusal),
}

impl From<Unfit> for Stop {
    fn from(unfit: Unfit) -> Stop {
        match unfit {
            Unfit::Undecodable => Stop::Connection(Code::DecompressionFailed),
            Unfit::Malformed => Stop::Stream(Code::MessageError),
            Unfit::Refused(refusal) => Stop::Refused(refusal),
        }
    }
}

impl From<Undecodable> for Unfit {
    fn from(_: Undecodable) -> Unfit {
        Unfit::Undecodable
    }
}

impl From<Refusal> for Unfit {
    fn from(refusal: Refusal) -> Unfit {
        Unfit::Refused(refusal)
    }
}

/// The fields that stand for a start line.
#[derive(Debug, Default)]
struct Pseudo {
    method: Option<Bytes>,
    scheme: Option<Bytes>,
    authority: Option<Bytes>,
    path: Option<Bytes>,
    protocol: Option<Bytes>,
}

/// Reads the head that `section` encodes.
pub(crate) fn parse(section: Bytes) -> Result<Head, Unfit> {
    let (pseudo, mut headers) = fields(section)?;
    let method = pseudo.method.as_ref().ok_or(Unfit::Malformed)?;
    let method = Method::from_bytes(method).map_err(|_| Unfit::Malformed)?;
    if pseudo.protocol.is_some() && method != Method::CONNECT {
        return Err(Unfit::Malformed);
    }
    let protocol = pseudo.protocol.as_ref().map(|bytes| str::from_utf8(bytes).unwrap_or_default());
    let is_for_websocket = heads::asks_for_websocket(&method, protocol, &headers)?;
    let method = if is_for_websocket { Method::GET } else { method };
    let path = path(&pseudo, &method)?;
    let authority = pseudo.authority.as_ref().map(|bytes| std::str::from_utf8(bytes));
    let authority = authority.transpose().map_err(|_| Refusal::UnclearHost)?;
    let host = heads::host(authority, &headers)?;
    let length = match framing::length(&headers, Version::HTTP_3) {
        Ok(Length::Bytes(bytes)) => Some(bytes),
        Ok(Length::Unsaid) => None,
        Ok(Length::Chunked) | Err(_) => return Err(Unfit::Malformed),
    };
    let expects_continue = heads::expects_continue(&headers)?;
    headers.remove(EXPECT);
    heads::join_cookies(&mut headers);
    Ok(Head { method, host, path, headers, length, expects_continue, is_for_websocket })
}

/// Reads the trailers that `section` encodes: fields, and no pseudo-fields (RFC 9114 §4.3).
pub(crate) fn trailers(section: Bytes) -> Result<HeaderMap, Unfit> {
    let (pseudo, headers) = fields(section)?;
    match pseudo {
        Pseudo { method: None, scheme: None, authority: None, path: None, protocol: None } => {
            Ok(headers)
        }
        _ => Err(Unfit::Malformed),
    }
}

fn fields(section: Bytes) -> Result<(Pseudo, HeaderMap), Unfit> {
    let (mut pseudo, mut headers) = (Pseudo::default(), HeaderMap::with_capacity(16));
    let (mut count, mut bytes) = (0, 0);
    for line in Lines::of(section)? {
        let Line { name, value } = line?;
        if name.first() == Some(&b':') {
            // RFC 9114 §4.3: once each, and before all other fields.
            let place = pseudo.place(&name).filter(|_| headers.is_empty());
            let place = place.ok_or(Unfit::Malformed)?;
            if place.replace(value).is_some() {
                return Err(Unfit::Malformed);
            }
            continue;
        }
        let (name, value) = field(&name, value)?;
        // Browsers send a line for each cookie. They count as the one header that they become.
        let is_further_cookie = name == COOKIE && headers.contains_key(COOKIE);
        count += usize::from(!is_further_cookie);
        bytes += value.len() + if is_further_cookie { "; ".len() } else { name.as_str().len() };
        let is_full =
            count > HEADER_FIELDS_MAX || bytes > HEADER_BYTES_MAX || headers.len() == LINES_MAX;
        if is_full || headers.try_append(name, value).is_err() {
            return Err(Refusal::Malformed(Flaw::LargeHead).into());
        }
    }
    Ok((pseudo, headers))
}

impl Pseudo {
    fn place(&mut self, name: &[u8]) -> Option<&mut Option<Bytes>> {
        match name {
            b":method" => Some(&mut self.method),
            b":scheme" => Some(&mut self.scheme),
            b":authority" => Some(&mut self.authority),
            b":path" => Some(&mut self.path),
            b":protocol" => Some(&mut self.protocol),
            _ => None,
        }
    }
}

/// Checks a field: in lower case, with a valid value, and not about a connection (RFC 9114 §4.2).
fn field(name: &[u8], value: Bytes) -> Result<(HeaderName, HeaderValue), Unfit> {
    let name = HeaderName::from_lowercase(name).map_err(|_| Unfit::Malformed)?;
    let is_blank = |byte: Option<&u8>| byte.is_some_and(|byte| b" \t".contains(byte));
    if is_blank(value.first()) || is_blank(value.last()) {
        return Err(Unfit::Malformed);
    }
    let value = HeaderValue::from_maybe_shared(value).map_err(|_| Unfit::Malformed)?;
    let is_about_connection =
        [CONNECTION, TRANSFER_ENCODING, UPGRADE, KEEP_ALIVE, PROXY_CONNECTION].contains(&name)
            || name == TE && value != "trailers";
    if is_about_connection { Err(Unfit::Malformed) } else { Ok((name, value)) }
}

fn path(pseudo: &Pseudo, method: &Method) -> Result<String, Unfit> {
    let (scheme, path) =
        pseudo.scheme.as_ref().zip(pseudo.path.as_ref()).ok_or(Unfit::Malformed)?;
    if path.is_empty() {
        return Err(Unfit::Malformed);
    }
    if path.len() > URL_BYTES_MAX {
        return Err(Refusal::LongTarget.into());
    }
    let path = &*target::text(path);
    let is_http = [&b"https"[..], b"http"].contains(&scheme.as_ref());
    let is_asterisk = path == "*" && *method == Method::OPTIONS;
    match is_asterisk || is_http && path.starts_with('/') {
        true => Ok(target::path(path)?.to_owned()),
        false => Err(Refusal::NotATarget.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http3::qpack::literal as section;

    const GET: [(&str, &str); 4] =
        [(":method", "GET"), (":scheme", "https"), (":path", "/"), (":authority", "a")];

    fn with(more: &[(&'static str, &str)]) -> Result<Head, Unfit> {
        parse(section(GET.into_iter().chain(more.iter().copied())))
    }

    /// The request `GET` with another value, or without the pseudo-field.
    fn but(name: &str, value: Option<&str>) -> Result<Head, Unfit> {
        let lines = GET.into_iter().filter(|(kept, _)| *kept != name);
        parse(section(value.map(|value| (name, value)).into_iter().chain(lines)))
    }

    #[test]
    fn pseudo_fields_stand_for_the_start_line() {
        let head = with(&[("content-length", "3"), ("cookie", "a=b"), ("cookie", "c")]).unwrap();
        assert_eq!((head.method, &*head.host, &*head.path), (Method::GET, "a", "/"));
        assert_eq!((head.length, head.headers["cookie"].as_bytes()), (Some(3), &b"a=b; c"[..]));
        for (name, value, expect) in [
            (":method", None, Unfit::Malformed),
            (":scheme", None, Unfit::Malformed),
            (":path", None, Unfit::Malformed),
            (":path", Some(""), Unfit::Malformed),
            (":method", Some("G T"), Unfit::Malformed),
            (":method", Some("CONNECT"), Refusal::Tunnel.into()),
            (":scheme", Some("ftp"), Refusal::NotATarget.into()),
            (":path", Some("a"), Refusal::NotATarget.into()),
            (":path", Some("*"), Refusal::NotATarget.into()),
            (":path", Some("/a b"), Refusal::NotATarget.into()),
            (":path", Some("/a#b"), Refusal::NotATarget.into()),
            (":authority", None, Refusal::NoHost.into()),
            (":authority", Some("a b"), Refusal::UnclearHost.into()),
            (":authority", Some("u@a"), Refusal::UnclearHost.into()),
        ] {
            assert_eq!(but(name, value).err(), Some(expect), "{name} {value:?}");
        }
    }

    #[test]
    fn unescaped_query_is_accepted() {
        let path = "/?f={\"caf\u{e9}\":\"<1>\"}";
        assert_eq!(but(":path", Some(path)).unwrap().path, path);
    }

    #[test]
    fn a_malformed_request_is_recognized() {
        // RFC 9114 §4.2 and §4.3.
        for (name, value) in [
            (":path", "/"),
            (":status", "200"),
            (":protocol", "websocket"),
            ("Accept", "a"),
            ("a b", "a"),
            ("", "a"),
            ("a", "b\nc"),
            ("a", "b\0"),
            ("a", " b"),
            ("a", "b\t"),
            ("connection", "close"),
            ("transfer-encoding", "chunked"),
            ("keep-alive", "1"),
            ("proxy-connection", "a"),
            ("upgrade", "a"),
            ("te", "gzip"),
            ("content-length", "1x"),
        ] {
            assert_eq!(with(&[(name, value)]).err(), Some(Unfit::Malformed), "{name}: {value}");
        }
        let lengths = [("content-length", "1"), ("content-length", "1")];
        assert_eq!(with(&lengths).err(), Some(Unfit::Malformed));
        let late = [("a", "b"), (":method", "GET")];
        assert_eq!(parse(section(late)).err(), Some(Unfit::Malformed));
        assert_eq!(trailers(section([(":path", "/")])).err(), Some(Unfit::Malformed));
        assert_eq!(trailers(section([("a", "b")])).unwrap().len(), 1);
        assert!(with(&[("te", "trailers")]).is_ok());
    }

    proptest::proptest! {
        #[test]
        fn any_section_is_read_or_refused(bytes in proptest::collection::vec(0_u8.., 0..300)) {
            // Most of them with a beginning that is valid.
            let _ = parse(Bytes::from(bytes.clone()));
            let _ = parse([&[0, 0], &bytes[..]].concat().into());
            let _ = parse([&section(GET), &bytes[..]].concat().into());
        }
    }

    #[test]
    fn an_unwelcome_request_gets_an_answer() {
        let long = "x".repeat(URL_BYTES_MAX - 1);
        assert!(but(":path", Some(&format!("/{long}"))).is_ok());
        assert_eq!(
            but(":path", Some(&format!("/{long}x"))).err(),
            Some(Refusal::LongTarget.into())
        );
        let large = Some(Unfit::Refused(Refusal::Malformed(Flaw::LargeHead)));
        let value = "x".repeat(HEADER_BYTES_MAX - 1);
        assert!(with(&[("a", &value)]).is_ok());
        assert_eq!(with(&[("ab", &value)]).err(), large);
        assert!(with(&[("a", "b"); HEADER_FIELDS_MAX]).is_ok());
        assert_eq!(with(&[("a", "b"); HEADER_FIELDS_MAX + 1]).err(), large);
        let cookies = with(&[("cookie", "a=b"); 500]).unwrap().headers;
        assert_eq!((cookies.len(), cookies["cookie"].len()), (1, 500 * 5 - 2));
        assert_eq!(with(&[("cookie", "a"); LINES_MAX + 1]).err(), large);
        assert_eq!(with(&[("cookie", &value[..HEADER_BYTES_MAX / 2]); 2]).err(), large);
        assert_eq!(with(&[("host", "b")]).err(), Some(Refusal::TwoHosts.into()));
        assert!(with(&[("host", "A")]).is_ok());
        assert_eq!(with(&[("expect", "tea")]).err(), Some(Refusal::Expectation.into()));
        assert!(with(&[("expect", "100-Continue")]).unwrap().expects_continue);
    }
}
