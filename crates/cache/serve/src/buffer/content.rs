//! The content of a fill: all of the body while it may be stored, otherwise only what the slowest
//! reader has not read yet. Once the body is stored, the fill holds nothing.

use std::fmt;

use bytes::Bytes;
use model::Object;
use ports::{Body, BodyError};

use crate::buffer::blocks::Blocks;
use crate::buffer::passing::{Cursor, Passing};
use crate::lend::Loan;

/// A body that is arriving.
pub(super) enum Content {
    /// It may be stored: all bytes so far are here.
    Collected(Blocks),
    /// It is only streamed: what somebody still has to read is here.
    Passing(Passing),
    /// It is complete, and held by the store unless it is small.
    Lent(Loan),
    /// It is private, and the request that started the fill takes it straight from its source.
    Unread(Body),
}

impl Content {
    /// Appends `chunk` for so many readers.
    pub(super) fn add(&mut self, chunk: Bytes, readers: usize) {
        match self {
            Content::Collected(blocks) => blocks.adopt(chunk),
            Content::Passing(passing) => passing.add(chunk, readers),
            // The stored body is complete, so this chunk exceeds the announced length.
            Content::Lent(_) | Content::Unread(_) => {}
        }
    }

    /// Stops collecting the body; from now on it is only streamed, to readers at these cursors.
    pub(super) fn pass<'a>(&mut self, cursors: impl Iterator<Item = &'a Cursor>) {
        if let Content::Collected(blocks) = self {
            let pieces = std::mem::take(blocks).finish();
            *self = Content::Passing(Passing::of(pieces, cursors));
        }
    }

    /// Whether all bytes so far are here.
    pub(super) fn is_collected(&self) -> bool {
        matches!(self, Content::Collected(_))
    }

    /// Whether it can still be read from the first byte.
    pub(super) fn has_its_beginning(&self) -> bool {
        match self {
            Content::Collected(_) | Content::Lent(_) | Content::Unread(_) => true,
            Content::Passing(passing) => passing.has_its_beginning(),
        }
    }

    /// All bytes so far with `last`, which no reader has seen yet; `None` if some are gone.
    pub(super) fn whole_with(&self, last: &Bytes) -> Option<Vec<Bytes>> {
        let Content::Collected(blocks) = self else { return None };
        // A small body is copied anyway when it is stored.
        if blocks.bytes() == 0 && !last.is_empty() && Object::packs(last.len() as u64) {
            return Some(vec![last.clone()]);
        }
        let mut blocks = blocks.clone();
        blocks.add(last);
        Some(blocks.finish())
    }

    /// Bytes that are only here until everyone has read them.
    pub(super) fn passing_bytes(&self) -> u64 {
        match self {
            Content::Passing(passing) => passing.bytes,
            Content::Collected(_) | Content::Lent(_) | Content::Unread(_) => 0,
        }
    }

    /// One more reader begins with the first byte.
    pub(super) fn enter(&mut self) {
        if let Content::Passing(passing) = self {
            passing.enter();
        }
    }

    /// The reader at `cursor` needs nothing more.
    pub(super) fn leave(&mut self, cursor: &Cursor) {
        if let Content::Passing(passing) = self {
            passing.leave(cursor);
        }
    }

    /// Drops what everyone has read, if it is only streamed.
    pub(super) fn drop_read(&mut self) {
        if let Content::Passing(passing) = self {
            passing.drop_read();
        }
    }

    /// The next bytes at `cursor`; `None` if no more have arrived.
    pub(super) fn read(&mut self, cursor: &mut Cursor) -> Result<Option<Bytes>, BodyError> {
        let piece = match self {
            Content::Lent(loan) => loan.piece(&mut cursor.bookmark, cursor.bytes)?,
            Content::Collected(blocks) => {
                if blocks.is_whole(cursor.piece)
                    && blocks.piece(cursor.piece, cursor.within).is_none()
                {
                    (cursor.piece, cursor.within) = (cursor.piece + 1, 0);
                }
                let piece = blocks.piece(cursor.piece, cursor.within);
                cursor.within += piece.as_ref().map_or(0, Bytes::len);
                piece
            }
            Content::Passing(passing) => passing.read(cursor),
            Content::Unread(_) => return Err(BodyError::Broken("it is another request's".into())),
        };
        cursor.bytes += piece.as_ref().map_or(0, |piece| piece.len() as u64);
        Ok(piece)
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Content::Collected(_) => "Collected",
            Content::Passing(_) => "Passing",
            Content::Lent(_) => "Lent",
            Content::Unread(_) => "Unread",
        })
    }
}
