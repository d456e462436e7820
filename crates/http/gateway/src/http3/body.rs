//! Sends the body of a response, as fast as the viewer reads it.
//!
//! Bytes are passed to QUIC without copying, and only as many as fit into its windows. If the
//! viewer reads a body too slowly, its stream is reset, unless the viewer is busy with others on
//! the connection. If a purge covers the body before the viewer has it, the rest is not sent.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use http_core::body::Measured;
use model::limits::streams::UNWATCHED_BYTES_MAX;
use model::limits::{CHUNK_BYTES_MAX, PACE_BYTES_PER_SECOND_MIN};
use model::transit::{Reservation, SMALL_BYTES};
use ports::{BodyError, Chunk};
use serve::Delivery;
use tokio::time;

use crate::http3::link::Link;
use crate::http3::outbound::Outbound;
use crate::http3::{frame, qpack};
use crate::output::Output;
use crate::scheduler::Scheduled;
use crate::uptake::Patience;

/// Bytes of the head of a `DATA` frame.
const FRAME_HEAD_BYTES: usize = 9;

/// How a response ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum End {
    Sent,
    /// The viewer cancelled the request, or is gone.
    Left,
    /// The body ended with an error.
    Broken(BodyError),
    /// The viewer read too slowly.
    Stalled,
    /// A purge forbids to send the rest.
    Recalled,
}

/// A response that is being sent.
pub(crate) struct Outbody {
    link: Arc<Link>,
    /// What waits to be sent: the head, at first.
    output: Output,
    reservation: Reservation,
    body: Measured,
    framing: Framing,
    /// Whether everything is in `output`.
    is_made: bool,
    /// Why the body ends there without being complete.
    fault: Option<BodyError>,
    delivery: Delivery,
    scheduled: Scheduled,
    patience: Patience,
    /// Bytes that were passed to QUIC.
    moved: u64,
}

/// How the body's data is divided into frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Framing {
    /// All of it is one frame, whose head is already written.
    One,
    /// Each piece is a frame.
    Each,
}

impl Outbody {
    /// Prepares `answer`, which is settled, to be sent after what `output` has.
    pub(crate) fn new(
        link: &Arc<Link>,
        stream: u64,
        priority: Option<HeaderValue>,
        mut output: Output,
        answer: serve::Response,
    ) -> Outbody {
        let serve::Response { status, headers, body, delivery } = answer;
        let headers = headers.into_map();
        let framing = if body.bytes().is_some() { Framing::One } else { Framing::Each };
        output.text(|out| {
            let bytes = qpack::bytes_at_most(&headers) + FRAME_HEAD_BYTES;
            frame::put_headers(out, bytes, |out| qpack::encode(out, Some(status), &headers));
            if let Some(length) = body.bytes().filter(|bytes| *bytes > 0) {
                frame::put_data(out, length);
            }
        });
        Outbody {
            link: Arc::clone(link),
            output,
            reservation: Reservation::default(),
            body: Measured::new(body),
            framing,
            is_made: false,
            fault: None,
            delivery,
            patience: Patience::new(&link.uptake, link.terms.limits.stall),
            scheduled: link.scheduler.add(stream, priority, &headers.into()),
            moved: 0,
        }
    }

    /// Sends all of it.
    pub(crate) async fn send(mut self, stream: &mut Outbound) -> End {
        let end = poll_fn(|cx| self.poll_send(stream, cx)).await;
        self.scheduled.leave();
        match &end {
            End::Sent => self.delivery.finish(),
            End::Broken(error) => self.delivery.failed(error),
            End::Left | End::Stalled | End::Recalled => {}
        }
        let is_small = self.moved <= UNWATCHED_BYTES_MAX && !self.patience.has_waited();
        if end == End::Sent && !is_small { self.arrive(stream).await } else { end }
    }

    fn poll_send(&mut self, stream: &mut Outbound, cx: &mut Context<'_>) -> Poll<End> {
        loop {
            self.make(cx);
            if self.output.is_empty() && self.is_made {
                return Poll::Ready(match self.fault.take() {
                    Some(fault) => End::Broken(fault),
                    None => {
                        stream.finish();
                        End::Sent
                    }
                });
            }
            if self.output.is_empty() {
                self.scheduled.idle();
                return stream.poll_left(cx).map(|()| End::Left);
            }
            if self.scheduled.poll_turn(self.output.bytes(), true, cx).is_pending() {
                return self.poll_delay(stream, cx);
            }
            stream.set_priority(self.scheduled.urgency(), &self.link.turns);
            let write = |cx: &mut Context<'_>| stream.poll_write(&mut self.output, cx);
            match self.scheduled.poll_write(cx, write, |waker| self.link.is_full(waker)) {
                Poll::Ready(Ok(bytes)) => self.note_moved(bytes),
                Poll::Ready(Err(_)) => return Poll::Ready(End::Left),
                Poll::Pending => return self.poll_delay(stream, cx),
            }
        }
    }

    /// Moves pieces of the body into the output, until that has enough.
    fn make(&mut self, cx: &mut Context<'_>) {
        while !self.is_made
            && (self.output.has_room_within(SMALL_BYTES)
                || self.output.has_room_within(CHUNK_BYTES_MAX)
                    && self.reservation.resize(CHUNK_BYTES_MAX))
        {
            let Poll::Ready(piece) = self.body.poll_piece(cx) else { return };
            match piece {
                Some(Ok(Chunk::Data(data))) => {
                    self.delivery.sent(data.len() as u64);
                    if self.framing == Framing::Each && !data.is_empty() {
                        self.output.text(|out| frame::put_data(out, data.len() as u64));
                    }
                    self.output.push(data);
                }
                Some(Ok(Chunk::Trailers(trailers))) => self.end(&trailers),
                None => self.is_made = true,
                Some(Err(fault)) => {
                    self.is_made = true;
                    self.fault = Some(fault);
                }
            }
        }
    }

    fn end(&mut self, trailers: &HeaderMap) {
        self.is_made = true;
        let bytes = qpack::bytes_at_most(trailers);
        self.output
            .text(|out| frame::put_headers(out, bytes, |out| qpack::encode(out, None, trailers)));
    }

    fn note_moved(&mut self, bytes: u64) {
        if !self.output.is_empty() {
            self.link.fit_send_window();
        }
        self.scheduled.note_sent(bytes);
        self.moved += bytes;
        self.link.uptake.take(bytes);
        self.patience.note_moved(bytes);
    }

    /// Waits for the viewer, until it is too slow or a purge covers the body.
    fn poll_delay(&mut self, stream: &mut Outbound, cx: &mut Context<'_>) -> Poll<End> {
        if stream.poll_left(cx).is_ready() {
            return Poll::Ready(End::Left);
        }
        if self.patience.poll_end(cx).is_ready() {
            return Poll::Ready(End::Stalled);
        }
        self.delivery.poll_recall(cx).map(|()| End::Recalled)
    }

    /// Waits until the viewer has everything: until then, a purge can hold back what QUIC has not
    /// sent yet.
    async fn arrive(mut self, stream: &mut Outbound) -> End {
        // What QUIC holds may take as long as any other part of a body.
        let patience = Duration::from_secs(self.link.send_window() / PACE_BYTES_PER_SECOND_MIN);
        let arrived = poll_fn(|cx| match stream.poll_left(cx) {
            Poll::Ready(()) => Poll::Ready(End::Sent),
            Poll::Pending => self.delivery.poll_recall(cx).map(|()| End::Recalled),
        });
        time::timeout(patience, arrived).await.unwrap_or(End::Stalled)
    }
}
