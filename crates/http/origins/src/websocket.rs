//! A WebSocket's connection to its origin. It is opened for one request and never used for
//! another, whatever the origin answers (RFC 9112 §11.2).
//!
//! After the 101, bytes are moved in both directions, and nobody reads them. At most one piece
//! waits in each, so a side that does not read stops the other one. If one side ends its direction,
//! the other may finish; if one breaks off, so does the other.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::StatusCode;
use http::header::SEC_WEBSOCKET_ACCEPT;
use http_core::websocket;
use model::limits::websockets;
use parking_lot::{Mutex, MutexGuard};
use ports::{Body, BodyError, BodyStream, Chunk, OriginAnswer, OriginError};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{self, Instant};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::Fetch;
use super::http1::{Sender, answer, connect, exchange};
use crate::message::Request;
use crate::pool::Slot;
use crate::stream::{Stream, tcp};

/// Asks an origin for a WebSocket, through which it then gets what the viewer has `sent`.
pub(super) async fn open(
    fetch: Fetch,
    mut request: Request,
    sent: BodyStream,
) -> Result<OriginAnswer, OriginError> {
    let Fetch { lane, timeouts, tls_name, user, .. } = fetch;
    let accept = websocket::ask(request.headers.edit());
    let mut sender = Sender::new(request, &lane.address)?;
    let slot = lane.slot(user, timeouts.connection).await?;
    let mut link = connect(&lane, &tls_name, timeouts).await?;
    let wait = timeouts.begin();
    let head = exchange(&mut link, &mut sender, None, &wait).await;
    let head = head.map_err(|failure| failure.explain(&lane, &wait))?;
    if head.status != StatusCode::SWITCHING_PROTOCOLS {
        return answer(slot.lease(link, Duration::ZERO), sender, head, wait);
    }
    if !websocket::is_opened(&head.headers, &accept) {
        let why = format!("{} switched to another protocol than WebSocket", lane.address);
        return Err(OriginError::Unusable(why));
    }
    let mut headers = head.headers;
    headers.remove(SEC_WEBSOCKET_ACCEPT);
    let (stream, first) = link.connection.into_parts();
    let duplex = Arc::new(Duplex::new(stream, slot));
    let body = duplex.receive(first, Arc::clone(&duplex).begin_to_send(sent));
    let status = StatusCode::SWITCHING_PROTOCOLS;
    Ok(OriginAnswer { status, headers, body: Body::Stream { stream: body, bytes: None } })
}

/// Both directions share the connection; the last one closes it.
struct Duplex {
    /// Only locked while it is polled.
    stream: Mutex<Stream>,
    opened: Instant,
    /// When something moved last, in milliseconds after `opened`.
    moved_at: AtomicU64,
    /// The number of directions that have ended in good order.
    ended: AtomicU8,
    /// Cancelled when the viewer has broken off.
    broken: CancellationToken,
    _slot: Slot,
}

impl Duplex {
    fn new(stream: Stream, slot: Slot) -> Duplex {
        Duplex {
            stream: Mutex::new(stream),
            opened: Instant::now(),
            moved_at: AtomicU64::new(0),
            ended: AtomicU8::new(0),
            broken: CancellationToken::new(),
            _slot: slot,
        }
    }

    /// Starts a task that passes on what the viewer has `sent`.
    fn begin_to_send(self: Arc<Self>, sent: BodyStream) -> AbortOnDropHandle<()> {
        AbortOnDropHandle::new(tokio::spawn(async move {
            match self.send(sent).await {
                Some(()) => self.note_end(),
                None => self.broken.cancel(),
            }
        }))
    }

