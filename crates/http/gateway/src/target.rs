//! Parses the target of a request in its four forms (RFC 9112 §3.2), and finds its host.
//!
//! If the target names a host, `Host` is checked for validity and then ignored (RFC 9112 §3.2.2).
//! So the distribution, the cache key and the origin always use the same host.

use std::borrow::Cow;
use std::net::Ipv6Addr;

use http::{HeaderMap, Method, Version, header};
use model::limits::URL_BYTES_MAX;

use crate::refusal::Refusal;

/// The host and path of a request; the path may be `*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    /// Host and port, as sent.
    pub(crate) host: String,
    /// Path and query, as sent.
    pub(crate) path: String,
}

/// Parses the target of a request with `method` and `headers`.
pub(crate) fn parse(
    target: &[u8],
    method: &Method,
    version: Version,
    headers: &HeaderMap,
) -> Result<Target, Refusal> {
    if *method == Method::CONNECT {
        return Err(Refusal::Tunnel);
    }
    if target.len() > URL_BYTES_MAX {
        return Err(Refusal::LongTarget);
    }
    let text = &*text(target);
    let field = host_field(headers)?;
    match (Absolute::split(text), field) {
        (Some(_), None) if version == Version::HTTP_11 => Err(Refusal::NoHost),
        (Some(absolute), field) => {
            field.map(authority).transpose()?;
            let host = authority(absolute.authority)?;
            let path = match absolute.path.as_bytes().first() {
                Some(b'/') => path(absolute.path)?.to_owned(),
                // RFC 3986 §6.2.3: an absolute URL may leave out its empty path.
                Some(_) | None => format!("/{}", path(absolute.path)?),
            };
            Ok(Target { host: host.to_owned(), path })
        }
        (None, None) => Err(Refusal::NoHost),
        (None, Some(field)) => {
            let host = authority(field)?.to_owned();
            let is_asterisk = text == "*" && *method == Method::OPTIONS;
            match text.starts_with('/') || is_asterisk {
                true => Ok(Target { host, path: path(text)?.to_owned() }),
                false => Err(Refusal::NotATarget),
            }
        }
    }
}

/// The `Host` field: at most one, with valid text (RFC 9112 §3.2).
fn host_field(headers: &HeaderMap) -> Result<Option<&str>, Refusal> {
    let mut fields = headers.get_all(header::HOST).iter();
    match (fields.next(), fields.next()) {
        (None, _) => Ok(None),
        (Some(one), None) => one.to_str().map(Some).map_err(|_| Refusal::UnclearHost),
        (Some(_), Some(_)) => Err(Refusal::UnclearHost),
    }
}

/// A target as text. If it is not UTF-8, its bytes beyond ASCII are percent-encoded.
pub(crate) fn text(target: &[u8]) -> Cow<'_, str> {
    str::from_utf8(target).map_or_else(|_| model::url::escape(target, b"").into(), Cow::Borrowed)
}

/// Checks a path: no space, no control character and no fragment. Like nginx, we accept what
/// clients should have escaped, since it cannot change where a message ends.
pub(crate) fn path(given: &str) -> Result<&str, Refusal> {
    let is_allowed = |byte: u8| (byte > b' ') & (byte != 0x7f) & (byte != b'#');
    // Without an early exit, the compiler checks many bytes at once.
    let fits = given.bytes().fold(true, |fits, byte| fits & is_allowed(byte));
    if fits { Ok(given) } else { Err(Refusal::NotATarget) }
}

/// Checks a host with an optional port (RFC 9110 §4.2); user information is an error (§4.2.4).
pub(crate) fn authority(given: &str) -> Result<&str, Refusal> {
    static IS_OF_A_NAME: [bool; 256] = {
        let mut table = [false; 256];
        let mut byte = 0_u8;
        while byte.is_ascii() {
            table[byte as usize] =
                byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~');
            byte += 1;
        }
        table
    };
    let is_of_a_name = |byte: &u8| IS_OF_A_NAME[usize::from(*byte)];
    let name_bytes = match given.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, _)) if address.parse::<Ipv6Addr>().is_ok() => address.len() + "[]".len(),
        Some(_) | None => given.bytes().take_while(is_of_a_name).count(),
    };
    let is_port = match &given.as_bytes()[name_bytes..] {
        [] => true,
        [b':', port @ ..] => port.len() <= 5 && port.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if name_bytes > 0 && is_port { Ok(given) } else { Err(Refusal::UnclearHost) }
}

/// A target in absolute form.
struct Absolute<'a> {
    authority: &'a str,
    path: &'a str,
}

