//! What an edge asks the cache for its viewers.

use std::sync::Arc;

use caching::{Terms, Unstorable};
use model::limits::origins::PREFETCH_BYTES_MAX;
use model::object::Head;
use model::{CacheKey, Tier};
use ports::Account;
use ports::account::Verdict;
use ports::body::Cut;

use crate::buffer::reader::discard;
use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::fill::uncacheable;
use crate::obtain;
use crate::respond::partial;
use crate::slice::assemble;
use crate::world::World;
use crate::world::marks::Credentials;

pub use crate::cache::gate::{is_fresh, refuses};
pub use crate::fill::sample::is_comparable;
pub use crate::obtain::pending::catch_up;
pub use crate::obtain::{Probe, Unserved, probe};
pub use crate::representation::Representation;
pub use crate::respond::to_viewer as respond;

/// The response from a disk or from the next tier. See `obtain::run` for `is_polled`.
pub async fn fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    is_polled: bool,
    account: &mut Account,
) -> Result<Representation, Unserved> {
    let found = obtain::run(world, request, is_polled, account).await?;
    let pass = || Unserved::Pass(lookup::find(world, request).key);
    partial::suffices(request, &found).then_some(found).ok_or_else(pass)
}

/// The copy that may be served since the origin has failed (RFC 5861 §4).
pub fn stale(
    world: &World,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Representation> {
    let mut found = lookup::find(world, request);
    let is_allowed = found.survives_failure(world, request);
    is_allowed.then(|| Representation::found(found, world, request, account, Verdict::Stale))
}

/// The copy of an error page, however old it is, unless a purge may cover it.
pub fn last_copy(
    world: &World,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Representation> {
    let found = lookup::find(world, request).unsliced()?;
    let found = obtain::pending::unless_covered(world, request, found)?;
    let is_sound = found.facts_for_serving(found.judged_at)?.validity == caching::Validity::Sound;
    is_sound.then(|| Representation::found(found, world, request, account, Verdict::Stale))
}

/// Reads the response to its end, as a viewer would, so that every tier stores it.
pub async fn prefetch(world: &Arc<World>, request: &mut CacheRequest) {
    catch_up(world, request).await;
    let mut account = Account::open(world.host.now(), Tier::Edge, request.method.clone());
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
