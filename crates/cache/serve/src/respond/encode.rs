//! Encode: compresses responses that the origin sent uncompressed, for viewers who prefer that.
//!
//! The compressed body is a derived object, so each coding is computed once. One that may not be
//! stored is compressed for each viewer, and so at a faster level.

use std::sync::Arc;

use bytes::Bytes;
use caching::{Coding, Encoding};
use futures_util::future::ready;
use futures_util::{FutureExt, StreamExt, stream};
use http::HeaderMap;
use http::header::{AUTHORIZATION, COOKIE};
use model::CacheKey;
use model::limits::CHUNK_BYTES_MAX;
use model::policy::Names;
use ports::body::Cut;
use ports::{Body, BodyError, BodyStream, Chunk, DerivedKind, Encoder};

use crate::buffer::Provenance;
use crate::cache::gate::ServePermit;
use crate::cache_request::CacheRequest;
use crate::derived::COMPRESSED;
use crate::fill::sources::Computed;
use crate::race::yield_now;
use crate::representation::Representation;
use crate::slice::assemble;
use crate::world::World;

/// Whether and how to compress the representation for the viewer of `request`.
pub(crate) fn decide(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
) -> Option<Encoding> {
    let (head, length) = (representation.head(), representation.body_bytes());
    let coding = || {
        let is_personal = request.is_cross_site && is_for_one_user(request, &head.headers);
        request.coding_for(representation.is_shared() && !is_personal)
    };
    let decide = || caching::encoding(&request.headers, coding(), head, length);
    is_enabled(world, request).then(decide)
}

/// Whether the credentials of `request` select the stored `response`.
fn is_for_one_user(request: &CacheRequest, response: &HeaderMap) -> bool {
    let policy = &request.behavior().cache_policy;
    let mut names = caching::selectors(response).into_fields();
    names.extend(policy.headers.listed().iter().map(|it| it.as_header().clone()));
    names.extend((policy.cookies != Names::None).then_some(COOKIE));
    [COOKIE, AUTHORIZATION].iter().any(|it| names.contains(it) && request.headers.contains_key(it))
}

/// Whether any response to `request` may be compressed here.
pub(crate) fn is_enabled(world: &World, request: &CacheRequest) -> bool {
    request.behavior().compress && world.encoders.is_some()
}

/// The key of the compressed body.
pub(crate) fn key(
    request: &CacheRequest,
    representation: &Representation,
    coding: Coding,
) -> CacheKey {
    let (head, length) = (representation.head(), representation.body_bytes().unwrap_or_default());
    caching::encoded_key(&request.variant(head), head, length, coding)
}

/// Compresses the representation. If it may be stored, all requests share the result.
pub(crate) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    coding: Coding,
) -> (Body, ServePermit) {
    let key = key(request, &representation, coding);
    let lineage = representation.lineage(request);
    let (plain, permit) = assemble::body(world, request, representation, Cut::Whole);
    if lineage.terms.is_none() {
        let stream = stream(world, plain.into_stream(), coding);
        return (Body::Stream { stream, bytes: None }, permit);
    }
    let provenance = Provenance::of(&lineage.head, &lineage.tags);
    let reader = COMPRESSED.fill(world, request, key, Some(provenance), || {
        let encoder = world.encoders.as_ref().and_then(|it| it.begin(coding).ok());
        let compressed = encoded(plain.into_stream(), encoder);
        let stream = compressed.then(|piece| yield_now().map(|()| piece)).boxed();
        let body = Body::Stream { stream, bytes: None };
        ready(Some(Computed { key, kind: DerivedKind::Compressed, lineage, body })).boxed()
    });
    (reader.expect("viewers wait for it").into_body(None), permit)
}

struct Encode {
    plain: BodyStream,
    encoder: Option<Box<dyn Encoder>>,
    rest: Bytes,
}

/// Compresses `plain` for one viewer.
pub fn stream(world: &World, plain: BodyStream, coding: Coding) -> BodyStream {
    encoded(plain, world.encoders.as_ref().and_then(|it| it.begin_fast(coding).ok()))
}

/// The output is flushed after every chunk, so that it does not wait for the next.
fn encoded(plain: BodyStream, encoder: Option<Box<dyn Encoder>>) -> BodyStream {
    if encoder.is_none() {
        return stream::iter([Err(BodyError::Broken("there is no encoder".into()))]).boxed();
    }
    let state = Encode { plain, encoder, rest: Bytes::new() };
    stream::unfold(state, |mut state| async move {
        let chunk = state.next().await?;
        Some((chunk.map(Chunk::Data), state))
    })
    .boxed()
}

impl Encode {
    async fn next(&mut self) -> Option<Result<Bytes, BodyError>> {
        loop {
            let mut encoder = self.encoder.take()?;
            if self.rest.is_empty() {
                self.rest = match self.plain.next().await {
                    Some(Ok(Chunk::Data(chunk))) => chunk,
                    Some(Ok(Chunk::Trailers(_))) => Bytes::new(),
                    Some(Err(error)) => return Some(Err(error)),
                    None => return Some(encoder.finish().map_err(broken)),
                };
            }
            let piece = self.rest.split_to(self.rest.len().min(CHUNK_BYTES_MAX));
            // Only the end of a chunk is flushed, since its other pieces follow immediately.
            let out = encoder.push(&piece).and_then(|out| match self.rest.is_empty() {
                true => encoder.flush().map(|more| [out, more].concat().into()),
                false => Ok(out),
            });
            match out {
                Ok(out) => {
                    self.encoder = Some(encoder);
                    if !out.is_empty() {
                        return Some(Ok(out));
                    }
                }
                Err(error) => return Some(Err(broken(error))),
            }
        }
    }
}

fn broken(error: std::io::Error) -> BodyError {
    BodyError::Broken(format!("it cannot be encoded: {error}"))
}
