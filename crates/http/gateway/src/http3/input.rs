//! The bytes of one stream, in the pieces in which they arrived.
//!
//! A unit that lies in one piece is taken out without copying. One that is spread over several is
//! collected, and never more than that unit.

use bytes::{Bytes, BytesMut};

/// Bytes that have arrived and are not yet parsed.
#[derive(Debug, Default)]
pub(crate) struct Input {
    /// The beginning of a unit whose rest has not arrived.
    begun: BytesMut,
    piece: Bytes,
}

impl Input {
    /// Adds the next piece, once the last one is used up.
    pub(crate) fn refill(&mut self, piece: Bytes) {
        debug_assert!(self.piece.is_empty(), "a piece was skipped");
        self.piece = piece;
    }

    /// Whether nothing has arrived that is not yet taken.
    pub(crate) fn is_empty(&self) -> bool {
        self.begun.is_empty() && self.piece.is_empty()
    }

    /// The next `bytes`, once all of them have arrived. The caller asks again for as many.
    pub(crate) fn whole(&mut self, bytes: usize) -> Option<Bytes> {
        if self.begun.is_empty() && self.piece.len() >= bytes {
            return Some(self.piece.split_to(bytes));
        }
        let missing = bytes - self.begun.len();
        let more = self.piece.split_to(missing.min(self.piece.len()));
        self.begun.reserve(missing);
        self.begun.extend_from_slice(&more);
        (more.len() == missing).then(|| self.begun.split().freeze())
    }

    /// What has arrived of the next `bytes`: at least one, or none.
    pub(crate) fn some(&mut self, bytes: u64) -> Option<Bytes> {
        let here = usize::try_from(bytes).unwrap_or(usize::MAX).min(self.piece.len());
        (here > 0).then(|| self.piece.split_to(here))
    }

    /// The next number of variable length (RFC 9000 §16), once all of it has arrived.
    pub(crate) fn number(&mut self) -> Option<u64> {
        let first = *self.begun.first().or(self.piece.first())?;
        let bytes = self.whole(1 << (first >> 6))?;
        let number = bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
        Some(number & (u64::MAX >> (66 - 8 * bytes.len())))
    }
}

/// Reads a number of variable length from the beginning of `bytes`.
pub(crate) fn number(bytes: &mut Bytes) -> Option<u64> {
    let mut input = Input { begun: BytesMut::new(), piece: std::mem::take(bytes) };
    let number = input.number();
    *bytes = input.piece;
    number
}

/// Writes a number of variable length, in as few bytes as possible.
pub(crate) fn put_number(out: &mut BytesMut, number: u64) {
    match number {
        0..0x40 => out.extend_from_slice(&[number as u8]),
        0x40..0x4000 => out.extend_from_slice(&(number as u16 | 1 << 14).to_be_bytes()),
        0x4000..0x4000_0000 => out.extend_from_slice(&(number as u32 | 2 << 30).to_be_bytes()),
        _ => out.extend_from_slice(&(number | 3 << 62).to_be_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(bytes: &'static [u8]) -> Input {
        Input { begun: BytesMut::new(), piece: Bytes::from_static(bytes) }
    }

    #[test]
    fn numbers_have_four_lengths() {
        // RFC 9000 §A.1.
        for (bytes, expect) in [
            (&[0xc2, 0x19, 0x7c, 0x5e, 0xff, 0x14, 0xe8, 0x8c][..], 151_288_809_941_952_652),
            (&[0x9d, 0x7f, 0x3e, 0x7d], 494_878_333),
            (&[0x7b, 0xbd], 15_293),
            (&[0x25], 37),
        ] {
            assert_eq!(input(bytes).number(), Some(expect));
            assert_eq!(number(&mut Bytes::from_static(bytes)), Some(expect));
            let mut out = BytesMut::new();
            put_number(&mut out, expect);
            assert_eq!(out, bytes);
        }
        assert_eq!(input(&[0x40, 0x25]).number(), Some(37), "longer than needed is allowed");
        assert_eq!(input(&[0x40]).number(), None);
    }

    #[test]
    fn a_unit_in_pieces_is_collected_and_one_in_a_piece_is_shared() {
        let mut input = input(b"abcdef");
        let address = input.piece.as_ptr();
        assert_eq!(input.whole(2).unwrap().as_ptr(), address);
        assert_eq!(input.whole(5), None);
        input.refill(Bytes::from_static(b"g"));
        assert_eq!(input.whole(5), Some(Bytes::from_static(b"cdefg")));
        assert!(input.is_empty());
        input.refill(Bytes::from_static(&[0x7b]));
        assert_eq!(input.number(), None);
        input.refill(Bytes::from_static(&[0xbd, 9, 9]));
        assert_eq!(input.number(), Some(15_293));
        assert_eq!(input.some(9), Some(Bytes::from_static(&[9, 9])));
        assert_eq!(input.some(9), None);
    }
}
