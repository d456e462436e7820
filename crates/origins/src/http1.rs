//! Requests over HTTP/1.1.
//!
//! An idle connection may have been closed unnoticed. So a request that was never sent is repeated
//! on a new connection, and so, once, is an idempotent one that got no response (RFC 9112
//! §9.3.1).
//!
//! Only if the origin gave no length does the end of the connection complete the body.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{Response, StatusCode};
use http_body::{Body as _, Frame};
use http_body_util::BodyExt;
use http_core::flaw::Flaw;
use http_core::scan::RESPONSE_MAX;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use model::Host;
use model::limits::origins::RESPONSE_FIELDS_MAX;
use ports::{BodyError, BodyStream, Chunk, OriginAnswer, OriginError};
use tokio::time;
use tokio_util::task::AbortOnDropHandle;

use super::affinity::Owner;
use super::replay::Spare;
use super::wait::{Timeouts, Wait};
use super::{Fetch, chain, large_head};
use crate::message::{Message, Upload, relay_interims, verbatim_start};
use crate::pool::{Lane, Lease, Link, dial};
use crate::strict::{Due, Strict, flaw_in};

pub(super) async fn fetch(fetch: Fetch) -> Result<OriginAnswer, OriginError> {
    let Fetch { lane, timeouts, tls_name, party, affinity, mut message, upload, replay, interim } =
        fetch;
    if let Some(interim) = interim {
        relay_interims(&mut message, interim);
    }
    let slot = lane.slot(party, timeouts.connection).await?;
    let answered = |mut link: Link, upload, response: Response<Incoming>, wait| {
        let (slot, wait) =
            (slot.for_body(response.headers()), timeouts.for_body(wait, response.headers()));
        link.owner = affinity.owner_after(link.owner, response.headers());
        answer(
            slot.lease(link, upload, timeouts.keepalive_after(response.headers())),
            response,
            wait,
        )
    };
    if let Some(mut link) = lane.reuse(&tls_name, affinity).await {
        let spare = replay.map(|replay| replay.with_head(&message));
        let wait = timeouts.begin();
        match send(&mut link, message, &upload, wait).await {
            Ok(response) => return answered(link, upload, response, wait),
            Err(failure) => {
                message =
                    failure.again(spare, &upload).map_err(|failure| failure.explain(&lane))?;
            }
        }
    }
    let mut link = Box::pin(connect(&lane, &tls_name, timeouts)).await?;
    let wait = timeouts.begin();
    match send(&mut link, message, &upload, wait).await {
        Ok(response) => answered(link, upload, response, wait),
        Err(failure) => Err(failure.explain(&lane)),
    }
}

/// Opens a connection whose TLS handshake asks for `host`.
pub(super) async fn connect(
    lane: &Lane,
    host: &Host,
    timeouts: Timeouts,
) -> Result<Link, OriginError> {
    let stream = dial::open(lane, host, timeouts.connection).await?;
    let due = Due::default();
    let (sender, connection) = http1::Builder::new()
        .allow_spaces_after_header_name_in_responses(true)
        .max_headers(RESPONSE_FIELDS_MAX)
        .max_header_size(RESPONSE_MAX)
        .max_buf_size(RESPONSE_MAX)
        .handshake(TokioIo::new(Strict::new(stream, due.clone())))
        .await
        .map_err(|error| OriginError::Unreachable(format!("{}: {error}", lane.address)))?;
    let address = lane.address.clone();
    let driver = tokio::spawn(async move {
        if let Err(error) = connection.with_upgrades().await {
            tracing::debug!(%address, %error, "origin connection ended");
        }
    });
    let host = lane.to.tls.then(|| host.clone());
    Ok(Link { host, owner: Owner::Shared, sender, due, _driver: AbortOnDropHandle::new(driver) })
}

/// Why a connection gave no response.
pub(super) enum Failure {
    /// The request was never sent.
    Unsent(Box<Message>, hyper::Error),
    /// The connection ended before a complete head arrived.
    Silent(hyper::Error),
    /// The response is not valid HTTP or its head is too large, or the request's own body failed.
    Useless(hyper::Error),
    /// No response arrived in time.
    Late(Wait),
}

impl Failure {
    fn of(error: hyper::Error) -> Failure {
        let hopeless = error.is_parse() || error.is_user() || flaw_in(&error).is_some();
        if hopeless { Failure::Useless(error) } else { Failure::Silent(error) }
    }

