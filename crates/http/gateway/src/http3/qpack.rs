//! Compresses fields with QPACK (RFC 9204), without its dynamic table.
//!
//! A dynamic table would be memory that the viewer fills, and its requests would wait for each
//! other. Without it, each field section stands for itself: it refers to the static table or has
//! its text. We write text as it is, since Huffman's code saves less than it costs.

pub(crate) mod instructions;
mod table;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use http::header::{self, HeaderName};
use http::{HeaderMap, StatusCode};

use crate::http3::qpack::table::TABLE;
use crate::huffman;
use crate::prefix_integer::put_integer;

/// A field section that is not one, or that refers to a dynamic table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Undecodable;

/// One field line. Names may be those of pseudo-fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) name: Bytes,
    pub(crate) value: Bytes,
}

/// The field lines of a section, which are decoded one by one.
pub(crate) struct Lines {
    section: Bytes,
    /// Memory for decoded text, shared by all lines.
    text: BytesMut,
}

impl Lines {
    /// The lines of `section`.
    pub(crate) fn of(mut section: Bytes) -> Result<Lines, Undecodable> {
        let inserted = number(&mut section, 8)?;
        let is_before = section.first().is_some_and(|first| first & 0x80 != 0);
        number(&mut section, 7)?;
        let is_static = inserted == 0 && !is_before;
        if is_static { Ok(Lines { section, text: BytesMut::new() }) } else { Err(Undecodable) }
    }

    /// Decodes the next line (RFC 9204 §4.5).
    fn line(&mut self, first: u8) -> Result<Line, Undecodable> {
        match first {
            0b1100_0000.. => {
                let (name, value) = entry(number(&mut self.section, 6)?)?;
                Ok(Line { name: fixed(name), value: fixed(value) })
            }
            0b0101_0000..0b0110_0000 | 0b0111_0000..0b1000_0000 => {
                let (name, _) = entry(number(&mut self.section, 4)?)?;
                Ok(Line { name: fixed(name), value: self.string(7)? })
            }
            0b0010_0000..0b0100_0000 => Ok(Line { name: self.string(3)?, value: self.string(7)? }),
            // References to the dynamic table.
            _ => Err(Undecodable),
        }
    }

    /// Decodes a string whose length has a prefix of so many bits, with the bit for Huffman's code
    /// before it (RFC 7541 §5.2).
    fn string(&mut self, prefix: u32) -> Result<Bytes, Undecodable> {
        let is_coded = self.section.first().ok_or(Undecodable)? & 1 << prefix != 0;
        let length = number(&mut self.section, prefix)?;
        if length > self.section.len() {
            return Err(Undecodable);
        }
        let string = self.section.split_to(length);
        if !is_coded {
            return Ok(string);
        }
        huffman::decode(&string, &mut self.text).map_err(|_| Undecodable)?;
        Ok(self.text.split().freeze())
    }
}

impl Iterator for Lines {
    type Item = Result<Line, Undecodable>;

    fn next(&mut self) -> Option<Self::Item> {
        let first = *self.section.first()?;
        Some(self.line(first))
    }
}

fn entry(index: usize) -> Result<(&'static str, &'static str), Undecodable> {
    TABLE.get(index).copied().ok_or(Undecodable)
}

