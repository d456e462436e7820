//! Reads a request stream: the head, the body, and the trailers (RFC 9114 §4.1).

use std::mem;

use bytes::Bytes;
use http_core::flaw::Flaw;
use model::limits::streams::FIELD_SECTION_BYTES_MAX;
use quinn::RecvStream;

use crate::http3::code::Code;
use crate::http3::frame::{Content, Found, Frames, Kind};
use crate::http3::input::Input;
use crate::refusal::Refusal;

/// Pieces that are taken from QUIC at once.
const PIECES: usize = 4;

/// Why a request stream cannot be read on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The viewer cancelled the request, or is gone.
    Left,
    /// The request is malformed: its stream ends.
    Stream(Code),
    /// The viewer broke the protocol: its connection ends.
    Connection(Code),
    /// The request is refused with a response.
    Refused(Refusal),
}

/// The viewer's half of a request stream.
pub(crate) struct Inbound {
    stream: RecvStream,
    pieces: [Bytes; PIECES],
    next: usize,
    count: usize,
    input: Input,
    frames: Frames,
    stage: Stage,
    /// Whether there is nothing left to read.
    is_over: bool,
}

/// What comes next on the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Head,
    Body,
    /// The trailers have come.
    End,
}

/// A part of a request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// The field section of the head or of the trailers.
    Section(Bytes),
    Data(Bytes),
}

impl Inbound {
    pub(crate) fn new(stream: RecvStream) -> Inbound {
        let (frames, input) = (Frames::default(), Input::default());
        let pieces = [const { Bytes::new() }; PIECES];
        let (stage, is_over) = (Stage::Head, false);
        Inbound { stream, pieces, next: 0, count: 0, input, frames, stage, is_over }
    }

    /// The next part; none at the end of the stream. May be dropped and called again.
    pub(crate) async fn next(&mut self) -> Result<Option<Part>, Stop> {
        loop {
            let stage = self.stage;
            let admit = |kind, length| admit(stage, kind, length);
            match self.frames.next(&mut self.input, admit)? {
                Found::Whole(_, section) => {
                    self.stage = if stage == Stage::Head { Stage::Body } else { Stage::End };
                    return Ok(Some(Part::Section(section)));
                }
                Found::Part(data) => return Ok(Some(Part::Data(data))),
                Found::More if self.refill().await? => {}
                Found::More => {
                    self.frames.end(&self.input).map_err(Stop::Connection)?;
                    return Ok(None);
                }
            }
        }
    }

    /// Waits for the next piece. Returns whether there was one.
    async fn refill(&mut self) -> Result<bool, Stop> {
        if self.next == self.count {
            let read = self.stream.read_chunks(&mut self.pieces).await.map_err(|_| Stop::Left)?;
            let Some(count) = read else {
                self.is_over = true;
                return Ok(false);
            };
            (self.next, self.count) = (0, count);
        }
        self.input.refill(mem::take(&mut self.pieces[self.next]));
        self.next += 1;
        Ok(true)
    }

    /// Tells the viewer not to send the rest.
    pub(crate) fn stop(&mut self, code: Code) {
        self.is_over = true;
        // Fails only if the stream has already ended.
        let _ = self.stream.stop(code.into());
    }
}

impl Drop for Inbound {
    fn drop(&mut self) {
        // RFC 9114 §4.1: a response may be complete before its request is.
        if !self.is_over {
            self.stop(Code::NoError);
        }
    }
}

/// Decides about a frame of a request stream (RFC 9114 §4.1 and §7).
pub(crate) fn admit(stage: Stage, kind: Kind, length: u64) -> Result<Content, Stop> {
    match (kind, stage) {
        (Kind::Headers, Stage::Head | Stage::Body) if length > FIELD_SECTION_BYTES_MAX as u64 => {
            Err(Stop::Refused(Refusal::Malformed(Flaw::LargeHead)))
        }
        (Kind::Headers, Stage::Head | Stage::Body) => Ok(Content::Keep),
        (Kind::Data, Stage::Body) => Ok(Content::Pass),
        (Kind::Unknown, _) => Ok(Content::Skip),
        _ => Err(Stop::Connection(Code::FrameUnexpected)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_a_head_a_body_and_trailers() {
        let unexpected = Err(Stop::Connection(Code::FrameUnexpected));
        for (stage, kind, expect) in [
            (Stage::Head, Kind::Headers, Ok(Content::Keep)),
            (Stage::Head, Kind::Data, unexpected),
            (Stage::Body, Kind::Data, Ok(Content::Pass)),
            (Stage::Body, Kind::Headers, Ok(Content::Keep)),
            (Stage::End, Kind::Headers, unexpected),
            (Stage::End, Kind::Data, unexpected),
            (Stage::End, Kind::Unknown, Ok(Content::Skip)),
            (Stage::Head, Kind::Settings, unexpected),
            (Stage::Body, Kind::PushPromise, unexpected),
            (Stage::Body, Kind::Forbidden, unexpected),
            (Stage::Body, Kind::PriorityUpdate, unexpected),
        ] {
            assert_eq!(admit(stage, kind, 1), expect, "{stage:?} {kind:?}");
        }
    }

    #[test]
    fn a_long_section_is_refused_by_its_length() {
        let most = FIELD_SECTION_BYTES_MAX as u64;
        assert_eq!(admit(Stage::Head, Kind::Headers, most), Ok(Content::Keep));
        let refused = Stop::Refused(Refusal::Malformed(Flaw::LargeHead));
        assert_eq!(admit(Stage::Head, Kind::Headers, most + 1), Err(refused));
    }
}
