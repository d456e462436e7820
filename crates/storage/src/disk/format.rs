//! The format of a cache on disk.
//!
//! ```text
//! disk:     head · segment · segment · …             each segment is written from its start
//! segment:  head · record · record · … · rows · tail   rows and tail follow once it is full
//! record:   head · what it is (see `content`) · body
//! ```
//!
//! A head or tail is a block of eight words, the last of which is a checksum. The checksum of a
//! record covers its content too, and counts from the disk's random number, so that bytes of an
//! earlier cache are never taken for one of this. Segments are numbered in the order in which they
//! were written, and a record repeats the number of its segment.

use std::hash::Hasher;

use bytes::{Buf, Bytes};
use model::CacheKey;
use twox_hash::XxHash3_64;

/// Raised whenever a later program must not read what an earlier one wrote.
const VERSION: u64 = 1;

/// Bytes of a block, and what the places of records are multiples of.
pub(crate) const BLOCK: u64 = 64;
/// Bytes before the first segment.
const START: u64 = 4096;
/// Bytes of a segment, if there is room for [`SEGMENTS_MIN`] of them.
const SEGMENT_BYTES: u64 = 128 * 1024 * 1024;
const SEGMENTS_MIN: u64 = 32;

const DISK: u64 = u64::from_le_bytes(*b"shoal\0dk");
const SEGMENT: u64 = u64::from_le_bytes(*b"shoal\0sg");
const TAIL: u64 = u64::from_le_bytes(*b"shoal\0tl");

type Words = [u64; 7];

/// A block with these words and their checksum.
fn block(words: Words) -> [u8; BLOCK as usize] {
    let mut block = [0; BLOCK as usize];
    for (place, word) in block.chunks_exact_mut(8).zip(words) {
        place.copy_from_slice(&word.to_le_bytes());
    }
    let sum = XxHash3_64::oneshot(&block[..56]);
    block[56..].copy_from_slice(&sum.to_le_bytes());
    block
}

/// The words of a block, if its checksum is right.
fn words(block: &[u8]) -> Option<Words> {
    let (block, _) = block.split_first_chunk::<{ BLOCK as usize }>()?;
    let word = |number: usize| {
        let bytes = block[8 * number..8 * number + 8].try_into();
        u64::from_le_bytes(bytes.expect("a word has eight bytes"))
    };
    (XxHash3_64::oneshot(&block[..56]) == word(7)).then(|| std::array::from_fn(word))
}

/// How a disk is divided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Layout {
    /// The random number of this cache.
    pub(crate) id: u64,
    /// Bytes of a segment.
    pub(crate) segment_bytes: u64,
    /// Number of segments.
    pub(crate) segments: u64,
}

impl Layout {
    /// The layout of a new cache of `bytes`.
    pub(crate) fn new(id: u64, bytes: u64) -> Layout {
        let segment_bytes = (bytes / SEGMENTS_MIN).min(SEGMENT_BYTES) / BLOCK * BLOCK;
        Layout { id, segment_bytes, segments: 0 }.within(bytes)
    }

    fn within(self, bytes: u64) -> Layout {
        Layout { segments: (bytes - START) / self.segment_bytes, ..self }
    }

    /// The layout that the first block of a disk of `bytes` states; `None` if that is no cache of
    /// this version. The disk may have grown or shrunk since.
    pub(crate) fn read(head: &[u8], bytes: u64) -> Option<Layout> {
        let [DISK, VERSION, id, segment_bytes, ..] = words(head)? else { return None };
        let layout = Layout { id, segment_bytes, segments: 0 }.within(bytes);
        (layout.segments >= SEGMENTS_MIN / 2).then_some(layout)
    }

    /// The first block of the disk.
    pub(crate) fn head(&self) -> [u8; BLOCK as usize] {
        block([DISK, VERSION, self.id, self.segment_bytes, 0, 0, 0])
    }

    /// Where a segment begins.
    pub(crate) fn start_of(&self, place: u64) -> u64 {
        START + place * self.segment_bytes
    }

    /// Bytes of the largest record.
    pub(crate) fn record_bytes_max(&self) -> u64 {
        self.segment_bytes - 2 * BLOCK - Row::BYTES
    }

    /// The first block of segment `number`.
    pub(crate) fn segment_head(&self, number: u64) -> [u8; BLOCK as usize] {
        block([SEGMENT, self.id, number, 0, 0, 0, 0])
    }

    /// The number of the segment with this first block.
    pub(crate) fn segment_number(&self, head: &[u8]) -> Option<u64> {
        match words(head)? {
            [SEGMENT, id, number, ..] if id == self.id => Some(number),
            _ => None,
        }
    }

    /// The last bytes of segment `number`, which list its records.
    pub(crate) fn segment_end(&self, number: u64, rows: &[Row]) -> Vec<u8> {
        let mut end = Vec::with_capacity(Row::end_bytes(rows.len()) as usize);
        for row in rows {
            row.words().iter().for_each(|word| end.extend_from_slice(&word.to_le_bytes()));
        }
        let tail = [TAIL, self.id, number, rows.len() as u64, XxHash3_64::oneshot(&end), 0, 0];
        end.extend_from_slice(&block(tail));
        end
    }

    /// The number of rows before the last block of segment `number`, and their checksum; `None` if
    /// the segment is not full yet.
    pub(crate) fn rows_before(&self, number: u64, tail: &[u8]) -> Option<(u64, u64)> {
        match words(tail)? {
            [TAIL, id, of, rows, sum, ..] if (id, of) == (self.id, number) => Some((rows, sum)),
            _ => None,
        }
    }
}

/// What is known of a record without reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    /// The first word of its key.
    pub(crate) print: u64,
    /// The mark of its URL.
    pub(crate) url: u64,
    /// Where it begins, counted in blocks from the start of its segment.
    pub(crate) at: u32,
    /// How many blocks it has.
    pub(crate) blocks: u32,
}

