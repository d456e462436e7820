//! Finds the end of a head or a trailer section in bytes that arrive in any pieces.
//!
//! Every byte is read once. A line that cannot be part of a valid head within our limits is refused
//! as soon as possible, not when the line or the head is complete.

use std::ops::Range;

use model::limits::origins::{RESPONSE_FIELDS_MAX, RESPONSE_HEADER_BYTES_MAX};
use model::limits::{
    FIELD_LINE_BYTES, HEADER_BYTES_MAX, HEADER_FIELDS_MAX, START_LINE_BYTES, URL_BYTES_MAX,
};

use crate::flaw::Flaw;
use crate::start_line;

/// Bytes of the longest start line.
const START_MAX: usize = URL_BYTES_MAX + START_LINE_BYTES;
/// Bytes of all field lines of the largest request.
const FIELDS_MAX: usize = HEADER_BYTES_MAX + HEADER_FIELDS_MAX * FIELD_LINE_BYTES;
/// The same for a response.
const RESPONSE_LINES_MAX: usize =
    RESPONSE_HEADER_BYTES_MAX + RESPONSE_FIELDS_MAX * FIELD_LINE_BYTES;

/// Why these bytes cannot become a valid head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hopeless {
    /// The start line is too long.
    LongStart,
    /// Any other flaw.
    Flawed(Flaw),
}

/// A search for the end of a head.
#[derive(Debug)]
pub struct Scan {
    part: Part,
    /// Number of bytes read.
    seen: usize,
    /// The start of the incomplete line.
    line: usize,
    /// The start of the head: one empty line before it is skipped (RFC 9112 §2.2).
    start: usize,
    /// The start of the field lines.
    fields: usize,
    /// Field lines that may still come.
    lines_left: usize,
    /// Bytes that all field lines may have.
    fields_max: usize,
    judge: Judge,
}

/// Checks the start line as soon as it is complete.
pub type Judge = fn(&[u8]) -> Result<(), Flaw>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Start,
    Fields,
}

impl Scan {
    /// Scans a start line and field lines.
    pub fn head(judge: Judge) -> Scan {
        Scan {
            part: Part::Start,
            seen: 0,
            line: 0,
            start: 0,
            fields: 0,
            lines_left: HEADER_FIELDS_MAX,
            fields_max: FIELDS_MAX,
            judge,
        }
    }

    /// Scans the head of a request.
    pub fn request() -> Scan {
        Scan::head(|line| start_line::words(line).map(drop))
    }

    /// Scans the head of a response, which may be larger.
    pub fn response() -> Scan {
        let scan = Scan::head(|line| start_line::status(line).map(drop));
        Scan { lines_left: RESPONSE_FIELDS_MAX, fields_max: RESPONSE_LINES_MAX, ..scan }
    }

    /// Scans field lines only.
    pub fn trailers() -> Scan {
        Scan { part: Part::Fields, ..Scan::head(|_| Ok(())) }
    }

    /// Scans the trailers of a response, which may be as large as its head.
    pub(crate) fn response_trailers() -> Scan {
        Scan { part: Part::Fields, ..Scan::response() }
    }

    /// Whether it has read nothing yet.
    pub(crate) fn is_new(&self) -> bool {
        self.seen == 0
    }

    /// The range of the head in `input`, with the final empty line; `None` while it is incomplete.
    /// `input` must begin with the bytes of the previous call.
    pub fn advance(&mut self, input: &[u8]) -> Result<Option<Range<usize>>, Hopeless> {
        let flawed = |flaw| Err(Hopeless::Flawed(flaw));
        loop {
            self.check_start(input)?;
            let length = memchr::memchr(b'\n', &input[self.seen..]);
            let end = length.map(|length| self.seen + length);
            self.seen = end.map_or(input.len(), |end| end + 1);
            self.check_size()?;
            let Some(end) = end else { return Ok(None) };
            let Some(line) = input[self.line..end].strip_suffix(b"\r") else {
                return flawed(Flaw::LineEnd);
            };
            match (self.part, line.is_empty()) {
                (Part::Start, true) => self.start = self.seen,
                (Part::Start, false) => {
                    (self.judge)(line).map_err(Hopeless::Flawed)?;
                    self.part = Part::Fields;
                    self.fields = self.seen;
                }
                (Part::Fields, true) => return Ok(Some(self.start..self.seen)),
                (Part::Fields, false) if self.lines_left == 0 => {
                    return flawed(Flaw::LargeHead);
                }
                (Part::Fields, false) => self.lines_left -= 1,
            }
            self.line = self.seen;
        }
    }

