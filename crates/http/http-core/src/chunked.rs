//! Decodes the body of a message, with a known length or in chunks (RFC 9112 §7.1).
//!
//! The decoder is pure: it takes what it can from the front of the bytes read so far, and returns
//! what that was. Content is split off, never copied.

use bytes::{Buf, Bytes, BytesMut};
use http::HeaderMap;
use model::limits::{CHUNK_BYTES_MAX, CHUNK_EXTENSIONS_BYTES_MAX, CHUNK_LINE_BYTES_MAX};

use crate::fields;
use crate::flaw::Flaw;
use crate::framing::Length;
use crate::scan::{Hopeless, Scan};

/// What a decoder found.
#[derive(Debug, PartialEq, Eq)]
pub enum Found {
    /// Content.
    Data(Bytes),
    /// Trailers after the last chunk; the body is complete.
    Trailers(HeaderMap),
    /// The body is complete.
    End,
    /// Nothing yet: more bytes are needed.
    More,
}

/// Reads one body.
#[derive(Debug)]
pub struct Decoder {
    state: State,
    message: Message,
    /// Bytes of all chunk extensions so far.
    extension_bytes: usize,
}

/// What the body belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Message {
    Request,
    /// Servers pad the sizes of chunks with zeros or spaces, and trailers may be larger.
    Response,
}

#[derive(Debug)]
enum State {
    /// In content of known length.
    Sized(u64),
    /// Before the line with the size of a chunk.
    Size,
    /// Inside a chunk.
    Chunk(u64),
    /// After the content of a chunk, before its CRLF.
    ChunkEnd,
    /// After the last chunk.
    Trailers(Scan),
    /// In a WebSocket or a response without a length, until the connection ends.
    Endless,
    Over,
    /// After an error, when it is not known where the body ends.
    Failed(Flaw),
}

impl Decoder {
    /// A decoder for the body of a request; one without a length has no body.
    pub fn of(length: Length) -> Decoder {
        let state = match length {
            Length::Unsaid | Length::Bytes(0) => State::Over,
            Length::Bytes(bytes) => State::Sized(bytes),
            Length::Chunked => State::Size,
        };
        Decoder { state, message: Message::Request, extension_bytes: 0 }
    }

    /// A decoder for the body of a response; one without a length ends with the connection.
    pub(crate) fn of_response(length: Length) -> Decoder {
        let decoder = match length {
            Length::Unsaid => Decoder::endless(),
            Length::Bytes(_) | Length::Chunked => Decoder::of(length),
        };
        Decoder { message: Message::Response, ..decoder }
    }

    /// A decoder for everything that follows, until the connection ends.
    pub fn endless() -> Decoder {
        Decoder { state: State::Endless, message: Message::Request, extension_bytes: 0 }
    }

    /// Whether the end of the connection completes the body.
    pub fn is_endless(&self) -> bool {
        matches!(self.state, State::Endless)
    }

    /// Whether the body was read completely.
    pub fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }

    /// The number of bytes left, if known.
    pub fn left(&self) -> Option<u64> {
        match self.state {
            State::Over => Some(0),
            State::Sized(left) => Some(left),
            State::Size
            | State::Chunk(_)
            | State::ChunkEnd
            | State::Trailers(_)
            | State::Endless
            | State::Failed(_) => None,
        }
    }

    /// The next piece at the front of `input`. After an error, every call returns that error.
    pub fn next(&mut self, input: &mut BytesMut) -> Result<Found, Flaw> {
        self.decode(input).inspect_err(|flaw| self.state = State::Failed(*flaw))
    }

    fn decode(&mut self, input: &mut BytesMut) -> Result<Found, Flaw> {
        loop {
            match &mut self.state {
                State::Over => return Ok(Found::End),
                State::Failed(flaw) => return Err(*flaw),
                State::Sized(left) => {
                    let Some(data) = take(left, input) else { return Ok(Found::More) };
                    if *left == 0 {
                        self.state = State::Over;
                    }
                    return Ok(Found::Data(data));
                }
                State::Endless => {
                    let data = take(&mut u64::MAX.clone(), input);
                    return Ok(data.map_or(Found::More, Found::Data));
                }
                State::Size => match self.size(input)? {
                    None => return Ok(Found::More),
                    Some(0) => {
                        self.state = State::Trailers(match self.message {
                            Message::Request => Scan::trailers(),
                            Message::Response => Scan::response_trailers(),
                        });
                    }
                    Some(bytes) => self.state = State::Chunk(bytes),
                },
                State::Chunk(left) => {
                    let Some(data) = take(left, input) else { return Ok(Found::More) };
                    if *left == 0 {
                        self.state = State::ChunkEnd;
                    }
                    return Ok(Found::Data(data));
                }
                State::ChunkEnd => match input.as_ref() {
                    [b'\r', b'\n', ..] => {
                        input.advance(2);
                        self.state = State::Size;
                    }
                    [] | [b'\r'] => return Ok(Found::More),
                    _ => return Err(Flaw::ChunkEnd),
                },
                State::Trailers(scan) => {
                    let Some(section) = trailers(scan, input, self.message)? else {
                        return Ok(Found::More);
                    };
                    self.state = State::Over;
                    return Ok(section.map_or(Found::End, Found::Trailers));
                }
            }
        }
    }

    /// The size of the chunk that `input` begins with, once its line is complete.
    fn size(&mut self, input: &mut BytesMut) -> Result<Option<u64>, Flaw> {
        let line_max = match self.message {
            Message::Request => CHUNK_LINE_BYTES_MAX,
            Message::Response => CHUNK_LINE_BYTES_MAX + CHUNK_EXTENSIONS_BYTES_MAX,
        };
        let seen = &input[..input.len().min(line_max)];
        check_first(seen)?;
        let Some(length) = memchr::memchr(b'\n', seen) else {
            let is_long = input.len() > line_max;
            return if is_long { Err(Flaw::ChunkExtension) } else { Ok(None) };
        };
        let line = seen[..length].strip_suffix(b"\r").ok_or(Flaw::LineEnd)?;
        let digits = line.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
        let (digits, rest) = line.split_at(digits);
        let (size, extension_bytes) = match self.message {
            Message::Request => (hexadecimal(digits)?, extensions(rest).map(|()| rest.len())?),
            Message::Response => (hexadecimal(unpadded(digits))?, opaque_extensions(rest)?),
        };
        self.extension_bytes += extension_bytes;
        if self.extension_bytes > CHUNK_EXTENSIONS_BYTES_MAX {
            return Err(Flaw::ChunkExtension);
        }
        input.advance(length + 1);
        Ok(Some(size))
    }
}

