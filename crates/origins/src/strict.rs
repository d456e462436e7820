//! An origin's socket that refuses ambiguous response heads before hyper gets them.
//!
//! hyper accepts a bare LF as a line end, and if there are two framings it picks one. On a reused
//! connection, the bytes after such a response could then be taken for the response to another
//! request (RFC 9112 §11.2). So every head is first checked strictly here, and a flawed one ends
//! the connection. Bodies are passed on unread.
//!
//! It also writes request targets that hyper cannot, in place of a placeholder of the same length.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http_core::flaw::Flaw;
use http_core::response::{self, Kind};
use http_core::scan::{Hopeless, Scan};
use http_core::{lock, poll_write_slices};
use model::limits::CHUNK_BYTES_MAX;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

use crate::stream::Stream;

/// Bytes of one read. hyper doubles its buffer whenever a read fills it, up to the largest head; it
/// stays at the size of a chunk if reads are just shorter than that.
const READ_BYTES_MAX: u64 = CHUNK_BYTES_MAX as u64 - 1;

/// Marks that a response is due on a connection: the next bytes are a head.
#[derive(Clone, Default)]
pub(crate) struct Due(Arc<Expected>);

#[derive(Default)]
struct Expected {
    head: AtomicBool,
    /// Replaces as many bytes at the start of the request.
    start: Mutex<Bytes>,
}

impl Due {
    /// Must be called before a request is sent, whose first bytes are to be `start`.
    pub(crate) fn expect(&self, start: Bytes) {
        *lock(&self.0.start) = start;
        self.0.head.store(true, Relaxed);
    }
}

/// An origin's socket.
pub(crate) struct Strict {
    stream: Stream,
    due: Due,
    scan: Scan,
    head: BytesMut,
    /// Why a write failed, after which nothing more is written.
    write_error: Option<io::ErrorKind>,
}

impl Strict {
    pub(crate) fn new(stream: Stream, due: Due) -> Strict {
        Strict { stream, due, scan: Scan::response(), head: BytesMut::new(), write_error: None }
    }

    /// The socket itself, for another protocol than HTTP.
    pub(crate) fn into_stream(self) -> Stream {
        self.stream
    }

    fn write(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut start = lock(&self.due.0.start);
        if start.is_empty() {
            return poll_write_slices(Pin::new(&mut self.stream), cx, slices);
        }
        let count = start.len().min(slices.iter().map(|slice| slice.len()).sum());
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, &start[..count]))?;
        start.advance(written);
        Poll::Ready(Ok(written))
    }

    /// Runs `write`, and stalls instead of failing if the origin has closed the connection. It may
    /// have refused an upload early (RFC 9112 §9.5), and hyper would give up without reading that
    /// response. The socket is readable by then, so hyper's task is woken.
    fn keep_reading<T>(
        &mut self,
        write: impl FnOnce(&mut Strict) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        use io::ErrorKind::{BrokenPipe, ConnectionReset};
        if self.write_error.is_some() {
            return Poll::Pending;
        }
        match write(self) {
            Poll::Ready(Err(error)) if matches!(error.kind(), BrokenPipe | ConnectionReset) => {
                self.write_error = Some(error.kind());
                Poll::Pending
            }
            outcome => outcome,
        }
    }

    /// Checks the next bytes of the head that is due.
    fn judge(&mut self, bytes: &[u8]) -> Result<(), Flaw> {
        self.head.extend_from_slice(bytes);
        while let Some(range) = self.scan.advance(&self.head).map_err(flaw)? {
            let mut head = self.head.split_to(range.end);
            head.advance(range.start);
            self.scan = Scan::response();
            match response::check(&head.freeze())? {
                Kind::Interim => {}
                Kind::Final => {
                    self.due.0.head.store(false, Relaxed);
                    self.head.clear();
                    break;
                }
            }
        }
        Ok(())
    }
}

fn flaw(hopeless: Hopeless) -> Flaw {
    match hopeless {
        Hopeless::LongStart => Flaw::StartLine,
        Hopeless::Flawed(flaw) => flaw,
    }
}

/// The flaw that caused `error`, if one did.
pub(crate) fn flaw_in(error: &hyper::Error) -> Option<Flaw> {
    let cause = error.source()?.downcast_ref::<io::Error>()?;
    cause.get_ref()?.downcast_ref().copied()
}

impl AsyncRead for Strict {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut (&mut self.stream).take(READ_BYTES_MAX)).poll_read(cx, buffer))?;
        // The kernel reports a reset once. If a write got it, this is no clean end.
        if buffer.filled().len() == before
            && self.write_error == Some(io::ErrorKind::ConnectionReset)
        {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if self.due.0.head.load(Relaxed)
            && let Err(flaw) = self.judge(&buffer.filled()[before..])
        {
            buffer.set_filled(before);
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, flaw)));
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Strict {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.keep_reading(|strict| strict.write(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.keep_reading(|strict| Pin::new(&mut strict.stream).poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