impl Row {
    /// Bytes of a row on disk.
    pub(crate) const BYTES: u64 = 24;

    /// Bytes of `rows` rows and the tail behind them.
    pub(crate) fn end_bytes(rows: usize) -> u64 {
        rows as u64 * Row::BYTES + BLOCK
    }

    fn words(&self) -> [u64; 3] {
        [self.print, self.url, u64::from(self.at) << 32 | u64::from(self.blocks)]
    }

    /// The rows in `bytes`, if `sum` is their checksum.
    pub(crate) fn read_all(bytes: &[u8], sum: u64) -> Option<Vec<Row>> {
        let word = |bytes: &[u8]| u64::from_le_bytes(bytes.try_into().expect("it has eight bytes"));
        let row = |bytes: &[u8]| {
            let place = word(&bytes[16..]);
            let (at, blocks) = ((place >> 32) as u32, place as u32);
            Row { print: word(&bytes[..8]), url: word(&bytes[8..16]), at, blocks }
        };
        let rows = bytes.chunks_exact(Row::BYTES as usize).map(row);
        (XxHash3_64::oneshot(bytes) == sum).then(|| rows.collect())
    }
}

/// The first word of a key, by which records are found.
pub(crate) fn print(key: &CacheKey) -> u64 {
    key.ring_point()
}

/// A record as it is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// The key of the entry.
    pub(crate) key: CacheKey,
    /// The mark of its URL.
    pub(crate) url: u64,
    /// What it is.
    pub(crate) about: Bytes,
    /// The body, if that is not part of `about`.
    pub(crate) body: Vec<Bytes>,
}

impl Record {
    /// Its size on disk.
    pub(crate) fn bytes(&self) -> u64 {
        let body: usize = self.body.iter().map(Bytes::len).sum();
        (BLOCK + (self.about.len() + body) as u64).next_multiple_of(BLOCK)
    }

    /// Appends it, as part of segment `number`, to `out`.
    pub(crate) fn write(&self, id: u64, number: u64, out: &mut Vec<u8>) {
        let begin = out.len();
        let body: usize = self.body.iter().map(Bytes::len).sum();
        out.extend_from_slice(self.key.as_bytes());
        let lengths = (self.about.len() as u64) << 32 | body as u64;
        for word in [number, self.url, lengths] {
            out.extend_from_slice(&word.to_le_bytes());
        }
        let sum = self.sum(id, &out[begin..]);
        out.extend_from_slice(&sum.to_le_bytes());
        out.extend_from_slice(&self.about);
        self.body.iter().for_each(|piece| out.extend_from_slice(piece));
        out.resize(begin + self.bytes() as usize, 0);
    }

    /// Bytes of the record that begins with the block `head`, if it is one of segment `number`.
    pub(crate) fn bytes_after(head: &[u8], number: u64) -> Option<u64> {
        let word = |at: usize| Some(u64::from_le_bytes(head.get(at..at + 8)?.try_into().ok()?));
        let lengths = word(48)?;
        let bytes = BLOCK + (lengths >> 32) + (lengths & u64::from(u32::MAX));
        (word(32)? == number).then(|| bytes.next_multiple_of(BLOCK))
    }

    /// The record that begins with `content`, without its body and unchecked. If that is too short,
    /// the error is the number of bytes that are needed.
    pub(crate) fn read_start(content: Vec<u8>) -> Result<Record, usize> {
        let content = Bytes::from(content);
        let word = |at: usize| match content.get(at..at + 8) {
            Some(bytes) => Ok(u64::from_le_bytes(bytes.try_into().expect("there are eight"))),
            None => Err(BLOCK as usize),
        };
        let (url, end) = (word(40)?, BLOCK as usize + (word(48)? >> 32) as usize);
        let (key, _) = content.split_first_chunk::<32>().ok_or(BLOCK as usize)?;
        if content.len() < end {
            return Err(end);
        }
        let about = content.slice(BLOCK as usize..end);
        Ok(Record { key: CacheKey::from_bytes(*key), url, about, body: Vec::new() })
    }

    /// The record in `pieces`, if its checksum is right.
    pub(crate) fn read(id: u64, mut pieces: Vec<Bytes>) -> Option<Record> {
        let head = *pieces.first()?.first_chunk::<{ BLOCK as usize }>()?;
        pieces[0].advance(head.len());
        let word = |at: usize| Some(u64::from_le_bytes(*head[at..].first_chunk()?));
        let about = match &take(&mut pieces, (word(48)? >> 32) as usize)?[..] {
            [whole] => whole.clone(),
            parts => parts.concat().into(),
        };
        let body = take(&mut pieces, word(48)? as u32 as usize)?;
        let key = CacheKey::from_bytes(*head.first_chunk()?);
        let record = Record { key, url: word(40)?, about, body };
        (record.sum(id, &head[..56]) == word(56)?).then_some(record)
    }

    /// Its checksum, with the words of its `head` that come before that.
    fn sum(&self, id: u64, head: &[u8]) -> u64 {
        let mut sum = XxHash3_64::with_seed(id);
        sum.write(head);
        sum.write(&self.about);
        self.body.iter().for_each(|piece| sum.write(piece));
        sum.finish()
    }
}

/// Takes the first `bytes` out of `pieces`, if there are so many.
fn take(pieces: &mut [Bytes], mut bytes: usize) -> Option<Vec<Bytes>> {
    let taken = pieces.iter_mut().filter_map(|piece| {
        let count = piece.len().min(bytes);
        bytes -= count;
        (count > 0).then(|| piece.split_to(count))
    });
    let taken = taken.collect();
    (bytes == 0).then_some(taken)
}