    /// Returns `None` if the viewer or the origin breaks off, or both are idle.
    async fn send(&self, mut sent: BodyStream) -> Option<()> {
        while let Some(piece) = self.unless_idle(sent.next()).await? {
            let Chunk::Data(data) = piece.ok()? else { continue };
            let mut left = &data[..];
            while !left.is_empty() {
                let written = poll_fn(|cx| Pin::new(&mut *self.stream()).poll_write(cx, left));
                let bytes = self.unless_idle(written).await?.ok().filter(|bytes| *bytes > 0)?;
                left = &left[bytes..];
                self.note_moved();
            }
            // TLS may still hold some of it.
            let flushed = poll_fn(|cx| Pin::new(&mut *self.stream()).poll_flush(cx));
            self.unless_idle(flushed).await?.ok()?;
        }
        let ended = poll_fn(|cx| Pin::new(&mut *self.stream()).poll_shutdown(cx));
        self.unless_idle(ended).await?.ok()
    }

    /// What the origin sends, beginning with `first`. If this is dropped before its end, `sending`
    /// ends too.
    fn receive(self: &Arc<Self>, first: Bytes, sending: AbortOnDropHandle<()>) -> BodyStream {
        let first = (!first.is_empty()).then_some(Ok(Chunk::Data(first)));
        let rest = stream::unfold(Some((Arc::clone(self), sending)), |state| async move {
            let (duplex, sending) = state?;
            match duplex.next().await {
                Ok(data) if data.is_empty() => {
                    duplex.note_end();
                    // It may still have something to send, and ends soon if it has not.
                    drop(sending.detach());
                    None
                }
                Ok(data) => Some((Ok(Chunk::Data(data)), Some((duplex, sending)))),
                Err(error) => Some((Err(error), None)),
            }
        });
        stream::iter(first).chain(rest).boxed()
    }

    /// The next piece from the origin; an empty one at the end.
    async fn next(&self) -> Result<Bytes, BodyError> {
        let broken = |error: io::Error| BodyError::Broken(format!("the origin left: {error}"));
        let read = self.unless_idle(poll_fn(|cx| self.poll_read(cx)));
        let read = self.broken.run_until_cancelled(read).await;
        let read = read.ok_or_else(|| BodyError::Broken("the viewer left".into()))?;
        let read = read.ok_or(BodyError::Closed)?.map_err(broken)?;
        self.note_moved();
        Ok(read)
    }

    /// Reads what is there. It needs memory only now, so that an idle WebSocket needs none.
    fn poll_read(&self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        let mut buffer = [0; websockets::PIECE_BYTES];
        let mut buffer = ReadBuf::new(&mut buffer);
        ready!(Pin::new(&mut *self.stream()).poll_read(cx, &mut buffer))?;
        Poll::Ready(Ok(Bytes::copy_from_slice(buffer.filled())))
    }

    fn stream(&self) -> MutexGuard<'_, Stream> {
        self.stream.lock()
    }

    /// Awaits `step`, unless nothing moves for too long in either direction.
    async fn unless_idle<T>(&self, step: impl Future<Output = T>) -> Option<T> {
        let mut step = std::pin::pin!(step);
        loop {
            let due = self.due();
            match time::timeout_at(due, step.as_mut()).await {
                Ok(done) => return Some(done),
                Err(_) if self.due() > due => {}
                Err(_) => return None,
            }
        }
    }

    fn due(&self) -> Instant {
        let allowed = match self.ended.load(Relaxed) {
            0 => websockets::IDLE,
            _ => websockets::GOODBYE,
        };
        self.opened + Duration::from_millis(self.moved_at.load(Relaxed)) + allowed
    }

    fn note_moved(&self) {
        let now = u64::try_from(self.opened.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.moved_at.store(now, Relaxed);
    }

    fn note_end(&self) {
        self.note_moved();
        self.ended.fetch_add(1, Relaxed);
    }
}

impl Drop for Duplex {
    fn drop(&mut self) {
        if self.ended.load(Relaxed) < 2
            && let Some(tcp) = tcp(&self.stream())
        {
            // The origin gets a reset. Fails only if the connection is already gone.
            let _ = tcp.set_zero_linger();
        }
    }
}
