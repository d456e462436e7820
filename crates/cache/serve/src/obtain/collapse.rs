//! Finds the fill for the variant that a request selects.

use std::sync::Arc;

use model::Tier;
use model::limits::HIT_FOR_MISS;
use ports::{Entry, Selectors};
use wire::exchange::Failure;

use super::attempt::{Coalescing, RetryReason};
use crate::cache::gate::Judge;
use crate::cache::lookup::{self, Found};
use crate::cache_request::{CacheRequest, Purpose};
use crate::fetch::collapse::{Collapsed, Wanted};
use crate::fetch::{Resources, object, share};
use crate::fill::Fill;
use crate::fill::reader::Reader;
use crate::route::Route;
use crate::world::World;
use crate::world::fills::FillKey;

/// Why a request neither reads a fill nor starts one.
pub(super) enum NoFill {
    /// This one began too early to answer it. The next one answers all who wait for it (rule R4).
    TooEarly(Reader),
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
    coalescing: &Coalescing,
    hedge_id: Option<u64>,
) -> Result<Collapsed, NoFill> {
    let wanted = wanted(world, request, found);
    let fail = |failure| Err(NoFill::Retry(RetryReason::Failed(failure)));
    let is_new =
        |id| world.fills.marks.hedged.add((request.key, id), (), world.host.now(), HIT_FOR_MISS);
    let hedge_id = hedge_id.filter(|_| wanted.key.tier == Tier::Shield);
    let is_first = || if hedge_id.is_none_or(is_new) { Ok(()) } else { fail(Failure::Duplicate) };
    if let Coalescing::Alone = coalescing {
        return is_first().map(|()| Collapsed::Lead(wanted.lead_alone(world)));
    }
    let judge = Judge::new(world, request);
    if let Some(reader) = begun_before_variants(world, &judge, &wanted, found) {
        return Ok(Collapsed::Join(reader));
    }
    let may_lead = |running: Option<&Arc<Fill>>| {
        if let Some(reader) = running.filter(|it| judge.waits_behind(it)).and_then(Fill::join) {
            Err(NoFill::TooEarly(reader))
        } else if !lookup::find(world, request).is_same(found) {
            Err(NoFill::Retry(RetryReason::CacheChanged))
        } else if matches!(coalescing, Coalescing::AfterError(error) if !error.take_retry()) {
            fail(Failure::ServerError)
        } else {
            is_first()
        }
    };
    wanted.join_or_lead(world, &judge, |head, key| request.selects(head, key), may_lead)
}

/// Updates a stale copy in the background, unless that is in progress already (RFC 5861 §3).
pub(super) fn refresh(world: &Arc<World>, request: &CacheRequest, found: &Found) {
    let Ok(share) = share::spare(world, request) else { return };
    let Some(copy) = found.copy() else { return };
    let head = copy.object.head.unpacked();
    let selectors = caching::selectors(&head.headers).into_fields();
    let plain = request.selecting_only(&selectors).without_credentials_for(&head);
    let request =
        CacheRequest { purpose: Purpose::Refresh, interim: None, hedge_id: None, ..plain };
    if let Ok(Collapsed::Lead(lead)) = join(world, &request, found, &Coalescing::Allowed, None) {
        let resources = Resources { share, ..Resources::default() };
        object::start(world, Box::new(request), lead, found, None, resources);
    }
}

/// A fill of the same variant that began before the resource was known to have variants.
fn begun_before_variants(
    world: &World,
    judge: &Judge<'_>,
    Wanted { request, key, .. }: &Wanted<'_>,
    found: &Found,
) -> Option<Reader> {
    let Entry::Varies(Selectors { fields, .. }) = found.signpost.as_deref()? else { return None };
    let running = world.fills.shard(&request.key);
    let fill = running.get(&key.with_key(request.key))?;
    let suits = request.variant_by(fields, &fill.asked) == found.key && judge.lets_join(fill);
    suits.then(|| fill.join_if(|_, key| key == found.key))?
}
