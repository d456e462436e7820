//! What every HTTP version does to the head of a response: it decides how the body is delimited,
//! and makes the headers agree with that.

use http::header::{
    CONNECTION, CONTENT_LENGTH, HeaderName, HeaderValue, TRANSFER_ENCODING, UPGRADE,
};
use http::{HeaderMap, Method, StatusCode, Version};
use model::fields::Patched;
use ports::Body;

use crate::names::Present;

/// Fields about the connection.
static OURS: [HeaderName; 4] =
    [CONNECTION, TRANSFER_ENCODING, UPGRADE, HeaderName::from_static("keep-alive")];

/// How the body of a response is delimited (RFC 9112 §6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delimiter {
    /// There is no body, whatever the fields say: a response to `HEAD`, or a 204 or 304.
    NoBody,
    /// By its length.
    Length(u64),
    /// By chunked coding.
    Chunks,
    /// By the end of the connection: a WebSocket, or in HTTP/1.0 a body of unknown length.
    Close,
}

/// How a response with `status` and `body` to `method` is delimited.
pub(crate) fn delimiter(
    method: &Method,
    version: Version,
    status: StatusCode,
    body: &Body,
) -> Delimiter {
    match body.bytes() {
        _ if has_no_body(status) || *method == Method::HEAD => Delimiter::NoBody,
        _ if status == StatusCode::SWITCHING_PROTOCOLS => Delimiter::Close,
        Some(bytes) => Delimiter::Length(bytes),
        None if version == Version::HTTP_10 => Delimiter::Close,
        None => Delimiter::Chunks,
    }
}

/// Removes the fields about the connection from `headers`, and corrects those about the body's
/// length. Returns whether the fields asked to close the connection.
pub(crate) fn settle(
    headers: &mut HeaderMap,
    present: Present,
    method: &Method,
    status: StatusCode,
    body: &Body,
    delimiter: Delimiter,
) -> After {
    let closes =
        present.connection && headers.get(CONNECTION).is_some_and(|value| value == "close");
    if present.connection {
        OURS.iter().for_each(|name| drop(headers.remove(name)));
    }
    match delimiter {
        Delimiter::Length(bytes) => caching::set_length(headers, bytes),
        Delimiter::NoBody if *method == Method::HEAD && !has_no_body(status) => {
            announce(headers, body);
        }
        Delimiter::NoBody | Delimiter::Chunks | Delimiter::Close => {
            if present.content_length {
                headers.remove(CONTENT_LENGTH);
            }
        }
    }
    if closes { After::Close } else { After::Keep }
}

/// Whether the head of a plain hit needs no [`settle`], since it states how the body is delimited.
pub(crate) fn is_settled(head: &Patched, status: StatusCode, delimiter: Delimiter) -> bool {
    match delimiter {
        Delimiter::Length(bytes) => head.length() == Some(bytes),
        Delimiter::NoBody if has_no_body(status) => head.hides_length(),
        Delimiter::NoBody => head.length().is_some(),
        Delimiter::Chunks | Delimiter::Close => false,
    }
}

/// Whether a response with this status has no body and no length (RFC 9110 §8.6).
fn has_no_body(status: StatusCode) -> bool {
    [StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&status)
}

/// Adds the length that the body would have to a response to `HEAD` (RFC 9110 §9.3.2), unless the
/// fields already state one.
pub(crate) fn announce(headers: &mut HeaderMap, body: &Body) {
    match body {
        Body::Empty => {}
        Body::Whole { bytes, .. } | Body::Stream { bytes: Some(bytes), .. } => {
            headers.entry(CONTENT_LENGTH).or_insert_with(|| HeaderValue::from(*bytes));
        }
        Body::Stream { bytes: None, .. } => {}
    }
}

/// The value of `Date` for a response that has none (RFC 9110 §6.6.1).
pub(crate) fn date() -> String {
    httpdate::fmt_http_date(http_core::clock::now())
}

/// Whether a connection stays open after an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum After {
    /// It stays open for the next request.
    Keep,
    /// It is closed.
    Close,
    /// It is a WebSocket from then on, and closed behind that.
    Switch,
}
