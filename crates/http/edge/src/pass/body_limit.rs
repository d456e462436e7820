//! Limits the size of a request body that has not announced its length. If it turns out to be too
//! long, it is broken off, and the request fails with that reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::StreamExt;
use ports::{Body, BodyError, BodyStream, Chunk};

/// Notes whether a body turned out to be too long.
#[derive(Debug)]
pub(crate) struct Overrun(Option<Arc<AtomicBool>>);

impl Overrun {
    /// Whether the body has exceeded its limit by now.
    pub(crate) fn has_happened(&self) -> bool {
        self.0.as_ref().is_some_and(|overrun| overrun.load(Ordering::Acquire))
    }
}

/// Limits a `body` of unknown length to `bytes_max`.
pub(crate) fn at_most(body: Body, bytes_max: u64) -> (Body, Overrun) {
    if body.bytes().is_some() {
        return (body, Overrun(None));
    }
    let overrun = Arc::<AtomicBool>::default();
    let stream = bounded(body.into_stream(), bytes_max, overrun.clone());
    (Body::Stream { stream, bytes: None }, Overrun(Some(overrun)))
}

fn bounded(stream: BodyStream, bytes_max: u64, overrun: Arc<AtomicBool>) -> BodyStream {
    let mut left = bytes_max;
    let check = move |chunk: Result<Chunk, BodyError>| {
        let Ok(Chunk::Data(data)) = &chunk else { return chunk };
        match left.checked_sub(data.len() as u64) {
            Some(rest) => left = rest,
            None => {
                overrun.store(true, Ordering::Release);
                return Err(BodyError::Broken("it is longer than is taken here".into()));
            }
        }
        chunk
    };
    stream.map(check).boxed()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::FutureExt;
    use futures_util::stream;

    use super::*;

    fn streamed(pieces: &'static [&'static str]) -> Body {
        let pieces =
            pieces.iter().map(|piece| Ok(Chunk::Data(Bytes::from_static(piece.as_bytes()))));
        Body::Stream { stream: stream::iter(pieces).boxed(), bytes: None }
    }

    fn passes(body: Body, bytes_max: u64) -> (bool, bool) {
        let (body, overrun) = at_most(body, bytes_max);
        let chunks = body.into_stream().collect::<Vec<_>>().now_or_never().unwrap();
        (chunks.iter().all(Result::is_ok), overrun.has_happened())
    }

    #[test]
    fn a_body_of_unknown_length_breaks_off_at_the_limit() {
        assert_eq!(passes(streamed(&["ab", "cd"]), 4), (true, false));
        assert_eq!(passes(streamed(&["ab", "cde"]), 4), (false, true));
        assert_eq!(passes(streamed(&[]), 0), (true, false));
    }
}
