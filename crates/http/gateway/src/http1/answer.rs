//! Writes the head of a response to a viewer.

use bytes::BytesMut;
use http::header::DATE;
use http::{HeaderMap, StatusCode, Version};
use model::fields::Patched;

use crate::response::{After, Delimiter, date};

/// Writes the final head.
pub(crate) fn write(
    out: &mut BytesMut,
    version: Version,
    status: StatusCode,
    headers: &HeaderMap,
    delimiter: Delimiter,
    after: After,
) {
    start(out, status, headers);
    if !headers.contains_key(DATE) {
        field(out, b"date", date().as_bytes());
    }
    if delimiter == Delimiter::Chunks {
        out.extend_from_slice(b"transfer-encoding: chunked\r\n");
    }
    end(out, version, after);
}

/// Writes the head of a plain hit, which [is settled](crate::response::is_settled).
pub(crate) fn write_patched(
    out: &mut BytesMut,
    version: Version,
    status: StatusCode,
    head: &Patched,
    after: After,
) {
    status_line(out, status);
    head.lines().for_each(|(name, value)| field(out, name, value));
    end(out, version, after);
}

fn end(out: &mut BytesMut, version: Version, after: After) {
    match (after, version) {
        (After::Close, _) => out.extend_from_slice(b"connection: close\r\n"),
        (After::Switch, _) => out.extend_from_slice(b"connection: upgrade\r\n"),
        (After::Keep, Version::HTTP_10) => out.extend_from_slice(b"connection: keep-alive\r\n"),
        (After::Keep, _) => {}
    }
    out.extend_from_slice(b"\r\n");
}

/// Writes an interim head (RFC 9110 §15.2).
pub(crate) fn write_interim(out: &mut BytesMut, status: StatusCode, headers: &HeaderMap) {
    start(out, status, headers);
    out.extend_from_slice(b"\r\n");
}

/// Writes the trailers and the end of a chunked body.
pub(crate) fn write_trailers(out: &mut BytesMut, trailers: &HeaderMap) {
    for (name, value) in trailers {
        field(out, name.as_ref(), value.as_bytes());
    }
    out.extend_from_slice(b"\r\n");
}

fn start(out: &mut BytesMut, status: StatusCode, headers: &HeaderMap) {
    status_line(out, status);
    for (name, value) in headers {
        field(out, name.as_ref(), value.as_bytes());
    }
}

fn status_line(out: &mut BytesMut, status: StatusCode) {
    if status == StatusCode::OK {
        return out.extend_from_slice(b"HTTP/1.1 200 OK\r\n");
    }
    out.extend_from_slice(b"HTTP/1.1 ");
    out.extend_from_slice(status.as_str().as_bytes());
    out.extend_from_slice(b" ");
    out.extend_from_slice(status.canonical_reason().unwrap_or_default().as_bytes());
    out.extend_from_slice(b"\r\n");
}

