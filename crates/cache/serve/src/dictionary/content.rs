//! Reads a whole public response for work in the background.

use std::sync::Arc;

use bytes::Bytes;
use caching::{Coding, Terms};
use futures_channel::oneshot;
use futures_util::StreamExt;
use http::header::{CACHE_CONTROL, CONTENT_ENCODING, PRAGMA};
use http::{HeaderMap, Method, StatusCode};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use model::{Object, Party, Tags};
use policy::dictionary::{self, AVAILABLE_DICTIONARY, DICTIONARY_ID, Hash};
use ports::body::Cut;
use ports::{Account, CachedResponse, Chunk, Encoders, Entry};

use crate::cache_request::CacheRequest;
use crate::obtain::obtain;
use crate::quota::QuotaPermit;
use crate::slice::assemble;
use crate::world::World;

/// A response with its whole body.
pub(super) struct Content {
    pub(super) head: Head,
    pub(super) tags: Tags,
    terms: Terms,
    pub(super) body: Encoded,
    _memory: Vec<QuotaPermit>,
}

/// A body as it is stored.
#[derive(Clone)]
pub(super) struct Encoded {
    pieces: Vec<Bytes>,
    pub(super) coding: Option<Coding>,
}

/// The request for the response with `head`, without anything of the viewer who sent `request`.
pub(super) fn request_for(request: &CacheRequest, head: &Head) -> CacheRequest {
    let mut plain = request.for_copy(&head.headers).without_credentials_for(head);
    for name in [CACHE_CONTROL, PRAGMA, AVAILABLE_DICTIONARY, DICTIONARY_ID] {
        plain.headers.remove(name);
    }
    policy::encoding::normalise(&request.behavior().cache_policy, &mut plain.headers);
    CacheRequest {
        key: plain.resolved.key(&plain.headers),
        may_pass: false,
        party: Party::NOBODY,
        interim: None,
        asked: Method::GET,
        slice: None,
        dictionary: None,
        miss_limits: None,
        ..plain
    }
}

/// The response to `request`; `None` unless it is a public 200, and there is memory for it.
pub(super) async fn read(world: &Arc<World>, request: &CacheRequest) -> Option<Content> {
    let mut account = Account::open(world.host.now(), request.tier, Method::GET);
    let found = obtain(world, request, &mut account).await.ok()?;
    let head = found.head().clone();
    if head.status != StatusCode::OK || !found.is_shared() || found.is_sliced() {
        return None;
    }
    let coding = match head.headers.get(CONTENT_ENCODING) {
        Some(name) => Some(
            [Coding::Gzip, Coding::Brotli, Coding::Zstd]
                .into_iter()
                .find(|it| name == it.as_str())?,
        ),
        None => None,
    };
    let terms = request.anonymous_terms(&head).ok()?;
    let tags = found.tags().clone();
    let mut stream = assemble::body(world, request, found, Cut::Whole).0.into_stream();
    let mut body = Encoded { pieces: Vec::new(), coding };
    let mut memory = Vec::new();
    while let Some(chunk) = stream.next().await {
        let Chunk::Data(piece) = chunk.ok()? else { continue };
        memory.push(
            world.fills.versioned.input_bytes.permit_for(request.site(), piece.len() as u64)?,
        );
        body.pieces.push(piece);
        if body.len() > DICTIONARY_BYTES_MAX {
            return None;
        }
    }
    Some(Content { head, tags, terms, body, _memory: memory })
}

/// The result of `job`, which runs within the node's budget of CPU time.
pub(super) async fn compute<T: Send + 'static>(
    world: &World,
    job: impl FnOnce(&dyn Encoders) -> Option<T> + Send + 'static,
) -> Option<T> {
    let encoders = world.encoders.clone()?;
    let (sender, result) = oneshot::channel();
    world.host.compute(Box::new(move || drop(sender.send(job(&*encoders)))));
    result.await.ok()?
}

impl Content {
    /// The hash of the decoded body.
    pub(super) async fn hash(&self, world: &World) -> Option<Hash> {
        let body = self.body.clone();
        compute(world, move |encoders| Some(dictionary::hash(&body.decode(encoders)?))).await
    }

    /// An entry with `headers` and `body` that the same purges cover.
    pub(super) fn derived(
        &self,
        request: &CacheRequest,
        headers: HeaderMap,
        body: Vec<Bytes>,
    ) -> Entry {
        let head = self.head.with(headers);
        let object = Object::new(request.resolved.kept.clone(), self.tags.clone(), &head, body);
        Entry::Encoded(CachedResponse::new(object, self.terms))
    }
}

impl Encoded {
    pub(super) fn len(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    pub(super) fn decode(&self, encoders: &dyn Encoders) -> Option<Vec<u8>> {
        let whole = self.pieces.concat();
        match self.coding {
            Some(coding) => encoders.decode(coding, &whole, DICTIONARY_BYTES_MAX).ok(),
            None => Some(whole),
        }
    }
}
