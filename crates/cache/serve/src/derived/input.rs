//! Reads a whole public response as the input of a recipe.

use std::sync::Arc;

use bytes::Bytes;
use caching::Coding;
use futures_channel::oneshot;
use futures_util::StreamExt;
use http::header::{CACHE_CONTROL, CONTENT_ENCODING, PRAGMA};
use http::{Method, StatusCode};
use model::Party;
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use policy::dictionary::{self, AVAILABLE_DICTIONARY, DICTIONARY_ID, Hash};
use ports::body::Cut;
use ports::{Account, Chunk, Encoders};

use crate::cache_request::{CacheRequest, Purpose};
use crate::lineage::Lineage;
use crate::obtain::obtain;
use crate::quota::QuotaPermit;
use crate::slice::assemble;
use crate::world::World;

/// A response with its whole body.
pub(crate) struct Input {
    pub(crate) head: Head,
    pub(crate) lineage: Lineage,
    pub(crate) body: Encoded,
    _memory: QuotaPermit,
}

/// A body as it is stored.
#[derive(Clone)]
pub(crate) struct Encoded {
    pub(crate) pieces: Vec<Bytes>,
    pub(crate) coding: Option<Coding>,
}

/// The request for the response with `head`, without anything of the viewer who sent `request`.
pub(crate) fn request_for(request: &CacheRequest, head: &Head) -> CacheRequest {
    let mut plain = request.for_copy(&head.headers).without_credentials_for(head);
    for name in [CACHE_CONTROL, PRAGMA, AVAILABLE_DICTIONARY, DICTIONARY_ID] {
        plain.headers.remove(name);
    }
    policy::encoding::normalise(&request.behavior().cache_policy, &mut plain.headers);
    CacheRequest {
        key: plain.resolved.key(&plain.headers),
        purpose: Purpose::Input,
        may_pass: false,
        party: Party::NOBODY,
        interim: None,
        method: Method::GET,
        slice: None,
        dictionary: None,
        miss_limits: None,
        ..plain
    }
}

/// The response to `request`; `None` unless it is a public 200, and there is memory for it.
pub(crate) async fn read(world: &Arc<World>, request: &CacheRequest) -> Option<Input> {
    let mut account = Account::open(world.host.now(), request.tier, Method::GET);
    let found = obtain(world, request, &mut account).await.ok()?;
    let head = found.head().clone();
    if head.status != StatusCode::OK || !found.is_shared() || found.is_sliced() {
        return None;
    }
    let coding = match head.headers.contains_key(CONTENT_ENCODING) {
        true => Some(Coding::of(&head.headers)?),
        false => None,
    };
    let lineage = Some(found.lineage(request)).filter(|it| it.terms.is_some())?;
    let mut stream = assemble::body(world, request, found, Cut::Whole).0.into_stream();
    let mut body = Encoded { pieces: Vec::new(), coding };
    let mut memory = world.fills.versioned.input_bytes.empty_permit(request.site());
    while let Some(chunk) = stream.next().await {
        let Chunk::Data(piece) = chunk.ok()? else { continue };
        body.pieces.push(piece);
        if body.len() > DICTIONARY_BYTES_MAX || !memory.resize(body.len() as u64) {
            return None;
        }
    }
    Some(Input { head, lineage, body, _memory: memory })
}

/// The result of `job`, which runs within the node's budget of CPU time.
pub(crate) async fn compute<T: Send + 'static>(
    world: &World,
    job: impl FnOnce(&dyn Encoders) -> Option<T> + Send + 'static,
) -> Option<T> {
    let encoders = world.encoders.clone()?;
    let (sender, result) = oneshot::channel();
    world.host.compute(Box::new(move || drop(sender.send(job(&*encoders)))));
    result.await.ok()?
}

impl Input {
    /// The hash of the decoded body.
    pub(crate) async fn hash(&self, world: &World) -> Option<Hash> {
        let body = self.body.clone();
        compute(world, move |encoders| Some(dictionary::hash(&body.decode(encoders)?))).await
    }
}

impl Encoded {
    pub(crate) fn len(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    pub(crate) fn decode(&self, encoders: &dyn Encoders) -> Option<Vec<u8>> {
        let whole = self.pieces.concat();
        match self.coding {
            Some(coding) => encoders.decode(coding, &whole, DICTIONARY_BYTES_MAX).ok(),
            None => Some(whole),
        }
    }
}
