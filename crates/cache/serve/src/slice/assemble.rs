//! Assemble: the body of a response. That of a large object is put together from its slices, as the
//! reader reaches them.
//!
//! The next slices are fetched in advance: a run of them at once, and more from the second slice
//! on. They wait in the cache, so a slow reader only holds one slice in memory. A slice that breaks
//! off is opened again. If the object has changed by then, the body breaks off too, and never looks
//! complete.

use std::sync::Arc;

use bytes::Bytes;
use caching::{ByteRange, Multipart};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use model::limits::{CATCH_UP, SLICE_ATTEMPTS_MAX, SLICE_BYTES, SLICES_AHEAD_MAX, SLICES_BEYOND};
use ports::body::Cut;
use ports::{Body, BodyError, BodyStream, Chunk};
use wire::exchange::Failure;

use crate::cache::gate::ServePermit;
use crate::cache_request::CacheRequest;
use crate::fill::download::Download;
use crate::lend;
use crate::manifest::Manifest;
use crate::representation::{Opened, Representation, Sliced};
use crate::slice::{self, Closed};
use crate::world::World;

/// The part of the body that `cut` selects, and the permission to send it.
pub(crate) fn body(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    cut: Cut,
) -> (Body, ServePermit) {
    match representation {
        Representation::Sliced(sliced, permit) => {
            (sliced_body(world, request, sliced, cut), permit)
        }
        Representation::Stored(entry, _, permit) => (lend::body(&world.host, &entry, cut), permit),
        Representation::Filling(opening, reader, permit) => {
            (cut.of(reader.into_body(opening.body_bytes)), permit)
        }
    }
}

fn sliced_body(world: &Arc<World>, request: &CacheRequest, sliced: Sliced, cut: Cut) -> Body {
    match cut {
        Cut::Whole => {
            let last = sliced.manifest.length() - 1;
            sliced_range(world, request, sliced, ByteRange { first: 0, last })
        }
        Cut::Part(range) => sliced_range(world, request, sliced, range),
        Cut::Parts(frame) => sliced_parts(world, request, sliced, frame),
    }
}

/// The bytes `range` of a large object for a peer, which takes all of them to be as recent as the
/// manifest. So no slice may be older than a purge before that (rule R3).
pub(crate) fn for_peer(
    world: &Arc<World>,
    request: &CacheRequest,
    sliced: Sliced,
    range: ByteRange,
) -> Body {
    let since = request.since.max(sliced.manifest.head.as_of);
    let request = CacheRequest { since, settles_for: Some(since), ..request.clone() };
    sliced_range(world, &request, sliced, range)
}

/// The bytes `range` of a large object.
fn sliced_range(
    world: &Arc<World>,
    request: &CacheRequest,
    sliced: Sliced,
    range: ByteRange,
) -> Body {
    let Sliced { manifest, download, start, .. } = sliced;
    let bytes = Some(range.bytes());
    let stream = Assembly::new(world, request, (manifest, download), start, range).into_stream();
    Body::Stream { stream, bytes }
}

/// Several ranges of a large object, as a multipart body.
fn sliced_parts(
    world: &Arc<World>,
    request: &CacheRequest,
    sliced: Sliced,
    frame: Multipart,
) -> Body {
    let Sliced { manifest, download, mut start, .. } = sliced;
    let (world, request) = (world.clone(), request.clone());
    let part = move |(head, range): (Bytes, ByteRange)| -> BodyStream {
        let object = (manifest.clone(), download.clone());
        let assembly = Assembly::new(&world, &request, object, start.take(), range);
        stream::iter([Ok(Chunk::Data(head))]).chain(assembly.into_stream()).boxed()
    };
    let end = stream::iter([Ok(Chunk::Data(frame.end))]);
    // If a part breaks off, nothing after it is sent, since readers stop at an error.
    let stream: BoxStream<'static, _> =
        stream::iter(frame.parts).map(part).flatten().chain(end).boxed();
    Body::Stream { stream, bytes: Some(frame.bytes) }
}

struct Assembly {
    world: Arc<World>,
    request: CacheRequest,
    manifest: Manifest,
    download: Option<Arc<Download>>,
    start: Option<(u64, Opened)>,
    slice: Option<BodyStream>,
    left: Option<ByteRange>,
    /// The last slice that may be fetched in advance.
    horizon: u64,
    ahead: u64,
    attempts: usize,
}

