//! Passing: the pieces of a body that is only streamed, for as long as a reader needs them.
//!
//! Each piece counts the readers who still need it, so no step looks at all of them: there may be
//! thousands.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::lend::Bookmark;

/// A reader's position.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// Bytes read.
    pub(super) bytes: u64,
    pub(super) piece: usize,
    pub(super) within: usize,
    pub(super) bookmark: Bookmark,
}

/// Pieces of a body, with the number of readers who have not read them yet.
#[derive(Default)]
pub(super) struct Passing {
    pieces: VecDeque<(Bytes, usize)>,
    /// Pieces that are gone.
    dropped: usize,
    /// Bytes of the others.
    pub(super) bytes: u64,
}

impl Passing {
    /// The first `pieces`, for readers at these cursors.
    pub(super) fn of<'a>(pieces: Vec<Bytes>, cursors: impl Iterator<Item = &'a Cursor>) -> Passing {
        let mut arriving = vec![0; pieces.len() + 1];
        cursors.for_each(|cursor| arriving[cursor.piece.min(pieces.len())] += 1);
        let (mut passing, mut readers) = (Passing::default(), 0);
        for (piece, arriving) in pieces.into_iter().zip(arriving) {
            readers += arriving;
            passing.add(piece, readers);
        }
        passing
    }

    /// Appends a piece for so many readers.
    pub(super) fn add(&mut self, piece: Bytes, readers: usize) {
        self.bytes += piece.len() as u64;
        self.pieces.push_back((piece, readers));
    }

    /// Whether it can still be read from the first byte.
    pub(super) fn has_its_beginning(&self) -> bool {
        self.dropped == 0
    }

    /// One more reader begins with the first piece.
    pub(super) fn enter(&mut self) {
        self.pieces.iter_mut().for_each(|(_, readers)| *readers += 1);
    }

    /// The reader at `cursor` needs nothing more.
    pub(super) fn leave(&mut self, cursor: &Cursor) {
        let read = cursor.piece.saturating_sub(self.dropped);
        self.pieces.iter_mut().skip(read).for_each(|(_, readers)| *readers -= 1);
    }

    /// The next bytes at `cursor`; `None` if no more have arrived.
    pub(super) fn read(&mut self, cursor: &mut Cursor) -> Option<Bytes> {
        loop {
            let (piece, readers) = self.pieces.get_mut(cursor.piece - self.dropped)?;
            *readers -= 1;
            let rest = piece.slice(cursor.within..);
            (cursor.piece, cursor.within) = (cursor.piece + 1, 0);
            if !rest.is_empty() {
                return Some(rest);
            }
        }
    }

    /// Drops what everyone has read.
    pub(super) fn drop_read(&mut self) {
        while let Some((piece, _)) = self.pieces.pop_front_if(|(_, readers)| *readers == 0) {
            self.bytes -= piece.len() as u64;
            self.dropped += 1;
        }
    }
}