/// Takes the available part of `left` bytes, at most one piece.
fn take(left: &mut u64, input: &mut BytesMut) -> Option<Bytes> {
    let most = usize::try_from(*left).unwrap_or(usize::MAX);
    let bytes = most.min(input.len()).min(CHUNK_BYTES_MAX);
    *left -= bytes as u64;
    (bytes > 0).then(|| input.split_to(bytes).freeze())
}

/// Refuses a line without a valid size at its first byte.
fn check_first(line: &[u8]) -> Result<(), Flaw> {
    match line.first() {
        Some(first) if !first.is_ascii_hexdigit() => Err(Flaw::ChunkSize),
        Some(_) | None => Ok(()),
    }
}

/// Parses a chunk's size: at most 16 hexadecimal digits.
fn hexadecimal(digits: &[u8]) -> Result<u64, Flaw> {
    if digits.is_empty() || digits.len() > 16 {
        return Err(Flaw::ChunkSize);
    }
    let text = std::str::from_utf8(digits).map_err(|_| Flaw::ChunkSize)?;
    let size = u64::from_str_radix(text, 16).map_err(|_| Flaw::ChunkSize)?;
    if size <= i64::MAX.unsigned_abs() { Ok(size) } else { Err(Flaw::ChunkSize) }
}

/// `digits` without leading zeros.
fn unpadded(mut digits: &[u8]) -> &[u8] {
    while let [b'0', _, ..] = digits {
        digits = &digits[1..];
    }
    digits
}

/// The length of the extensions after a size and its padding. They may be anything but a line end.
fn opaque_extensions(rest: &[u8]) -> Result<usize, Flaw> {
    match blanks(rest) {
        [] => Ok(0),
        all @ [b';', ..] if !all.contains(&b'\r') => Ok(all.len()),
        _ => Err(Flaw::ChunkExtension),
    }
}

/// RFC 9112 §7.1.1: `; name [= token or quoted string]`, any number of times. They are checked and
/// ignored.
fn extensions(mut rest: &[u8]) -> Result<(), Flaw> {
    while !rest.is_empty() {
        rest = blanks(rest).strip_prefix(b";").ok_or(Flaw::ChunkExtension)?;
        rest = token(blanks(rest))?;
        if let Some(value) = blanks(rest).strip_prefix(b"=") {
            let value = blanks(value);
            rest = match value.strip_prefix(b"\"") {
                Some(quoted) => end_of_quoted(quoted)?,
                None => token(value)?,
            };
        }
    }
    Ok(())
}

fn blanks(text: &[u8]) -> &[u8] {
    let count = text.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    &text[count..]
}

/// The rest after the token that `text` must begin with.
fn token(text: &[u8]) -> Result<&[u8], Flaw> {
    let is_of_a_token =
        |byte: &u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(byte);
    let length = text.iter().take_while(|byte| is_of_a_token(byte)).count();
    if length > 0 { Ok(&text[length..]) } else { Err(Flaw::ChunkExtension) }
}

/// The rest after a quoted string, whose opening quote was taken already.
fn end_of_quoted(mut text: &[u8]) -> Result<&[u8], Flaw> {
    loop {
        match text {
            [b'"', rest @ ..] => return Ok(rest),
            [b'\\', escaped, rest @ ..] if is_text(*escaped) => text = rest,
            [byte, rest @ ..] if *byte != b'\\' && is_text(*byte) => text = rest,
            _ => return Err(Flaw::ChunkExtension),
        }
    }
}

fn is_text(byte: u8) -> bool {
    byte == b'\t' || (byte >= b' ' && byte != 0x7f)
}

/// The trailer section at the front of `input`, once it is complete; it may have no fields.
fn trailers(
    scan: &mut Scan,
    input: &mut BytesMut,
    message: Message,
) -> Result<Option<Option<HeaderMap>>, Flaw> {
    let found = scan.advance(input).map_err(|hopeless| match hopeless {
        Hopeless::LongStart => Flaw::LargeHead,
        Hopeless::Flawed(flaw) => flaw,
    })?;
    let Some(range) = found else { return Ok(None) };
    if range.end == b"\r\n".len() {
        input.advance(range.end);
        return Ok(Some(None));
    }
    let lines = input.split_to(range.end).freeze().slice(..range.end - b"\r\n".len());
    let trailers = match message {
        Message::Request => {
            let mut trailers = fields::parse(&lines)?;
            fields::clean_trailers(&mut trailers);
            trailers
        }
        Message::Response => fields::parse_response_trailers(&lines)?,
    };
    Ok(Some((!trailers.is_empty()).then_some(trailers)))
}

#[cfg(test)]
mod tests;
