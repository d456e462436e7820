//! Requests over HTTP/2, which gRPC needs: content and trailers flow in both directions at once.
//!
//! Each request is a stream of a shared connection. It is repeated once on another connection if it
//! is idempotent, and the origin refused the stream or closed the connection (RFC 9113 §8.7); any
//! other only if it was never sent. Whoever stops reading a response resets its stream, and the
//! others on the connection go on.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use h2::client::ResponseFuture;
use h2::{Reason, RecvStream, SendStream};
use http::header::{CONTENT_LENGTH, HOST, HeaderValue, TE};
use http::uri::{Authority, Scheme, Uri};
use http::{HeaderMap, Request, Response, Version};
use http_body::Body as _;
use http_body_util::BodyExt;
use http_core::fields::{disconnect, fit_a_response};
use model::limits::origins::ORIGIN_STREAM_WINDOW;
use model::origin::is_event_stream;
use model::transit::Reservation;
use ports::{Body, BodyError, BodyStream, Chunk, Interim, OriginAnswer, OriginError};
use tokio::time;
use tokio_util::task::AbortOnDropHandle;

use super::replay::Spare;
use super::wait::Wait;
use super::{Fetch, after_repetition, chain, large_head};
use crate::message::{self, Message, Outgoing, Upload};
use crate::pool::shared::Seat;
use crate::pool::{Lane, Slot};

pub(super) async fn fetch(
    fetch: Fetch,
    request: message::Request,
) -> Result<OriginAnswer, OriginError> {
    let Fetch { lane, timeouts, tls_name, user, affinity, replay, is_write, interim } = fetch;
    let upload = Upload::default();
    let message = request.into_message(&lane.address, &upload)?;
    let slot = lane.slot(user, timeouts.connection).await?;
    let spare = replay.map(|replay| replay.with_head(&message));
    let mut seat = lane.shared.seat(&lane, &tls_name, affinity, timeouts).await?;
    let mut wait = timeouts.begin();
    let exchange = Exchange { lane: &lane, upload: &upload, interim };
    let first = exchange.run(&seat, message, wait).await;
    let has_written = is_write && !first.as_ref().is_err_and(Failure::is_unprocessed);
    let answered = match first {
        Err(failure) => match failure.again(&seat, spare, &upload) {
            Ok(message) => {
                let next = lane.shared.seat(&lane, &tls_name, affinity, timeouts).await;
                seat = next.map_err(|error| after_repetition(error, has_written))?;
                wait = timeouts.begin();
                exchange.run(&seat, message, wait).await
            }
            Err(failure) => Err(failure),
        },
        answered => answered,
    };
    let (response, sending) = answered.map_err(|failure| failure.explain(&seat, &lane))?;
    let (head, incoming) = response.into_parts();
    if !fit_a_response(&head.headers) {
        return Err(large_head(&lane.address));
    }
    let body_bytes = match incoming.is_end_stream() {
        true => Some(0),
        false => length(&head.headers),
    };
    let is_stream = is_event_stream(&head.headers);
    let slot = slot.for_body(is_stream)?;
    let wait = timeouts.for_body(wait, is_stream);
    let window = body_bytes.unwrap_or(u64::MAX).min(ORIGIN_STREAM_WINDOW.into());
    let _window = Reservation::forced(if is_stream { 0 } else { window as usize });
    let held = Held { lane, wait, seat, upload, _sending: sending, _slot: slot, _window };
    let body = Body::Stream { stream: receive(incoming, held), bytes: body_bytes };
    Ok(OriginAnswer { status: head.status, headers: head.headers, body })
}

/// Why there was no response on a stream.
enum Failure {
    /// The request was never sent.
    Unsent(Box<Message>, h2::Error),
    /// The stream or the connection ended with an error.
    Ended(h2::Error),
    /// The request's own body failed.
    Broken(BodyError),
    /// The request cannot be sent over HTTP/2.
    Unfit,
    /// No response arrived in time.
    Late(Wait),
}

impl Failure {
    /// Whether the origin has certainly not acted on the request (RFC 9113 §8.7).
    fn is_unprocessed(&self) -> bool {
        match self {
            Failure::Unsent(..) => true,
            Failure::Ended(error) => error.reason() == Some(Reason::REFUSED_STREAM),
            Failure::Broken(_) | Failure::Unfit | Failure::Late(_) => false,
        }
    }

