//! Blocks: the memory of a body that is collected to be stored, copied from the read buffers of
//! connections.
//!
//! A read buffer has its full size however little was read, and a slice of it keeps all of it in
//! memory. A block uses no more memory than it has bytes, so a body that arrived byte by byte needs
//! no more than one that arrived at once.

use std::mem;

use bytes::Bytes;
use model::limits::BLOCK_BYTES;

/// The part of a body that has arrived, from its first byte.
#[derive(Clone, Debug, Default)]
pub(crate) struct Blocks {
    whole: Vec<Bytes>,
    begun: Vec<u8>,
    bytes: u64,
    expected: u64,
}

impl Blocks {
    /// The start of a body that has `bytes` bytes, if known.
    pub(crate) fn expecting(bytes: Option<u64>) -> Blocks {
        Blocks { expected: bytes.unwrap_or_default(), ..Blocks::default() }
    }

    /// Appends `chunk`.
    pub(crate) fn add(&mut self, mut chunk: &[u8]) {
        while !chunk.is_empty() {
            if self.begun.is_empty() {
                let left = usize::try_from(self.expected.saturating_sub(self.bytes));
                let due = left.unwrap_or(usize::MAX).max(chunk.len());
                self.begun.reserve_exact(due.min(BLOCK_BYTES));
            }
            let room = BLOCK_BYTES - self.begun.len();
            let (now, later) = chunk.split_at(chunk.len().min(room));
            self.begun.extend_from_slice(now);
            self.bytes += now.len() as u64;
            chunk = later;
            if self.begun.len() == BLOCK_BYTES {
                self.seal();
            }
        }
    }

    /// Appends `chunk`, without a copy if it is the next block and has memory of its own, as what
    /// peers send from their caches.
    pub(crate) fn adopt(&mut self, chunk: Bytes) {
        if !self.begun.is_empty() || chunk.len() != BLOCK_BYTES || !chunk.is_unique() {
            return self.add(&chunk);
        }
        self.bytes += chunk.len() as u64;
        self.begun = chunk.into();
        self.seal();
    }

    fn seal(&mut self) {
        if !self.begun.is_empty() {
            // This frees the unused capacity.
            self.whole.push(mem::take(&mut self.begun).into_boxed_slice().into());
        }
    }

    /// The number of bytes so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Block `number` from byte `from` on; `None` if no more has arrived. An unfinished block is
    /// copied.
    pub(crate) fn piece(&self, number: usize, from: usize) -> Option<Bytes> {
        let piece = match self.whole.get(number) {
            Some(block) => block.slice(from..),
            None if number == self.whole.len() => Bytes::copy_from_slice(self.begun.get(from..)?),
            None => return None,
        };
        (!piece.is_empty()).then_some(piece)
    }

    /// Whether block `number` is finished.
    pub(crate) fn is_whole(&self, number: usize) -> bool {
        number < self.whole.len()
    }

    /// All blocks.
    pub(crate) fn finish(mut self) -> Vec<Bytes> {
        self.seal();
        self.whole
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_takes_the_same_blocks_however_it_came() {
        let content: Vec<u8> = (0..BLOCK_BYTES * 2 + 7).map(|at| at as u8).collect();
        for (expected, step) in [(None, 1), (None, 1_400), (Some(content.len() as u64), 1_400)] {
            let mut blocks = Blocks::expecting(expected);
            content.chunks(step).for_each(|chunk| blocks.add(chunk));
            let sizes: Vec<usize> = blocks.clone().finish().iter().map(Bytes::len).collect();
            assert_eq!(sizes, [BLOCK_BYTES, BLOCK_BYTES, 7]);
            assert_eq!(blocks.finish().concat(), content);
        }
    }

    #[test]
    fn a_block_is_only_taken_as_it_is_if_nothing_else_stays_in_memory_with_it() {
        let (own, buffer) = (vec![1; BLOCK_BYTES], Bytes::from(vec![2; 2 * BLOCK_BYTES]));
        let (address, mut blocks) = (own.as_ptr(), Blocks::default());
        blocks.adopt(own.into());
        blocks.adopt(buffer.slice(..BLOCK_BYTES));
        assert!(buffer.is_unique());
        assert_eq!(blocks.finish()[0].as_ptr(), address);
    }

    #[test]
    fn what_has_come_can_be_read_before_its_block_is_whole() {
        let mut blocks = Blocks::default();
        blocks.add(b"abc");
        assert_eq!(blocks.piece(0, 1), Some(Bytes::from_static(b"bc")));
        assert_eq!((blocks.piece(0, 3), blocks.piece(1, 0)), (None, None));
        assert!(!blocks.is_whole(0));
    }
}
