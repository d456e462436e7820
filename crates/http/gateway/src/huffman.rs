//! Decodes the Huffman code of QPACK and HPACK (RFC 7541 §5.2 and Appendix B).
//!
//! The code is canonical: shorter codes come first, and codes of one length are in the order of
//! their symbols. So the lengths say everything.

use bytes::{BufMut, BytesMut};

/// Symbols of the code: all bytes, and the end of a string, which must never be sent.
const SYMBOLS: usize = 257;
const END: usize = 256;
/// Bits of the shortest and of the longest code.
const SHORTEST: usize = 5;
const LONGEST: usize = 30;
/// Bits by which most symbols are found at once: all that are frequent in fields.
const QUICK: usize = 8;

/// The length of each symbol's code, in bits.
#[rustfmt::skip]
const LENGTHS: [u8; SYMBOLS] = [
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28,
    28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11,
    10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8,
    15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
    7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5,
    6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7,
    7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
    23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
    22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21,
    23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25,
    26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26,
    28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
    26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];

/// A string that is not the code of anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Undecodable;

/// Everything needed to decode.
struct Decoder {
    /// All symbols in the order of their codes.
    symbols: [u16; SYMBOLS],
    /// For each length, the first code that is longer, aligned to 32 bits.
    ends: [u32; LONGEST + 1],
    /// For each length, what to add to a code to get its place in `symbols`.
    offsets: [u32; LONGEST + 1],
    /// Symbol and length by the next [`QUICK`] bits; length 0 for longer codes.
    quick: [(u8, u8); 1 << QUICK],
}

static DECODER: Decoder = Decoder::new();

impl Decoder {
    const fn new() -> Decoder {
        let mut decoder = Decoder {
            symbols: [0; SYMBOLS],
            ends: [0; LONGEST + 1],
            offsets: [0; LONGEST + 1],
            quick: [(0, 0); 1 << QUICK],
        };
        let (mut code, mut place, mut length) = (0_u32, 0_usize, SHORTEST);
        while length <= LONGEST {
            decoder.offsets[length] = (place as u32).wrapping_sub(code);
            let mut symbol = 0;
            while symbol < SYMBOLS {
                if LENGTHS[symbol] as usize == length {
                    decoder.symbols[place] = symbol as u16;
                    if length <= QUICK {
                        let mut at = (code as usize) << (QUICK - length);
                        while at < (code as usize + 1) << (QUICK - length) {
                            decoder.quick[at] = (symbol as u8, length as u8);
                            at += 1;
                        }
                    }
                    (code, place) = (code + 1, place + 1);
                }
                symbol += 1;
            }
            // The last code of the longest length is all ones: its end does not fit.
            decoder.ends[length] = if length == LONGEST { u32::MAX } else { code << (32 - length) };
            (code, length) = (code << 1, length + 1);
        }
        decoder
    }

    /// The symbol at the beginning of `bits`, and the length of its code.
    fn next(&self, bits: u32) -> (usize, usize) {
        let (symbol, length) = self.quick[(bits >> (32 - QUICK)) as usize];
        if length > 0 {
            return (usize::from(symbol), usize::from(length));
        }
        let longer = QUICK + 1..LONGEST;
        let length = longer.into_iter().find(|it| bits < self.ends[*it]).unwrap_or(LONGEST);
        let place = (bits >> (32 - length)).wrapping_add(self.offsets[length]);
        (usize::from(self.symbols[place as usize]), length)
    }
}

/// Adds the text that `coded` stands for to `out`.
pub(crate) fn decode(coded: &[u8], out: &mut BytesMut) -> Result<(), Undecodable> {
    out.reserve(coded.len() * 8 / SHORTEST);
    for_each(coded, |byte| out.put_u8(byte))
}

/// False if `coded` has no `"`, whose code is `1111111001`, and no code that begins with nine ones,
/// as those of more than eleven bits do.
pub(crate) fn may_have_rare(coded: &[u8]) -> bool {
    // Each piece is seen behind the last two bytes of the one before.
    let mut bits = 0_u64;
    coded.chunks(6).any(|piece| {
        bits = piece.iter().fold(bits, |bits, byte| bits << 8 | u64::from(*byte));
        let seven_ones = (0..7).fold(u64::MAX, |ones, shift| ones & bits << shift);
        let eighth = bits << 7;
        let ninth = bits << 8;
        let tenth = bits << 9;
        seven_ones & ((eighth & ninth) | (!eighth & !ninth & tenth)) != 0
    })
}

