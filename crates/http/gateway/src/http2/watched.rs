//! A viewer's socket that records its activity in the connection's `Pulse`. It first returns the
//! bytes that were read to detect the protocol. All input passes through `Frames`, and all output
//! through `HeaderBlocks`.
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
use crate::http2::header_blocks::HeaderBlocks;
use crate::http2::pulse::Pulse;
use crate::socket::Socket;

/// A viewer's socket.
pub(crate) struct Watched<S> {
    stream: Batched<S>,
    frames: Frames,
    blocks: HeaderBlocks,
    is_blocked: bool,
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
        let blocks = HeaderBlocks::default();
        Watched { stream, frames, blocks, is_blocked: false, pulse, readable }
    }

    /// Writes the HEADERS frames that `slices` begin with, and what comes before the next one. Returns
    /// how many bytes of `slices` that was, and how many the viewer gets for them.
    fn poll_write_part(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<(usize, usize)>> {
        let Watched { stream, blocks, pulse, .. } = self;
        // h2 passes at most two: what it has encoded, and the content of its last DATA frame.
        let slice = |at: usize| slices.get(at).map_or(&[][..], |slice| &slice[..]);
        let mut taken = 0;
        let mut sent = 0;
        while let rest @ [_, ..] = &slice(0)[taken..] {
            let passing = blocks.passing(rest);
            if passing > 0 {
                let content = if passing > rest.len() { slice(1) } else { &[] };
                let parts = [&rest[..passing.min(rest.len())], content].map(IoSlice::new);
                let Poll::Ready(bytes) = Pin::new(stream).poll_write_vectored(cx, &parts)? else {
                    break;
                };
                blocks.note_passed(bytes);
                return Poll::Ready(Ok((taken + bytes, sent + bytes)));
            }
            let write = |out: &mut Vec<u8>| {
                let before = out.len();
                Some((blocks.write(rest, &pulse.outflow.heads, out)?, out.len() - before))
            };
            let Poll::Ready(written) = stream.poll_append(cx, write)? else { break };
            let (placeholder, head) =
                written.ok_or_else(|| io::Error::other("h2 has split a frame"))?;
            taken += placeholder;
            sent += head;
        }
        if taken == 0 && !slice(0).is_empty() {
            Poll::Pending
        } else {
            Poll::Ready(Ok((taken, sent)))
        }
    }
}

fn pass_updates(frames: &mut Frames, pulse: &Pulse) {
    pulse.intake.note_small_frames(std::mem::take(&mut frames.small_frames));
    for (stream, update) in std::mem::take(&mut frames.updates) {
        pulse.outflow.scheduler.update(stream.into(), update);
    }
    for stream in std::mem::take(&mut frames.resets) {
        pulse.outflow.heads.forget(stream);
    }
}

impl<S: Socket> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Watched { stream, frames, pulse, readable, .. } = &mut *self;
        let before = buffer.filled().len();
        while frames.ready.is_empty() {
            readable.set(cx);
            // The connection joins frames once h2 waits, and then polls it again.
            if pulse.intake.must_join() || !readable.has_rung() {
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
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = self.poll_write_part(cx, slices);
        if self.is_blocked != outcome.is_pending() {
            self.is_blocked = outcome.is_pending();
            self.pulse.outflow.heads.set_blocked(self.is_blocked);
        }
        let Poll::Ready((taken, sent)) = outcome? else {
            self.pulse.note_blocked(true);
            return Poll::Pending;
        };
        self.pulse.note_written(sent as u64);
        Poll::Ready(Ok(taken))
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
