//! Reads and hashes an original, so that it can still be sent afterwards.

use bytes::Bytes;
use futures_util::stream::{self, Fuse, StreamExt};
use model::image::ImageFailure;
use ports::body::{BodyError, BodyStream};
use ports::{Body, Chunk};

use crate::race::yield_now;

pub(super) struct Download {
    /// Its length, as soon as that is known.
    pub(super) bytes: Option<u64>,
    pub(super) pieces: Vec<Bytes>,
    pub(super) hasher: Box<blake3::Hasher>,
    rest: Fuse<BodyStream>,
    error: Option<BodyError>,
}

impl Download {
    pub(super) fn of(body: Body) -> Download {
        let bytes = body.bytes();
        let rest = body.into_stream().fuse();
        Download { bytes, pieces: Vec::new(), hasher: Box::default(), rest, error: None }
    }

    /// Reads to the end, or until more than `bytes_max` have arrived.
    pub(super) async fn read_past(&mut self, bytes_max: u64) -> Result<(), ImageFailure> {
        while self.hasher.count() <= bytes_max {
            match self.rest.next().await {
                Some(Ok(Chunk::Data(piece))) => {
                    self.hasher.update(&piece);
                    self.pieces.push(piece);
                }
                Some(Ok(Chunk::Trailers(_))) => {}
                Some(Err(error)) => {
                    self.error = Some(error);
                    return Err(ImageFailure::Damaged);
                }
                None => {
                    self.bytes = Some(self.hasher.count());
                    break;
                }
            }
            yield_now().await;
        }
        Ok(())
    }

    pub(super) fn into_body(self) -> Body {
        let read = self.pieces.into_iter().map(|it| Ok(Chunk::Data(it))).chain(self.error.map(Err));
        Body::Stream { stream: stream::iter(read).chain(self.rest).boxed(), bytes: self.bytes }
    }
}