impl Assembly {
    fn new(
        world: &Arc<World>,
        request: &CacheRequest,
        (manifest, download): (Manifest, Option<Arc<Download>>),
        start: Option<(u64, Opened)>,
        range: ByteRange,
    ) -> Assembly {
        let first = caching::slice_of(range.first);
        let came_before = |first: u64| {
            let before = first.checked_sub(1).map(|number| manifest.slice_key(number));
            before.is_some_and(|key| world.store.find(&key).is_some())
        };
        let beyond = if came_before(first) { SLICES_BEYOND } else { 0 };
        let horizon = (caching::slice_of(range.last) + beyond).min(manifest.last_slice());
        Assembly {
            world: world.clone(),
            request: request.clone(),
            manifest,
            download,
            start,
            slice: None,
            left: Some(range),
            horizon,
            ahead: placement::RUN_SLICES,
            attempts: SLICE_ATTEMPTS_MAX,
        }
    }

    fn into_stream(self) -> BodyStream {
        let next = |mut assembly: Box<Assembly>| async move {
            let piece = assembly.next().await?;
            Some((piece.map(Chunk::Data), assembly))
        };
        stream::unfold(Box::new(self), next).boxed()
    }

    async fn next(&mut self) -> Option<Result<Bytes, BodyError>> {
        loop {
            let left = self.left?;
            let slice = match self.slice.take() {
                Some(slice) => slice,
                None => match Box::pin(self.open(left)).await {
                    Ok(slice) => slice,
                    Err(error) => {
                        self.left = None;
                        return Some(Err(error));
                    }
                },
            };
            let slice = self.slice.insert(slice);
            match slice.next().await {
                Some(Ok(Chunk::Data(chunk))) => {
                    let first = left.first + chunk.len() as u64;
                    self.left = (first <= left.last).then_some(ByteRange { first, ..left });
                    if first.is_multiple_of(SLICE_BYTES) {
                        (self.slice, self.attempts) = (None, SLICE_ATTEMPTS_MAX);
                    }
                    return Some(Ok(chunk));
                }
                Some(Ok(Chunk::Trailers(_))) => {}
                end @ (None | Some(Err(_))) => {
                    self.slice = None;
                    self.attempts -= 1;
                    if self.attempts == 0 {
                        self.left = None;
                        let error = end.and_then(Result::err);
                        return Some(Err(
                            error.unwrap_or(BodyError::Broken("a slice is short".into()))
                        ));
                    }
                }
            }
        }
    }

    /// The wanted part of the slice in which `left` begins.
    async fn open(&mut self, left: ByteRange) -> Result<BodyStream, BodyError> {
        let number = caching::slice_of(left.first);
        let opened = match self.start.take() {
            Some((at_hand, opened)) if at_hand == number => opened,
            Some(_) | None => self
                .open_slice(number)
                .await
                .map_err(|closed| BodyError::Broken(sentence(closed).into()))?,
        };
        self.fetch_ahead(number);
        let start = number * SLICE_BYTES;
        let end = start + self.manifest.slice_bytes(number) - 1;
        let part = ByteRange { first: left.first - start, last: left.last.min(end) - start };
        Ok(match opened {
            Opened::Kept(entry) => lend::range(&self.world.host, &entry, part),
            Opened::Coming(reader, _) => {
                Body::Stream { stream: reader.boxed(), bytes: None }.slice(part).into_stream()
            }
        })
    }

    async fn open_slice(&mut self, number: u64) -> Result<Opened, Closed> {
        let Assembly { world, request, manifest, download, .. } = self;
        // A slice from elsewhere is checked against the purges that this node knows.
        let is_downloaded = download.as_ref().is_some_and(|download| download.brings(number));
        if !request.purpose.is_for_viewer()
            && !is_downloaded
            && !world.ledger.reach(manifest.head.as_of, CATCH_UP).await
        {
            return Err(Closed::Failed(Failure::Overtaken));
        }
        slice::open(world, request, (manifest, download.as_ref()), number, None).await
    }

    fn fetch_ahead(&mut self, number: u64) {
        let is_downloaded = |next: &u64| self.download.as_ref().is_some_and(|it| it.brings(*next));
        for next in
            (number + 1..=self.horizon.min(number + self.ahead)).filter(|it| !is_downloaded(it))
        {
            slice::fetch_ahead(&self.world, &self.request, &self.manifest, next);
        }
        self.ahead = (self.ahead * 2).min(SLICES_AHEAD_MAX);
    }
}

fn sentence(closed: Closed) -> &'static str {
    match closed {
        Closed::Another => "the object was replaced by another version",
        Closed::Failed(_) => "a slice of the object cannot be had",
    }
}