/// Passes each byte of the text that `coded` stands for to `take`.
pub(crate) fn for_each(coded: &[u8], mut take: impl FnMut(u8)) -> Result<(), Undecodable> {
    // The next bits, aligned to the left, and how many there are.
    let (mut bits, mut count, mut rest) = (0_u64, 0_usize, coded.iter());
    loop {
        while count <= 56 {
            let Some(byte) = rest.next() else { break };
            bits |= u64::from(*byte) << (56 - count);
            count += 8;
        }
        // Short codes, as long as enough bits are left for any other.
        while count >= LONGEST + QUICK || (count >= QUICK && rest.as_slice().is_empty()) {
            let (symbol, length @ 1..) = DECODER.quick[(bits >> (64 - QUICK)) as usize] else {
                break;
            };
            take(symbol);
            bits <<= length;
            count -= usize::from(length);
        }
        // What is missing at the end is as if filled with ones, which are the end's code.
        let filled = (bits >> 32) as u32 | u32::MAX.checked_shr(count as u32).unwrap_or(0);
        let (symbol, length) = DECODER.next(filled);
        if length > count {
            // RFC 7541 §5.2: less than a byte of padding, all ones.
            let is_padding = count < 8 && filled == u32::MAX;
            return if is_padding { Ok(()) } else { Err(Undecodable) };
        }
        if symbol == END {
            return Err(Undecodable);
        }
        take(symbol as u8);
        (bits, count) = (bits << length, count - length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(coded: &[u8]) -> Result<BytesMut, Undecodable> {
        let mut out = BytesMut::new();
        decode(coded, &mut out).map(|()| out)
    }

    /// The code of a text, bit by bit, for tests.
    fn encode(text: &[u8]) -> Vec<u8> {
        let place = |symbol| DECODER.symbols.iter().position(|it| *it == symbol).unwrap() as u32;
        let mut bits = String::new();
        for symbol in text.iter().map(|byte| u16::from(*byte)) {
            let length = usize::from(LENGTHS[usize::from(symbol)]);
            let code = place(symbol).wrapping_sub(DECODER.offsets[length]);
            bits += &format!("{code:0length$b}");
        }
        bits += &"1".repeat(bits.len().next_multiple_of(8) - bits.len());
        let bytes = bits.as_bytes().chunks(8).map(|byte| std::str::from_utf8(byte).unwrap());
        bytes.map(|byte| u8::from_str_radix(byte, 2).unwrap()).collect()
    }

    #[test]
    fn the_examples_of_the_standard_are_decoded() {
        // RFC 7541 §C.4 and §C.6.
        for (coded, text) in [
            (
                &[0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4, 0xff][..],
                "www.example.com",
            ),
            (&[0xa8, 0xeb, 0x10, 0x64, 0x9c, 0xbf], "no-cache"),
            (&[0x25, 0xa8, 0x49, 0xe9, 0x5b, 0xa9, 0x7d, 0x7f], "custom-key"),
            (&[0x64, 0x02], "302"),
            (
                &[
                    0xd0, 0x7a, 0xbe, 0x94, 0x10, 0x54, 0xd4, 0x44, 0xa8, 0x20, 0x05, 0x95, 0x04,
                    0x0b, 0x81, 0x66, 0xe0, 0x82, 0xa6, 0x2d, 0x1b, 0xff,
                ],
                "Mon, 21 Oct 2013 20:13:21 GMT",
            ),
            (&[0x9b, 0xd9, 0xab], "gzip"),
            (&[], ""),
        ] {
            assert_eq!(decoded(coded).unwrap(), text.as_bytes());
        }
    }

    #[test]
    fn the_codes_are_those_of_the_standard() {
        // RFC 7541, Appendix B: first and last of most lengths.
        for (symbol, code, length) in [
            ('0' as u16, 0x0, 5),
            ('t' as u16, 0x9, 5),
            (' ' as u16, 0x14, 6),
            ('u' as u16, 0x2d, 6),
            (':' as u16, 0x5c, 7),
            ('Z' as u16, 0xfd, 8),
            ('!' as u16, 0x3f8, 10),
            (0, 0x1ff8, 13),
            ('{' as u16, 0x7ffe, 15),
            (195, 0x7fff1, 19),
            (9, 0xff_ffea, 24),
            (199, 0x1ff_ffec, 25),
            (255, 0x3ff_ffee, 26),
            (249, 0xfff_fffe, 28),
            (10, 0x3fff_fffc, 30),
            (256, 0x3fff_ffff, 30),
        ] {
            let place = DECODER.symbols.iter().position(|it| *it == symbol).unwrap() as u32;
            let found = place.wrapping_sub(DECODER.offsets[length]);
            assert_eq!((found, LENGTHS[usize::from(symbol)]), (code, length as u8), "{symbol}");
        }
    }

    #[test]
    fn every_byte_comes_back() {
        let all: Vec<u8> = (0..=255).collect();
        assert_eq!(decoded(&encode(&all)).unwrap(), all);
        for byte in all {
            assert_eq!(decoded(&encode(&[byte])).unwrap(), [byte].as_slice());
            assert_eq!(decoded(&encode(&[byte; 9])).unwrap(), [byte; 9].as_slice());
        }
    }

    #[test]
    fn wrong_padding_and_the_end_symbol_are_refused() {
        // `a` is 00011.
        assert_eq!(decoded(&[0b0001_1111]).unwrap(), "a");
        for coded in [
            &[0b0001_1000][..],
            &[0b0001_1110],
            &[0b0001_1111, 0xff],
            &[0xff],
            &[0xff, 0xff, 0xff, 0xff],
            &[0xff, 0xff, 0xff, 0xfc, 0xff],
        ] {
            assert_eq!(decoded(coded), Err(Undecodable), "{coded:02x?}");
        }
    }

    #[test]
    fn a_rare_code_is_noticed_at_every_bit() {
        for byte in (0..=255).filter(|byte| LENGTHS[usize::from(*byte)] > 11 || *byte == b'"') {
            // `a` has five bits.
            for before in 0..48 {
                for after in [&b""[..], b"a"] {
                    let text = [&b"a".repeat(before), &[byte][..], after].concat();
                    assert!(may_have_rare(&encode(&text)), "{text:?}");
                }
            }
        }
        assert!(!may_have_rare(&encode(b"/img/0.webp")));
    }
}
