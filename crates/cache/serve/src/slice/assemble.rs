//! Assemble: the body of a response. That of a large object is put together from its slices, as the
//! reader reaches them.
//!
//! The next slices are fetched in advance: a run of them at once, and more from the second slice
//! on. They wait in the cache, so a slow reader only holds one slice in memory. A slice that breaks
//! off is opened again. If the object has changed by then, the body breaks off too, and never looks
//! complete.

use std::sync::Arc;

use bytes::Bytes;
use caching::{ByteRange, Multipart, Part};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use model::limits::{CATCH_UP, SLICE_ATTEMPTS_MAX, SLICE_BYTES, SLICES_AHEAD_MAX, SLICES_BEYOND};
use ports::body::Cut;
use ports::{Body, BodyError, BodyStream, Chunk};
use wire::exchange::Failure;

use crate::buffer::Absent;
use crate::cache::gate::ServePermit;
use crate::cache_request::CacheRequest;
use crate::representation::{Form, Opened, Representation, Sliced};
use crate::slice::open::SliceRequest;
use crate::world::World;
use crate::{lend, renewal};

/// The part of the body that `cut` selects, and the permission to send it.
#[inline]
pub(crate) fn body(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    cut: Cut,
) -> (Body, ServePermit) {
    let body = match (representation.form, cut) {
        (Form::Stored(entry, _), cut) => lend::body(&world.host, &entry, cut),
        (Form::Filling(fill_head, reader), cut) => cut.of(reader.into_body(fill_head.body_bytes)),
        (Form::Sliced(sliced), Cut::Whole) => {
            let range = Part::whole(sliced.manifest.length()).range;
            sliced_range(world, request, sliced, range)
        }
        (Form::Sliced(sliced), Cut::Part(range)) => sliced_range(world, request, sliced, range),
        (Form::Sliced(sliced), Cut::Parts(frame)) => sliced_parts(world, request, sliced, frame),
    };
    (body, representation.permit)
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
    let before = caching::slice_of(range.first).checked_sub(1);
    let is_stored = |number| world.store.find(&sliced.manifest.slice_key(number)).is_some();
    let beyond = if before.is_some_and(is_stored) { SLICES_BEYOND } else { 0 };
    let assembly = Box::new(Assembly {
        world: world.clone(),
        request: request.clone(),
        horizon: (caching::slice_of(range.last) + beyond).min(sliced.manifest.last_slice()),
        // The head of its fill would keep a download open that this range does not need.
        object: Sliced { fill_head: None, ..sliced },
        slice: None,
        left: Some(range),
        ahead: placement::RUN_SLICES,
        attempts: SLICE_ATTEMPTS_MAX,
    });
    let next = |mut it: Box<Assembly>| async move { Some((it.next().await?.map(Chunk::Data), it)) };
    Body::Stream { stream: stream::unfold(assembly, next).boxed(), bytes: Some(range.bytes()) }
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
        let mut object = Sliced::stored(manifest.clone());
        object.download.clone_from(&download);
        object.start = start.take();
        let assembly = sliced_range(&world, &request, object, range);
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
    object: Sliced,
    slice: Option<BodyStream>,
    left: Option<ByteRange>,
    /// The last slice that may be fetched in advance.
    horizon: u64,
    ahead: u64,
    attempts: usize,
}

impl Assembly {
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
        let opened = match self.object.start.take() {
            Some((at_hand, opened)) if at_hand == number => opened,
            Some(_) | None => self.open_slice(number).await.map_err(broken)?,
        };
        self.fetch_ahead(number);
        let start = number * SLICE_BYTES;
        let end = start + self.object.manifest.slice_bytes(number) - 1;
        let part = ByteRange { first: left.first - start, last: left.last.min(end) - start };
        let body = match opened {
            Opened::Stored(entry) => lend::body(&self.world.host, &entry, Cut::Part(part)),
            Opened::Coming(reader, _) => reader.into_body(None).slice(part),
        };
        Ok(body.into_stream())
    }

    async fn open_slice(&mut self, number: u64) -> Result<Opened, Absent> {
        let Assembly { world, request, object: Sliced { manifest, download, .. }, .. } = self;
        // A slice from elsewhere is checked against the purges that this node knows.
        let is_downloaded = download.as_ref().is_some_and(|download| download.brings(number));
        if !request.purpose.is_for_viewer()
            && !is_downloaded
            && !world.ledger.reach(manifest.head.as_of, CATCH_UP).await
        {
            return Err(Absent::Overtaken);
        }
        match SliceRequest::new(world, request, manifest, number)
            .open(download.as_ref(), None)
            .await
        {
            Err(Absent::Failed(Failure::Redirect)) => {}
            opened => return opened,
        }
        // The signature of a redirect's target has probably expired.
        *request = Box::pin(renewal::renewed(world, request)).await.ok_or(Failure::Redirect)?;
        SliceRequest::new(world, request, manifest, number).open(None, None).await
    }

    fn fetch_ahead(&mut self, number: u64) {
        let is_downloaded =
            |next: &u64| self.object.download.as_ref().is_some_and(|it| it.brings(*next));
        for next in
            (number + 1..=self.horizon.min(number + self.ahead)).filter(|it| !is_downloaded(it))
        {
            SliceRequest::fetch_ahead(&self.world, &self.request, &self.object.manifest, next);
        }
        self.ahead = (self.ahead * 2).min(SLICES_AHEAD_MAX);
    }
}

fn broken(absent: Absent) -> BodyError {
    BodyError::Broken(String::from(match absent {
        Absent::OtherVersion => "the object was replaced by another version",
        Absent::Failed(_) | Absent::Overtaken => "a slice of the object cannot be had",
    }))
}
