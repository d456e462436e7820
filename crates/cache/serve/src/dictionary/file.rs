//! Reads a whole public response, to hash it or to make a delta.

use std::sync::Arc;

use caching::Coding;
use futures_util::StreamExt;
use http::header::CONTENT_ENCODING;
use http::{Method, StatusCode};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use policy::dictionary::{self, Hash};
use ports::body::Cut;
use ports::{Account, Chunk};

use crate::cache_request::CacheRequest;
use crate::derived::input::{Encoded, compute};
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

impl Input {
    /// The hash of the decoded body.
    pub(crate) async fn hash(&self, world: &World) -> Option<Hash> {
        let body = self.body.clone();
        compute(world, move |encoders| Some(dictionary::hash(&body.decode(encoders)?))).await
    }
}
