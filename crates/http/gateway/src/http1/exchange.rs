//! One request and its response on an HTTP/1 connection.
//!
//! Three things happen concurrently: the response is produced and written, the request's body is
//! read when `serve` asks for it, and we check whether the viewer has left. As in nginx, a viewer
//! that closes its sending side before the response has begun counts as gone.
//!
//! If the request's body is malformed or too slow, the response is an error, unless it has already
//! begun. In both cases, nothing else is answered on the connection (RFC 9112 §11.2).

mod reading;

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes};
use futures_util::FutureExt;
use http::header::{SEC_WEBSOCKET_ACCEPT, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use http_core::body::Measured;
use http_core::chunked::Decoder;
use http_core::fields;
use http_core::framing::Length;
use http_core::websocket::WEBSOCKET;
use model::limits::output::{OUTPUT_BYTES_MAX, UNSENT_BYTES_MAX, UNSENT_MIDWAY_BYTES_MAX};
use model::limits::websockets;
use model::transit::{Reservation, SMALL_BYTES};
use ports::{Body, Chunk};
use serve::{Delivery, Headers, Response};

use crate::clock::Pace;
use crate::http1::answer;
use crate::http1::link::Link;
use crate::http1::request::{Head, Trailers, Upfront};
use crate::http1::upload::Upload;
use crate::names::Present;
use crate::places::waiting::ResponseFuture;
use crate::refusal::Refusal;
use crate::response::{self, After, Delimiter};
use crate::socket::Socket;

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
const LINE_END: &[u8] = b"\r\n";
const RECALLED: &str = "what is left of the answer must not go out any more";

/// How an exchange ended.
#[derive(Debug)]
pub(crate) enum End {
    /// The response was sent; the rest of the request's body must still be skipped.
    Keep(Decoder),
    /// The response was sent, and the connection must be closed.
    Close,
    /// The viewer left or stopped reading, or a purge forbids to send the rest: unsent data is
    /// dropped.
    Gone(&'static str),
    /// The response is incomplete, and must not look complete.
    Broken(Delimiter),
}

/// An exchange in progress.
pub(crate) struct Exchange<'a, S> {
    link: &'a mut Link<S>,
    method: Method,
    version: Version,
    after: After,
    trailers: Trailers,
    /// The `Sec-WebSocket-Accept` to answer with, if the viewer asks for a WebSocket.
    accept: Option<HeaderValue>,
    answer: Answer,
    decoder: Decoder,
    upload: Option<Upload>,
    upfront: Upfront,
    taking: Pace,
    sending: Pace,
    delivery: Delivery,
    haste: Haste,
    /// For a large output buffer, and what the kernel keeps unsent.
    reservation: Reservation,
    /// Bytes that the kernel may keep unsent.
    unsent_bytes: u32,
}

/// Whether the response had to wait for its viewer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Haste {
    /// No: it is sent as it is produced.
    Prompt,
    /// Yes: a purge may have covered it meanwhile.
    Late,
}

enum Answer {
    Visiting(ResponseFuture),
    Sending(Measured, Delimiter),
    Sent,
    Broken(Delimiter),
}

/// Why no more of the response can be produced now.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Halt {
    /// The next piece has not arrived yet, or there is none.
    Source,
    /// The output buffer is full.
    Room,
}

/// How far a write got.
enum Progress {
    /// The socket took a part: more of the response may join the rest in the next write.
    Refill,
    /// Everything was written, or the socket takes no more.
    Halted,
}

