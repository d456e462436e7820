//! Writes the heads of responses into h2's output.
//!
//! h2 takes fields only in a map, and making and encoding one is a fifth of a hit's instructions. So h2
//! gets a status without fields, and keeps the states of streams and the order of frames. When it writes
//! that HEADERS frame, the frame is replaced by one with the real head. The dynamic table is then ours
//! alone: trailers, which h2 does encode, are never indexed.

use std::collections::VecDeque;

use http::{HeaderMap, StatusCode};
use model::limits::streams::VIEWER_STREAMS_MAX;
use parking_lot::Mutex;
use serve::Headers;

use crate::http2::frames::{HEADER, HEADERS, PAYLOAD_MAX, frame_bytes, integer, stream_at};
use crate::http2::hpack::Encoder;

const CONTINUATION: u8 = 0x9;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
/// Heads that may wait for the socket; interim ones get half of that. So each open stream has room for
/// its final one.
const QUEUED_MAX: usize = 2 * VIEWER_STREAMS_MAX as usize;

/// The heads whose placeholders h2 has, and has not written yet.
#[derive(Default)]
pub(crate) struct QueuedHeads(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    heads: VecDeque<Head>,
    /// Whether h2 waits for the socket.
    is_blocked: bool,
}

pub(crate) struct Head {
    pub(crate) stream: u32,
    pub(crate) status: StatusCode,
    /// Without fields about the connection.
    pub(crate) headers: Headers,
}

/// Follows the frames that h2 writes.
#[derive(Default)]
pub(super) struct HeaderBlocks {
    /// Bytes that are known to pass unchanged.
    passing: usize,
    encoder: Encoder,
}

impl QueuedHeads {
    /// What h2 gets for a response with this `status`; none if too many heads wait.
    pub(crate) fn placeholder(&self, status: StatusCode) -> Option<http::Response<()>> {
        // If a placeholder were ever sent, it should not look like a success.
        let (status, max) = match status.is_informational() {
            true => (StatusCode::EARLY_HINTS, QUEUED_MAX / 2),
            false => (StatusCode::INTERNAL_SERVER_ERROR, QUEUED_MAX),
        };
        let mut response = http::Response::new(());
        *response.status_mut() = status;
        (self.0.lock().heads.len() < max).then_some(response)
    }

    /// Adds the `head` whose placeholder h2 has just accepted.
    pub(crate) fn push(&self, head: Head) {
        self.0.lock().heads.push_back(head);
    }

    /// Says that h2 has nothing more to do. Unless it waits for the socket, the heads that are left belong
    /// to streams that were reset.
    pub(crate) fn note_idle(&self) {
        let mut queue = self.0.lock();
        if !queue.is_blocked {
            queue.heads.clear();
        }
    }

    /// Drops the heads of a `stream` that the viewer has reset.
    pub(super) fn forget(&self, stream: u32) {
        self.0.lock().heads.retain(|head| head.stream != stream);
    }

    /// Frees the memory of an idle connection.
    pub(crate) fn shrink(&self) {
        self.0.lock().heads.shrink_to_fit();
    }

    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        self.0.lock().is_blocked = is_blocked;
    }

    fn take(&self, stream: u32) -> Option<Head> {
        let heads = &mut self.0.lock().heads;
        heads.remove(heads.iter().position(|head| head.stream == stream)?)
    }
}

impl HeaderBlocks {
    /// The bytes of h2's `output` that pass before its next HEADERS frame. They may reach beyond its end.
    /// h2 never splits the header of a frame, nor a HEADERS frame.
    pub(super) fn passing(&mut self, output: &[u8]) -> usize {
        while let Some(rest) = output.get(self.passing..)
            && let Some(bytes) = frame_bytes(rest)
            && rest[3] != HEADERS
        {
            self.passing += bytes;
        }
        self.passing
    }

    pub(super) fn note_passed(&mut self, bytes: usize) {
        self.passing -= bytes;
    }

    /// Writes the HEADERS frame that `output` begins with, or the head that it stands for. Returns its
    /// length, or nothing if it is incomplete.
    pub(super) fn write(
        &mut self,
        output: &[u8],
        queued: &QueuedHeads,
        out: &mut Vec<u8>,
    ) -> Option<usize> {
        let frame = output.get(..frame_bytes(output)?)?;
        let mut fields_at = HEADER;
        while frame.get(fields_at).is_some_and(|byte| byte >> 5 == 0b001) {
            self.encoder.resize(integer(frame, &mut fields_at, 5)?);
        }
        let (status, headers) = match queued.take(stream_at(frame, HEADER - 4)?) {
            Some(Head { status, headers, .. }) => (status, headers),
            // Trailers, or the final placeholder of a stream that was reset. Neither is indexed.
            None if frame[4] & END_STREAM != 0 => {
                out.extend_from_slice(frame);
                return Some(frame.len());
            }
            // The viewer has reset the stream, but would still index h2's interim status.
            None => (StatusCode::INTERNAL_SERVER_ERROR, HeaderMap::new().into()),
        };
        let start = out.len();
        out.extend_from_slice(&frame[..fields_at]);
        self.encoder.put_status(status, out);
        match &headers {
            Headers::Patched(head) => {
                head.lines().for_each(|(name, value)| self.encoder.put(name, value, out));
            }
            Headers::Map(map) => {
                for (name, value) in map {
                    self.encoder.put(name.as_str().as_bytes(), value.as_bytes(), out);
                }
            }
        }
        finish_frames(out, start);
        Some(frame.len())
    }
}

/// Keeps `trailers` out of the dynamic table.
pub(crate) fn never_indexed(mut trailers: HeaderMap) -> HeaderMap {
    trailers.values_mut().for_each(|value| value.set_sensitive(true));
    trailers
}

/// Gives the frame from `start` to the end of `out` its length, and moves what exceeds the limit into
/// CONTINUATION frames (RFC 9113 §6.10).
fn finish_frames(out: &mut Vec<u8>, mut start: usize) {
    loop {
        let payload = (out.len() - start - HEADER).min(PAYLOAD_MAX);
        out[start..start + 3].copy_from_slice(&(payload as u32).to_be_bytes()[1..]);
        let end = start + HEADER + payload;
        if end == out.len() {
            return;
        }
        out[start + 4] &= !END_HEADERS;
        let rest = out.split_off(end);
        out.extend_from_slice(&[0, 0, 0, CONTINUATION, END_HEADERS]);
        out.extend_from_within(start + HEADER - 4..start + HEADER);
        out.extend_from_slice(&rest);
        start = end;
    }
}
