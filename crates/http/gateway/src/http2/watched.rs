//! A viewer's socket that records its activity in the connection's `Pulse`. It first returns the
//! bytes that were read to detect the protocol. All input passes through `Frames`.
//!
//! h2 tries to read whenever it is polled, which is at least once for each request. A socket that
//! had nothing is only asked again after it has woken us.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::http2::alarm::Alarm;
use crate::http2::batched::Batched;
use crate::http2::frames::Frames;
use crate::http2::pulse::Pulse;
use crate::socket::Socket;

/// A viewer's socket.
pub(crate) struct Watched<S> {
    stream: Batched<S>,
    frames: Frames,
    pulse: Arc<Pulse>,
    /// Has rung if a read may find something.
    readable: Alarm,
}

impl<S: Socket> Watched<S> {
    pub(crate) fn new(stream: Batched<S>, first: BytesMut, pulse: Arc<Pulse>) -> Watched<S> {
        let readable = Alarm::default();
        readable.ring();
        let mut frames = Frames::new(first, &pulse.aliases);
        pass_updates(&mut frames, &pulse);
        Watched { stream, frames, pulse, readable }
    }
}

fn pass_updates(frames: &mut Frames, pulse: &Pulse) {
    for (stream, update) in std::mem::take(&mut frames.updates) {
        pulse.outflow.scheduler.update(stream.into(), update);
    }
}

impl<S: Socket> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Watched { stream, frames, pulse, readable } = &mut *self;
        let before = buffer.filled().len();
        while frames.ready.is_empty() {
            readable.set(cx);
            if !readable.has_rung() {
                return Poll::Pending;
            }
            let read = ready!(Pin::new(&mut *stream).poll_read(&mut readable.context(), buffer));
            readable.ring();
            read?;
            if buffer.filled().len() == before {
                return Poll::Ready(Ok(()));
            }
            pulse.note_read();
            let passed = frames.filter(&buffer.filled()[before..], &pulse.aliases);
            buffer.set_filled(before + passed);
            pass_updates(frames, pulse);
            if passed > 0 {
                return Poll::Ready(Ok(()));
            }
        }
        let count = frames.ready.len().min(buffer.remaining());
        buffer.put_slice(&frames.ready.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl<S: Socket> AsyncWrite for Watched<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.pulse.note_write(outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.pulse.note_write(outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
