//! A body that is sent to a viewer or an origin, checked against its announced length.
//!
//! Bytes in memory are sent without copying. A stream is polled only when there is room, which
//! provides backpressure. A body that fails, or has another length than announced, ends in an
//! error: the connection or stream is then aborted, so the body never looks complete.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, stream};
use ports::{Body, BodyError, BodyStream, Chunk};

/// A body that is checked against its announced length.
pub struct Measured(Content);

enum Content {
    Over,
    Whole { chunks: Arc<[Bytes]>, next: usize, left: u64 },
    Stream { stream: BodyStream, left: Option<u64> },
}

impl Measured {
    /// Takes `body` at the length that it announces.
    pub fn new(body: Body) -> Measured {
        Measured(match body {
            Body::Empty => Content::Over,
            Body::Whole { chunks, bytes } => Content::Whole { chunks, next: 0, left: bytes },
            Body::Stream { stream, bytes: Some(0) } => empty(stream),
            Body::Stream { stream, bytes } => Content::Stream { stream, left: bytes },
        })
    }

    /// The next piece; none after trailers, an error or the end.
    pub fn poll_piece(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Chunk, BodyError>>> {
        let piece = ready!(self.poll_content(cx));
        match piece {
            Some(Ok(Chunk::Data(_))) => {}
            Some(Ok(Chunk::Trailers(_)) | Err(_)) | None => self.0 = Content::Over,
        }
        Poll::Ready(piece)
    }

    /// Whether the body is complete, including trailers.
    pub fn is_over(&self) -> bool {
        match &self.0 {
            Content::Over => true,
            Content::Whole { left, .. } => *left == 0,
            // Trailers may follow.
            Content::Stream { .. } => false,
        }
    }

    /// The bytes that are still to come, if that is known.
    pub fn left(&self) -> Option<u64> {
        match &self.0 {
            Content::Over => Some(0),
            Content::Whole { left, .. } => Some(*left),
            Content::Stream { left, .. } => *left,
        }
    }

    fn poll_content(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Chunk, BodyError>>> {
        match &mut self.0 {
            Content::Over => Poll::Ready(None),
            Content::Whole { chunks, next, left } => {
                let chunk = chunks.get(*next).cloned();
                *next += 1;
                Poll::Ready(measured(chunk.map(|chunk| Ok(Chunk::Data(chunk))), left))
            }
            Content::Stream { stream, left: Some(left) } => {
                Poll::Ready(measured(ready!(stream.poll_next_unpin(cx)), left))
            }
            Content::Stream { stream, left: None } => stream.poll_next_unpin(cx),
        }
    }
}

/// A stream without data, which may have trailers. If it has already ended, the head can say so:
/// gRPC tells by that whether a call has failed.
fn empty(mut stream: BodyStream) -> Content {
    match stream.next().now_or_never() {
        Some(None) => Content::Over,
        Some(Some(piece)) => {
            let stream = stream::iter([piece]).chain(stream).boxed();
            Content::Stream { stream, left: Some(0) }
        }
        None => Content::Stream { stream, left: Some(0) },
    }
}

/// Checks `next` against the number of announced bytes that are still missing.
fn measured(
    next: Option<Result<Chunk, BodyError>>,
    left: &mut u64,
) -> Option<Result<Chunk, BodyError>> {
    match next {
        Some(Ok(Chunk::Data(data))) => match left.checked_sub(data.len() as u64) {
            Some(rest) => {
                *left = rest;
                Some(Ok(Chunk::Data(data)))
            }
            None => Some(Err(BodyError::Broken("it was longer than announced".into()))),
        },
        Some(Ok(Chunk::Trailers(_))) | None if *left > 0 => {
            Some(Err(BodyError::Broken("it was shorter than announced".into())))
        }
        other => other,
    }
}