    /// The request to repeat on another connection, if that is allowed.
    fn again(self, seat: &Seat, spare: Option<Spare>, upload: &Upload) -> Result<Message, Failure> {
        match (self, spare) {
            (Failure::Unsent(message, _), _) => {
                seat.retire();
                Ok(*message)
            }
            (Failure::Ended(error), Some(spare)) if is_repeatable(&error) => {
                if error.reason() != Some(Reason::REFUSED_STREAM) {
                    seat.retire();
                }
                spare.message(upload).ok_or(Failure::Ended(error))
            }
            (failure, _) => Err(failure),
        }
    }

    fn explain(self, seat: &Seat, lane: &Lane) -> OriginError {
        let address = &lane.address;
        match self {
            Failure::Unsent(_, error) | Failure::Ended(error) => {
                if !error.is_reset() {
                    seat.retire();
                }
                if is_head_flood(&error) {
                    return large_head(address);
                }
                let why = match error.reason() {
                    Some(Reason::HTTP_1_1_REQUIRED) => {
                        "wants HTTP/1.1 for this: set http_version = \"http1.1\"".to_owned()
                    }
                    _ => format!("ended the request without an answer: {}", chain(&error)),
                };
                OriginError::Unusable(format!("{address} {why}"))
            }
            Failure::Broken(error) => {
                OriginError::Unsent(format!("{address} did not get all of it: {error}"))
            }
            Failure::Unfit => {
                OriginError::Unreachable(format!("the request for {address} is unfit for HTTP/2"))
            }
            Failure::Late(wait) => {
                // It may be dead, which nothing else would tell us.
                seat.retire();
                OriginError::TimedOut(format!("{address} {}", wait.complaint()))
            }
        }
    }
}

/// Whether the origin has not processed a request that ended with `error`, or may have lost it with
/// its connection.
fn is_repeatable(error: &h2::Error) -> bool {
    let is_lost = error.is_go_away() && !is_head_flood(error) || error.is_io();
    is_lost || error.reason() == Some(Reason::REFUSED_STREAM)
}

/// Whether h2 has closed the connection because a head did not end. Only its text tells that from a
/// flood of DATA frames.
fn is_head_flood(error: &h2::Error) -> bool {
    error.is_library()
        && error.reason() == Some(Reason::ENHANCE_YOUR_CALM)
        && !error.to_string().contains("too_many_data_frames")
}

/// The task that sends the body of a request, and stops when this is dropped.
type Sending = Option<AbortOnDropHandle<()>>;

struct Exchange<'a> {
    lane: &'a Lane,
    upload: &'a Upload,
    interim: Option<Interim>,
}

impl Exchange<'_> {
    /// Sends `message` on a new stream, and waits for the head of the response.
    async fn run(
        &self,
        seat: &Seat,
        message: Message,
        wait: Wait,
    ) -> Result<(Response<RecvStream>, Sending), Failure> {
        let sender = match time::timeout_at(wait.due(), seat.sender().ready()).await {
            Ok(Ok(sender)) => sender,
            Ok(Err(error)) => return Err(Failure::Unsent(Box::new(message), error)),
            Err(_) => return Err(Failure::Late(wait)),
        };
        let (head, content) = self.addressed(message).ok_or(Failure::Unfit)?;
        let is_whole = content.is_end_stream();
        let mut sender = sender;
        let (response, stream) = sender.send_request(head, is_whole).map_err(Failure::Ended)?;
        let broken = Arc::new(OnceLock::new());
        let sending = (!is_whole).then(|| {
            let sending = send(stream, content, Arc::clone(&broken));
            AbortOnDropHandle::new(tokio::spawn(sending))
        });
        match self.head(response, wait).await {
            Ok(response) => Ok((response, sending)),
            Err(failure) => Err(match broken.get() {
                Some(error) => Failure::Broken(BodyError::clone(error)),
                None => failure,
            }),
        }
    }

    /// The head of `message` as HTTP/2 has it, and its body.
    fn addressed(&self, message: Message) -> Option<(Request<()>, Outgoing)> {
        let (mut head, content) = message.into_parts();
        let host = head.headers.remove(HOST)?;
        let mut parts = head.uri.into_parts();
        parts.scheme = Some(if self.lane.to.tls { Scheme::HTTPS } else { Scheme::HTTP });
        parts.authority = Some(Authority::try_from(host.as_bytes()).ok()?);
        head.uri = Uri::from_parts(parts).ok()?;
        head.version = Version::HTTP_2;
        disconnect(&mut head.headers);
        // Ours to say: `serve` takes trailers, and passes on what viewers can get.
        head.headers.insert(TE, HeaderValue::from_static("trailers"));
        Some((Request::from_parts(head, ()), content))
    }

    /// Waits for the head of the response, which starts again while the request's body moves.
    async fn head(
        &self,
        mut response: ResponseFuture,
        wait: Wait,
    ) -> Result<Response<RecvStream>, Failure> {
        let mut answered = std::pin::pin!(poll_fn(|cx| {
            while let Poll::Ready(Some(Ok(head))) = response.poll_informational(cx) {
                if let Some(interim) = &self.interim {
                    interim(head.status(), head.headers().clone());
                }
            }
            Pin::new(&mut response).poll(cx)
        }));
        loop {
            match time::timeout_at(wait.due(), answered.as_mut()).await {
                Ok(answered) => return answered.map_err(Failure::Ended),
                Err(_) if self.upload.has_moved() && !wait.is_over() => {}
                Err(_) => return Err(Failure::Late(wait)),
            }
        }
    }
}

