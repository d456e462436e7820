//! Keeps what is needed to send an idempotent request again (RFC 9110 §9.2.2), if the origin had
//! closed its connection unnoticed.
//!
//! A streamed body is recorded as it is sent. Once it is longer than [`REPLAY_BYTES_MAX`], the
//! request cannot be repeated.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::{StreamExt, stream};
use http::request::Parts;
use http::{Method, Request};
use model::limits::origins::REPLAY_BYTES_MAX;
use parking_lot::Mutex;
use ports::{Body, BodyError, BodyStream, Chunk};

use crate::message::{Message, Outgoing, Upload};

/// The body of a request that may be repeated.
pub(super) struct Replay(Kept);

enum Kept {
    Copy(Body),
    /// The first attempt reads from the recording until the second one takes it.
    Recorded(Arc<Mutex<Option<Recording>>>, Option<u64>),
}

struct Recording {
    /// What was read so far; none once that is too much, or the body has failed.
    read: Option<Vec<Chunk>>,
    bytes: usize,
    rest: stream::Fuse<BodyStream>,
}

/// A request over HTTP/2 that may be repeated.
pub(super) struct Spare {
    head: Parts,
    body: Replay,
}

impl Replay {
    /// Returns the body to send first, and its replay if `method` is idempotent.
    pub(super) fn of(method: &Method, body: Body) -> (Body, Option<Replay>) {
        if !caching::is_safe(method) && ![Method::PUT, Method::DELETE].contains(method) {
            return (body, None);
        }
        let (body, kept) = match body {
            Body::Empty => (Body::Empty, Kept::Copy(Body::Empty)),
            Body::Whole { chunks, bytes } => {
                let copy = Body::Whole { chunks: Arc::clone(&chunks), bytes };
                (Body::Whole { chunks, bytes }, Kept::Copy(copy))
            }
            Body::Stream { stream, bytes } => {
                let recording = Recording { read: Some(Vec::new()), bytes: 0, rest: stream.fuse() };
                let shared = Arc::new(Mutex::new(Some(recording)));
                let kept = Kept::Recorded(Arc::clone(&shared), bytes);
                let stream = stream::poll_fn(move |cx| match &mut *shared.lock() {
                    Some(recording) => recording.poll_next(cx),
                    None => Poll::Ready(Some(Err(BodyError::Closed))),
                });
                (Body::Stream { stream: stream.boxed(), bytes }, kept)
            }
        };
        (body, Some(Replay(kept)))
    }

    /// The body again, unless too much of it is gone.
    pub(super) fn body(self) -> Option<Body> {
        match self.0 {
            Kept::Copy(body) => Some(body),
            Kept::Recorded(shared, bytes) => {
                let Recording { read, rest, .. } = shared.lock().take()?;
                let stream = stream::iter(read?).map(Ok).chain(rest).boxed();
                Some(Body::Stream { stream, bytes })
            }
        }
    }

    /// Copies the head of `message`, whose body this is, since h2 consumes it.
    pub(super) fn with_head(self, message: &Message) -> Spare {
        let (mut head, ()) = Request::new(()).into_parts();
        head.method = message.method().clone();
        head.uri = message.uri().clone();
        head.headers = message.headers().clone();
        Spare { head, body: self }
    }
}

impl Spare {
    /// The request again, unless too much of its body is gone.
    pub(super) fn message(self, upload: &Upload) -> Option<Message> {
        let body = self.body.body()?;
        Some(Request::from_parts(self.head, Outgoing::new(body, upload.witness())))
    }
}

impl Recording {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Chunk, BodyError>>> {
        let Some(piece) = ready!(self.rest.poll_next_unpin(cx)) else { return Poll::Ready(None) };
        if let Ok(Chunk::Data(data)) = &piece {
            self.bytes = self.bytes.saturating_add(data.len());
        }
        match (&mut self.read, &piece) {
            (Some(read), Ok(chunk)) if self.bytes <= REPLAY_BYTES_MAX => read.push(chunk.clone()),
            _ => self.read = None,
        }
        Poll::Ready(Some(piece))
    }
}
