//! A viewer's HTTP/1 connection: one exchange after another, in the order of the requests.
//!
//! After a malformed request, everything further is read and discarded, so that it can never get a
//! second response (RFC 9112 §11.2).

use std::future::poll_fn;

use bytes::{Buf, BytesMut};
use futures_util::StreamExt;
use http_core::chunked::{Decoder, Found};
use http_core::flaw::Flaw;
use http_core::scan::Scan;
use model::limits::LINGER;
use ports::Body;
use tokio::io::AsyncWriteExt;
use tokio::time::{self, Instant};

use crate::caller::Caller;
use crate::handover::IDLE_GRACE;
use crate::http1::exchange::{self, End, Exchange};
use crate::http1::link::{Came, Link};
use crate::http1::request::{self, Head};
use crate::http1::upload::upload;
use crate::places::Place;
use crate::refusal::Refusal;
use crate::response::Delimiter;
use crate::socket::Socket;
use crate::terms::Terms;

/// Serves a connection that was accepted at `accepted`; `input` has the bytes read so far.
pub(crate) async fn serve<S: Socket>(
    terms: &Terms,
    socket: S,
    caller: Caller,
    place: &Place,
    input: BytesMut,
    accepted: Instant,
) {
    let due = accepted + terms.limits.head;
    let mut link = Link::new(terms, socket, input, due);
    let mut due = Some(due);
    loop {
        let end = match link.head(terms, due.take()).await {
            Ok(None) => return,
            Ok(Some(head)) => {
                // None if the connection was just closed to make room for another.
                let Some(_busy) = place.busy() else { return };
                link.answer(terms, &caller, head).await
            }
            Err(refusal) => link.refuse(&caller, refusal).await,
        };
        match end {
            End::Keep(decoder) => {
                if !decoder.is_over() && !link.skip(decoder).await {
                    return;
                }
            }
            End::Close => return link.linger().await,
            End::Gone(why) => {
                link.socket.reset();
                return tracing::debug!(viewer = %caller, why, "connection cut");
            }
            // In HTTP/1.0, a clean end of the connection would complete the body, so it is reset.
            End::Broken(Delimiter::Close) => return link.socket.reset(),
            End::Broken(_) => return,
        }
    }
}

impl<S: Socket> Link<S> {
    /// Reads the next request; none if the viewer closes the connection or begins too late. The
    /// first request is due at `due`; later ones have a limit from their first byte on.
    async fn head(&mut self, terms: &Terms, due: Option<Instant>) -> Result<Option<Head>, Refusal> {
        let mut scan = Scan::request();
        let mut has_begun = !self.input.is_empty();
        let is_first = due.is_some();
        let mut deadline = due;
        // Tried once, and not in a pipeline, since a failure copies the input.
        let mut may_be_sole = is_first || !has_begun;
        loop {
            if !self.input.is_empty() {
                if std::mem::take(&mut may_be_sole)
                    && let Some(head) = request::take_sole(&mut self.input)
                {
                    return Ok(Some(head));
                }
                if let Some(range) = scan.advance(&self.input)? {
                    let mut head = self.input.split_to(range.end);
                    head.advance(range.start);
                    return request::parse(&head.freeze()).map(Some);
                }
            }
            // The clock is only read to wait: most heads arrive in one piece.
            let timeout = if has_begun { self.limits.head } else { self.limits.idle };
            let due = *deadline.get_or_insert_with(|| Instant::now() + timeout);
            let came = match self.read(due).await {
                // The node goes on serving, so a request that is on its way is not lost.
                Came::Closing if !terms.shutdown.all.is_cancelled() => {
                    self.read_regardless(due.min(Instant::now() + IDLE_GRACE)).await
                }
                came => came,
            };
            match came {
                Came::Bytes if has_begun || is_first => {}
                Came::Bytes => deadline = None,
                Came::End | Came::Late | Came::Closing if self.input.is_empty() => {
                    return Ok(None);
                }
                Came::End => return Err(Refusal::Malformed(Flaw::Unfinished)),
                Came::Late => return Err(Refusal::Slow),
                Came::Closing => {}
            }
            has_begun = true;
        }
    }

    async fn answer(&mut self, terms: &Terms, caller: &Caller, mut head: Head) -> End {
        let decoder = match head.websocket {
            Some(_) => Decoder::endless(),
            None => Decoder::of(head.length),
        };
        let interim = self.interims.get_or_insert_default().teller();
        let (mut uploading, mut body, mut websocket) = (None, Body::Empty, None);
        if !decoder.is_over() {
            let (sender, uploaded) = upload();
            uploading = Some(sender);
            match head.websocket {
                Some(_) => websocket = Some(uploaded.boxed()),
                None => body = Body::Stream { stream: uploaded.boxed(), bytes: decoder.left() },
            }
        }
        let request = serve::Request {
            version: head.version,
            method: head.method.clone(),
            scheme: caller.scheme(),
            channel: caller.channel(),
            handshake: caller.handshake.clone(),
            host: std::mem::take(&mut head.target.host),
            target: std::mem::take(&mut head.target.path),
            headers: std::mem::take(&mut head.headers),
            body,
            websocket,
            viewer: caller.viewer(),
            interim: Some(interim),
        };
        let visit = match terms.answer(caller, request) {
            Ok(visit) => visit,
            Err(refusal) => return self.refuse(caller, refusal).await,
        };
        let mut exchange = Exchange::new(self, &head, decoder, uploading, visit);
        poll_fn(|cx| exchange.poll(cx)).await
    }

    async fn refuse(&mut self, caller: &Caller, refusal: Refusal) -> End {
        tracing::debug!(viewer = %caller, ?refusal, "request refused");
        let mut exchange = exchange::refused(self, refusal);
        poll_fn(|cx| exchange.poll(cx)).await
    }

    /// Skips the rest of an unread body. Returns whether the connection can be used for more
    /// requests.
    async fn skip(&mut self, mut decoder: Decoder) -> bool {
        let due = Instant::now() + self.limits.head;
        loop {
            match decoder.next(&mut self.input) {
                Ok(Found::Data(_)) => {}
                Ok(Found::Trailers(_) | Found::End) => return true,
                Ok(Found::More) => match self.read(due).await {
                    Came::Bytes => {}
                    Came::End | Came::Late | Came::Closing => return false,
                },
                Err(_) => return false,
            }
        }
    }

    /// Closes the connection so that the viewer still gets the last response (RFC 9112 §9.6).
    async fn linger(&mut self) {
        let due = Instant::now() + LINGER;
        if time::timeout_at(due, self.socket.shutdown()).await.is_err() {
            return;
        }
        while !self.has_ended {
            self.input.clear();
            match self.read(due).await {
                Came::Bytes => {}
                Came::End | Came::Late | Came::Closing => return,
            }
        }
    }
}