#[inline]
fn field(out: &mut BytesMut, name: &[u8], value: &[u8]) {
    out.extend_from_slice(name);
    out.extend_from_slice(b": ");
    out.extend_from_slice(value);
    out.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::{StreamExt, stream};
    use http::Method;
    use http::header::{CONTENT_LENGTH, HeaderValue};
    use model::fields::Common;
    use ports::Body;

    use super::*;
    use crate::names::Present;
    use crate::response::{delimiter, is_settled, settle};

    fn streamed() -> Body {
        Body::Stream { stream: stream::empty().boxed(), bytes: None }
    }

    #[test]
    fn method_version_and_status_decide_how_a_body_is_delimited() {
        // RFC 9112 §6.3.
        let whole = || Body::from_bytes(Bytes::from_static(b"abc"));
        let (old, new) = (Version::HTTP_10, Version::HTTP_11);
        for (method, version, status, body, expect) in [
            (Method::GET, new, 200, whole(), Delimiter::Length(3)),
            (Method::GET, old, 200, whole(), Delimiter::Length(3)),
            (Method::GET, new, 200, Body::Empty, Delimiter::Length(0)),
            (Method::GET, new, 200, streamed(), Delimiter::Chunks),
            (Method::GET, old, 200, streamed(), Delimiter::Close),
            (Method::HEAD, new, 200, streamed(), Delimiter::NoBody),
            (Method::HEAD, old, 404, whole(), Delimiter::NoBody),
            (Method::GET, new, 204, whole(), Delimiter::NoBody),
            (Method::POST, old, 304, streamed(), Delimiter::NoBody),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(delimiter(&method, version, status, &body), expect, "{method} {status}");
        }
    }

    #[test]
    fn head_names_a_length_where_get_would() {
        let whole = Body::from_bytes(Bytes::from_static(b"abc"));
        for (status, length) in [(200, Some("3")), (404, Some("3")), (204, None), (304, None)] {
            let (mut headers, status) = (HeaderMap::new(), StatusCode::from_u16(status).unwrap());
            let delimiter = delimiter(&Method::HEAD, Version::HTTP_11, status, &whole);
            settle(&mut headers, Present::default(), &Method::HEAD, status, &whole, delimiter);
            let said = headers.get(CONTENT_LENGTH).map(|value| value.to_str().unwrap());
            assert_eq!(said, length, "{status}");
        }
    }

    #[test]
    fn a_patched_head_is_only_written_as_it_is_if_it_states_the_length_of_its_body() {
        let stored = HeaderMap::from_iter([(DATE, HeaderValue::from_static("x"))]);
        let mut head = Patched::of(model::Fields::pack(&stored));
        let ok = StatusCode::OK;
        let not_modified = StatusCode::NOT_MODIFIED;
        assert!(!is_settled(&head, ok, Delimiter::Length(3)));
        assert!(!is_settled(&head, not_modified, Delimiter::NoBody));
        let mut bare = head.clone();
        bare.keep_only(&[Common::named("date")]);
        assert!(is_settled(&bare, not_modified, Delimiter::NoBody));
        assert!(!is_settled(&bare, ok, Delimiter::NoBody));
        head.set_length(3);
        assert!(is_settled(&head, ok, Delimiter::Length(3)));
        assert!(is_settled(&head, ok, Delimiter::NoBody), "a response to HEAD");
        assert!(!is_settled(&head, not_modified, Delimiter::NoBody));
        let others = [Delimiter::Length(4), Delimiter::Chunks, Delimiter::Close];
        assert!(!others.into_iter().any(|delimiter| is_settled(&head, ok, delimiter)));
        let mut out = BytesMut::new();
        write_patched(&mut out, Version::HTTP_10, ok, &head, After::Keep);
        let expect = "HTTP/1.1 200 OK\r\ndate: x\r\ncontent-length: 3\r\n\
            connection: keep-alive\r\n\r\n";
        assert_eq!(out, expect.as_bytes());
    }

    #[test]
    fn fields_about_the_connection_are_our_own() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("connection", "close"),
            ("transfer-encoding", "gzip"),
            ("keep-alive", "timeout=9"),
            ("content-length", "77"),
            ("date", "x"),
        ] {
            headers.append(name, HeaderValue::from_static(value));
        }
        let ok = StatusCode::OK;
        let present = Present::of(&headers);
        let after = settle(&mut headers, present, &Method::GET, ok, &streamed(), Delimiter::Chunks);
        assert_eq!((after, headers.len()), (After::Close, 1));
        let mut out = BytesMut::new();
        write(&mut out, Version::HTTP_11, ok, &headers, Delimiter::Chunks, after);
        let expect = "HTTP/1.1 200 OK\r\ndate: x\r\ntransfer-encoding: chunked\r\n\
            connection: close\r\n\r\n";
        assert_eq!(out, expect.as_bytes());
    }
}