    /// The request to repeat on a new connection, if that is allowed.
    fn again(self, spare: Option<Spare>, upload: &Upload) -> Result<Message, Failure> {
        match self {
            Failure::Unsent(message, _) => Ok(*message),
            Failure::Silent(_) => spare.and_then(|spare| spare.message(upload)).ok_or(self),
            Failure::Useless(_) | Failure::Late(_) => Err(self),
        }
    }

    pub(super) fn explain(self, lane: &Lane) -> OriginError {
        let address = &lane.address;
        match self {
            Failure::Unsent(_, error) | Failure::Silent(error) => OriginError::Unusable(format!(
                "{address} closed the connection before answering: {}",
                chain(&error)
            )),
            Failure::Useless(error) if error.is_user() => {
                OriginError::Unsent(format!("{address} did not get all of it: {}", chain(&error)))
            }
            Failure::Useless(error)
                if error.is_parse_too_large() || flaw_in(&error) == Some(Flaw::LargeHead) =>
            {
                large_head(address)
            }
            Failure::Useless(error) => OriginError::Unusable(format!(
                "{address} answered with something that is not HTTP: {}",
                chain(&error)
            )),
            Failure::Late(wait) => OriginError::TimedOut(format!("{address} {}", wait.complaint())),
        }
    }
}

/// Sends `message`. The response's head must arrive in time, which starts again while the request's
/// body moves.
pub(super) async fn send(
    link: &mut Link,
    mut message: Message,
    upload: &Upload,
    wait: Wait,
) -> Result<Response<Incoming>, Failure> {
    link.due.expect(verbatim_start(&mut message).unwrap_or_default());
    let mut sending = std::pin::pin!(link.sender.try_send_request(message));
    loop {
        match time::timeout_at(wait.due(), sending.as_mut()).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(mut unsent)) => {
                return Err(match unsent.take_message() {
                    Some(message) => Failure::Unsent(Box::new(message), unsent.into_error()),
                    None => Failure::of(unsent.into_error()),
                });
            }
            Err(_) if upload.has_moved() && !wait.is_over() => {}
            Err(_) => return Err(Failure::Late(wait)),
        }
    }
}

pub(super) fn answer(
    lease: Lease,
    response: Response<Incoming>,
    wait: Wait,
) -> Result<OriginAnswer, OriginError> {
    let (head, incoming) = response.into_parts();
    let refuse = |what| Err(OriginError::Unusable(format!("{} {what}", lease.address())));
    if head.status == StatusCode::SWITCHING_PROTOCOLS {
        return refuse("switched protocols unasked");
    }
    let body_bytes = incoming.size_hint().exact();
    let body = receive(lease, incoming, wait);
    Ok(OriginAnswer { status: head.status, headers: head.headers, body_bytes, body })
}

/// Streams the body of a response. If it is read to its end, the connection goes back to the pool;
/// otherwise it is closed.
fn receive(lease: Lease, incoming: Incoming, wait: Wait) -> BodyStream {
    if incoming.is_end_stream() {
        lease.give_back();
        return stream::empty().boxed();
    }
    stream::unfold(Some((incoming, lease)), move |state| async move {
        let (mut incoming, lease) = state?;
        let broken = |reason: String| Some((Err(BodyError::Broken(reason)), None));
        match time::timeout_at(wait.due(), incoming.frame()).await {
            Err(_) => broken(format!("{} {}", lease.address(), wait.complaint())),
            Ok(None) => {
                lease.give_back();
                None
            }
            Ok(Some(Err(error))) => {
                broken(format!("{} broke it off: {}", lease.address(), chain(&error)))
            }
            Ok(Some(Ok(frame))) if frame.is_trailers() || incoming.is_end_stream() => {
                lease.give_back();
                Some((Ok(chunk(frame)), None))
            }
            Ok(Some(Ok(frame))) => Some((Ok(chunk(frame)), Some((incoming, lease)))),
        }
    })
    .boxed()
}

/// The chunk for a frame of data or trailers; a frame of an unknown kind becomes empty trailers.
fn chunk(frame: Frame<Bytes>) -> Chunk {
    match frame.into_data() {
        Ok(data) => Chunk::Data(data),
        Err(frame) => Chunk::Trailers(frame.into_trailers().unwrap_or_default()),
    }
}
