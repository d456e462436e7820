//! Converts h2's requests into `serve`'s.
//!
//! h2 has already refused what RFC 9113 §8 calls malformed. This module also refuses requests that
//! name two hosts, that a cache cannot serve, or that exceed our limits.

use std::mem;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use h2::RecvStream;
use h2::ext::Protocol;
use http::header::{CONTENT_LENGTH, EXPECT, HOST};
use http::request::Parts;
use http::{HeaderMap, Method, Version};
use http_core::fields;
use http_core::flaw::Flaw;
use http_core::h2_body::IncomingBody;
use model::fields::{HeadSize, RequestHeaders};
use model::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX, URL_BYTES_MAX};
use ports::{Body, BodyError, BodyStream, Chunk, Interim};
use tokio::time;

use crate::caller::Caller;
use crate::clock::Pace;
use crate::http2::aliases::Aliases;
use crate::http2::intake::Reading;
use crate::http2::pulse::Pulse;
use crate::refusal::Refusal;
use crate::{heads, target};

/// Converts a request.
pub(crate) fn request(
    request: http::Request<RecvStream>,
    caller: &Caller,
    interim: Interim,
    pulse: &Pulse,
) -> Result<serve::Request, Refusal> {
    let (mut head, body) = request.into_parts();
    let protocol = head.extensions.get().map(Protocol::as_str);
    let is_for_websocket = heads::asks_for_websocket(&head.method, protocol, &head.headers)?;
    let mut headers = indexed(mem::take(&mut head.headers))?;
    let host = match head.uri.authority().map(http::uri::Authority::as_str) {
        Some(authority) if !headers.contains_key(HOST) => target::authority(authority)?.to_owned(),
        authority => heads::host(authority, &headers)?,
    };
    let target = asked(&head, &pulse.aliases)?;
    let (method, body, websocket) = match is_for_websocket {
        true => (Method::GET, Body::Empty, Some(tunnelled(pulse.intake.bodies.add(body)))),
        false => (head.method, incoming_body(&headers, body, pulse), None),
    };
    if headers.contains_key(EXPECT) {
        // The viewer sends the body after a while if nobody asks for it.
        heads::expects_continue(&headers)?;
        headers.remove(EXPECT);
    }
    Ok(serve::Request {
        version: Version::HTTP_2,
        method,
        scheme: caller.scheme(),
        channel: caller.channel(),
        handshake: caller.handshake.clone(),
        host,
        target,
        headers,
        body,
        websocket,
        viewer: caller.viewer(),
        interim: Some(interim),
    })
}

/// Joins the cookies, and checks the size of the result.
fn indexed(mut headers: HeaderMap) -> Result<RequestHeaders, Refusal> {
    if headers.len() > headers.keys_len() {
        heads::join_cookies(&mut headers);
    }
    let headers = RequestHeaders::from(headers);
    let HeadSize { lines, bytes } = headers.sent_size();
    let fits = lines <= HEADER_FIELDS_MAX && bytes <= HEADER_BYTES_MAX;
    if fits { Ok(headers) } else { Err(Refusal::Malformed(Flaw::LargeHead)) }
}

/// The path and query of a request. h2 has already removed a fragment (RFC 9113 §8.3.1 has none).
fn asked(head: &Parts, aliases: &Aliases) -> Result<String, Refusal> {
    // `https` is accepted too: a proxy that terminates TLS in front of us may send it.
    let is_http = head.uri.scheme_str().is_none_or(|scheme| ["http", "https"].contains(&scheme));
    let target = head.uri.path_and_query().ok_or(Refusal::NotATarget)?.as_str();
    if target.len() > URL_BYTES_MAX {
        return Err(Refusal::LongTarget);
    }
    let aliased = aliases.resolve(target)?;
    let aliased = aliased.as_deref().map(target::text);
    // h2 has refused the same characters in the paths that it has read.
    debug_assert!(target::path(target).is_ok(), "{target:?}");
    let target = aliased.as_deref().map_or(Ok(target), target::path)?;
    match target.as_bytes().first() {
        Some(b'/') if is_http => Ok(target.to_owned()),
        Some(b'*') if head.method == Method::OPTIONS && target == "*" => Ok(target.to_owned()),
        // RFC 3986 §6.2.3: an absolute URL may leave out its empty path.
        Some(b'?') if is_http => Ok(format!("/{target}")),
        _ => Err(Refusal::NotATarget),
    }
}

fn incoming_body(headers: &HeaderMap, body: RecvStream, pulse: &Pulse) -> Body {
    if body.is_end_stream() {
        return Body::Empty;
    }
    let stream = incoming_stream(pulse.intake.bodies.add(body), pulse.stall, pulse.intake.begin());
    Body::Stream { bytes: announced(headers), stream }
}

/// The announced length of a body, which h2 enforces (RFC 9113 §8.1.1).
fn announced(headers: &HeaderMap) -> Option<u64> {
    let mut fields = headers.get_all(CONTENT_LENGTH).iter();
    match (fields.next(), fields.next()) {
        (Some(one), None) => one.to_str().ok()?.parse().ok(),
        (Some(_), Some(_)) | (None, _) => None,
    }
}

fn incoming_stream(body: IncomingBody, stall: Duration, reading: Reading) -> BodyStream {
    stream::unfold(Some((body, Pace::default(), reading)), move |state| async move {
        let (mut body, mut pace, mut reading) = state?;
        let broken = |reason: String| Some((Err(BodyError::Broken(reason)), None));
        // Most pieces have arrived already, and need neither the clock nor a timer.
        let next = match body.next().now_or_never() {
            Some(next) => Ok(next),
            None => time::timeout_at(pace.due(stall), body.next()).await,
        };
        match next {
            Err(_) => broken("the viewer sent too little for too long".into()),
            Ok(Ok(None)) => None,
            Ok(Err(error)) => broken(format!("the viewer left: {error}")),
            Ok(Ok(Some(Chunk::Data(data)))) => {
                pace.moved(data.len() as u64, stall);
                reading.note(data.len());
                Some((Ok(Chunk::Data(data)), Some((body, pace, reading))))
            }
            Ok(Ok(Some(Chunk::Trailers(mut trailers)))) => {
                fields::clean_trailers(&mut trailers);
                Some((Ok(Chunk::Trailers(trailers)), None))
            }
        }
    })
    .boxed()
}

/// What the viewer sends through a WebSocket, which may be quiet for as long as its origin allows.
fn tunnelled(body: IncomingBody) -> BodyStream {
    stream::unfold(Some(body), |body| async {
        let mut body = body?;
        match body.next().await {
            Ok(Some(Chunk::Data(data))) => Some((Ok(Chunk::Data(data)), Some(body))),
            Ok(Some(Chunk::Trailers(_)) | None) => None,
            Err(error) => Some((Err(BodyError::Broken(format!("the viewer left: {error}"))), None)),
        }
    })
    .boxed()
}
