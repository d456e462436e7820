//! Bodies: empty, complete in memory, or still arriving. Their bytes are not copied on the way.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::{iter, mem};

use bytes::Bytes;
use caching::{ByteRange, Multipart};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use http::HeaderMap;

/// A piece of a body.
#[derive(Clone, Debug)]
pub enum Chunk {
    /// Content.
    Data(Bytes),
    /// Trailer fields (RFC 9110 §6.5), after which nothing follows.
    Trailers(HeaderMap),
}

/// Why a body ended early. A node that passes the body on must not end it cleanly either.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    /// It broke off, and another hop may have the rest.
    #[error("the body broke off: {0}")]
    Broken(String),
    /// The origin broke it off, and the node that asked the origin has already retried. If nodes
    /// further down retried too, the origin would get many more requests.
    #[error("the origin broke the body off")]
    GivenUp,
    /// It was evicted from the cache while its reader was not reading.
    #[error("the body left the cache before it was read")]
    Evicted,
    /// This node ended a WebSocket, because it was idle or the node stops.
    #[error("the node closed the WebSocket")]
    Closed,
}

/// A body that is still arriving.
pub type BodyStream = BoxStream<'static, Result<Chunk, BodyError>>;

/// A body.
pub enum Body {
    /// No content.
    Empty,
    /// It is complete.
    Whole {
        /// The content, in the chunks in which it arrived.
        chunks: Arc<[Bytes]>,
        /// The size of all chunks.
        bytes: u64,
    },
    /// It is still arriving.
    Stream {
        /// The rest of it.
        stream: BodyStream,
        /// How many bytes will arrive, if known.
        bytes: Option<u64>,
    },
}

impl Body {
    /// A body of one chunk.
    pub fn from_bytes(content: Bytes) -> Body {
        let bytes = content.len() as u64;
        if bytes == 0 { Body::Empty } else { Body::Whole { chunks: [content].into(), bytes } }
    }

    /// Its size in bytes, if known.
    pub fn bytes(&self) -> Option<u64> {
        match self {
            Body::Empty => Some(0),
            Body::Whole { bytes, .. } => Some(*bytes),
            Body::Stream { bytes, .. } => *bytes,
        }
    }

    /// The body as a stream.
    pub fn into_stream(self) -> BodyStream {
        match self {
            Body::Empty => stream::empty().boxed(),
            Body::Whole { chunks, .. } => {
                let count = chunks.len();
                stream::iter((0..count).map(move |at| Ok(Chunk::Data(chunks[at].clone())))).boxed()
            }
            Body::Stream { stream, .. } => stream,
        }
    }

    /// The same body, which keeps `held` until it has arrived or is dropped. `see` is called for
    /// each piece, and for an error.
    pub fn holding<T: Send + 'static>(
        self,
        held: T,
        see: fn(&mut T, &Result<Chunk, BodyError>),
    ) -> Body {
        let Body::Stream { mut stream, bytes } = self else { return self };
        let mut held = Some(held);
        let stream = stream::poll_fn(move |context| {
            let piece = ready!(stream.poll_next_unpin(context));
            match (&piece, &mut held) {
                (Some(piece), Some(held)) => see(held, piece),
                _ => held = None,
            }
            Poll::Ready(piece)
        });
        Body::Stream { stream: stream.boxed(), bytes }
    }

    /// The same body. `see` is called with each piece of its content, once that has arrived.
    pub fn inspect(self, see: impl Fn(&Bytes) + Send + 'static) -> Body {
        match self {
            Body::Empty => self,
            Body::Whole { ref chunks, .. } => {
                chunks.iter().for_each(see);
                self
            }
            Body::Stream { stream, bytes } => {
                let stream = stream.inspect(move |piece| {
                    if let Ok(Chunk::Data(data)) = piece {
                        see(data);
                    }
                });
                Body::Stream { stream: stream.boxed(), bytes }
            }
        }
    }

    /// The whole content in one piece; `None` if `reserve` refuses the size of a chunk.
    pub async fn collect(
        self,
        mut reserve: impl FnMut(usize) -> bool,
    ) -> Result<Option<Bytes>, BodyError> {
        let (mut stream, mut chunks) = (self.into_stream(), Vec::new());
        while let Some(chunk) = stream.next().await {
            match chunk? {
                Chunk::Data(data) if reserve(data.len()) => chunks.push(data),
                Chunk::Data(_) => return Ok(None),
                Chunk::Trailers(_) => {}
            }
        }
        Ok(Some(joined(chunks)))
    }

    /// The bytes `range` of the body.
    pub fn slice(self, range: ByteRange) -> Body {
        let bytes = range.bytes();
        match self {
            Body::Empty => Body::Empty,
            Body::Whole { chunks, .. } => {
                Body::Whole { chunks: cut(&chunks, range).collect(), bytes }
            }
            Body::Stream { stream, .. } => {
                let pieces = Pieces::of(stream, vec![(Bytes::new(), range)], Bytes::new());
                Body::Stream { stream: pieces.into_stream(), bytes: Some(bytes) }
            }
        }
    }

    /// Several ranges of it, as a multipart body. If it is still arriving, they must be in
    /// ascending order.
    pub fn parts(self, frame: Multipart) -> Body {
        let Multipart { parts, end, bytes, .. } = frame;
        match self {
            Body::Empty => Body::Empty,
            Body::Whole { chunks, .. } => {
                let part = |(head, range)| iter::once(head).chain(cut(&chunks, range));
                let chunks = parts.into_iter().flat_map(part).chain([end]).collect();
                Body::Whole { chunks, bytes }
            }
            Body::Stream { stream, .. } => {
                let pieces = Pieces::of(stream, parts, end);
                Body::Stream { stream: pieces.into_stream(), bytes: Some(bytes) }
            }
        }
    }
}

