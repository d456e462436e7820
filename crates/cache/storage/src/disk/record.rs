//! A record: one entry on disk.
//!
//! ```text
//! start:  key · segment · URL · lengths · checksum · what it is (see `content`) · sums of slices
//! body:   slice · slice · …
//! ```
//!
//! The checksum covers all of the start, and through the sums also the body. So a slice can be read
//! and checked alone. All count from the disk's random number, so that bytes of an earlier cache
//! are never taken for those of this one.

use std::hash::Hasher;
use std::iter::once;

use bytes::{Buf, BufMut, Bytes};
use model::CacheKey;
use model::limits::SLICE_BYTES;
use twox_hash::XxHash3_64;

use crate::disk::format::BLOCK;

const SUM_BYTES: usize = size_of::<u64>();
/// Bytes of the first block before its checksum.
const SUMMED: usize = BLOCK as usize - SUM_BYTES;
static PADDING: [u8; BLOCK as usize] = [0; _];

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key of the entry.
    pub key: CacheKey,
    /// The mark of its URL.
    pub url: u64,
    /// What it is.
    pub about: Bytes,
    /// The body, if that is not part of `about`.
    pub body: Vec<Bytes>,
}

/// The checksums of a body's slices. Any thread can compute them for the one that writes.
pub(crate) struct BodySums {
    /// The random number of the disk that they are for.
    pub(crate) id: u64,
    sums: Vec<u8>,
}

/// The intact start of a record.
pub(crate) struct Start {
    /// The record without its body.
    pub(crate) record: Record,
    lengths: Lengths,
    sums: Bytes,
}

/// The first block of a record, unchecked.
pub(crate) struct Head {
    key: CacheKey,
    /// The number of the segment to which it was written.
    pub(crate) segment: u64,
    url: u64,
    pub(crate) lengths: Lengths,
    sum: u64,
}

/// Bytes of the parts of a record.
#[derive(Clone, Copy)]
pub(crate) struct Lengths {
    about: u64,
    body: u64,
}

impl Record {
    /// Its size on disk.
    pub(crate) fn bytes(&self) -> u64 {
        self.lengths().record()
    }

    pub(crate) fn body_sums(&self, id: u64) -> BodySums {
        let mut body = self.body.clone();
        let mut sums = Vec::new();
        for bytes in self.lengths().slices() {
            sums.put_u64_le(sum(id, &take(&mut body, bytes).expect("they were counted")));
        }
        BodySums { id, sums }
    }

    /// Its bytes as part of segment `number`. The body is not copied.
    pub(crate) fn write(&self, sums: &BodySums, number: u64) -> impl Iterator<Item = Bytes> {
        let lengths = self.lengths();
        let mut start = Vec::with_capacity(lengths.start() as usize);
        start.put_slice(self.key.as_bytes());
        for word in [number, self.url, lengths.about << 32 | lengths.body, 0] {
            start.put_u64_le(word);
        }
        start.put_slice(&self.about);
        start.put_slice(&sums.sums);
        let checksum = sum(sums.id, &[&start[..SUMMED], &start[BLOCK as usize..]]);
        (&mut start[SUMMED..]).put_u64_le(checksum);
        let padding = &PADDING[..(lengths.record() - lengths.start() - lengths.body) as usize];
        once(start.into()).chain(self.body.iter().cloned()).chain([padding.into()])
    }

    /// The record in `pieces`, if it is intact.
    pub(crate) fn read(id: u64, mut pieces: Vec<Bytes>) -> Option<Record> {
        let mut start = Start::take(id, &mut pieces)?;
        for (number, bytes) in (0..).zip(start.lengths.slices()) {
            let slice = start.checked(id, number, take(&mut pieces, bytes)?)?;
            match number {
                0 => start.record.body = slice,
                _ => start.record.body.extend(slice),
            }
        }
        Some(start.record)
    }

    fn lengths(&self) -> Lengths {
        let body = self.body.iter().map(|piece| piece.len() as u64).sum();
        Lengths { about: self.about.len() as u64, body }
    }
}

impl Start {
    /// Takes it out of the first of `pieces`, if it is intact.
    pub(crate) fn take(id: u64, pieces: &mut [Bytes]) -> Option<Start> {
        let head = Head::read(pieces.first()?)?;
        let bytes = head.lengths.start();
        let mut first = match bytes <= pieces[0].len() as u64 {
            true => pieces[0].split_to(bytes as usize),
            false => take(pieces, bytes)?.concat().into(),
        };
        let mut about = first.split_off(BLOCK as usize);
        let is_intact = sum(id, &[[&first[..SUMMED], &about].concat()]) == head.sum;
        let sums = about.split_off(head.lengths.about as usize);
        let record = Record { key: head.key, url: head.url, about, body: Vec::new() };
        is_intact.then_some(Start { record, lengths: head.lengths, sums })
    }

    /// What tells it from all other records, wherever it is copied to.
    pub(crate) fn generation(&self) -> CacheKey {
        CacheKey::of(&[b"generation", self.record.key.as_bytes(), &self.record.about, &self.sums])
    }

    /// Where in the record slice `number` begins, and its bytes.
    pub(crate) fn slice(&self, number: u64) -> Option<(u64, u64)> {
        let range = caching::slice_range(number, self.lengths.body)?;
        Some((self.lengths.start() + range.first, range.bytes()))
    }

    /// `pieces`, if they are its slice `number`.
    pub(crate) fn checked(&self, id: u64, number: u64, pieces: Vec<Bytes>) -> Option<Vec<Bytes>> {
        let expected = u64::from_le_bytes(*self.sums.as_chunks().0.get(number as usize)?);
        (sum(id, &pieces) == expected).then_some(pieces)
    }
}

impl Head {
    /// What the first block of `bytes` says.
    pub(crate) fn read(bytes: &[u8]) -> Option<Head> {
        let (key, mut words) = bytes.get(..BLOCK as usize)?.split_first_chunk()?;
        let [segment, url, lengths, sum] = [(); 4].map(|()| words.get_u64_le());
        let lengths = Lengths { about: lengths >> 32, body: u64::from(lengths as u32) };
        Some(Head { key: CacheKey::from_bytes(*key), segment, url, lengths, sum })
    }
}

impl Lengths {
    /// Bytes before the body.
    pub(crate) fn start(self) -> u64 {
        BLOCK + self.about + self.body.div_ceil(SLICE_BYTES) * SUM_BYTES as u64
    }

    /// Bytes of the whole record.
    pub(crate) fn record(self) -> u64 {
        (self.start() + self.body).next_multiple_of(BLOCK)
    }

    fn slices(self) -> impl Iterator<Item = u64> {
        (0..).map_while(move |number| Some(caching::slice_range(number, self.body)?.bytes()))
    }
}

fn sum(id: u64, pieces: &[impl AsRef<[u8]>]) -> u64 {
    if let [whole] = pieces {
        return XxHash3_64::oneshot_with_seed(id, whole.as_ref());
    }
    let mut sum = XxHash3_64::with_seed(id);
    pieces.iter().for_each(|piece| sum.write(piece.as_ref()));
    sum.finish()
}

/// Takes the first `bytes` out of `pieces`, if there are so many.
fn take(pieces: &mut [Bytes], mut bytes: u64) -> Option<Vec<Bytes>> {
    let mut taken = Vec::new();
    for piece in pieces.iter_mut().filter(|piece| !piece.is_empty()) {
        if bytes == 0 {
            break;
        }
        let count = bytes.min(piece.len() as u64);
        bytes -= count;
        taken.push(piece.split_to(count as usize));
    }
    (bytes == 0).then_some(taken)
}
