//! Lend: how readers hold a cached body while they send it.
//!
//! Readers own small bodies. Large bodies are owned by the store, which also holds evicted ones for
//! their readers as long as there is room. So a thousand viewers who stop reading cannot use more
//! memory than the store allows. A reader whose body is gone gets an error, and the viewer's edge
//! then fetches the rest.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use bytes::Bytes;
use caching::ByteRange;
use futures_util::{Stream, StreamExt};
use model::limits::CHUNK_BYTES_MAX;
use ports::body::Cut;
use ports::{Body, BodyError, Chunk, Entry, Host};

/// A reader's access to a complete body.
#[derive(Clone)]
pub(crate) enum Loan {
    /// A body no larger than one chunk, owned by the reader.
    Own(Arc<[Bytes]>),
    /// A body of this many bytes, owned by the store.
    Stored(Weak<Entry>, u64, Arc<dyn Host>),
}

impl Loan {
    /// The body of `entry`, which must have one.
    pub(crate) fn of(host: &Arc<dyn Host>, entry: &Arc<Entry>) -> Loan {
        let copy = entry.copy().expect("only what has a body is lent");
        if !entry.is_lent() {
            return Loan::Own(copy.object.body());
        }
        copy.note_reading(host.now());
        Loan::Stored(Arc::downgrade(entry), copy.object.body_bytes, host.clone())
    }

    /// The bytes from offset `at` to the end of their piece; `None` at the end of the body.
    pub(crate) fn piece(
        &self,
        bookmark: &mut Bookmark,
        at: u64,
    ) -> Result<Option<Bytes>, BodyError> {
        match self {
            Loan::Own(pieces) => Ok(bookmark.piece(pieces, at)),
            Loan::Stored(_, bytes, _) if at >= *bytes => Ok(None),
            Loan::Stored(entry, _, host) => {
                let entry = entry.upgrade().ok_or(BodyError::Evicted)?;
                let copy = entry.copy().expect("only what has a body is lent");
                copy.note_reading(host.now());
                Ok(bookmark.piece(copy.object.pieces(), at))
            }
        }
    }
}

/// A reader's last position: the index of a piece, and the number of bytes before it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Bookmark {
    number: usize,
    before: u64,
}

impl Bookmark {
    fn piece(&mut self, pieces: &[Bytes], at: u64) -> Option<Bytes> {
        if at < self.before {
            *self = Bookmark::default();
        }
        loop {
            let piece = pieces.get(self.number)?;
            let within = usize::try_from(at - self.before).ok()?;
            if within < piece.len() {
                return Some(piece.slice(within..));
            }
            self.before += piece.len() as u64;
            self.number += 1;
        }
    }
}

/// The part of the body of `entry` that `cut` selects.
pub(crate) fn body(host: &Arc<dyn Host>, entry: &Arc<Entry>, cut: Cut) -> Body {
    let object = &entry.copy().expect("only what has a body is lent").object;
    let bytes = object.body_bytes;
    if bytes == 0 {
        return Body::Empty;
    }
    if !entry.is_lent() {
        return cut.of(Body::Whole { chunks: object.body(), bytes });
    }
    let (parts, end, bytes) = match cut {
        Cut::Whole => (vec![(Bytes::new(), ByteRange { first: 0, last: bytes - 1 })], None, bytes),
        Cut::Part(range) => (vec![(Bytes::new(), range)], None, range.bytes()),
        Cut::Parts(frame) => (frame.parts, Some(frame.end), frame.bytes),
    };
    let loan = Loan::of(host, entry);
    let reading = Reading { loan, bookmark: Bookmark::default(), parts: parts.into(), end };
    Body::Stream { stream: reading.boxed(), bytes: Some(bytes) }
}

/// The ranges of a body that a reader wants, in order, with the bytes to send before each and after
/// the last one.
struct Reading {
    loan: Loan,
    bookmark: Bookmark,
    parts: VecDeque<(Bytes, ByteRange)>,
    end: Option<Bytes>,
}

impl Reading {
    fn next_piece(&mut self) -> Result<Option<Bytes>, BodyError> {
        let Some((head, left)) = self.parts.front_mut() else { return Ok(self.end.take()) };
        if !head.is_empty() {
            return Ok(Some(std::mem::take(head)));
        }
        let piece = self.loan.piece(&mut self.bookmark, left.first)?;
        let mut piece = piece.ok_or_else(|| BodyError::Broken("a kept body is short".into()))?;
        piece.truncate(usize::try_from(left.bytes()).unwrap_or(usize::MAX).min(CHUNK_BYTES_MAX));
        match left.first + piece.len() as u64 {
            first if first <= left.last => left.first = first,
            _ => drop(self.parts.pop_front()),
        }
        Ok(Some(piece))
    }
}

impl Stream for Reading {
    type Item = Result<Chunk, BodyError>;

    fn poll_next(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let reading = self.get_mut();
        let piece = reading.next_piece().transpose();
        if let Some(Err(_)) = piece {
            (reading.parts, reading.end) = (VecDeque::new(), None);
        }
        Poll::Ready(piece.map(|piece| piece.map(Chunk::Data)))
    }
}
