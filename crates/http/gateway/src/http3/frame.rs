//! Splits a stream into frames (RFC 9114 §7).
//!
//! What a frame may be is decided when its head has arrived, before anything of its content is
//! kept: small frames are collected, a body's data is passed on as it comes, and frames of unknown
//! kinds are skipped.

use bytes::{Bytes, BytesMut};

use crate::http3::code::Code;
use crate::http3::input::{Input, put_number};

/// What a frame is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Data,
    Headers,
    CancelPush,
    Settings,
    PushPromise,
    GoAway,
    MaxPushId,
    /// Changes the priority of a response (RFC 9218 §7.2).
    PriorityUpdate,
    /// The same for a push.
    PushPriorityUpdate,
    /// Kinds of HTTP/2 that HTTP/3 does not have (RFC 9114 §7.2.8).
    Forbidden,
    /// To be ignored (RFC 9114 §9).
    Unknown,
}

impl Kind {
    fn of(number: u64) -> Kind {
        match number {
            0x0 => Kind::Data,
            0x1 => Kind::Headers,
            0x3 => Kind::CancelPush,
            0x4 => Kind::Settings,
            0x5 => Kind::PushPromise,
            0x7 => Kind::GoAway,
            0xd => Kind::MaxPushId,
            0xf_0700 => Kind::PriorityUpdate,
            0xf_0701 => Kind::PushPriorityUpdate,
            0x2 | 0x6 | 0x8 | 0x9 => Kind::Forbidden,
            _ => Kind::Unknown,
        }
    }
}

/// What to do with a frame's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// Collect it.
    Keep,
    /// Pass it on as it arrives.
    Pass,
    /// Skip it.
    Skip,
}

/// What was found in a stream.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// A frame that was to be kept.
    Whole(Kind, Bytes),
    /// A part of a frame that is passed on.
    Part(Bytes),
    /// Nothing before more bytes arrive.
    More,
}

/// The frames of one stream.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    place: Place,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Place {
    /// Between two frames.
    #[default]
    Between,
    /// Behind a frame's kind.
    Length(Kind),
    Kept(Kind, usize),
    Passed(u64),
    Skipped(u64),
}

impl Frames {
    /// Finds the next content in `input`. `admit` decides about each frame, whose length it gets.
    pub(crate) fn next<E>(
        &mut self,
        input: &mut Input,
        mut admit: impl FnMut(Kind, u64) -> Result<Content, E>,
    ) -> Result<Found, E> {
        loop {
            match self.place {
                Place::Between => {
                    let Some(kind) = input.number() else { return Ok(Found::More) };
                    self.place = Place::Length(Kind::of(kind));
                }
                Place::Length(kind) => {
                    let Some(length) = input.number() else { return Ok(Found::More) };
                    self.place = match admit(kind, length)? {
                        Content::Keep => {
                            Place::Kept(kind, usize::try_from(length).unwrap_or(usize::MAX))
                        }
                        Content::Pass => Place::Passed(length),
                        Content::Skip => Place::Skipped(length),
                    };
                }
                Place::Kept(kind, length) => {
                    let Some(content) = input.whole(length) else { return Ok(Found::More) };
                    self.place = Place::Between;
                    return Ok(Found::Whole(kind, content));
                }
                Place::Passed(0) | Place::Skipped(0) => self.place = Place::Between,
                Place::Passed(left) => {
                    let Some(part) = input.some(left) else { return Ok(Found::More) };
                    self.place = Place::Passed(left - part.len() as u64);
                    return Ok(Found::Part(part));
                }
                Place::Skipped(left) => {
                    let Some(part) = input.some(left) else { return Ok(Found::More) };
                    self.place = Place::Skipped(left - part.len() as u64);
                }
            }
        }
    }

    /// Checks that the stream may end here: not within a frame (RFC 9114 §7.1).
    pub(crate) fn end(&self, input: &Input) -> Result<(), Code> {
        match self.place {
            Place::Between | Place::Passed(0) | Place::Skipped(0) if input.is_empty() => Ok(()),
            _ => Err(Code::FrameError),
        }
    }
}

/// Writes the head of a `DATA` frame.
pub(crate) fn put_data(out: &mut BytesMut, length: u64) {
    put_number(out, 0x0);
    put_number(out, length);
}

