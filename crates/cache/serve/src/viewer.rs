//! What an edge asks the cache for its viewers.

use std::sync::Arc;

use bytes::Bytes;
use caching::{Storability, Terms, Unstorable};
use model::limits::origins::PREFETCH_BYTES_MAX;
use model::object::Head;
use model::{CacheKey, Tier};
use ports::account::{Reading, Verdict};
use ports::body::Cut;
use ports::{Account, Entry};

use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::fetch::uncacheable;
use crate::fill::reader::discard;
use crate::message::Response;
use crate::obtain::{self, Unserved};
use crate::refusal::Refusal;
use crate::representation::Representation;
use crate::respond::{self, canary};
use crate::slice::assemble;
use crate::world::World;
use crate::world::marks::Credentials;

pub use crate::cache::gate::{is_fresh, refuses};
pub use crate::fetch::sample::is_comparable;
pub use crate::obtain::Probe;
pub use crate::obtain::pending::catch_up;

/// A response from the cache or from a fetch, which the gate has admitted.
pub struct Obtained(Representation);

/// The result of [`fetch`].
#[expect(clippy::large_enum_variant, reason = "one is made for each miss, and never kept")]
pub enum Fetched {
    /// The response.
    Response(Obtained),
    /// No shared copy can answer the request, which selects this key.
    Pass(CacheKey),
}

/// Looks `request` up in memory.
pub fn probe(world: &World, request: &CacheRequest, account: &mut Account) -> Probe<Obtained> {
    match obtain::probe(world, request, account) {
        Probe::Hit(representation) => Probe::Hit(Obtained(representation)),
        Probe::Pass(key) => Probe::Pass(key),
        Probe::Miss => Probe::Miss,
    }
}

/// The response from a disk or from the next tier.
pub async fn fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Fetched, Refusal> {
    match obtain::run(world, request, account).await {
        Ok(found) if respond::partial::suffices(request, &found) => {
            Ok(Fetched::Response(Obtained(found)))
        }
        Ok(_) | Err(Unserved::Pass) => Ok(Fetched::Pass(lookup::find(world, request).key)),
        Err(Unserved::Refused(refusal)) => Err(refusal),
    }
}

/// The copy that may be served since the origin has failed (RFC 5861 §4).
pub fn stale(world: &World, request: &CacheRequest, account: &mut Account) -> Option<Obtained> {
    let mut found = lookup::find(world, request);
    let is_allowed = found.survives_failure(world, request);
    is_allowed
        .then(|| Obtained(Representation::found(found, world, request, account, Verdict::Stale)))
}

/// Reads the response to its end, as a viewer would, so that every tier stores it.
pub async fn prefetch(world: &Arc<World>, request: &mut CacheRequest) {
    catch_up(world, request).await;
    let mut account = Account::open(world.host.now(), Tier::Edge, request.asked.clone());
    let Ok(representation) = obtain::obtain(world, request, &mut account).await else { return };
    let is_small = representation.body_bytes().unwrap_or_default() <= PREFETCH_BYTES_MAX;
    if representation.is_cached() || !representation.is_shared() || !is_small {
        return;
    }
    let (body, _permit) = assemble::body(world, request, representation, Cut::Whole);
    discard(body.into_stream(), PREFETCH_BYTES_MAX).await;
}

/// Judges the `head` of a passed response, and renews or clears the mark of `key`.
pub fn note_passed(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    head: &Head,
) -> Result<Terms, Unstorable> {
    let storability = request.storability(head.status, &head.headers);
    uncacheable::note_passed(world, request, key, head.status, &storability)
}

/// Whether the last response for the resource of `request` could not be stored.
pub fn is_uncacheable(world: &World, request: &CacheRequest) -> bool {
    uncacheable::is_known(world, request, request.key)
}

/// Whether [`probe`] would answer [`Probe::Pass`].
pub fn would_pass(world: &World, request: &CacheRequest) -> bool {
    obtain::must_pass(world, request, &lookup::find(world, request))
}

/// Why this node did not store the last response for `request`, and for which requests that holds.
pub fn why_uncacheable(world: &World, request: &CacheRequest) -> Option<(Credentials, Unstorable)> {
    uncacheable::reason(world, request, lookup::find(world, request).key)
}

impl Obtained {
    /// Status, headers and provenance.
    pub fn head(&self) -> &Head {
        self.0.head()
    }

    /// The size of the whole body, if known.
    pub fn body_bytes(&self) -> Option<u64> {
        self.0.body_bytes()
    }

    /// Whether other requests may get it too.
    pub fn is_shared(&self) -> bool {
        self.0.is_shared()
    }

    /// The terms of its copy, if that was in the cache before the request.
    pub fn cached_terms(&self) -> Option<Terms> {
        self.0.kept().and_then(Entry::copy).map(|copy| copy.terms)
    }

    /// For which requests it may be stored.
    pub fn storability(&self, request: &CacheRequest) -> Storability {
        let judge = || request.storability(self.head().status, &self.head().headers);
        self.0.storability().unwrap_or_else(judge)
    }

    /// The body, if it is stored in one piece.
    pub fn cached_body(&self) -> Option<Arc<[Bytes]>> {
        self.0.stored().map(|copy| copy.object.body())
    }

    /// Has the body hashed while it is read, if it is arriving as a whole.
    pub fn read_along(&mut self) -> Option<Arc<Reading>> {
        self.0.read_along()
    }

    /// The response to the viewer, after its conditions, ranges and codings.
    #[inline]
    pub fn respond(
        self,
        world: &Arc<World>,
        request: &CacheRequest,
        account: &mut Account,
    ) -> Response {
        canary::offer(world, request, &self.0);
        respond::to_viewer(world, request, self.0, account)
    }
}
