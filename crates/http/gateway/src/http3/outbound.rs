//! Our half of a request stream. If it is dropped before it is finished, it is reset, so that an
//! incomplete response never looks complete.

use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use quinn::{SendStream, WriteError};

use crate::http3::code::Code;
use crate::output::Output;

/// A priority of quinn has the number of a turn in so many bits, and the urgency above them.
const TURN_BITS: u32 = 28;

/// Our half of a request stream.
pub(crate) struct Outbound {
    stream: SendStream,
    /// The urgency and the turn of its last write.
    priority: Option<(u8, u32)>,
    is_over: bool,
    /// Waits until the viewer has everything or wants no more; begun when there is time.
    leaving: Option<BoxFuture<'static, ()>>,
}

impl Outbound {
    pub(crate) fn new(stream: SendStream) -> Outbound {
        Outbound { stream, priority: None, is_over: false, leaving: None }
    }

    /// Its place among all request streams of the connection.
    pub(crate) fn index(&self) -> u64 {
        self.stream.id().index()
    }

    /// Has QUIC send the bytes that it holds by urgency, and then in the order of the connection's
    /// `turns`. With equal priorities, it would alternate for each packet.
    pub(crate) fn set_priority(&mut self, urgency: u8, turns: &AtomicU32) {
        if self.priority != Some((urgency, turns.load(Relaxed))) {
            let turn = turns.fetch_add(1, Relaxed).wrapping_add(1);
            self.priority = Some((urgency, turn));
            let rank = (i32::from(urgency) << TURN_BITS) + (turn % (1 << TURN_BITS)) as i32;
            // Fails only if the stream has already ended.
            let _ = self.stream.set_priority(-rank);
        }
    }

    /// Sends what the viewer has room for, without copying it. Returns the number of bytes.
    pub(crate) fn poll_write(
        &mut self,
        output: &mut Output,
        cx: &mut Context<'_>,
    ) -> Poll<Result<u64, WriteError>> {
        let pieces = output.pieces();
        let written = ready!(pin!(self.stream.write_chunks(pieces)).poll(cx))?;
        output.note_taken(written.chunks, written.bytes);
        Poll::Ready(Ok(written.bytes as u64))
    }

    /// Ends the stream after what was written.
    pub(crate) fn finish(&mut self) {
        self.is_over = true;
        // Fails only if the viewer cancelled the request.
        let _ = self.stream.finish();
    }

    /// Ends the stream, and drops what was not sent yet.
    pub(crate) fn reset(&mut self, code: Code) {
        self.is_over = true;
        let _ = self.stream.reset(code.into());
    }

    /// Waits until the viewer has read everything, wants no more, or is gone.
    pub(crate) fn poll_left(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let leaving = self.leaving.get_or_insert_with(|| {
            let stopped = self.stream.stopped();
            Box::pin(async move { drop(stopped.await) })
        });
        leaving.as_mut().poll(cx)
    }
}

impl Drop for Outbound {
    fn drop(&mut self) {
        if !self.is_over {
            self.reset(Code::InternalError);
        }
    }
}