/// Writes a `HEADERS` frame whose section has at most `bytes_at_most`.
pub(crate) fn put_headers(
    out: &mut BytesMut,
    bytes_at_most: usize,
    section: impl FnOnce(&mut BytesMut),
) {
    out.reserve(bytes_at_most + 5);
    put_number(out, 0x1);
    let begin = out.len();
    // The length is written behind the section, into as many bytes as it can need.
    match bytes_at_most {
        0..0x4000 => {
            out.extend_from_slice(&[0; 2]);
            section(out);
            let length = (out.len() - begin - 2) as u16 | 1 << 14;
            out[begin..begin + 2].copy_from_slice(&length.to_be_bytes());
        }
        _ => {
            out.extend_from_slice(&[0; 4]);
            section(out);
            let length = (out.len() - begin - 4) as u32 | 2 << 30;
            out[begin..begin + 4].copy_from_slice(&length.to_be_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admit(kind: Kind, _: u64) -> Result<Content, Kind> {
        match kind {
            Kind::Data => Ok(Content::Pass),
            Kind::Headers => Ok(Content::Keep),
            Kind::Unknown => Ok(Content::Skip),
            other => Err(other),
        }
    }

    /// All that is found in `pieces`, and whether the stream may end there.
    fn found(pieces: &[&'static [u8]]) -> (Result<Vec<Found>, Kind>, bool) {
        let (mut frames, mut input, mut all) = (Frames::default(), Input::default(), Vec::new());
        for piece in pieces {
            input.refill(Bytes::from_static(piece));
            loop {
                match frames.next(&mut input, admit) {
                    Ok(Found::More) => break,
                    Ok(found) => all.push(found),
                    Err(kind) => return (Err(kind), false),
                }
            }
        }
        (Ok(all), frames.end(&input).is_ok())
    }

    fn whole(section: &'static [u8]) -> Found {
        Found::Whole(Kind::Headers, Bytes::from_static(section))
    }

    fn part(data: &'static [u8]) -> Found {
        Found::Part(Bytes::from_static(data))
    }

    #[test]
    fn frames_are_found_however_they_are_cut() {
        let stream = &[1, 2, b'a', b'b', 0x21, 1, 9, 0, 0, 0, 0x40, 3, b'c', b'd', b'e'][..];
        let expect = vec![whole(b"ab"), part(b"cde")];
        assert_eq!(found(&[stream]), (Ok(expect), true));
        let bytes: Vec<&'static [u8]> = stream.chunks(1).collect();
        let expect = vec![whole(b"ab"), part(b"c"), part(b"d"), part(b"e")];
        assert_eq!(found(&bytes), (Ok(expect), true));
    }

    #[test]
    fn a_stream_must_not_end_within_a_frame() {
        for cut in [&[0][..], &[0x40], &[0, 0x40], &[0, 2], &[0, 2, 9], &[1, 1], &[0x21, 1]] {
            assert!(!found(&[cut]).1, "{cut:02x?}");
        }
        for whole in [&[][..], &[0, 0], &[0, 1, 9], &[1, 0], &[0x21, 1, 9], &[0x21, 0]] {
            assert!(found(&[whole]).1, "{whole:02x?}");
        }
    }

    #[test]
    fn a_frame_is_refused_before_its_content_arrives() {
        for (number, kind) in
            [(0x2, Kind::Forbidden), (0x4, Kind::Settings), (0x5, Kind::PushPromise)]
        {
            let stream: &'static [u8] = vec![number, 0x80, 0xff, 0xff, 0xff].leak();
            assert_eq!(found(&[stream]), (Err(kind), false));
        }
    }

    #[test]
    fn a_head_is_as_long_as_it_says() {
        for length in [0, 1, 300, 0x4000] {
            let mut out = BytesMut::new();
            put_headers(&mut out, length, |out| out.extend_from_slice(&vec![7; length]));
            put_data(&mut out, 3);
            out.extend_from_slice(b"abc");
            let stream: &'static [u8] = out.to_vec().leak();
            let section: &'static [u8] = vec![7; length].leak();
            assert_eq!(found(&[stream]), (Ok(vec![whole(section), part(b"abc")]), true));
        }
    }
}
