//! Follows the frames that a viewer sends, and replaces a `:path` that h2 would refuse by an alias.
//! It also reads changes of priority, which h2 drops, and resets.
//!
//! Only the first fields of a HEADERS frame are read, and all other bytes pass unchanged. What is
//! malformed passes too: h2 judges it.

use std::mem;
use std::ops::Range;

use bytes::{BufMut, BytesMut};
use http::uri::PathAndQuery;
use http_core::h2_body::SMALL_FRAME_BYTES;
use model::limits::URL_BYTES_MAX;
use model::limits::streams::CONTROL_FRAME_BYTES_MAX;

use crate::http2::PREFACE;
use crate::http2::aliases::Aliases;
use crate::http2::hpack::put_string;
use crate::huffman;
use crate::priority::{Priority, Update};

/// Bytes of a frame before its payload (RFC 9113 §4.1).
pub(super) const HEADER: usize = 9;
/// Bytes of the largest payload: we leave SETTINGS_MAX_FRAME_SIZE at its default.
pub(super) const PAYLOAD_MAX: usize = 16 * 1024;
const DATA: u8 = 0x0;
const PADDING_BYTES_MAX: usize = 256;
pub(super) const HEADERS: u8 = 0x1;
const PRIORITY_FRAME: u8 = 0x2;
const RST_STREAM: u8 = 0x3;
const PRIORITY_UPDATE: u8 = 0x10;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;
/// The entries for `:path` in the static table (RFC 7541 Appendix A).
const PATH: [usize; 2] = [4, 5];
/// Representations among which `:path` is sought: five pseudo-fields, and two size updates.
const FIELDS_MAX: usize = 7;

/// The input of one connection.
pub(crate) struct Frames {
    /// Bytes that pass before the next frame begins.
    skip: usize,
    /// The start of a frame that cannot be judged yet.
    held: BytesMut,
    /// Bytes that h2 must read before any others.
    pub(crate) ready: BytesMut,
    /// The last path that was decoded.
    path: BytesMut,
    /// The changes of priority since these were last taken, with their streams.
    pub(crate) updates: Vec<(u32, Update)>,
    /// The streams that the viewer has reset since these were last taken.
    pub(crate) resets: Vec<u32>,
    /// The DATA frames since then whose content may be small.
    pub(crate) small_frames: u32,
}

impl Frames {
    /// Begins with the `first` bytes of a connection.
    pub(crate) fn new(first: BytesMut, aliases: &Aliases) -> Frames {
        let (ready, path) = (BytesMut::new(), BytesMut::new());
        let mut frames = Frames {
            skip: PREFACE.len(),
            held: first,
            ready,
            path,
            updates: Vec::new(),
            resets: Vec::new(),
            small_frames: 0,
        };
        frames.release(aliases);
        frames
    }

    /// Takes the next bytes, and returns how many of them h2 may read as they are. The others will
    /// be in `ready`, which must be empty now.
    pub(crate) fn filter(&mut self, input: &[u8], aliases: &Aliases) -> usize {
        let passed = if self.held.is_empty() { self.pass(input) } else { 0 };
        if passed < input.len() {
            self.held.extend_from_slice(&input[passed..]);
            self.release(aliases);
        }
        passed
    }

    /// Moves all from `held` to `ready` except an incomplete frame.
    fn release(&mut self, aliases: &Aliases) {
        let mut held = mem::take(&mut self.held);
        loop {
            let passed = self.pass(&held);
            self.ready.put(held.split_to(passed));
            let Some(end) = frame_bytes(&held).filter(|end| *end <= held.len()) else { break };
            let frame = held.split_to(end);
            let replaced = self.with_alias(&frame, aliases);
            self.ready.put_slice(replaced.as_deref().unwrap_or(&frame));
        }
        if !held.is_empty() {
            self.held = held;
        }
    }