fn fixed(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

/// Reads an integer with a prefix of so many bits (RFC 7541 §5.1); none of ours needs more than
/// four bytes.
fn number(section: &mut Bytes, prefix: u32) -> Result<usize, Undecodable> {
    let mask = u8::MAX >> (8 - prefix);
    let first = section.try_get_u8().map_err(|_| Undecodable)? & mask;
    let mut number = usize::from(first);
    if first < mask {
        return Ok(number);
    }
    for shift in [0, 7, 14] {
        let byte = section.try_get_u8().map_err(|_| Undecodable)?;
        number += usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err(Undecodable)
}

/// Names of the static table that responses have, with the first of their indexes.
static NAMED: [(HeaderName, usize); 22] = [
    (header::CONTENT_TYPE, 44),
    (header::CONTENT_LENGTH, 4),
    (header::DATE, 6),
    (header::AGE, 2),
    (header::CACHE_CONTROL, 36),
    (header::ETAG, 7),
    (header::LAST_MODIFIED, 10),
    (header::VARY, 59),
    (header::ACCEPT_RANGES, 32),
    (header::CONTENT_ENCODING, 42),
    (header::SERVER, 92),
    (header::SET_COOKIE, 14),
    (header::LOCATION, 12),
    (header::LINK, 11),
    (header::ALT_SVC, 83),
    (header::ACCESS_CONTROL_ALLOW_ORIGIN, 35),
    (header::STRICT_TRANSPORT_SECURITY, 56),
    (header::X_CONTENT_TYPE_OPTIONS, 61),
    (header::CONTENT_SECURITY_POLICY, 85),
    (header::X_FRAME_OPTIONS, 97),
    (header::X_XSS_PROTECTION, 62),
    (header::CONTENT_DISPOSITION, 3),
];

/// The most bytes that a section with `headers` takes.
pub(crate) fn bytes_at_most(headers: &HeaderMap) -> usize {
    let lines = headers.iter().map(|(name, value)| name.as_str().len() + value.len() + 8);
    lines.sum::<usize>() + 16
}

/// Writes the section of a response, or that of trailers if it has no status.
pub(crate) fn encode(out: &mut BytesMut, status: Option<StatusCode>, headers: &HeaderMap) {
    // Required Insert Count and Base: no dynamic table.
    out.put_slice(&[0, 0]);
    if let Some(status) = status {
        put_status(out, status);
    }
    for (name, value) in headers {
        match NAMED.iter().find(|(known, _)| known == name) {
            Some((_, first)) => put_named(out, *first, value.as_bytes()),
            None => {
                put_integer(out, 0b0010_0000, 3, name.as_str().len());
                out.put_slice(name.as_str().as_bytes());
                put_text(out, value.as_bytes());
            }
        }
    }
}

fn put_status(out: &mut BytesMut, status: StatusCode) {
    let is_status = |(name, value): &(&str, &str)| *name == ":status" && *value == status.as_str();
    // The most frequent ones stand first, from 24 on.
    match TABLE[24..72].iter().position(is_status) {
        Some(place) => put_integer(out, 0b1100_0000, 6, 24 + place),
        None => {
            put_integer(out, 0b0101_0000, 4, 24);
            put_text(out, status.as_str().as_bytes());
        }
    }
}

/// Writes a line whose name is in the table from `first` on: entries of one name are neighbours.
fn put_named(out: &mut BytesMut, first: usize, value: &[u8]) {
    let named = TABLE[first..].iter().take_while(|(name, _)| *name == TABLE[first].0);
    match named.into_iter().position(|(_, known)| known.as_bytes() == value) {
        Some(place) => put_integer(out, 0b1100_0000, 6, first + place),
        None => {
            put_integer(out, 0b0101_0000, 4, first);
            put_text(out, value);
        }
    }
}

fn put_text(out: &mut BytesMut, text: &[u8]) {
    put_integer(out, 0, 7, text.len());
    out.put_slice(text);
}

/// A section in which all lines have their text, as a simple viewer writes it.
pub(crate) fn literal<N: AsRef<[u8]>, V: AsRef<[u8]>>(
    lines: impl IntoIterator<Item = (N, V)>,
) -> Bytes {
    let mut out = BytesMut::from(&[0, 0][..]);
    for (name, value) in lines {
        put_integer(&mut out, 0b0010_0000, 3, name.as_ref().len());
        out.put_slice(name.as_ref());
        put_text(&mut out, value.as_ref());
    }
    out.freeze()
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    fn decode(section: &[u8]) -> Result<Vec<(String, String)>, Undecodable> {
        let text = |bytes: Bytes| String::from_utf8(bytes.into()).unwrap();
        let lines = Lines::of(Bytes::copy_from_slice(section))?;
        lines.map(|line| line.map(|line| (text(line.name), text(line.value)))).collect()
    }

    #[test]
    fn lines_refer_to_the_static_table_or_have_their_text() {
        // RFC 9204 §B.1.
        let section = b"\x00\x00\x51\x0b/index.html";
        assert_eq!(decode(section), Ok(vec![(":path".into(), "/index.html".into())]));
        for (line, name, value) in [
            (&b"\xd1"[..], ":method", "GET"),
            (b"\xff\x23", "x-frame-options", "sameorigin"),
            (b"\x71\x01/", ":path", "/"),
            (b"\x5f\x50\x81\x1f", "user-agent", "a"),
            (b"\x23abc\x00", "abc", ""),
            (b"\x33abc\x82\x64\x02", "abc", "302"),
        ] {
            let lines = decode(&[b"\0\0", line].concat()).unwrap();
            assert_eq!(lines, [(name.to_owned(), value.to_owned())]);
        }
        assert_eq!(decode(b"\0\x05"), Ok(vec![]), "a base is allowed, though nothing uses it");
    }

    #[test]
    fn whatever_needs_a_dynamic_table_is_refused() {
        for section in [
            &b""[..],
            b"\0",
            b"\x01\0",
            b"\0\x80",
            b"\0\0\x80",
            b"\0\0\x10",
            b"\0\0\x00\0",
            b"\0\0\x40\0",
            b"\0\0\x60\0",
            b"\0\0\xff\x24",
            b"\0\0\xff\xff\xff\xff\xff\x01",
            b"\0\0\x51",
            b"\0\0\x51\x02/",
            b"\0\0\x23ab",
            b"\0\0\x51\x81\x18",
        ] {
            assert_eq!(decode(section), Err(Undecodable), "{section:02x?}");
        }
    }

    #[test]
    fn what_we_write_can_be_read() {
        let long = "x".repeat(300);
        let fields = [
            ("content-type", "text/plain"),
            ("content-type", "a/b"),
            ("x-frame-options", "sameorigin"),
            ("x-cache", "Hit"),
            (&long, &long),
            ("age", ""),
        ];
        for code in [103, 200, 404, 500, 418] {
            let mut headers = HeaderMap::new();
            for (name, value) in fields {
                headers.append(
                    HeaderName::try_from(name).unwrap(),
                    HeaderValue::try_from(value).unwrap(),
                );
            }
            let mut out = BytesMut::new();
            encode(&mut out, StatusCode::from_u16(code).ok(), &headers);
            assert!(out.len() <= bytes_at_most(&headers));
            let lines = decode(&out).unwrap();
            assert_eq!(lines[0], (":status".to_owned(), code.to_string()));
            let expect = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
            assert_eq!(lines[1..], expect);
        }
    }

    #[test]
    fn known_names_are_where_the_table_has_them() {
        for (name, first) in &NAMED {
            assert_eq!(TABLE[*first].0, name.as_str());
            assert_ne!(TABLE[first - 1].0, name.as_str());
        }
    }
}
