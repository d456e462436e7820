//! Passes a request's body from the connection, which reads it, to its reader in `serve`.
//!
//! Nothing is read before the reader asks for it, and then one piece at a time. That provides
//! backpressure, and it determines when `100 Continue` is sent. If one side stops, the other is
//! notified.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use futures_util::Stream;
use parking_lot::Mutex;
use ports::{BodyError, Chunk};

/// The connection's end. If it is dropped before the body is complete, the reader gets an error.
pub(crate) struct Upload(Arc<Mutex<Shared>>);

/// The reader's end.
pub(crate) struct Uploaded(Arc<Mutex<Shared>>);

#[derive(Default)]
struct Shared {
    piece: Option<Chunk>,
    failure: Option<BodyError>,
    stage: Stage,
    reader: Option<Waker>,
    connection: Option<Waker>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    /// The reader has not asked for anything yet.
    #[default]
    Unasked,
    /// The reader has started: one piece at a time is kept ready for it.
    Asked,
    /// The last piece was passed on.
    Over,
    /// The reader was dropped.
    Abandoned,
}

/// What the reader wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wish {
    /// The next piece.
    Next,
    /// Nothing for now.
    Wait,
    /// Nothing, ever.
    Nothing,
}

/// Both ends of one body.
pub(crate) fn upload() -> (Upload, Uploaded) {
    let shared = Arc::default();
    (Upload(Arc::clone(&shared)), Uploaded(shared))
}

impl Upload {
    /// What the reader wants; `cx` is woken when that changes.
    pub(crate) fn wish(&self, cx: &mut Context<'_>) -> Wish {
        let mut shared = self.0.lock();
        match (shared.stage, &shared.piece) {
            (Stage::Asked, None) => Wish::Next,
            (Stage::Asked, Some(_)) | (Stage::Unasked, _) => {
                note(&mut shared.connection, cx);
                Wish::Wait
            }
            (Stage::Over | Stage::Abandoned, _) => Wish::Nothing,
        }
    }

    /// Whether the reader does not want the rest.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.0.lock().stage == Stage::Abandoned
    }

    /// Passes on a piece that is not the last.
    pub(crate) fn give(&self, piece: Chunk) {
        self.change(|shared| shared.piece = Some(piece));
    }

    /// Passes on the last piece, if there is one, and completes the body.
    pub(crate) fn end(&self, piece: Option<Chunk>) {
        self.change(|shared| {
            shared.piece = piece;
            shared.stage = Stage::Over;
        });
    }

    /// Ends the body with an error.
    pub(crate) fn break_off(&self, reason: &str) {
        self.change(|shared| {
            shared.failure = Some(BodyError::Broken(reason.to_owned()));
            shared.stage = Stage::Over;
        });
    }

    fn change(&self, change: impl FnOnce(&mut Shared)) {
        let mut shared = self.0.lock();
        match shared.stage {
            Stage::Unasked | Stage::Asked => {
                change(&mut shared);
                let reader = shared.reader.take();
                drop(shared);
                reader.into_iter().for_each(Waker::wake);
            }
            Stage::Over | Stage::Abandoned => {}
        }
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.break_off("the viewer left");
    }
}

impl Stream for Uploaded {
    type Item = Result<Chunk, BodyError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut shared = self.0.lock();
        let next = match (shared.piece.take(), shared.failure.take(), shared.stage) {
            (Some(piece), failure, _) => {
                shared.failure = failure;
                Poll::Ready(Some(Ok(piece)))
            }
            (None, Some(failure), _) => Poll::Ready(Some(Err(failure))),
            (None, None, Stage::Over | Stage::Abandoned) => Poll::Ready(None),
            (None, None, Stage::Unasked | Stage::Asked) => {
                shared.stage = Stage::Asked;
                note(&mut shared.reader, cx);
                Poll::Pending
            }
        };
        let connection = shared.connection.take();
        drop(shared);
        connection.into_iter().for_each(Waker::wake);
        next
    }
}

impl Drop for Uploaded {
    fn drop(&mut self) {
        let mut shared = self.0.lock();
        if shared.stage != Stage::Over {
            shared.stage = Stage::Abandoned;
        }
        let connection = shared.connection.take();
        drop(shared);
        connection.into_iter().for_each(Waker::wake);
    }
}

fn note(place: &mut Option<Waker>, cx: &Context<'_>) {
    match place {
        Some(waker) => waker.clone_from(cx.waker()),
        None => *place = Some(cx.waker().clone()),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::{FutureExt, StreamExt};

    use super::*;

    fn piece(content: &'static str) -> Chunk {
        Chunk::Data(Bytes::from_static(content.as_bytes()))
    }

    fn next(reader: &mut Uploaded) -> Poll<Option<Result<String, BodyError>>> {
        let next = reader.next().now_or_never();
        next.map_or(Poll::Pending, |next| {
            Poll::Ready(next.map(|chunk| match chunk? {
                Chunk::Data(data) => Ok(String::from_utf8(data.into()).unwrap()),
                Chunk::Trailers(_) => Ok("trailers".into()),
            }))
        })
    }

    #[test]
    fn a_piece_is_read_only_when_the_reader_asks_for_it() {
        let (upload, mut reader) = upload();
        let mut cx = Context::from_waker(Waker::noop());
        assert_eq!(upload.wish(&mut cx), Wish::Wait);
        assert_eq!(next(&mut reader), Poll::Pending);
        assert_eq!(upload.wish(&mut cx), Wish::Next);
        upload.give(piece("a"));
        assert_eq!(upload.wish(&mut cx), Wish::Wait);
        assert_eq!(next(&mut reader), Poll::Ready(Some(Ok("a".into()))));
        assert_eq!(upload.wish(&mut cx), Wish::Next);
        upload.end(Some(piece("b")));
        assert_eq!(upload.wish(&mut cx), Wish::Nothing);
        assert_eq!(next(&mut reader), Poll::Ready(Some(Ok("b".into()))));
        assert_eq!(next(&mut reader), Poll::Ready(None));
    }

    #[test]
    fn an_incomplete_body_ends_in_an_error() {
        let (upload, mut reader) = upload();
        upload.give(piece("a"));
        drop(upload);
        assert_eq!(next(&mut reader), Poll::Ready(Some(Ok("a".into()))));
        assert!(matches!(next(&mut reader), Poll::Ready(Some(Err(_)))));
        assert_eq!(next(&mut reader), Poll::Ready(None));
    }

    #[test]
    fn nothing_is_read_for_a_dropped_reader() {
        let (upload, reader) = upload();
        drop(reader);
        assert_eq!(upload.wish(&mut Context::from_waker(Waker::noop())), Wish::Nothing);
    }
}
