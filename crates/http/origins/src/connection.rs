//! A connection with HTTP/1.1: its socket and its read buffer.
//!
//! It has no task. Whoever waits for the response reads it, and only an upload that goes on after
//! the response's head shares the socket.

use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::FutureExt;
use model::limits::CHUNK_BYTES_MAX;
use model::transit::{Reservation, SMALL_BYTES};
use parking_lot::Mutex;
use socket2::SockRef;
use tokio::io::AsyncReadExt;
use tokio::task::unconstrained;

use crate::stream::{Stream, tcp};

/// Bytes of the smallest read buffer. It grows up to a chunk while reads fill it.
const READ_BYTES_MIN: usize = 8 * 1024;

/// A connection. Dropping it, and the task of its upload, closes it.
pub(crate) struct Connection {
    /// Only locked while it is polled.
    pub(crate) socket: Arc<Mutex<Socket>>,
    /// What was read and not yet parsed.
    pub(crate) input: BytesMut,
    /// Bytes of the next read, at most.
    read_bytes: usize,
    /// Whether the last read would have fitted into half as many.
    was_short: bool,
}

/// What both directions share.
pub(crate) struct Socket {
    pub(crate) stream: Stream,
    pub(crate) sending: Sending,
    /// Who waits for a relayed stream, which has no socket whose end would wake it.
    reader: Option<Waker>,
}

/// How far the latest request has got.
pub(crate) enum Sending {
    Incomplete,
    Complete,
    /// The origin has closed the connection, maybe after an early response (RFC 9112 §9.5).
    Refused(ErrorKind),
    /// We have closed the connection, for this reason.
    Aborted(String),
}

impl Connection {
    pub(crate) fn new(stream: Stream) -> Connection {
        Connection {
            socket: Arc::new(Mutex::new(Socket {
                stream,
                sending: Sending::Incomplete,
                reader: None,
            })),
            input: BytesMut::new(),
            read_bytes: READ_BYTES_MIN,
            was_short: false,
        }
    }

    /// Reads more of `input`, and returns how much: 0 at the clean end of the connection.
    pub(crate) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        self.input.reserve(self.read_bytes);
        let mut room = (&mut self.input).limit(self.read_bytes);
        let bytes = ready!(self.socket.lock().poll_read(cx, &mut room))?;
        let is_short = bytes < self.read_bytes / 2;
        if bytes == self.read_bytes {
            self.read_bytes = CHUNK_BYTES_MAX.min(2 * self.read_bytes);
        } else if is_short && self.was_short {
            self.read_bytes = READ_BYTES_MIN.max(self.read_bytes / 2);
        }
        self.was_short = is_short;
        Poll::Ready(Ok(bytes))
    }

    /// Keeps the next read small, unless `reservation` can cover a large one and its piece.
    pub(crate) fn fit_read(&mut self, reservation: &mut Reservation) {
        if self.read_bytes > SMALL_BYTES && !reservation.resize(2 * CHUNK_BYTES_MAX) {
            self.read_bytes = SMALL_BYTES;
        }
    }

    /// Whether the whole request was sent, and nothing was read beyond its response.
    pub(crate) fn is_between_messages(&self) -> bool {
        self.input.is_empty() && matches!(self.socket.lock().sending, Sending::Complete)
    }

    /// Whether the origin has neither closed this idle connection nor sent anything on it. That
    /// takes a system call only if the runtime has seen an event on the socket.
    pub(crate) fn is_quiet(&self) -> bool {
        // Without `unconstrained`, a task that has used up its budget would see nothing.
        unconstrained(self.socket.lock().stream.read(&mut [0])).now_or_never().is_none()
    }

    /// The socket for another protocol than HTTP, and the bytes that have already arrived.
    pub(crate) fn into_parts(self) -> (Stream, Bytes) {
        let socket = Arc::into_inner(self.socket).expect("no upload has a task before an answer");
        let socket = socket.into_inner();
        // Copied, since they would keep the whole buffer in memory.
        (socket.stream, Bytes::copy_from_slice(&self.input))
    }
}

impl Socket {
    /// Records that a write has failed. If the origin has closed the connection, its response can
    /// still be read.
    pub(crate) fn fail_write(&mut self, error: &io::Error) {
        match error.kind() {
            kind @ (ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) => {
                self.sending = Sending::Refused(kind);
            }
            _ => self.abort(error.to_string()),
        }
    }

    /// Closes the connection, which wakes its reader with the error `reason`.
    pub(crate) fn abort(&mut self, reason: String) {
        self.sending = Sending::Aborted(reason);
        match tcp(&self.stream) {
            // Fails only if the connection is already gone.
            Some(tcp) => drop(SockRef::from(tcp).shutdown(Shutdown::Both)),
            None => self.reader.take().into_iter().for_each(Waker::wake),
        }
    }

    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        room: &mut impl BufMut,
    ) -> Poll<io::Result<usize>> {
        if let Sending::Aborted(reason) = &self.sending {
            return Poll::Ready(Err(io::Error::other(reason.clone())));
        }
        if tcp(&self.stream).is_none() {
            self.reader = Some(cx.waker().clone());
        }
        let bytes = ready!(pin!(self.stream.read_buf(room)).poll(cx))?;
        // The kernel reports a reset once. If a write got it, this is no clean end.
        if bytes == 0 && matches!(self.sending, Sending::Refused(ErrorKind::ConnectionReset)) {
            return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
        }
        Poll::Ready(Ok(bytes))
    }
}
