//! Bodies that arrive over HTTP/2, whose small frames are joined while nobody reads them.
//!
//! h2 needs about 256 bytes for each unread frame, and closes a connection that has too many. A gRPC
//! stream has thousands within its window. Joined, they take only their own bytes, and flow control
//! bounds those: the window opens when they are read, not when they are joined.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};

use bytes::{Bytes, BytesMut};
use h2::RecvStream;
use model::limits::CHUNK_BYTES_MAX;
use parking_lot::Mutex;
use ports::Chunk;

/// Bytes from which on h2 does not count a frame against its budget.
pub const SMALL_FRAME_BYTES: usize = 256;

/// The bodies that are arriving on one connection.
#[derive(Default)]
pub struct Bodies(Mutex<Vec<Weak<Mutex<Unread>>>>);

/// One of them.
pub struct IncomingBody(Arc<Mutex<Unread>>);

struct Unread {
    stream: RecvStream,
    pieces: VecDeque<Bytes>,
    /// What follows the pieces.
    joined: BytesMut,
    reader: Option<Waker>,
}

impl Bodies {
    /// Adds the body of `stream`.
    pub fn add(&self, stream: RecvStream) -> IncomingBody {
        let unread =
            Unread { stream, pieces: VecDeque::new(), joined: BytesMut::new(), reader: None };
        let body = Arc::new(Mutex::new(unread));
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|it| it.strong_count() > 0);
        }
        all.push(Arc::downgrade(&body));
        IncomingBody(body)
    }

    /// Takes all unread frames from h2.
    pub fn join_frames(&self) {
        self.0.lock().retain(|it| it.upgrade().map(|it| it.lock().join_frames()).is_some());
    }
}

impl IncomingBody {
    /// The next piece, whose place in the windows is free again.
    pub async fn next(&mut self) -> Result<Option<Chunk>, h2::Error> {
        poll_fn(|cx| {
            let mut unread = self.0.lock();
            let next = unread.poll_next(cx);
            unread.reader = next.is_pending().then(|| cx.waker().clone());
            next
        })
        .await
    }
}

impl Unread {
    /// h2 repeats the end of the data, or its error, for the reader. It keeps one waker: the reader's.
    fn join_frames(&mut self) {
        let mut cx = Context::from_waker(self.reader.as_ref().unwrap_or(Waker::noop()));
        while let Poll::Ready(Some(Ok(data))) = self.stream.poll_data(&mut cx) {
            if data.len() < SMALL_FRAME_BYTES || !self.joined.is_empty() {
                self.joined.extend_from_slice(&data);
            } else {
                self.pieces.push_back(data);
            }
        }
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Chunk>, h2::Error>> {
        let mut data = self.pieces.pop_front().unwrap_or_default();
        if data.is_empty() && !self.joined.is_empty() {
            data = self.joined.split_to(self.joined.len().min(CHUNK_BYTES_MAX)).freeze();
        }
        // A frame without data may only say that the body is over.
        while data.is_empty() {
            match ready!(self.stream.poll_data(cx)) {
                Some(frame) => data = frame?,
                None => return self.stream.poll_trailers(cx).map_ok(|it| it.map(Chunk::Trailers)),
            }
        }
        // Fails only if more is released than there was.
        _ = self.stream.flow_control().release_capacity(data.len());
        Poll::Ready(Ok(Some(Chunk::Data(data))))
    }
}
