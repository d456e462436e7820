//! Request collapsing: new requests can join at most one fetch per key, variant and tier.
//!
//! A request only joins a fetch whose content passes the purge gate now (rule R4). Tiers are kept
//! apart, since a node may be both the edge and the shield of a key, and its shield must not wait
//! for its edge. A node that owns the key acts as the owner's tier from the start, so its own
//! requests and those of other nodes share one fetch.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::Either;
use model::Tier;
use model::limits::HIT_FOR_MISS;
use ports::{Entry, Selectors};
use wire::exchange::Failure;

use crate::cache::gate::Judge;
use crate::cache::lookup::{self, Found};
use crate::cache_request::CacheRequest;
use crate::fill::reader::Reader;
use crate::fill::server_error::ServerError;
use crate::fill::writer::Writer;
use crate::fill::{Absent, Fill};
use crate::race::within;
use crate::route::Route;
use crate::world::World;
use crate::world::cookies::Expected;
use crate::world::fills::{Place, Shard};

/// What a request does next if the cache could not answer it.
pub(crate) enum Turn {
    /// Read the response that another request is fetching.
    Follow(Reader),
    /// Fetch the response, for itself and all requests that join.
    Lead(Lead),
    /// Look into the cache again: a fetch has just ended, and has stored its response.
    LookAgain,
    /// Wait for the head of the response that another request is fetching, then look again.
    Await(Reader),
    /// Give up: the origin was asked for another question with the same `hedge_id`.
    Duplicate,
    /// Give up: the origin has just failed, and gets no further fetch for those who waited.
    Denied,
}

/// Whether a request may wait for a fetch that another one began.
#[derive(Debug)]
pub(crate) enum Coalescing {
    /// It may.
    Allowed,
    /// It may not: the fetch that it joined had a response for one request only.
    Alone,
    /// It may, and has waited for this error: it only starts a fetch if that has a retry left.
    AfterError(Arc<ServerError>),
}

/// The task to fetch a response.
pub(crate) struct Lead {
    /// The writer of the fill that receives the response.
    pub(crate) writer: Writer,
    /// The leader's own reader.
    pub(crate) reader: Reader,
    /// Where others find the fill; `None` if it is for this request alone.
    pub(crate) place: Option<Place>,
    /// Where requests for this variant look for a fill, or for a mark that it is uncacheable.
    pub(crate) looked_at: Place,
    /// The `hedge_id` to pass on.
    pub(crate) hedge_id: Option<u64>,
    /// What the response must be to be stored, if it is fetched for a comparison.
    pub(crate) expected: Option<Arc<Expected>>,
}

/// The places where others find a fill.
#[derive(Clone, Copy)]
pub(crate) struct Places {
    /// Where it was started; `None` if it is for one request alone.
    pub(crate) own: Option<Place>,
    /// Where requests for this variant look for a fill, or for a mark that it is uncacheable.
    pub(crate) looked_at: Place,
    /// The place of its variant, if that turns out to be another.
    pub(crate) variant: Option<Place>,
    /// The `hedge_id` to pass on.
    pub(crate) hedge_id: Option<u64>,
}

impl Places {
    /// The places of a fetch that has just been started.
    pub(crate) fn of(lead: &Lead) -> Places {
        Places {
            own: lead.place,
            looked_at: lead.looked_at,
            variant: None,
            hedge_id: lead.hedge_id,
        }
    }
}

/// Joins the fetch in progress for the variant that `request` selects, or starts one.
pub(crate) fn join(
    world: &World,
    request: &CacheRequest,
    found: &Found,
    coalescing: &Coalescing,
    hedge_id: Option<u64>,
) -> Turn {
    let place = (found.key, Route::plan(world, request).rank(), request.audience());
    let judge = Judge::new(world, request);
    if let Coalescing::Alone = coalescing {
        let mut shard = world.fills.shard(&place.0);
        return lead(world, request, found, &mut shard, (None, place), hedge_id);
    }
    if let Some(reader) = begun_before_the_signpost(world, &judge, request, found, place) {
        return Turn::Follow(reader);
    }
    let mut shard = world.fills.shard(&place.0);
    if let Some(fill) = shard.running.get(&place)
        && judge.lets_join(fill)
        && let Some(reader) = fill.join_if(|head, key| request.selects(head, key))
    {
        return Turn::Follow(reader);
    }
    if let Some(fill) = shard.running.get(&place)
        && judge.waits_behind(fill)
        && let Some(reader) = fill.join()
    {
        return Turn::Await(reader);
    }
    // A fetch may have ended since the look-up; it stores its response before it leaves its place.
    if !lookup::find(world, request).is_same(found) {
        return Turn::LookAgain;
    }
    if matches!(coalescing, Coalescing::AfterError(error) if !error.take_retry()) {
        return Turn::Denied;
    }
    lead(world, request, found, &mut shard, (Some(place), place), hedge_id)
}

/// Waits for the head of another request's fetch, if the request may not wait long. Returns whether
/// it can continue with that fetch.
///
/// Nothing is known about the URL, so the fetch may be another viewer's long poll. Only those with
/// credentials stop waiting, and not for subresources, which are nearly always shared.
pub(crate) async fn is_in_time(
    world: &World,
    request: &CacheRequest,
    found: &Found,
    reader: &Reader,
) -> bool {
    let shared = request.shared();
    let may_wait = !reader.fill().is_awaited()
        || found.is_known()
        || !shared.has_credentials()
        || shared.is_for_subresource();
    if may_wait {
        return true;
    }
    let waited = world.host.now().since(request.arrived_at);
    let timeout = request.behavior().cache_policy.collapse_timeout().saturating_sub(waited);
    match within(&*world.host, timeout, reader.opening().boxed()).await {
        Either::Left(Err(Absent::Failed(Failure::TimedOut))) | Either::Right(_) => false,
        Either::Left(_) => true,
    }
}

fn lead(
    world: &World,
    request: &CacheRequest,
    found: &Found,
    shard: &mut Shard,
    (place, looked_at): (Option<Place>, Place),
    hedge_id: Option<u64>,
) -> Turn {
    let (started, began_at) = (world.ledger.state().applied(), world.host.now());
    if let (Some(id), (_, Tier::Shield, _)) = (hedge_id, looked_at) {
        if shard.hedged.has(&id, began_at) {
            return Turn::Duplicate;
        }
        shard.hedged.set(id, (), began_at.plus(HIT_FOR_MISS));
    }
    let bypass = found.bypass(request);
    let (fill, writer) = Fill::start(started, began_at, bypass, request.headers.clone());
    let reader = fill.join().expect("a fill that has just started has room for its reader");
    shard.running.extend(place.map(|place| (place, fill)));
    Turn::Lead(Lead { writer, reader, place, looked_at, hedge_id, expected: None })
}

/// A fetch of the same variant that began before the resource was known to have variants.
fn begun_before_the_signpost(
    world: &World,
    judge: &Judge<'_>,
    request: &CacheRequest,
    found: &Found,
    (_, rank, audience): Place,
) -> Option<Reader> {
    let Some(Entry::Varies(Selectors { fields, .. })) = found.signpost.as_deref() else {
        return None;
    };
    let shard = world.fills.shard(&request.key);
    let fill = shard.running.get(&(request.key, rank, audience))?;
    let same = request.variant_by(fields, &fill.asked) == found.key;
    let suits = same && judge.lets_join(fill);
    suits.then(|| fill.join_if(|_, key| key == found.key))?
}