/// `chunks` in one piece. A single one is not copied.
pub fn joined(mut chunks: Vec<Bytes>) -> Bytes {
    match chunks.len() {
        1 => chunks.swap_remove(0),
        _ => chunks.concat().into(),
    }
}

/// The part of a body that a viewer gets.
pub enum Cut {
    /// All of it.
    Whole,
    /// These bytes.
    Part(ByteRange),
    /// Several ranges, as a multipart body.
    Parts(Multipart),
}

impl Cut {
    /// The selected part of `body`.
    pub fn of(self, body: Body) -> Body {
        match self {
            Cut::Whole => body,
            Cut::Part(range) => body.slice(range),
            Cut::Parts(frame) => body.parts(frame),
        }
    }
}

/// The part of a complete body that lies in `range`.
fn cut(chunks: &[Bytes], range: ByteRange) -> impl Iterator<Item = Bytes> {
    let mut at = 0;
    chunks.iter().filter_map(move |chunk| {
        let piece = overlap(chunk, at, range);
        at += chunk.len() as u64;
        piece
    })
}

/// The part of `chunk`, which begins at offset `at`, that lies in `range`.
fn overlap(chunk: &Bytes, at: u64, range: ByteRange) -> Option<Bytes> {
    let within = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX).min(chunk.len());
    let start = within(range.first.saturating_sub(at));
    let end = within((range.last + 1).saturating_sub(at));
    (start < end).then(|| chunk.slice(start..end))
}

/// Ranges of a body that can only be read once, with the bytes to send before each and after the
/// last.
struct Pieces {
    stream: BodyStream,
    chunk: Bytes,
    at: u64,
    parts: VecDeque<(Bytes, ByteRange)>,
    range: Option<ByteRange>,
    end: Bytes,
}

impl Pieces {
    fn of(stream: BodyStream, parts: Vec<(Bytes, ByteRange)>, end: Bytes) -> Pieces {
        Pieces { stream, chunk: Bytes::new(), at: 0, parts: parts.into(), range: None, end }
    }

    fn into_stream(self) -> BodyStream {
        let next = |mut pieces: Pieces| async move {
            let piece = pieces.next().await?;
            Some((piece.map(Chunk::Data), pieces))
        };
        stream::unfold(self, next).boxed()
    }

    async fn next(&mut self) -> Option<Result<Bytes, BodyError>> {
        loop {
            let Some(range) = self.range else {
                let (head, range) = match self.parts.pop_front() {
                    Some((head, range)) => (head, Some(range)),
                    None => (mem::take(&mut self.end), None),
                };
                self.range = range;
                match (head.is_empty(), range) {
                    (false, _) => return Some(Ok(head)),
                    (true, Some(_)) => continue,
                    (true, None) => return None,
                }
            };
            let reach = self.at + self.chunk.len() as u64;
            if let Some(piece) = overlap(&self.chunk, self.at, range) {
                let left = ByteRange { first: reach, ..range };
                self.range = (reach <= range.last).then_some(left);
                return Some(Ok(piece));
            }
            if let Err(error) = self.advance(reach).await {
                (self.range, self.end) = (None, Bytes::new());
                self.parts.clear();
                return Some(Err(error));
            }
        }
    }

