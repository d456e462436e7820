//! Reads the streams on which a viewer talks about its connection (RFC 9114 §6.2).
//!
//! There is one control stream, and one each for the QPACK encoder and decoder. They must not end.
//! Streams of unknown types are not read.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use bytes::Bytes;
use model::limits::streams::CONTROL_FRAME_BYTES_MAX;
use quinn::{ReadError, RecvStream};

use crate::http3::code::Code;
use crate::http3::frame::{Content, Found, Frames, Kind};
use crate::http3::input::{self, Input};
use crate::http3::link::Link;
use crate::http3::qpack::instructions::{Instructions, Speaker};
use crate::priority::{Priority, Update};

/// Bytes that are read at once; there are never many.
const READ_BYTES: usize = 4 * 1024;

/// Which of the viewer's streams there are already: each may be opened once.
#[derive(Default)]
pub(crate) struct Opened {
    control: AtomicBool,
    encoder: AtomicBool,
    decoder: AtomicBool,
}

/// Reads a stream until it ends, or the connection has to.
pub(crate) async fn read(link: &Link, opened: &Opened, stream: RecvStream) -> Result<(), Code> {
    let mut source = Source { stream, input: Input::default() };
    let kind = loop {
        match source.input.number() {
            Some(kind) => break kind,
            None if source.refill().await == Refilled::Yes => {}
            // RFC 9114 §6.2: a stream may end before its type is known.
            None => return Ok(()),
        }
    };
    let once = |place: &AtomicBool| match place.swap(true, SeqCst) {
        true => Err(Code::StreamCreationError),
        false => Ok(()),
    };
    match kind {
        0x0 => {
            once(&opened.control)?;
            control(link, source).await
        }
        // Only servers push.
        0x1 => Err(Code::StreamCreationError),
        0x2 => {
            once(&opened.encoder)?;
            instructions(source, Speaker::Encoder, Code::EncoderStreamError).await
        }
        0x3 => {
            once(&opened.decoder)?;
            instructions(source, Speaker::Decoder, Code::DecoderStreamError).await
        }
        _ => {
            let _ = source.stream.stop(Code::StreamCreationError.into());
            Ok(())
        }
    }
}

struct Source {
    stream: RecvStream,
    input: Input,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refilled {
    Yes,
    /// The stream has ended.
    Over,
    /// The connection has ended.
    Gone,
}

impl Source {
    async fn refill(&mut self) -> Refilled {
        match self.stream.read_chunk(READ_BYTES, true).await {
            Ok(Some(chunk)) => {
                self.input.refill(chunk.bytes);
                Refilled::Yes
            }
            Err(ReadError::ConnectionLost(_)) => Refilled::Gone,
            Ok(None) | Err(_) => Refilled::Over,
        }
    }

