//! The input of a recipe.

use bytes::Bytes;
use caching::Coding;
use futures_channel::oneshot;
use http::Method;
use http::header::{CACHE_CONTROL, PRAGMA};
use model::Party;
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use policy::dictionary::{AVAILABLE_DICTIONARY, DICTIONARY_ID};
use ports::Encoders;

use crate::cache_request::{CacheRequest, Purpose};
use crate::world::World;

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