    /// Refuses anything that is not HTTP at its first byte.
    fn check_start(&self, input: &[u8]) -> Result<(), Hopeless> {
        match (self.part, input.get(self.start)) {
            (Part::Start, Some(b'\r')) if input.len() > self.start + 1 => {
                let is_empty_line = input[self.start + 1] == b'\n' && self.start == 0;
                if is_empty_line { Ok(()) } else { Err(Hopeless::Flawed(Flaw::StartLine)) }
            }
            (Part::Start, Some(byte)) if !byte.is_ascii_graphic() && *byte != b'\r' => {
                Err(Hopeless::Flawed(Flaw::StartLine))
            }
            (Part::Start | Part::Fields, _) => Ok(()),
        }
    }

    fn check_size(&self) -> Result<(), Hopeless> {
        match self.part {
            Part::Start if self.seen - self.start > START_MAX => Err(Hopeless::LongStart),
            Part::Fields if self.seen - self.fields > self.fields_max => {
                Err(Hopeless::Flawed(Flaw::LargeHead))
            }
            Part::Start | Part::Fields => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(input: &[u8]) -> Result<Option<Range<usize>>, Hopeless> {
        Scan::request().advance(input)
    }

    #[test]
    fn a_head_ends_at_its_empty_line() {
        for (input, expect) in [
            ("GET / HTTP/1.1\r\n\r\n", Ok(Some(0..18))),
            ("GET / HTTP/1.1\r\nA: b\r\n\r\nbody", Ok(Some(0..24))),
            // RFC 9112 §2.2: one empty line before the request is skipped, two are not.
            ("\r\nGET / HTTP/1.1\r\n\r\n", Ok(Some(2..20))),
            ("\r\n\r\nGET / HTTP/1.1\r\n\r\n", Err(Hopeless::Flawed(Flaw::StartLine))),
            ("\nGET / HTTP/1.1\r\n\r\n", Err(Hopeless::Flawed(Flaw::StartLine))),
            ("GET / HTTP/1.1\n", Err(Hopeless::Flawed(Flaw::LineEnd))),
            ("GET / HTTP/1.1\r\nA: b\n", Err(Hopeless::Flawed(Flaw::LineEnd))),
            ("GET / HTTP/1.1\r\nA: b\r\n\n", Err(Hopeless::Flawed(Flaw::LineEnd))),
            ("GET / HTTP/1.1\r\nA: b\r\n\r", Ok(None)),
            ("GET / HTTP/1.1\r\nA: b\r\n", Ok(None)),
            ("GET /\r\n", Err(Hopeless::Flawed(Flaw::StartLine))),
            ("GET / HTTP/3.0\r\n", Err(Hopeless::Flawed(Flaw::Version))),
            ("", Ok(None)),
            ("\r", Ok(None)),
            // The first bytes of a TLS connection.
            ("\u{16}\u{3}", Err(Hopeless::Flawed(Flaw::StartLine))),
            (" GET", Err(Hopeless::Flawed(Flaw::StartLine))),
            ("\rG", Err(Hopeless::Flawed(Flaw::StartLine))),
        ] {
            assert_eq!(whole(input.as_bytes()), expect, "{input:?}");
        }
    }

    #[test]
    fn a_head_that_is_too_large_is_refused_before_it_is_complete() {
        let long = |bytes| "x".repeat(bytes);
        let head = "GET / HTTP/1.1\r\n";
        for (input, expect) in [
            (long(START_MAX), Ok(None)),
            (long(START_MAX + 1), Err(Hopeless::LongStart)),
            (format!("{head}{}", long(FIELDS_MAX)), Ok(None)),
            (format!("{head}{}", long(FIELDS_MAX + 1)), Err(Hopeless::Flawed(Flaw::LargeHead))),
            (format!("{head}{}", "A: b\r\n".repeat(128)), Ok(None)),
            (format!("{head}{}", "A: b\r\n".repeat(129)), Err(Hopeless::Flawed(Flaw::LargeHead))),
        ] {
            assert_eq!(whole(input.as_bytes()), expect, "{} bytes", input.len());
        }
    }
}