    async fn advance(&mut self, reach: u64) -> Result<(), BodyError> {
        self.at = reach;
        loop {
            match self.stream.next().await {
                Some(Ok(Chunk::Data(chunk))) => {
                    self.chunk = chunk;
                    return Ok(());
                }
                Some(Ok(Chunk::Trailers(_))) => {}
                Some(Err(error)) => return Err(error),
                None => return Err(BodyError::Broken("it was shorter than announced".into())),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use caching::Ranged;
    use futures_util::FutureExt;
    use http::header::RANGE;
    use http::{HeaderValue, Method, StatusCode};
    use proptest::prelude::*;

    use super::*;

    fn whole(parts: &[&'static str]) -> Body {
        let chunks: Arc<[Bytes]> =
            parts.iter().map(|part| Bytes::from_static(part.as_bytes())).collect();
        let bytes = parts.iter().map(|part| part.len() as u64).sum();
        Body::Whole { chunks, bytes }
    }

    fn streamed(parts: &[&'static str]) -> Body {
        let bytes = whole(parts).bytes();
        Body::Stream { stream: whole(parts).into_stream(), bytes }
    }

    fn read(body: Body) -> Result<String, BodyError> {
        let mut stream = body.into_stream();
        let mut text = String::new();
        while let Some(chunk) = stream.next().now_or_never().unwrap() {
            match chunk? {
                Chunk::Data(data) => text.push_str(std::str::from_utf8(&data).unwrap()),
                Chunk::Trailers(_) => {}
            }
        }
        Ok(text)
    }

    #[test]
    fn a_slice_is_the_same_whether_the_body_is_here_or_coming() {
        let parts = ["abc", "", "d", "efgh"];
        for (first, last, expect) in [(0, 7, "abcdefgh"), (0, 0, "a"), (2, 4, "cde"), (7, 7, "h")] {
            let range = ByteRange { first, last };
            assert_eq!(read(whole(&parts).slice(range)).unwrap(), expect);
            assert_eq!(read(streamed(&parts).slice(range)).unwrap(), expect);
        }
    }

    #[test]
    fn a_stream_that_ends_inside_its_slice_is_broken() {
        let short = Body::Stream { stream: whole(&["abc"]).into_stream(), bytes: Some(9) };
        assert!(read(short.slice(ByteRange { first: 1, last: 8 })).is_err());
    }

    fn chunked(content: &[u8], sizes: &[usize]) -> Vec<Bytes> {
        let (mut rest, mut chunks) = (Bytes::copy_from_slice(content), Vec::new());
        for size in sizes.iter().cycle().take(content.len() + 1) {
            chunks.push(rest.split_to((*size).min(rest.len())));
        }
        chunks.push(rest);
        chunks
    }

    proptest! {
        #[test]
        fn any_ranges_of_any_chunking_are_slices_of_the_whole(
            content in proptest::collection::vec(b'a'..=b'z', 1..400),
            sizes in proptest::collection::vec(0usize..40, 1..6),
            specs in proptest::collection::vec((0u64..500, 0u64..200), 1..6),
        ) {
            let length = content.len() as u64;
            let spec = |(first, more): &(u64, u64)| format!("{first}-{}", first + more);
            let specs: Vec<String> = specs.iter().map(spec).collect();
            let asked = HeaderValue::try_from(format!("bytes={}", specs.join(","))).unwrap();
            let request = HeaderMap::from_iter([(RANGE, asked)]);
            let (get, ok, none) = (Method::GET, StatusCode::OK, HeaderMap::new());
            let body = || {
                let chunks: Arc<[Bytes]> = chunked(&content, &sizes).into();
                Body::Whole { chunks, bytes: length }
            };
            let coming = || Body::Stream { stream: body().into_stream(), bytes: Some(length) };
            let text = |range: &ByteRange| {
                let slice = &content[range.first as usize..=range.last as usize];
                String::from_utf8(slice.to_vec()).unwrap()
            };
            match caching::resolve(&get, &request, ok, &none, length) {
                Ranged::Part(range) => {
                    prop_assert_eq!(read(body().slice(range)).unwrap(), text(&range));
                    prop_assert_eq!(read(coming().slice(range)).unwrap(), text(&range));
                }
                Ranged::Parts(mut ranges) => {
                    ranges.sort_unstable();
                    let frame = || Multipart::new(&ranges, None, length, "line");
                    let mut expect = String::new();
                    for (head, range) in frame().parts {
                        expect += std::str::from_utf8(&head).unwrap();
                        expect += &text(&range);
                    }
                    expect += std::str::from_utf8(&frame().end).unwrap();
                    prop_assert_eq!(frame().bytes, expect.len() as u64);
                    prop_assert_eq!(read(body().parts(frame())).unwrap(), expect.clone());
                    prop_assert_eq!(read(coming().parts(frame())).unwrap(), expect);
                }
                Ranged::Whole | Ranged::Unsatisfiable => {}
            }
        }
    }
}
