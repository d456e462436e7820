//! The state of a viewer's HTTP/1 connection that outlives an exchange: unused input, unwritten
//! output, and timeouts.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use bytes::BytesMut;
use tokio::io::AsyncReadExt;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use crate::clock::Clock;
use crate::interims::Interims;
use crate::limits::Limits;
use crate::output::Output;
use crate::socket::Socket;
use crate::terms::Terms;

/// Bytes to read at once while waiting for a head.
pub(crate) const READ_BYTES: usize = 8 * 1024;

/// The connection.
pub(crate) struct Link<S> {
    pub(crate) socket: S,
    /// Bytes that were read and not yet used.
    pub(crate) input: BytesMut,
    pub(crate) output: Output,
    /// Whether the viewer has closed its sending side.
    pub(crate) has_ended: bool,
    pub(crate) clock: Clock,
    pub(crate) interims: Option<Interims>,
    pub(crate) limits: Limits,
    shutdown: CancellationToken,
    stopping: Pin<Box<WaitForCancellationFutureOwned>>,
}

/// The result of waiting for the viewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Came {
    Bytes,
    /// The viewer closed its sending side or the connection.
    End,
    Late,
    /// The node is stopping.
    Closing,
}

impl<S: Socket> Link<S> {
    /// A connection with the bytes `input` read so far, and whose first request is due at `due`.
    pub(crate) fn new(terms: &Terms, socket: S, input: BytesMut, due: Instant) -> Link<S> {
        let shutdown = terms.shutdown.token();
        Link {
            socket,
            input,
            output: Output::default(),
            has_ended: false,
            clock: Clock::set(due),
            interims: None,
            limits: terms.limits,
            stopping: Box::pin(shutdown.clone().cancelled_owned()),
            shutdown,
        }
    }

    /// Whether the node is stopping.
    pub(crate) fn is_closing(&self) -> bool {
        self.shutdown.is_cancelled()
    }

    /// Reads once into `input`, which gets `room` more bytes of capacity if it is nearly full.
    pub(crate) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        room: usize,
    ) -> Poll<io::Result<usize>> {
        if self.input.capacity() - self.input.len() < READ_BYTES / 2 {
            self.input.reserve(room);
        }
        let outcome = pin!(self.socket.read_buf(&mut self.input)).poll(cx);
        if let Poll::Ready(Ok(0)) = outcome {
            self.has_ended = true;
        }
        outcome
    }

    /// Waits for bytes until `due`. On an idle connection, it also returns when the node stops.
    pub(crate) fn read(&mut self, due: Instant) -> impl Future<Output = Came> {
        self.read_until(due, true)
    }

    /// Waits for bytes until `due`, even if the connection is to end.
    pub(crate) fn read_regardless(&mut self, due: Instant) -> impl Future<Output = Came> {
        self.read_until(due, false)
    }

    fn read_until(&mut self, due: Instant, may_close: bool) -> impl Future<Output = Came> {
        poll_fn(move |cx| {
            if let Poll::Ready(outcome) = self.poll_read(cx, READ_BYTES) {
                let has_come = outcome.is_ok_and(|bytes| bytes > 0);
                return Poll::Ready(if has_come { Came::Bytes } else { Came::End });
            }
            if may_close && self.input.is_empty() && self.stopping.as_mut().poll(cx).is_ready() {
                return Poll::Ready(Came::Closing);
            }
            self.clock.poll_due(due, cx).map(|()| Came::Late)
        })
    }
}
