//! The viewer's side of an exchange: the body of its request, or what it sends through a WebSocket,
//! and what follows.
//!
//! The body is read when `serve` asks for it. Behind it, we read on a little, to notice when the
//! viewer leaves. Bytes that come before the answer to a request for a WebSocket are kept for the
//! origin, and never taken for requests.

use std::task::{Context, Poll};

use bytes::Bytes;
use http_core::chunked::{Decoder, Found};
use http_core::flaw::Flaw;
use model::limits::{CHUNK_BYTES_MAX, READ_AHEAD_BYTES_MAX, UNREAD_BODY_BYTES_MAX};
use ports::Chunk;

use super::{Answer, CONTINUE, Exchange};
use crate::http1::link::READ_BYTES;
use crate::http1::request::Upfront;
use crate::http1::upload::{Upload, Wish};
use crate::refusal::Refusal;
use crate::response::After;
use crate::socket::Socket;

impl<S: Socket> Exchange<'_, S> {
    /// Reads the request's body as far as its reader asks for it.
    pub(super) fn receive(&mut self, cx: &mut Context<'_>) -> Result<(), &'static str> {
        let stall = self.link.limits.stall;
        while let Some(upload) = &self.upload {
            match upload.wish(cx) {
                Wish::Next => {}
                Wish::Wait => {
                    self.sending.pause();
                    break;
                }
                Wish::Nothing => {
                    self.upload = None;
                    break;
                }
            }
            if self.upfront == Upfront::Held && matches!(self.answer, Answer::Visiting(_)) {
                self.upfront = Upfront::Sent;
                // RFC 9110 §10.1.1: no 100 is needed if the viewer is already sending.
                if self.link.input.is_empty() {
                    self.link.output.push(Bytes::from_static(CONTINUE));
                }
            }
            match self.decoder.next(&mut self.link.input) {
                Ok(Found::Data(data)) if self.decoder.is_over() => {
                    upload.end(Some(Chunk::Data(data)));
                }
                Ok(Found::Data(data)) => upload.give(Chunk::Data(data)),
                Ok(Found::Trailers(trailers)) => upload.end(Some(Chunk::Trailers(trailers))),
                Ok(Found::End) => upload.end(None),
                Ok(Found::More) => match self.link.poll_read(cx, room(&self.decoder)) {
                    Poll::Ready(Ok(0)) if self.decoder.is_endless() => upload.end(None),
                    Poll::Ready(Ok(0)) => self.fail(Refusal::Malformed(Flaw::Unfinished)),
                    Poll::Ready(Ok(bytes)) => {
                        self.sending.moved(bytes as u64, stall);
                    }
                    Poll::Ready(Err(_)) => return Err("the viewer broke the connection"),
                    // A WebSocket may be quiet for as long as its origin allows.
                    Poll::Pending if self.decoder.is_endless() => return Ok(()),
                    Poll::Pending => {
                        let due = self.sending.due(stall);
                        if self.link.clock.poll_due(due, cx).is_pending() {
                            return Ok(());
                        }
                        self.fail(Refusal::Slow);
                    }
                },
                Err(flaw) => self.fail(Refusal::Malformed(flaw)),
            }
        }
        self.watch(cx)
    }

    /// Handles an unreadable request body: the request is refused if the response has not begun.
    fn fail(&mut self, refusal: Refusal) {
        if let Some(upload) = self.upload.take() {
            upload.break_off(match refusal {
                Refusal::Slow => "the viewer sent too little for too long",
                _ => "the viewer sent a malformed body",
            });
        }
        self.after = After::Close;
        if matches!(self.answer, Answer::Visiting(_)) {
            self.begin(refusal.response());
        }
    }

    /// Checks whether the viewer has left, and reads a little of its next request.
    fn watch(&mut self, cx: &mut Context<'_>) -> Result<(), &'static str> {
        while !self.link.has_ended && self.link.input.len() < READ_AHEAD_BYTES_MAX {
            match self.link.poll_read(cx, READ_BYTES) {
                Poll::Ready(Ok(0)) if matches!(self.answer, Answer::Visiting(_)) => {
                    return Err("the viewer left");
                }
                Poll::Ready(Ok(_)) => {}
                Poll::Ready(Err(_)) => return Err("the viewer broke the connection"),
                Poll::Pending => break,
            }
        }
        Ok(())
    }

    /// Whether the rest of the request's body is short enough to be skipped.
    pub(super) fn can_skip(&mut self) -> bool {
        let is_unwanted = self.upload.as_ref().is_none_or(Upload::is_abandoned);
        if is_unwanted && self.upfront == Upfront::Sent {
            while matches!(self.decoder.next(&mut self.link.input), Ok(Found::Data(_))) {}
        }
        let is_little = self.decoder.left().is_some_and(|left| left <= UNREAD_BODY_BYTES_MAX);
        self.decoder.is_over() || is_little && self.upfront == Upfront::Sent
    }
}

/// Bytes of buffer to allocate: one piece, or less if the body is nearly complete.
fn room(decoder: &Decoder) -> usize {
    if decoder.is_endless() {
        return READ_BYTES;
    }
    let left = decoder.left().and_then(|left| usize::try_from(left).ok());
    left.unwrap_or(CHUNK_BYTES_MAX).clamp(READ_BYTES, CHUNK_BYTES_MAX)
}
