//! An origin of large objects. Every byte follows from its offset and the version, so that a test
//! can check a part without holding the whole.
//!
//! It serves ranges, or only claims to.

use bytes::Bytes;
use http::header::RANGE;
use model::limits::SLICE_BYTES;

use crate::origin::{Reply, Seen};

/// The content repeats after this many bytes. It does not divide the size of a slice.
const PERIOD: u64 = 23;
/// How many bytes the origin sends at once.
const CHUNK: u64 = 4_096 * PERIOD;

/// A large object at its origin.
#[derive(Clone)]
pub struct Large {
    /// Its header fields.
    pub lines: String,
    /// Its size in bytes.
    pub length: u64,
    /// The version, which decides its letters.
    pub version: u8,
    /// How the origin responds to ranges.
    pub ranges: Ranges,
}

/// How an origin responds to `Range`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ranges {
    /// It serves ranges.
    Served,
    /// It claims to, but sends the whole object.
    Ignored,
}

impl Large {
    /// An object of `slices` slices and 99 bytes more.
    pub fn of_slices(slices: u64) -> Large {
        let lines = "cache-control:max-age=60|etag:\"1\"|accept-ranges:bytes|surrogate-key:film";
        let length = slices * SLICE_BYTES + 99;
        Large { lines: lines.into(), length, version: 0, ranges: Ranges::Served }
    }

    /// The object after it was replaced by `version`.
    pub fn version(&self, version: u8) -> Large {
        let lines = self.lines.replace("\"1\"", &format!("\"{}\"", version + 1));
        Large { lines, version, ..self.clone() }
    }

    /// The bytes from `first` to `last`.
    pub fn content(&self, first: u64, last: u64) -> String {
        let letter = |at: u64| char::from(b'a' + ((at + u64::from(self.version)) % PERIOD) as u8);
        (first..=last).map(letter).collect()
    }

    /// The origin's response.
    pub fn reply(&self, seen: &Seen) -> Reply {
        let range = seen.headers.get(RANGE).filter(|_| self.ranges == Ranges::Served);
        let Some(range) = range else {
            return self.send(Reply::new(&self.lines, ""), 0, self.length - 1);
        };
        let range = range.to_str().unwrap().strip_prefix("bytes=").unwrap();
        let number = |digits: &str| digits.parse::<u64>();
        let (first, last) =
            match range.split_once('-').map(|(a, b)| (number(a), number(b))).unwrap() {
                _ if range.contains(',') => {
                    let lines = format!("{}|content-type:multipart/byteranges", self.lines);
                    return Reply::status(206, &lines, range);
                }
                (Ok(first), last) => (first, last.unwrap_or(u64::MAX)),
                (Err(_), suffix) => (self.length.saturating_sub(suffix.unwrap()), u64::MAX),
            };
        if first >= self.length {
            let lines = format!("content-range:bytes */{}", self.length);
            return Reply::status(416, &lines, "");
        }
        let last = last.min(self.length - 1);
        let lines = format!("{}|content-range:bytes {first}-{last}/{}", self.lines, self.length);
        self.send(Reply::status(206, &lines, ""), first, last)
    }

    fn send(&self, reply: Reply, first: u64, last: u64) -> Reply {
        let pattern = Bytes::from(self.content(0, CHUNK + PERIOD));
        let (mut at, mut reply) = (first, reply);
        while at <= last {
            let bytes = CHUNK.min(last + 1 - at) as usize;
            let skip = (at % PERIOD) as usize;
            reply = reply.then_bytes(pattern.slice(skip..skip + bytes));
            at += bytes as u64;
        }
        reply
    }
}
