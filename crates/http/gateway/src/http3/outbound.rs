//! Our half of a request stream. If it is dropped before it is finished, it is reset, so that an
//! incomplete response never looks complete.

use std::pin::pin;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use quinn::{SendStream, WriteError};

use crate::http3::code::Code;
use crate::output::Output;

/// Our half of a request stream.
pub(crate) struct Outbound {
    stream: SendStream,
    urgency: Option<u8>,
    is_over: bool,
    /// Waits until the viewer has everything or wants no more; begun when there is time.
    leaving: Option<BoxFuture<'static, ()>>,
}

impl Outbound {
    pub(crate) fn new(stream: SendStream) -> Outbound {
        Outbound { stream, urgency: None, is_over: false, leaving: None }
    }

    /// Its place among all request streams of the connection.
    pub(crate) fn index(&self) -> u64 {
        self.stream.id().index()
    }

    /// Has QUIC send the bytes that it holds by urgency too.
    pub(crate) fn set_urgency(&mut self, urgency: u8) {
        if self.urgency.replace(urgency) != Some(urgency) {
            // Fails only if the stream has already ended.
            let _ = self.stream.set_priority(-i32::from(urgency));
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
