//! Converts hyper's body frames into `serve`'s chunks.

use bytes::Bytes;
use http_body::Frame;
use serve::Chunk;

/// The chunk for a frame of data or trailers; a frame of an unknown kind becomes empty trailers.
pub(crate) fn chunk(frame: Frame<Bytes>) -> Chunk {
    match frame.into_data() {
        Ok(data) => Chunk::Data(data),
        Err(frame) => Chunk::Trailers(frame.into_trailers().unwrap_or_default()),
    }
}
