//! Sends the body of a response into an HTTP/2 stream, as fast as the viewer reads it.
//!
//! Bytes are passed to h2 without copying, and only as many as fit into the viewer's windows and,
//! roughly, into the socket. If the viewer reads a body too slowly, its stream is reset, unless the
//! viewer is busy with others on the connection. A body that had to wait is stopped if a purge
//! covers it meanwhile.

use std::mem;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use h2::SendStream;
use http_core::body::Measured;
use ports::{Body, BodyError, Chunk};
use serve::Delivery;

use crate::http2::header_blocks::never_indexed;
use crate::http2::outflow::Outflow;
use crate::scheduler::Scheduled;
use crate::uptake::Patience;

/// How a body ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// With END_STREAM.
    Sent,
    /// The viewer reset the stream, or the connection is gone.
    Left,
    /// The body ended with an error.
    Broken(BodyError),
    /// The viewer read too slowly.
    Stalled,
    /// A purge forbids to send the rest.
    Recalled,
}

/// The one piece of `body`, if it may go to h2 at once: it fits into the batch, and no other response
/// waits. It then needs no scheduler.
pub(crate) fn unscheduled_piece(body: &Body, outflow: &Outflow) -> Option<Bytes> {
    let Body::Whole { chunks, bytes } = body else { return None };
    let [piece] = &chunks[..] else { return None };
    let fits = piece.len() as u64 == *bytes && piece.len() <= outflow.room();
    (fits && !outflow.scheduler.has_ready()).then(|| piece.clone())
}

/// Sends such a `piece` if the viewer's windows have room for it.
pub(crate) fn send_whole(
    piece: Bytes,
    stream: &mut SendStream<Bytes>,
    delivery: &mut Delivery,
    outflow: &Outflow,
) -> Option<End> {
    let bytes = piece.len();
    stream.reserve_capacity(bytes);
    if stream.capacity() < bytes {
        return None;
    }
    delivery.sent(bytes as u64);
    outflow.hand_over(bytes as u64);
    if stream.send_data(piece, true).is_err() {
        return Some(End::Left);
    }
    delivery.finish();
    Some(End::Sent)
}

/// A body that is being sent.
pub(crate) struct Outbody {
    body: Measured,
    /// Bytes that wait to be sent; never empty.
    held: Option<Bytes>,
    delivery: Delivery,
    scheduled: Scheduled,
    patience: Patience,
    was_polled: bool,
}

impl Outbody {
    pub(crate) fn new(
        body: Measured,
        delivery: Delivery,
        scheduled: Scheduled,
        stall: Duration,
        outflow: &Outflow,
    ) -> Outbody {
        let patience = Patience::new(&outflow.uptake, stall);
        Outbody { body, held: None, delivery, scheduled, patience, was_polled: false }
    }

    /// Whether the body was sent completely.
    fn is_over(&self) -> bool {
        self.held.is_none() && self.body.is_over()
    }

    /// Sends all of it.
    pub(crate) fn poll_send(
        &mut self,
        stream: &mut SendStream<Bytes>,
        outflow: &Outflow,
        cx: &mut Context<'_>,
    ) -> Poll<End> {
        // h2 has just taken the head, so the first poll looks for a reset only if it has to wait.
        let is_first = !mem::replace(&mut self.was_polled, true);
        if !is_first && stream.poll_reset(cx).is_ready() {
            return Poll::Ready(End::Left);
        }
        let end = match self.poll_pieces(stream, outflow, cx) {
            Poll::Ready(end) => end,
            Poll::Pending if is_first => return stream.poll_reset(cx).map(|_| End::Left),
            Poll::Pending => return Poll::Pending,
        };
        match &end {
            End::Sent => self.delivery.finish(),
            End::Broken(error) => self.delivery.failed(error),
            End::Left | End::Stalled | End::Recalled => {}
        }
        Poll::Ready(end)
    }

    fn poll_pieces(
        &mut self,
        stream: &mut SendStream<Bytes>,
        outflow: &Outflow,
        cx: &mut Context<'_>,
    ) -> Poll<End> {
        if self.patience.has_waited() && self.delivery.poll_recall(cx).is_ready() {
            return Poll::Ready(End::Recalled);
        }
        loop {
            if let Some(data) = self.held.take() {
                if let Err(end) = ready!(self.poll_hand_over(data, stream, outflow, cx)) {
                    return Poll::Ready(end);
                }
                if self.is_over() {
                    return Poll::Ready(End::Sent);
                }
                continue;
            }
            let Poll::Ready(piece) = self.body.poll_piece(cx) else {
                self.scheduled.idle();
                return Poll::Pending;
            };
            let handed = match piece {
                Some(Ok(Chunk::Data(data))) => {
                    self.held = (!data.is_empty()).then_some(data);
                    continue;
                }
                Some(Ok(Chunk::Trailers(trailers))) => {
                    stream.send_trailers(never_indexed(trailers))
                }
                Some(Err(error)) => return Poll::Ready(End::Broken(error)),
                None => stream.send_data(Bytes::new(), true),
            };
            return Poll::Ready(handed.map_or(End::Left, |()| End::Sent));
        }
    }

    /// Passes as much to h2 as fits, and keeps the rest.
    fn poll_hand_over(
        &mut self,
        mut data: Bytes,
        stream: &mut SendStream<Bytes>,
        outflow: &Outflow,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), End>> {
        let wanted = data.len().min(outflow.room());
        let mut capacity = 0;
        if self.scheduled.poll_turn(data.len(), wanted > 0, cx).is_ready() {
            // Not earlier: it would take the connection's window from more urgent streams.
            stream.reserve_capacity(wanted);
            capacity = stream.capacity();
            while capacity == 0 {
                match stream.poll_capacity(cx) {
                    Poll::Ready(Some(Ok(bytes))) => capacity = bytes,
                    Poll::Ready(Some(Err(_)) | None) => return Poll::Ready(Err(End::Left)),
                    Poll::Pending => {
                        self.scheduled.pause();
                        break;
                    }
                }
            }
        }
        if capacity == 0 {
            self.held = Some(data);
            return self.poll_delay(cx).map(Err);
        }
        let room = data.split_to(capacity.min(wanted));
        let bytes = room.len() as u64;
        self.delivery.sent(bytes);
        outflow.hand_over(bytes);
        self.scheduled.note_sent(bytes);
        self.patience.note_moved(bytes);
        let is_last = data.is_empty() && self.body.is_over();
        self.held = (!data.is_empty()).then_some(data);
        Poll::Ready(stream.send_data(room, is_last).map_err(|_| End::Left))
    }

    /// Waits for the viewer, until it is too slow or a purge covers the body.
    fn poll_delay(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        let is_first = !self.patience.has_waited();
        if self.patience.poll_end(cx).is_ready() {
            return Poll::Ready(End::Stalled);
        }
        match is_first && self.delivery.poll_recall(cx).is_ready() {
            true => Poll::Ready(End::Recalled),
            false => Poll::Pending,
        }
    }
}