    /// Waits for more of a stream that must not end.
    async fn more(&mut self) -> Result<Refilled, Code> {
        match self.refill().await {
            Refilled::Over => Err(Code::ClosedCriticalStream),
            refilled => Ok(refilled),
        }
    }
}

async fn instructions(mut source: Source, speaker: Speaker, code: Code) -> Result<(), Code> {
    let mut instructions = Instructions::of(speaker);
    loop {
        if let Some(said) = source.input.some(u64::MAX) {
            instructions.check(&said).map_err(|_| code)?;
        } else if source.more().await? == Refilled::Gone {
            return Ok(());
        }
    }
}

async fn control(link: &Link, mut source: Source) -> Result<(), Code> {
    let (mut frames, mut is_set) = (Frames::default(), false);
    loop {
        let admit = |kind, length| admit(kind, length, is_set);
        match frames.next(&mut source.input, admit)? {
            Found::Whole(Kind::Settings, content) => {
                settings(content)?;
                is_set = true;
            }
            Found::Whole(Kind::PriorityUpdate, content) => {
                let (index, priority) = update(content)?;
                link.scheduler.update(index, Update::Whole(priority));
            }
            Found::Whole(..) | Found::Part(_) => {}
            Found::More if source.more().await? == Refilled::Gone => return Ok(()),
            Found::More => {}
        }
    }
}

/// Decides about a frame of the control stream; settings come first, and once (RFC 9114 §7.2.4).
pub(crate) fn admit(kind: Kind, length: u64, is_set: bool) -> Result<Content, Code> {
    match kind {
        Kind::Settings if is_set => Err(Code::FrameUnexpected),
        Kind::Settings => keep(length),
        _ if !is_set => Err(Code::MissingSettings),
        Kind::PriorityUpdate => keep(length),
        // There are no pushes, so nothing needs to be remembered about them.
        Kind::GoAway | Kind::MaxPushId | Kind::Unknown => Ok(Content::Skip),
        Kind::CancelPush | Kind::PushPriorityUpdate => Err(Code::IdError),
        Kind::Data | Kind::Headers | Kind::PushPromise | Kind::Forbidden => {
            Err(Code::FrameUnexpected)
        }
    }
}

fn keep(length: u64) -> Result<Content, Code> {
    let fits = length <= CONTROL_FRAME_BYTES_MAX as u64;
    if fits { Ok(Content::Keep) } else { Err(Code::ExcessiveLoad) }
}

/// Checks settings: none of them changes what we do, but some must not be sent (RFC 9114 §7.2.4.1).
pub(crate) fn settings(mut content: Bytes) -> Result<(), Code> {
    while !content.is_empty() {
        let id = input::number(&mut content).ok_or(Code::FrameError)?;
        input::number(&mut content).ok_or(Code::FrameError)?;
        if [0x0, 0x2, 0x3, 0x4, 0x5].contains(&id) {
            return Err(Code::SettingsError);
        }
    }
    Ok(())
}

/// Reads the new priority of a response, and the index of its stream (RFC 9218 §7.2).
pub(crate) fn update(mut content: Bytes) -> Result<(u64, Priority), Code> {
    let id = input::number(&mut content).ok_or(Code::FrameError)?;
    let is_request = id % 4 == 0;
    if is_request { Ok((id / 4, Priority::parse(&content))) } else { Err(Code::IdError) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_come_first_and_once() {
        for (kind, is_set, expect) in [
            (Kind::Settings, false, Ok(Content::Keep)),
            (Kind::Settings, true, Err(Code::FrameUnexpected)),
            (Kind::Unknown, false, Err(Code::MissingSettings)),
            (Kind::Unknown, true, Ok(Content::Skip)),
            (Kind::Data, true, Err(Code::FrameUnexpected)),
            (Kind::Headers, true, Err(Code::FrameUnexpected)),
            (Kind::Forbidden, true, Err(Code::FrameUnexpected)),
            (Kind::GoAway, true, Ok(Content::Skip)),
            (Kind::CancelPush, true, Err(Code::IdError)),
        ] {
            assert_eq!(admit(kind, 1, is_set), expect, "{kind:?} {is_set}");
        }
        let most = CONTROL_FRAME_BYTES_MAX as u64;
        assert_eq!(admit(Kind::Settings, most, false), Ok(Content::Keep));
        assert_eq!(admit(Kind::Settings, most + 1, false), Err(Code::ExcessiveLoad));
    }

    #[test]
    fn settings_of_http2_must_not_be_sent() {
        // RFC 9114 §7.2.4.1.
        for (content, expect) in [
            (&[][..], Ok(())),
            (&[0x6, 0x40, 0xff, 0x1, 0, 0x7, 0, 0x21, 9], Ok(())),
            (&[0x4, 1], Err(Code::SettingsError)),
            (&[0x6], Err(Code::FrameError)),
            (&[0x6, 0x40], Err(Code::FrameError)),
        ] {
            assert_eq!(settings(Bytes::from_static(content)), expect, "{content:02x?}");
        }
    }

    #[test]
    fn priority_update_names_a_request_stream() {
        assert_eq!(update(Bytes::from_static(b"\x02u=1")), Err(Code::IdError));
        assert_eq!(update(Bytes::from_static(b"\x08u=1")), Ok((2, Priority::parse(b"u=1"))));
    }
}
