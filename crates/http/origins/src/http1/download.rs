//! Reads the body of a response.
//!
//! The connection goes back to the pool as soon as the body's end has been read from it, which for
//! a small one is before anybody asks for it. If the body is dropped earlier, the connection is
//! closed. Only if the origin gave no length does the end of the connection complete the body.

use std::collections::VecDeque;
use std::fmt::Display;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::Stream;
use http_core::chunked::{Decoder, Found};
use http_core::flaw::Flaw;
use model::limits::origins::WHOLE_BODY_BYTES_MAX;
use model::transit::Reservation;
use ports::{Body, BodyError, Chunk};
use tokio_util::task::AbortOnDropHandle;

use super::sender::Sender;
use crate::chain;
use crate::pool::Lease;
use crate::wait::Wait;

/// Pieces that are decoded before they are asked for. A read may hold thousands of tiny chunks.
const AHEAD_MAX: usize = 8;

/// The body that `decoder` finds on the connection of `lease`, while `sender` finishes its request.
pub(super) fn begin(mut lease: Lease, sender: Sender, decoder: Decoder, wait: Wait) -> Body {
    let bytes = decoder.left();
    let input = &mut lease.link.connection.input;
    if let Some(bytes @ ..=WHOLE_BODY_BYTES_MAX) = bytes
        && input.len() as u64 >= bytes
    {
        let content = input.split_to(bytes as usize).freeze();
        lease.give_back();
        return Body::from_bytes(content);
    }
    lease.link.deadline.restart();
    let source =
        Some(Source { lease, decoder, wait, upload: None, reservation: Reservation::default() });
    let mut download = Box::new(Download { ahead: VecDeque::new(), source });
    download.decode();
    if let Some(source) = &mut download.source {
        source.upload = sender.spawn(&source.lease.link.connection.socket);
    }
    Body::Stream { stream: Box::<Download>::into_pin(download), bytes }
}

struct Download {
    ahead: VecDeque<Result<Chunk, BodyError>>,
    /// Where the rest comes from, if there is any.
    source: Option<Source>,
}

struct Source {
    lease: Lease,
    decoder: Decoder,
    wait: Wait,
    /// Ends with the response.
    upload: Option<AbortOnDropHandle<()>>,
    reservation: Reservation,
}

impl Download {
    /// Decodes what has been read.
    fn decode(&mut self) {
        while self.ahead.len() < AHEAD_MAX {
            let Some(source) = &mut self.source else { return };
            match source.decoder.next(&mut source.lease.link.connection.input) {
                Ok(Found::More) => return,
                Ok(Found::Data(data)) => self.ahead.push_back(Ok(Chunk::Data(data))),
                Ok(Found::Trailers(fields)) => self.ahead.push_back(Ok(Chunk::Trailers(fields))),
                Ok(Found::End) => {}
                Err(flaw) => {
                    self.ahead.push_back(Err(source.broken_off(flaw)));
                    self.source = None;
                }
            }
            if let Some(source) = self.source.take_if(|source| source.decoder.is_over()) {
                source.lease.give_back();
            }
        }
    }
}

impl Stream for Download {
    type Item = Result<Chunk, BodyError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let download = &mut *self;
        loop {
            download.decode();
            let piece = download.ahead.pop_front();
            let Some(source) = &mut download.source else { return Poll::Ready(piece) };
            if piece.is_some() {
                source.lease.link.deadline.restart();
                return Poll::Ready(piece);
            }
            match ready!(source.poll_read(cx)) {
                Ok(0) => download.source = None,
                Ok(_) => {}
                Err(error) => {
                    download.source = None;
                    return Poll::Ready(Some(Err(error)));
                }
            }
        }
    }
}

impl Source {
    /// Reads more in time, and returns how much: 0 if the connection's end completes the body.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize, BodyError>> {
        if !self.wait.is_over() {
            let link = &mut self.lease.link;
            link.connection.fit_read(&mut self.reservation);
            if let Poll::Ready(read) = link.connection.poll_read(cx) {
                return Poll::Ready(match read {
                    Ok(0) if !self.decoder.is_endless() => Err(self.broken_off(Flaw::Unfinished)),
                    Ok(bytes) => Ok(bytes),
                    Err(error) => Err(self.broken_off(chain(&error))),
                });
            }
            ready!(link.deadline.poll_expired(&self.wait, cx));
        }
        let why = format!("{} {}", self.lease.address(), self.wait.complaint());
        Poll::Ready(Err(BodyError::Broken(why)))
    }

    fn broken_off(&self, why: impl Display) -> BodyError {
        BodyError::Broken(format!("{} broke it off: {why}", self.lease.address()))
    }
}