impl<'a> Absolute<'a> {
    fn split(target: &'a str) -> Option<Absolute<'a>> {
        if target.starts_with('/') {
            return None;
        }
        let (scheme, rest) = target.split_once("://")?;
        // `https` is accepted too: a proxy that terminates TLS in front of us may send it.
        let is_ours = ["http", "https"].iter().any(|ours| scheme.eq_ignore_ascii_case(ours));
        if !is_ours {
            return None;
        }
        let end = rest.find(['/', '?']).unwrap_or(rest.len());
        Some(Absolute { authority: &rest[..end], path: &rest[end..] })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use http_core::fields;

    use super::*;

    fn check(
        line: &'static str,
        hosts: &'static str,
        version: Version,
        expect: Result<(&str, &str), Refusal>,
    ) {
        let (method, target) = line.split_once(' ').unwrap();
        let headers = fields::parse(&Bytes::from_static(hosts.as_bytes())).unwrap();
        let target = Bytes::from_static(target.as_bytes());
        let parsed = parse(&target, &method.parse().unwrap(), version, &headers);
        let expect = expect.map(|(host, path)| Target { host: host.into(), path: path.into() });
        assert_eq!(parsed, expect, "{line} {hosts:?}");
    }

    #[test]
    fn a_target_has_four_forms() {
        // RFC 9112 §3.2.1 to §3.2.4.
        let host = "Host: a\r\n";
        for (line, expect) in [
            ("GET /", Ok(("a", "/"))),
            ("GET /a%2F/../b?c=%7e", Ok(("a", "/a%2F/../b?c=%7e"))),
            ("GET //b/", Ok(("a", "//b/"))),
            ("GET /?http://b/", Ok(("a", "/?http://b/"))),
            ("GET http://a/b", Ok(("a", "/b"))),
            ("GET HTTP://A:80/b", Ok(("A:80", "/b"))),
            ("GET https://a:443?b", Ok(("a:443", "/?b"))),
            ("GET http://a", Ok(("a", "/"))),
            ("OPTIONS *", Ok(("a", "*"))),
            ("GET *", Err(Refusal::NotATarget)),
            ("OPTIONS **", Err(Refusal::NotATarget)),
            ("CONNECT a:80", Err(Refusal::Tunnel)),
            ("CONNECT /", Err(Refusal::Tunnel)),
            ("GET a:80", Err(Refusal::NotATarget)),
            ("GET ftp://a/", Err(Refusal::NotATarget)),
            ("GET b", Err(Refusal::NotATarget)),
            ("GET /a#b", Err(Refusal::NotATarget)),
            ("GET /\u{e9}?\"<\u{e9}>\"", Ok(("a", "/\u{e9}?\"<\u{e9}>\""))),
            ("GET /\0", Err(Refusal::NotATarget)),
            ("GET /\u{7f}", Err(Refusal::NotATarget)),
            ("GET http://b/", Ok(("b", "/"))),
            ("GET http://a:81/", Ok(("a:81", "/"))),
            ("GET http://u@a/", Err(Refusal::UnclearHost)),
            ("GET http:///", Err(Refusal::UnclearHost)),
        ] {
            check(line, host, Version::HTTP_11, expect);
        }
    }

    #[test]
    fn a_request_names_one_host() {
        // RFC 9112 §3.2, RFC 9110 §7.2.
        for (hosts, expect) in [
            ("Host: Shop.example:8080\r\n", Ok(("Shop.example:8080", "/"))),
            ("Host: [::1]:80\r\n", Ok(("[::1]:80", "/"))),
            ("Host: a_b:\r\n", Ok(("a_b:", "/"))),
            ("", Err(Refusal::NoHost)),
            ("Host:\r\n", Err(Refusal::UnclearHost)),
            ("Host: a\r\nHost: a\r\n", Err(Refusal::UnclearHost)),
            ("Host: a, a\r\n", Err(Refusal::UnclearHost)),
            ("Host: a b\r\n", Err(Refusal::UnclearHost)),
            ("Host: a/b\r\n", Err(Refusal::UnclearHost)),
            ("Host: u@a\r\n", Err(Refusal::UnclearHost)),
            ("Host: a:b\r\n", Err(Refusal::UnclearHost)),
            ("Host: a:1:2\r\n", Err(Refusal::UnclearHost)),
            ("Host: a:999999\r\n", Err(Refusal::UnclearHost)),
            ("Host: [::1\r\n", Err(Refusal::UnclearHost)),
            ("Host: [x]\r\n", Err(Refusal::UnclearHost)),
            ("Host: [::1]a\r\n", Err(Refusal::UnclearHost)),
            ("Host: [::1]]\r\n", Err(Refusal::UnclearHost)),
            ("Host: :80\r\n", Err(Refusal::UnclearHost)),
            ("Host: \u{e9}\r\n", Err(Refusal::UnclearHost)),
        ] {
            check("GET /", hosts, Version::HTTP_11, expect);
        }
        check("GET http://a/", "", Version::HTTP_11, Err(Refusal::NoHost));
        check("GET http://a/", "", Version::HTTP_10, Ok(("a", "/")));
        check("GET /", "", Version::HTTP_10, Err(Refusal::NoHost));
        check("GET http://a:80/", "Host: A\r\n", Version::HTTP_11, Ok(("a:80", "/")));
        check("GET http://a/", "Host: a b\r\n", Version::HTTP_11, Err(Refusal::UnclearHost));
    }

    #[test]
    fn a_target_has_a_limit() {
        let headers = fields::parse(&Bytes::from_static(b"Host: a\r\n")).unwrap();
        let ask = |bytes: usize| {
            let target = Bytes::from(format!("/{}", "x".repeat(bytes - 1)));
            parse(&target, &Method::GET, Version::HTTP_11, &headers)
        };
        assert!(ask(URL_BYTES_MAX).is_ok());
        assert_eq!(ask(URL_BYTES_MAX + 1), Err(Refusal::LongTarget));
    }
}
