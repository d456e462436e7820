//! The format of a cache on disk.
//!
//! ```text
//! disk:     head · segment · segment · …             each segment is written from its start
//! segment:  head · record · record · … · rows · tail   rows and tail follow once it is full
//! ```
//!
//! A head or tail is a block of eight words, the last of which is a checksum. Segments are numbered
//! in the order in which they were written, and a `record` repeats the number of its segment.

use model::CacheKey;
use model::limits::SLICE_BYTES;
use ports::Ownership;
use twox_hash::XxHash3_64;

/// Raised whenever a later program must not read what an earlier one wrote.
const VERSION: u64 = 2;

/// Bytes of a block, and what the places of records are multiples of.
pub(crate) const BLOCK: u64 = 64;
/// Bytes before the first segment.
const START: u64 = 4096;
/// Bytes of a segment, if there is room for [`SEGMENTS_MIN`] of them.
const SEGMENT_BYTES: u64 = 128 * 1024 * 1024;
const SEGMENTS_MIN: u64 = 32;
/// Bytes of the smallest segment that is read; every disk that can be configured has larger ones.
const SEGMENT_BYTES_MIN: u64 = 1024;
/// The highest number of a segment that is read, so that counting on from it cannot overflow.
const SEGMENT_NUMBER_MAX: u64 = u64::MAX / 2;
/// Bytes of a slice with its start and its row, and some to spare.
const SLICE_RECORD_BYTES: u64 = SLICE_BYTES + 4096;
/// Set in the last word of a duplicate's row. Earlier programs reject such rows, and scan the segment.
const DUPLICATE: u64 = 1 << 63;

const DISK: u64 = u64::from_le_bytes(*b"shoal\0dk");
const SEGMENT: u64 = u64::from_le_bytes(*b"shoal\0sg");
const TAIL: u64 = u64::from_le_bytes(*b"shoal\0tl");

type Words = [u64; 7];

/// A block with these words and their checksum.
fn block(words: Words) -> [u8; BLOCK as usize] {
    let mut block = [0; BLOCK as usize];
    for (place, word) in block.as_chunks_mut().0.iter_mut().zip(words) {
        *place = word.to_le_bytes();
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

/// Why a disk has no cache that can be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoCache {
    Empty,
    OtherVersion,
    Damaged,
    /// Too few of its segments fit into the present size.
    Shrunk,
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
        let mut segment_bytes = (bytes / SEGMENTS_MIN).min(SEGMENT_BYTES);
        // A whole number of slices fills a segment, and a whole number of segments the disk.
        let of_slices = segment_bytes / SLICE_RECORD_BYTES * SLICE_RECORD_BYTES;
        if let Some(segments) = (bytes - START).checked_div(of_slices) {
            segment_bytes = ((bytes - START) / segments).min(SEGMENT_BYTES);
        }
        let segment_bytes = segment_bytes / BLOCK * BLOCK;
        Layout { id, segment_bytes, segments: 0 }.within(bytes)
    }

    fn within(self, bytes: u64) -> Layout {
        Layout { segments: (bytes - START) / self.segment_bytes, ..self }
    }

    /// The layout that the first block of a disk of `bytes` states. The disk may have grown or
    /// shrunk since.
    pub(crate) fn read(head: &[u8], bytes: u64) -> Result<Layout, NoCache> {
        let (id, segment_bytes) = match words(head) {
            Some([DISK, VERSION, id, size @ SEGMENT_BYTES_MIN..=SEGMENT_BYTES, ..])
                if size.is_multiple_of(BLOCK) =>
            {
                (id, size)
            }
            Some([DISK, version, ..]) if version != VERSION => return Err(NoCache::OtherVersion),
            _ if head.iter().all(|byte| *byte == 0) => return Err(NoCache::Empty),
            _ => return Err(NoCache::Damaged),
        };
        let layout = Layout { id, segment_bytes, segments: 0 }.within(bytes);
        (layout.segments >= SEGMENTS_MIN / 2).then_some(layout).ok_or(NoCache::Shrunk)
    }

    /// The first block of the disk.
    pub(crate) fn head(&self) -> [u8; BLOCK as usize] {
        block([DISK, VERSION, self.id, self.segment_bytes, 0, 0, 0])
    }

    /// Where a segment begins.
    pub(crate) fn start_of(&self, place: u64) -> u64 {
        START + place * self.segment_bytes
    }

    /// The place of the segment with the byte `at`.
    pub(crate) fn place_at(&self, at: u64) -> u64 {
        at.saturating_sub(START) / self.segment_bytes
    }

    /// Bytes of all segments.
    pub(crate) fn capacity(&self) -> u64 {
        self.segment_bytes * self.segments
    }

    /// Bytes of the largest record.
    pub(crate) fn record_bytes_max(&self) -> u64 {
        self.segment_bytes - 2 * BLOCK - Row::BYTES
    }

    /// The first block of segment `number`, after which `skipped` segments are left as they are.
    pub(crate) fn segment_head(&self, number: u64, skipped: u64) -> [u8; BLOCK as usize] {
        block([SEGMENT, self.id, number, skipped, 0, 0, 0])
    }

    /// How many segments are left as they are after the one with this first block.
    pub(crate) fn skipped_after(&self, head: &[u8]) -> u64 {
        // The disk may have shrunk since.
        words(head).map_or(0, |[_, _, _, skipped, ..]| skipped).min(self.segments - 2)
    }

    /// The number of the segment with this first block.
    pub(crate) fn segment_number(&self, head: &[u8]) -> Option<u64> {
        match words(head)? {
            [SEGMENT, id, number @ ..=SEGMENT_NUMBER_MAX, ..] if id == self.id => Some(number),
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
    /// Whose it was when it was written.
    pub(crate) ownership: Ownership,
}

impl Row {
    /// Bytes of a row on disk.
    pub(crate) const BYTES: u64 = 24;

    /// Bytes of `rows` rows and the tail behind them.
    pub(crate) fn end_bytes(rows: usize) -> u64 {
        rows as u64 * Row::BYTES + BLOCK
    }

    /// Whether it describes a record that ends at or before this byte of its segment.
    pub(crate) fn ends_before(&self, end: u64) -> bool {
        self.blocks > 0 && (u64::from(self.at) + u64::from(self.blocks)) * BLOCK <= end
    }

    fn words(&self) -> [u64; 3] {
        let duplicate = self.ownership as u64 * DUPLICATE;
        [self.print, self.url, duplicate | u64::from(self.at) << 32 | u64::from(self.blocks)]
    }

    /// The rows in `bytes`, if `sum` is their checksum.
    pub(crate) fn read_all(bytes: &[u8], sum: u64) -> Option<Vec<Row>> {
        let word = |bytes: &[u8]| u64::from_le_bytes(bytes.try_into().expect("it has eight bytes"));
        let row = |bytes: &[u8]| {
            let place = word(&bytes[16..]);
            Row {
                print: word(&bytes[..8]),
                url: word(&bytes[8..16]),
                at: ((place & !DUPLICATE) >> 32) as u32,
                blocks: place as u32,
                ownership: if place < DUPLICATE { Ownership::Owned } else { Ownership::Duplicate },
            }
        };
        let rows = bytes.as_chunks::<{ Row::BYTES as usize }>().0.iter().map(|it| row(it));
        (XxHash3_64::oneshot(bytes) == sum).then(|| rows.collect())
    }
}

/// The first word of a key, by which records are found.
pub(crate) fn print(key: &CacheKey) -> u64 {
    key.ring_point()
}
