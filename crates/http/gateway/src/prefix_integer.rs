//! The integers of HPACK (RFC 7541 §5.1), which QPACK has too.

use bytes::BufMut;

/// Writes an integer with a prefix of so many `bits`, after those of `pattern`.
#[inline]
pub(crate) fn put_integer(out: &mut impl BufMut, pattern: u8, bits: u32, value: usize) {
    let full = (1 << bits) - 1;
    out.put_u8(pattern | value.min(full) as u8);
    let Some(mut rest) = value.checked_sub(full) else { return };
    while rest >= 0x80 {
        out.put_u8(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.put_u8(rest as u8);
}
