//! Checks what a viewer sends on its two QPACK streams (RFC 9204 §4.2).
//!
//! Without a dynamic table there is almost nothing to say: an encoder may set the table's capacity
//! to 0, and a decoder may cancel streams.

/// Who speaks on a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Speaker {
    /// The viewer's encoder.
    Encoder,
    /// The viewer's decoder.
    Decoder,
}

/// An instruction that needs a dynamic table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unfounded;

/// Checks the instructions of one stream.
pub(crate) struct Instructions {
    speaker: Speaker,
    /// Whether the last instruction's number goes on.
    is_open: bool,
}

impl Instructions {
    pub(crate) fn of(speaker: Speaker) -> Instructions {
        Instructions { speaker, is_open: false }
    }

    /// Checks the next bytes.
    pub(crate) fn check(&mut self, bytes: &[u8]) -> Result<(), Unfounded> {
        bytes.iter().try_for_each(|byte| self.byte(*byte))
    }

    fn byte(&mut self, byte: u8) -> Result<(), Unfounded> {
        if self.is_open {
            self.is_open = byte & 0x80 != 0;
            return Ok(());
        }
        match (self.speaker, byte) {
            // Set Dynamic Table Capacity, to 0.
            (Speaker::Encoder, 0b0010_0000) => Ok(()),
            // Stream Cancellation.
            (Speaker::Decoder, 0b0100_0000..0b1000_0000) => {
                self.is_open = byte == 0b0111_1111;
                Ok(())
            }
            (Speaker::Encoder | Speaker::Decoder, _) => Err(Unfounded),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_needs_no_dynamic_table_may_be_said() {
        for (speaker, said, expect) in [
            (Speaker::Encoder, &[0x20, 0x20][..], Ok(())),
            (Speaker::Encoder, &[0x21], Err(Unfounded)),
            // An insertion (RFC 9204 §4.3.2).
            (Speaker::Encoder, &[0xc0, 0x01, b'a'], Err(Unfounded)),
            (Speaker::Decoder, &[0x44, 0x7f, 0xff, 0x01, 0x48], Ok(())),
            // Acknowledges a section, then counts insertions.
            (Speaker::Decoder, &[0x84], Err(Unfounded)),
            (Speaker::Decoder, &[0x7f, 0x01, 0x01], Err(Unfounded)),
        ] {
            assert_eq!(Instructions::of(speaker).check(said), expect, "{speaker:?} {said:02x?}");
        }
    }
}
