//! Encodes the fields of responses with HPACK (RFC 7541).
//!
//! Text is written as it is, as over HTTP/3. Most fields are one byte anyway, from their second
//! response on.

use std::collections::VecDeque;

use http::StatusCode;

use crate::prefix_integer::put_integer;

/// Bytes of the dynamic table until the viewer wants fewer (RFC 9113 §6.5.2).
const TABLE_BYTES: usize = 4_096;
/// What an entry counts besides its name and value (RFC 7541 §4.1).
const ENTRY_OVERHEAD: usize = 32;
/// The index of the last entry of the static table.
const STATIC_ENTRIES: usize = 61;
/// The statuses in the static table, from index 8 on.
const STATIC_STATUSES: [u16; 7] = [200, 204, 206, 304, 400, 404, 500];

/// The encoder of one connection. Its output must reach the viewer completely, and in order.
pub(super) struct Encoder {
    /// The dynamic table, oldest first.
    entries: VecDeque<Entry>,
    /// The [`fingerprint`] of each entry.
    fingerprints: Vec<u8>,
    /// The entry behind the last one that was found. Most responses have their fields in one order.
    next: usize,
    bytes: usize,
    bytes_max: usize,
}

struct Entry {
    /// The name, then the value.
    text: Box<[u8]>,
    name_bytes: usize,
}

impl Default for Encoder {
    fn default() -> Encoder {
        Encoder {
            entries: VecDeque::new(),
            fingerprints: Vec::new(),
            next: 0,
            bytes: 0,
            bytes_max: TABLE_BYTES,
        }
    }
}

impl Encoder {
    /// Follows an update of the table's size that is sent to the viewer.
    pub(super) fn resize(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
        self.evict();
    }

    pub(super) fn put_status(&mut self, status: StatusCode, out: &mut Vec<u8>) {
        match STATIC_STATUSES.iter().position(|known| *known == status.as_u16()) {
            Some(at) => put_integer(out, 0x80, 7, 8 + at),
            None => self.put(b":status", status.as_str().as_bytes(), out),
        }
    }

    /// Writes one field, whose `name` is in lower case.
    #[inline]
    pub(super) fn put(&mut self, name: &[u8], value: &[u8], out: &mut Vec<u8>) {
        if let Some(index) = unindexed_name(name) {
            put_integer(out, 0, 4, index);
            return put_string(out, value);
        }
        let is_same = |at: &usize| {
            let Entry { text, name_bytes } = &self.entries[*at];
            text.split_at(*name_bytes) == (name, value)
        };
        let fingerprint = fingerprint(name, value);
        let is_next = self.fingerprints.get(self.next) == Some(&fingerprint) && is_same(&self.next);
        let search = || memchr::memchr_iter(fingerprint, &self.fingerprints).find(is_same);
        let Some(at) = is_next.then_some(self.next).or_else(search) else {
            return self.put_new(name, value, out);
        };
        self.next = at + 1;
        put_integer(out, 0x80, 7, STATIC_ENTRIES + self.entries.len() - at);
    }

    fn put_new(&mut self, name: &[u8], value: &[u8], out: &mut Vec<u8>) {
        let bytes = name.len() + value.len() + ENTRY_OVERHEAD;
        // A larger one would evict nearly all others.
        let is_inserted = bytes <= self.bytes_max / 4 * 3;
        let index = static_name(name);
        match is_inserted {
            true => put_integer(out, 0x40, 6, index),
            false => put_integer(out, 0, 4, index),
        }
        if index == 0 {
            put_string(out, name);
        }
        put_string(out, value);
        if is_inserted {
            let text = [name, value].concat().into();
            self.entries.push_back(Entry { text, name_bytes: name.len() });
            self.fingerprints.push(fingerprint(name, value));
            self.bytes += bytes;
            self.evict();
        }
    }

    fn evict(&mut self) {
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.entries.pop_front()
        {
            self.fingerprints.remove(0);
            self.bytes -= oldest.text.len() + ENTRY_OVERHEAD;
        }
    }
}

/// Writes a string without Huffman coding (RFC 7541 §5.2).
#[inline]
pub(super) fn put_string(out: &mut Vec<u8>, text: &[u8]) {
    put_integer(out, 0, 7, text.len());
    out.extend_from_slice(text);
}

/// A hash of both lengths, and of the bytes of the value that tell most dates and numbers apart.
fn fingerprint(name: &[u8], value: &[u8]) -> u8 {
    let word = |at: usize| value[at..].first_chunk().map_or(0, |it| u64::from_le_bytes(*it));
    let lengths = (name.len() << 16 | value.len()) as u64;
    let mixed =
        word(value.len() / 2) ^ word(value.len().saturating_sub(8)).rotate_left(4) ^ lengths;
    (mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as u8
}

/// The static index of a name whose values stay out of the dynamic table: they seldom repeat, or
/// could be guessed from the size of responses (RFC 7541 §7.1).
fn unindexed_name(name: &[u8]) -> Option<usize> {
    match name {
        b"age" => Some(21),
        b"authorization" => Some(23),
        b"content-length" => Some(28),
        b"cookie" => Some(32),
        b"etag" => Some(34),
        b"location" => Some(46),
        b"set-cookie" => Some(55),
        _ => None,
    }
}

/// The static index of the other names that responses have; 0 if there is none.
fn static_name(name: &[u8]) -> usize {
    match name {
        b":status" => 8,
        b"accept-ranges" => 18,
        b"access-control-allow-origin" => 20,
        b"cache-control" => 24,
        b"content-disposition" => 25,
        b"content-encoding" => 26,
        b"content-language" => 27,
        b"content-range" => 30,
        b"content-type" => 31,
        b"date" => 33,
        b"expires" => 36,
        b"last-modified" => 44,
        b"link" => 45,
        b"server" => 54,
        b"strict-transport-security" => 56,
        b"vary" => 59,
        b"via" => 60,
        _ => 0,
    }
}