    /// The number of bytes before the first frame that is incomplete or needs an alias.
    fn pass(&mut self, input: &[u8]) -> usize {
        let mut at = 0;
        loop {
            let skipped = self.skip.min(input.len() - at);
            (at, self.skip) = (at + skipped, self.skip - skipped);
            let rest = &input[at..];
            let Some(end) = frame_bytes(rest) else { return at };
            let has_fields = rest[3] == HEADERS && end <= HEADER + PAYLOAD_MAX;
            if has_fields && rest.get(..end).is_none_or(|frame| self.refused(frame).is_some()) {
                return at;
            }
            if matches!(rest[3], PRIORITY_FRAME | PRIORITY_UPDATE) && end <= CONTROL_FRAME_BYTES_MAX
            {
                let Some(frame) = rest.get(..end) else { return at };
                self.updates.extend(update(frame));
            }
            if rest[3] == RST_STREAM {
                self.resets.extend(stream_at(rest, HEADER - 4));
            }
            if rest[3] == DATA && end < HEADER + SMALL_FRAME_BYTES + PADDING_BYTES_MAX {
                self.small_frames += 1;
            }
            self.skip = end;
        }
    }

    /// Where `frame` has a path that h2 would refuse, which is then in `self.path`.
    fn refused(&mut self, frame: &[u8]) -> Option<Range<usize>> {
        let (start, content) = find_path(frame)?;
        let coded = &frame[content.clone()];
        let is_odd = |byte: u8| matches!(byte, b'"' | b'<' | b'>' | b'`' | 0x80..);
        self.path.clear();
        // Hardly any path has such a byte, and the others need not be kept.
        if frame[start] & 0x80 == 0 {
            coded.iter().copied().any(is_odd).then(|| self.path.extend_from_slice(coded))?;
        } else {
            huffman::may_have_rare(coded).then_some(())?;
            let mut has_odd = false;
            huffman::for_each(coded, |byte| has_odd |= is_odd(byte)).ok()?;
            has_odd.then(|| huffman::decode(coded, &mut self.path))?.ok()?;
        }
        let path = &self.path[..];
        let is_refused = PathAndQuery::try_from(path).is_err();
        (is_refused && path[0] == b'/' && path.len() <= URL_BYTES_MAX).then_some(start..content.end)
    }

    fn with_alias(&mut self, frame: &[u8], aliases: &Aliases) -> Option<Vec<u8>> {
        let place = self.refused(frame)?;
        let alias = aliases.add(&self.path)?;
        let mut replaced = frame[..place.start].to_vec();
        put_string(&mut replaced, alias.as_bytes());
        replaced.extend_from_slice(&frame[place.end..]);
        let payload = replaced.len() - HEADER;
        replaced[..3].copy_from_slice(&u32::try_from(payload).ok()?.to_be_bytes()[1..]);
        (payload <= PAYLOAD_MAX).then_some(replaced)
    }
}

/// The length of the frame that `input` begins with, once its header is there.
pub(super) fn frame_bytes(input: &[u8]) -> Option<usize> {
    let [high, middle, low, ..] = *input.first_chunk::<HEADER>()?;
    Some(HEADER + u32::from_be_bytes([0, high, middle, low]) as usize)
}

pub(super) fn stream_at(frame: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*frame.get(at..)?.first_chunk()?) & (u32::MAX >> 1))
}

/// What a PRIORITY_UPDATE says (RFC 9218 §7.1), or a PRIORITY with the exclusive flag of Chromium.
fn update(frame: &[u8]) -> Option<(u32, Update)> {
    let stream = |at: usize| stream_at(frame, at);
    match (frame[3], &frame[HEADER..]) {
        (PRIORITY_UPDATE, [_, _, _, _, field @ ..]) if stream(HEADER - 4)? == 0 => {
            Some((stream(HEADER)?, Update::Whole(Priority::parse(field))))
        }
        (PRIORITY_FRAME, [0x80..=0xff, _, _, _, weight]) => {
            Some((stream(HEADER - 4)?, Update::Weight(*weight)))
        }
        _ => None,
    }
}

/// Where the string of a literal `:path` starts in a HEADERS frame, and where its content is (RFC
/// 9113 §6.2, RFC 7541 §6).
fn find_path(frame: &[u8]) -> Option<(usize, Range<usize>)> {
    let (is_padded, has_priority) = (frame[4] & PADDED != 0, frame[4] & PRIORITY != 0);
    let padding = if is_padded { usize::from(*frame.get(HEADER)?) } else { 0 };
    let block = &frame[..frame.len().checked_sub(padding)?];
    let mut at = HEADER + usize::from(is_padded) + 5 * usize::from(has_priority);
    for _ in 0..FIELDS_MAX {
        let (bits, is_literal) = match block.get(at)? {
            0x80.. => (7, false),
            0x40.. => (6, true),
            0x20.. => (5, false),
            _ => (4, true),
        };
        let index = integer(block, &mut at, bits)?;
        if is_literal {
            let is_spelled = index == 0 && &block[string(block, &mut at)?] == b":path";
            let found = (at, string(block, &mut at)?);
            if is_spelled || PATH.contains(&index) {
                return Some(found);
            }
        }
    }
    None
}

