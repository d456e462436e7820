//! Reads a body in pieces that end where its reader wants them to.

use bytes::Bytes;
use caching::ByteRange;
use futures_channel::oneshot;
use futures_util::{StreamExt, stream};
use ports::{BodyStream, Chunk};

/// A body that is a range of an object.
pub(crate) struct Cutter {
    body: BodyStream,
    /// What has arrived and was not taken yet.
    rest: Bytes,
    /// The offset of the next byte in the object.
    at: u64,
    last: u64,
    is_broken: bool,
}

impl Cutter {
    /// For a `body` that has the bytes `range`.
    pub(crate) fn new(body: BodyStream, range: ByteRange) -> Cutter {
        Cutter { body, rest: Bytes::new(), at: range.first, last: range.last, is_broken: false }
    }

    /// The next `bytes`. When that stream ends or is dropped, `successor` gets the rest, unless the
    /// body has broken off.
    pub(crate) fn cut(self, bytes: u64, successor: Option<oneshot::Sender<Cutter>>) -> BodyStream {
        let end = self.at + bytes;
        let next = move |mut held: Held| async move {
            let cutter = held.cutter.as_mut()?;
            if cutter.at == end {
                cutter.release().await;
                return None;
            }
            Some((Ok(Chunk::Data(cutter.next(end - cutter.at).await?)), held))
        };
        stream::unfold(Held { cutter: Some(self), successor }, next).boxed()
    }

    /// The next bytes, at most so many; `None` if the body has broken off.
    async fn next(&mut self, bytes_max: u64) -> Option<Bytes> {
        while self.rest.is_empty() && !self.is_broken {
            match self.body.next().await {
                Some(Ok(Chunk::Data(data))) => self.rest = data,
                Some(Ok(Chunk::Trailers(_))) => {}
                None | Some(Err(_)) => self.is_broken = true,
            }
        }
        let piece = match usize::try_from(bytes_max) {
            Ok(bytes) if bytes < self.rest.len() => self.rest.split_to(bytes),
            // As a whole it may still become a block without a copy.
            Ok(_) | Err(_) => std::mem::take(&mut self.rest),
        };
        self.at += piece.len() as u64;
        (!self.is_broken).then_some(piece)
    }

    /// Discards the bytes before `offset`, and returns whether all of them came.
    pub(crate) async fn skip_to(&mut self, offset: u64) -> bool {
        while self.at < offset && self.next(offset - self.at).await.is_some() {}
        !self.is_broken
    }

    /// Discards the `known` bytes, and returns whether the body goes on with just these.
    pub(crate) async fn skip_same(&mut self, mut known: &[u8]) -> bool {
        while !known.is_empty()
            && let Some(piece) = self.next(known.len() as u64).await
            && let Some(rest) = known.strip_prefix(&*piece)
        {
            known = rest;
        }
        known.is_empty()
    }

    /// All that was not taken yet.
    pub(crate) fn into_rest(self) -> BodyStream {
        let first = (!self.rest.is_empty()).then_some(Ok(Chunk::Data(self.rest)));
        stream::iter(first).chain(self.body).boxed()
    }

    /// Reads the end of the body if all bytes were taken, so that its connection is used again.
    async fn release(&mut self) {
        if self.at > self.last {
            while let Some(Ok(Chunk::Trailers(_))) = self.body.next().await {}
        }
    }
}

/// A body while one fill reads it.
struct Held {
    cutter: Option<Cutter>,
    successor: Option<oneshot::Sender<Cutter>>,
}

impl Drop for Held {
    fn drop(&mut self) {
        let rest = self.cutter.take().filter(|it| !it.is_broken && it.at <= it.last);
        if let Some((rest, successor)) = rest.zip(self.successor.take()) {
            drop(successor.send(rest));
        }
    }
}