impl<'a, S: Socket> Exchange<'a, S> {
    /// An exchange for the request `head`, with the response of `visit`.
    pub(crate) fn new(
        link: &'a mut Link<S>,
        head: &Head,
        decoder: Decoder,
        upload: Option<Upload>,
        visit: ResponseFuture,
    ) -> Exchange<'a, S> {
        Exchange {
            link,
            method: head.method.clone(),
            version: head.version,
            after: head.after,
            trailers: head.trailers,
            accept: head.websocket.clone(),
            answer: Answer::Visiting(visit),
            decoder,
            upload,
            upfront: head.body,
            taking: Pace::default(),
            sending: Pace::default(),
            delivery: Delivery::default(),
            haste: Haste::Prompt,
            reservation: Reservation::default(),
            unsent_bytes: UNSENT_BYTES_MAX,
        }
    }

    /// Runs the exchange.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        loop {
            let halt = self.make(cx);
            if matches!(self.answer, Answer::Broken(_)) && self.delivery.poll_recall(cx).is_ready()
            {
                return Poll::Ready(End::Gone(RECALLED));
            }
            self.set_buffer(halt);
            match self.write(cx, halt) {
                Ok(Progress::Refill) => continue,
                Ok(Progress::Halted) => {}
                Err(why) => return Poll::Ready(End::Gone(why)),
            }
            let is_written = self.link.output.is_empty();
            let is_half_open = is_written && self.is_half_open(cx);
            match self.answer {
                Answer::Sent if is_written && !is_half_open => return Poll::Ready(self.end()),
                Answer::Broken(delimiter) if is_written => {
                    return Poll::Ready(End::Broken(delimiter));
                }
                Answer::Visiting(_) | Answer::Sending(..) | Answer::Sent | Answer::Broken(_) => {}
            }
            if let Err(why) = self.receive(cx) {
                return Poll::Ready(End::Gone(why));
            }
            let is_more_to_write = is_written && !self.link.output.is_empty();
            let has_heard_all = is_half_open && self.upload.is_none();
            if !is_more_to_write && !has_heard_all {
                return Poll::Pending;
            }
        }
    }

    /// Whether the viewer may still send something through a WebSocket that its origin has ended.
    /// The viewer gets to know that. A node that stops does not wait for it.
    fn is_half_open(&mut self, cx: &mut Context<'_>) -> bool {
        let is_half_open = self.after == After::Switch
            && matches!(self.answer, Answer::Sent)
            && self.upload.is_some()
            && self.delivery.poll_recall(cx).is_pending();
        if is_half_open {
            // Fails only if the viewer is gone, which is noticed when we read.
            let _ = Pin::new(&mut self.link.socket).poll_shutdown(cx);
        }
        is_half_open
    }

    /// Produces as much of the response as the output buffer can take.
    fn make(&mut self, cx: &mut Context<'_>) -> Halt {
        loop {
            let room = match self.after {
                After::Keep | After::Close if self.reservation.bytes() > 0 => OUTPUT_BYTES_MAX,
                After::Keep | After::Close => SMALL_BYTES,
                After::Switch => websockets::PIECE_BYTES,
            };
            match &mut self.answer {
                Answer::Visiting(visit) => {
                    let response = visit.poll_unpin(cx);
                    self.hint(cx);
                    match response {
                        Poll::Ready(response) => self.begin(response),
                        Poll::Pending => return Halt::Source,
                    }
                }
                Answer::Sending(body, _) if self.link.output.has_room_within(room) => {
                    match body.poll_piece(cx) {
                        Poll::Ready(piece) => self.piece(piece),
                        Poll::Pending => return Halt::Source,
                    }
                }
                Answer::Sending(body, _) => {
                    let left = body.left().map_or(OUTPUT_BYTES_MAX, |it| it as usize);
                    // The output buffer is filled while the kernel holds the rest.
                    let wanted = left.clamp(1, OUTPUT_BYTES_MAX + UNSENT_MIDWAY_BYTES_MAX as usize);
                    let is_small = self.after != After::Switch && self.reservation.bytes() == 0;
                    if !is_small || !self.reservation.resize(wanted) {
                        return Halt::Room;
                    }
                }
                Answer::Sent | Answer::Broken(_) => return Halt::Source,
            }
        }
    }

    /// Passes on interim responses; HTTP/1.0 has none (RFC 9110 §15.2).
    fn hint(&mut self, cx: &Context<'_>) {
        let Some(interims) = &self.link.interims else { return };
        for (status, headers) in interims.take(cx.waker()) {
            if self.version == Version::HTTP_11 {
                self.link.output.text(|out| answer::write_interim(out, status, &headers));
            }
        }
    }

    fn begin(&mut self, response: Response) {
        let Response { status, headers, body, delivery } = response;
        self.delivery = delivery;
        let delimiter = response::delimiter(&self.method, self.version, status, &body);
        if delimiter == Delimiter::Close || self.link.is_closing() || !self.can_skip() {
            self.after = After::Close;
        }
        match headers {
            Headers::Patched(head) if response::is_settled(&head, status, delimiter) => {
                let Exchange { version, after, .. } = *self;
                let write = |out: &mut _| answer::write_patched(out, version, status, &head, after);
                self.link.output.text(write);
            }
            headers => self.write_head(status, headers.into_map(), &body, delimiter),
        }
        self.answer = match delimiter {
            Delimiter::NoBody => Answer::Sent,
            Delimiter::Length(_) | Delimiter::Chunks | Delimiter::Close => {
                Answer::Sending(Measured::new(body), delimiter)
            }
        };
    }

    fn write_head(
        &mut self,
        status: StatusCode,
        mut headers: HeaderMap,
        body: &Body,
        delimiter: Delimiter,
    ) {
        let present = Present::of(&headers);
        let after = response::settle(&mut headers, present, &self.method, status, body, delimiter);
        if after == After::Close {
            self.after = After::Close;
        }
        if status == StatusCode::SWITCHING_PROTOCOLS
            && let Some(accept) = self.accept.take()
        {
            self.after = After::Switch;
            headers.insert(UPGRADE, HeaderValue::from_static(WEBSOCKET));
            headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
        }
        let (version, after) = (self.version, self.after);
        let head = |out: &mut _| answer::write(out, version, status, &headers, delimiter, after);
        self.link.output.text(head);
    }

    fn piece(&mut self, piece: Option<Result<Chunk, ports::BodyError>>) {
        let Answer::Sending(_, delimiter) = self.answer else { return };
        if let Some(Ok(Chunk::Data(data))) = &piece {
            self.delivery.sent(data.len() as u64);
        }
        let output = &mut self.link.output;
        match piece {
            Some(Ok(Chunk::Data(data))) if delimiter == Delimiter::Chunks => {
                // An empty chunk would be the last one.
                if !data.is_empty() {
                    output.text(|out| out.put_slice(format!("{:x}\r\n", data.len()).as_bytes()));
                    output.push(data);
                    output.push(Bytes::from_static(LINE_END));
                }
            }
            Some(Ok(Chunk::Data(data))) => output.push(data),
            Some(Ok(Chunk::Trailers(trailers))) => self.finish(delimiter, Some(trailers)),
            None => self.finish(delimiter, None),
            Some(Err(error)) => {
                tracing::debug!(%error, "answer broke off");
                self.delivery.failed(&error);
                self.answer = Answer::Broken(delimiter);
            }
        }
    }

    fn finish(&mut self, delimiter: Delimiter, trailers: Option<HeaderMap>) {
        if delimiter == Delimiter::Chunks {
            let mut trailers =
                trailers.filter(|_| self.trailers == Trailers::Taken).unwrap_or_default();
            fields::clean_trailers(&mut trailers);
            self.link.output.text(|out| {
                out.put_slice(b"0\r\n");
                answer::write_trailers(out, &trailers);
            });
        }
        self.answer = Answer::Sent;
    }

    /// Lets the kernel keep more unsent bytes while much of the body is left, and fewer while the
    /// budget has no buffer for it.
    fn set_buffer(&mut self, halt: Halt) {
        let bytes = match &self.answer {
            Answer::Sending(..) if self.after == After::Switch => UNSENT_BYTES_MAX,
            Answer::Sending(..) if self.reservation.bytes() == 0 && halt == Halt::Room => {
                SMALL_BYTES as u32
            }
            Answer::Sending(..) if self.reservation.bytes() == 0 => self.unsent_bytes,
            Answer::Sending(body, _) if body.left() > Some(UNSENT_BYTES_MAX.into()) => {
                UNSENT_MIDWAY_BYTES_MAX
            }
            Answer::Sending(..) | Answer::Visiting(_) | Answer::Sent | Answer::Broken(_) => {
                UNSENT_BYTES_MAX
            }
        };
        if bytes != self.unsent_bytes {
            self.unsent_bytes = bytes;
            self.link.socket.keep_unsent(bytes);
        }
    }

    /// Writes the output buffer, to which no more could be added because of `halt`; an error if the
    /// viewer reads too slowly.
    fn write(&mut self, cx: &mut Context<'_>, halt: Halt) -> Result<Progress, &'static str> {
        let stall = self.link.limits.stall;
        while !self.link.output.is_empty() {
            if self.haste == Haste::Late && self.delivery.poll_recall(cx).is_ready() {
                return Err(RECALLED);
            }
            match self.link.output.poll_write(&mut self.link.socket, &self.delivery, cx) {
                Poll::Ready(Ok(bytes)) => {
                    self.taking.moved(bytes, stall);
                    if halt == Halt::Room {
                        return Ok(Progress::Refill);
                    }
                }
                Poll::Ready(Err(_)) => return Err("the viewer broke the connection"),
                Poll::Pending if self.haste == Haste::Prompt => self.haste = Haste::Late,
                Poll::Pending => {
                    return match self.taking.poll_end(&mut self.link.clock, stall, cx) {
                        Poll::Ready(_) => Err("the viewer stopped reading"),
                        Poll::Pending => Ok(Progress::Halted),
                    };
                }
            }
        }
        Ok(Progress::Halted)
    }

    fn end(&mut self) -> End {
        self.delivery.finish();
        self.upload = None;
        match self.after {
            After::Keep => {
                let over = Decoder::of(Length::Unsaid);
                End::Keep(std::mem::replace(&mut self.decoder, over))
            }
            After::Close | After::Switch => End::Close,
        }
    }
}

/// An exchange that answers with `refusal`.
pub(crate) fn refused<S: Socket>(link: &mut Link<S>, refusal: Refusal) -> Exchange<'_, S> {
    let mut exchange = Exchange {
        link,
        method: Method::GET,
        version: Version::HTTP_11,
        after: After::Close,
        trailers: Trailers::Dropped,
        accept: None,
        answer: Answer::Sending(Measured::new(Body::Empty), Delimiter::Close),
        decoder: Decoder::of(Length::Unsaid),
        upload: None,
        upfront: Upfront::Sent,
        taking: Pace::default(),
        sending: Pace::default(),
        delivery: Delivery::default(),
        haste: Haste::Prompt,
        reservation: Reservation::default(),
        unsent_bytes: UNSENT_BYTES_MAX,
    };
    exchange.begin(refusal.response());
    exchange
}