/// Sends the body of a request as fast as the origin takes it. If it breaks off, so does the
/// stream, and `broken` says why.
async fn send(
    mut stream: SendStream<Bytes>,
    mut content: Outgoing,
    broken: Arc<OnceLock<BodyError>>,
) {
    while let Some(frame) = content.frame().await {
        let frame = match frame {
            Ok(frame) => frame,
            Err(error) => {
                let _ = broken.set(error);
                return stream.send_reset(Reason::CANCEL);
            }
        };
        let sent = match frame.into_data() {
            Ok(data) => hand_over(&mut stream, data).await,
            Err(frame) => {
                let trailers = frame.into_trailers().unwrap_or_default();
                // Fails only if the origin has ended the stream; its response says why.
                let _ = stream.send_trailers(trailers);
                return;
            }
        };
        if sent.is_none() {
            return;
        }
    }
    let _ = stream.send_data(Bytes::new(), true);
}

/// Passes `data` to h2 piece by piece, as the origin's windows allow. Returns `None` if the stream
/// has ended.
async fn hand_over(stream: &mut SendStream<Bytes>, mut data: Bytes) -> Option<()> {
    while !data.is_empty() {
        stream.reserve_capacity(data.len());
        while stream.capacity() == 0 {
            poll_fn(|cx| stream.poll_capacity(cx)).await?.ok()?;
        }
        let piece = data.split_to(stream.capacity().min(data.len()));
        stream.send_data(piece, false).ok()?;
    }
    Some(())
}

/// What a response holds until it has been read.
struct Held {
    lane: Arc<Lane>,
    wait: Wait,
    seat: Seat,
    upload: Upload,
    _sending: Sending,
    _slot: Slot,
    _window: Reservation,
}

/// Streams the body of a response. If this is dropped before its end, the stream is reset.
fn receive(incoming: RecvStream, held: Held) -> BodyStream {
    if incoming.is_end_stream() {
        return stream::empty().boxed();
    }
    stream::unfold(Some((held.seat.bodies().add(incoming), held)), |state| async move {
        let (mut incoming, held) = state?;
        let (address, wait) = (&held.lane.address, held.wait);
        let broken = |reason: String| Some((Err(BodyError::Broken(reason)), None));
        let mut piece = time::timeout_at(wait.due(), incoming.next()).await;
        // With gRPC, the origin may have nothing to say as long as the viewer speaks.
        while piece.is_err() && held.upload.has_moved() && !wait.is_over() {
            piece = time::timeout_at(wait.due(), incoming.next()).await;
        }
        match piece {
            Err(_) => {
                held.seat.retire();
                broken(format!("{address} {}", wait.complaint()))
            }
            Ok(Ok(None)) => None,
            Ok(Err(error)) => broken(format!("{address} broke it off: {}", chain(&error))),
            Ok(Ok(Some(Chunk::Trailers(fields)))) => Some((Ok(Chunk::Trailers(fields)), None)),
            Ok(Ok(Some(data))) => Some((Ok(data), Some((incoming, held)))),
        }
    })
    .boxed()
}

fn length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}
