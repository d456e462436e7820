//! Finds the fill for the variant that a request selects.

use std::sync::Arc;

use caching::slot::Accepted;
use model::limits::HIT_FOR_MISS;
use model::{CacheKey, Moment, RequestHeaders, Tier};
use wire::exchange::Failure;

use super::attempt::{Attempt, Coalescing, RetryReason};
use super::{original, reload};
use crate::buffer::FillBuffer;
use crate::buffer::reader::Reader;
use crate::cache::gate::Judge;
use crate::cache::lookup::{self, Found};
use crate::cache_request::{CacheRequest, Purpose};
use crate::fill::collapse::{Collapsed, Lead, Wanted};
use crate::fill::sources::Resize;
use crate::fill::{Resources, object, share};
use crate::route::Route;
use crate::world::World;
use crate::world::comparison::Expected;
use crate::world::fills::FillKey;

/// Why a request neither reads a fill nor starts one.
pub(super) enum NoFill {
    /// This one began too early to answer it. The next one answers all who wait for it (rule R4).
    TooEarly(Reader),
    /// None is running, and the rate limit on reloads allows none before this time.
    Throttled(Moment),
    Retry(RetryReason),
}

/// The fill that replaces what was `found`.
pub(super) fn wanted<'a>(world: &World, request: &'a CacheRequest, found: &Found) -> Wanted<'a> {
    let key = FillKey::new(found.key, Route::plan(world, request).rank(), request);
    Wanted { request, key, bypass: found.bypass(request), provenance: None }
}

/// Joins that fill, or makes it.
pub(super) fn join(
    world: &World,
    request: &CacheRequest,
    found: &Found,
    attempt: &Attempt,
    hedge_id: Option<u64>,
) -> Result<Collapsed, NoFill> {
    let coalescing = &attempt.coalescing;
    let wanted = wanted(world, request, found);
    let fail = |failure| Err(NoFill::Retry(RetryReason::Failed(failure)));
    let is_new =
        |id| world.fills.marks.hedged.add((request.key, id), (), world.host.now(), HIT_FOR_MISS);
    let hedge_id = hedge_id.filter(|_| wanted.key.tier == Tier::Shield);
    let is_first = || if hedge_id.is_none_or(is_new) { Ok(()) } else { fail(Failure::Duplicate) };
    let dynamic =
        found.copy().filter(|it| it.terms.lifetime.is_zero() && it.terms.stale_if_error.is_some());
    let is_alone = matches!(coalescing, Coalescing::Alone) && !attempt.shares_reload();
    if is_alone || dynamic.is_some_and(|copy| request.is_fallback(&copy.object.head.unpacked())) {
        return is_first().map(|()| Collapsed::Lead(wanted.lead_alone(world)));
    }
    let judge = Judge::new(world, request);
    if found.signpost.is_some()
        && let Some(reader) = under_other_key(world, &judge, &wanted, found, attempt)
    {
        return Ok(Collapsed::Join(reader));
    }
    let may_lead = |running: Option<&Arc<FillBuffer>>| {
        if let Some(reader) = running.filter(|it| judge.waits_behind(it)).and_then(FillBuffer::join)
        {
            Err(NoFill::TooEarly(reader))
        } else if !lookup::find(world, request).is_same(found) {
            Err(NoFill::Retry(RetryReason::CacheChanged))
        } else if matches!(coalescing, Coalescing::AfterError(error) if !error.take_retry()) {
            fail(Failure::ServerError)
        } else if attempt.shares_reload() {
            reload::count_shared(world, request, found).map_err(NoFill::Throttled)
        } else {
            is_first()
        }
    };
    let mut collapsed =
        wanted.join_or_lead(world, &judge, |head, key| request.selects(head, key), may_lead)?;
    if let (Collapsed::Lead(lead), Some(key)) = (&mut collapsed, any_coding(request, found)) {
        lead.listing.add_alias(world, key, lead.writer.fill());
    }
    Ok(collapsed)
}

/// Starts the fill of `lead`. The origin is never asked for a size of an image.
pub(super) fn start(
    world: &Arc<World>,
    request: Box<CacheRequest>,
    lead: Lead,
    found: &Found,
    expected: Option<Arc<Expected>>,
    resources: Resources,
) -> Reader {
    let resize = request.headers.metadata.image.map(|_| original::resized as Resize);
    object::start(world, request, lead, found, expected, resize, resources)
}

/// Updates a stale copy in the background, unless that is in progress already (RFC 5861 §3).
pub(super) fn refresh(world: &Arc<World>, request: &CacheRequest, found: &Found) {
    let Ok(share) = share::spare(world, request) else { return };
    let Some(plain) = for_all(request, found) else { return };
    let request = CacheRequest { purpose: Purpose::Refresh, ..plain };
    if let Ok(Collapsed::Lead(lead)) = join(world, &request, found, &Attempt::default(), None) {
        let resources = Resources { share, ..Resources::default() };
        start(world, Box::new(request), lead, found, None, resources);
    }
}

/// The request that updates the copy that was `found`, for all who get that copy.
pub(super) fn for_all(request: &CacheRequest, found: &Found) -> Option<CacheRequest> {
    let head = found.copy()?.object.head.unpacked();
    let selectors = caching::selectors(&head.headers).into_fields();
    let plain = request.selecting_only(&selectors).without_credentials_for(&head);
    Some(CacheRequest { interim: None, hedge_id: None, ..plain })
}

/// A fill that began before the resource was known to have variants, or for another
/// `Accept-Encoding`. A request waits only once for a coding that it may not accept.
fn under_other_key(
    world: &World,
    judge: &Judge<'_>,
    Wanted { request, key, .. }: &Wanted<'_>,
    found: &Found,
    attempt: &Attempt,
) -> Option<Reader> {
    let fields = found.selectors();
    let variant = |headers: &RequestHeaders| match request.has_slots(fields) {
        true => request.base_key(fields, headers),
        false => request.variant_by(fields, headers),
    };
    let slots = request.variants(fields).filter(|it| *it != found.key);
    [request.key].into_iter().chain(any_coding(request, found)).chain(slots).find_map(|other| {
        let fill = world.fills.shard(&other).get(&key.with_key(other))?.clone();
        let own = Accepted::of(&request.headers);
        let is_sure = !request.has_slots(fields)
            || !fill.is_awaited()
            || Accepted::of(&fill.request_headers) == own;
        let suits = variant(&fill.request_headers) == variant(&request.headers)
            && (is_sure || !attempt.has_waited_in_vain)
            && judge.lets_join(&fill);
        suits.then(|| fill.join_if(|head, key| request.selects(head, key)))?
    })
}

/// Where all requests that accept gzip find each other's fills, and all that do not.
fn any_coding(request: &CacheRequest, found: &Found) -> Option<CacheKey> {
    let fields = Some(found.selectors()).filter(|it| request.has_slots(it))?;
    let has_gzip = Accepted::of(&request.headers).has(caching::Coding::Gzip);
    Some(CacheKey::of(&[request.base_key(fields, &request.headers).as_bytes(), &[has_gzip.into()]]))
}
