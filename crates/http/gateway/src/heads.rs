//! What the heads of HTTP/2 and HTTP/3 have in common: no start line, no fields about a connection,
//! and cookies in several fields.

use http::header::{COOKIE, DATE, EXPECT, HOST, HeaderValue};
use http::{HeaderMap, Method, StatusCode, Version};
use http_core::fields::disconnect;
use http_core::websocket::{self, WEBSOCKET};
use ports::Body;
use serve::Headers;

use crate::names::Present;
use crate::refusal::Refusal;
use crate::response::{self, Delimiter};
use crate::target;

/// The host of a request. If there are both `:authority` and `Host`, they must be equal (RFC 9113
/// §8.3.1, RFC 9114 §4.3.1).
pub(crate) fn host(authority: Option<&str>, headers: &HeaderMap) -> Result<String, Refusal> {
    let mut fields = headers.get_all(HOST).iter();
    let field = match (fields.next(), fields.next()) {
        (None, _) => None,
        (Some(one), None) => Some(one.to_str().map_err(|_| Refusal::UnclearHost)?),
        (Some(_), Some(_)) => return Err(Refusal::UnclearHost),
    };
    match (authority, field) {
        (Some(named), Some(field)) if !named.eq_ignore_ascii_case(field) => Err(Refusal::TwoHosts),
        (Some(named), _) | (None, Some(named)) => target::authority(named).map(str::to_owned),
        (None, None) => Err(Refusal::NoHost),
    }
}

/// Whether the viewer waits for `100 Continue`; it can expect nothing else (RFC 9110 §10.1.1).
pub(crate) fn expects_continue(headers: &HeaderMap) -> Result<bool, Refusal> {
    let mut values = headers.get_all(EXPECT).iter();
    match (values.next(), values.next()) {
        (None, _) => Ok(false),
        (Some(one), None) if one.as_bytes().eq_ignore_ascii_case(b"100-continue") => Ok(true),
        (Some(_), _) => Err(Refusal::Expectation),
    }
}

/// Joins cookies into one field. Both versions allow one field for each, for better compression
/// (RFC 9113 §8.2.3, RFC 9114 §4.2.1); everything else expects a single one.
pub(crate) fn join_cookies(headers: &mut HeaderMap) {
    let lines = headers.get_all(COOKIE);
    if lines.iter().nth(1).is_none() {
        return;
    }
    let lines: Vec<&[u8]> = lines.iter().map(HeaderValue::as_bytes).collect();
    if let Ok(joined) = HeaderValue::from_bytes(&lines.join(&b"; "[..])) {
        headers.insert(COOKIE, joined);
    }
}

/// Whether a request with `method` asks for a WebSocket (RFC 8441 §5, RFC 9220 §3). Any other
/// `CONNECT` is refused.
pub(crate) fn asks_for_websocket(
    method: &Method,
    protocol: Option<&str>,
    headers: &HeaderMap,
) -> Result<bool, Refusal> {
    match protocol {
        _ if *method != Method::CONNECT => Ok(false),
        None => Err(Refusal::Tunnel),
        Some(WEBSOCKET) if websocket::has_known_version(headers) => Ok(true),
        Some(WEBSOCKET) => Err(Refusal::WebSocketVersion),
        Some(_) => Err(Refusal::Protocol),
    }
}

/// Completes the head of a response to a request with `method`, and returns it with the body to
/// send and the rest.
#[inline]
pub(crate) fn settle(method: &Method, answer: serve::Response) -> serve::Response {
    let serve::Response { status, headers, body, delivery } = answer;
    // RFC 8441 §5: this is how a WebSocket opens.
    let status = match status {
        StatusCode::SWITCHING_PROTOCOLS => StatusCode::OK,
        status => status,
    };
    let delimiter = response::delimiter(method, Version::HTTP_2, status, &body);
    let headers = match headers {
        Headers::Patched(ref head) if response::is_settled(head, status, delimiter) => headers,
        headers => settled(headers.into_map(), method, status, &body, delimiter).into(),
    };
    let body = match delimiter {
        Delimiter::NoBody => Body::Empty,
        Delimiter::Length(_) | Delimiter::Chunks | Delimiter::Close => body,
    };
    serve::Response { status, headers, body, delivery }
}

fn settled(
    mut headers: HeaderMap,
    method: &Method,
    status: StatusCode,
    body: &Body,
    delimiter: Delimiter,
) -> HeaderMap {
    let present = Present::of(&headers);
    response::settle(&mut headers, present, method, status, body, delimiter);
    if !present.date
        && let Ok(date) = HeaderValue::try_from(response::date())
    {
        headers.insert(DATE, date);
    }
    // The other fields about the connection are already gone.
    if present.hop {
        disconnect(&mut headers);
    }
    headers
}