/// Reads an integer with a prefix of `bits` (RFC 7541 §5.1), as far as it can matter in one frame.
pub(super) fn integer(block: &[u8], at: &mut usize, bits: u32) -> Option<usize> {
    let mut next = || {
        *at += 1;
        block.get(*at - 1).map(|byte| usize::from(*byte))
    };
    let full = (1 << bits) - 1;
    let mut value = next()? & full;
    if value < full {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let byte = next()?;
        value += (byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Skips a string (RFC 7541 §5.2), and returns where its content is.
fn string(block: &[u8], at: &mut usize) -> Option<Range<usize>> {
    let length = integer(block, at, 7)?;
    let content = *at..*at + length;
    *at = content.end;
    (content.end <= block.len()).then_some(content)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
        [&length[1..], &[kind, flags, 0, 0, 0, 1], payload].concat()
    }

    /// What h2 reads of `frames`, if they arrive in pieces of `bytes`.
    fn filtered(frames: &[u8], bytes: usize, aliases: &Aliases) -> Vec<u8> {
        let (mut filter, mut read) = (Frames::new(BytesMut::new(), aliases), Vec::new());
        for piece in [PREFACE, frames].concat().chunks(bytes) {
            read.extend(&piece[..filter.filter(piece, aliases)]);
            read.extend(filter.ready.split());
        }
        read.split_off(PREFACE.len())
    }

    #[test]
    fn only_the_path_is_replaced_however_the_bytes_arrive() {
        // Padding, a priority, a size update, `:method`, `:authority`, `:path` and `:scheme`.
        let request = |path: &[u8]| {
            let fields =
                [&[2, 0, 0, 0, 0, 9, 0x20, 0x82, 0x41, 1, b'a', 0x44], path, &[0x86, 0, 0]];
            let data = frame(0, 0, &frame(HEADERS, 0, b"\x04\x03/?\""));
            [data.clone(), frame(HEADERS, PADDED | PRIORITY, &fields.concat()), data].concat()
        };
        // `/?"` with Huffman coding.
        let sent = request(&[0x84, 0x63, 0xfc, 0xfe, 0x7f]);
        for bytes in 1..sent.len() + PREFACE.len() {
            let aliases = Aliases::default();
            assert_eq!(filtered(&sent, bytes, &aliases), request(b"\x03?00"), "{bytes}");
            assert_eq!(aliases.resolve("?00").unwrap().as_deref(), Some(&b"/?\""[..]));
        }
    }

    #[test]
    fn changes_of_priority_are_read_once_however_the_bytes_arrive() {
        let sent = [
            PREFACE,
            b"\0\0\x07\x10\0\0\0\0\0\0\0\0\x07u=1",
            &frame(PRIORITY_FRAME, 0, &[0x80, 0, 0, 0, 219]),
        ]
        .concat();
        for bytes in 1..=sent.len() {
            let aliases = Aliases::default();
            let mut frames = Frames::new(BytesMut::new(), &aliases);
            sent.chunks(bytes).for_each(|piece| _ = frames.filter(piece, &aliases));
            assert_eq!(
                frames.updates,
                [(7, Update::Whole(Priority::parse(b"u=1"))), (1, Update::Weight(219))]
            );
        }
    }

    proptest! {
        #[test]
        fn frames_without_a_path_pass_unchanged(
            frames in vec((0..3u8, any::<u8>(), vec(any::<u8>(), 0..40)), 0..8),
            bytes in 1..60usize,
        ) {
            let frames = frames.iter().map(|(kind, flags, payload)| frame(*kind, *flags, payload));
            let frames: Vec<u8> = frames.filter(|it| find_path(it).is_none()).flatten().collect();
            prop_assert_eq!(filtered(&frames, bytes, &Aliases::default()), frames);
        }
    }
}
