//! Reloads: requests that only their directives keep from a copy. They get the current version.
//!
//! Those beyond the rate limit share one revalidation: the running one, or else the next. Only if
//! the origin fails or stays silent do they get the copy, since a viewer's directives are advisory
//! (RFC 9111 §5.2.1). The fill then goes on for the cache.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use caching::{Plan, RequestDirectives};
use flow::Reloads;
use futures_util::FutureExt;
use futures_util::future::{Either, select};
use http::HeaderValue;
use http::header::CACHE_CONTROL;
use model::Moment;
use model::limits::CONFIRM;
use model::limits::origins::{RELOAD_TIMEOUT, RELOAD_WINDOW};
use ports::account::{Source, Verdict};
use wire::exchange::AcceptStale;

use super::attempt::Attempt;
use super::{Context, Step, collapse, pending};
use crate::buffer::reader::Reader;
use crate::buffer::{FillBuffer, FillHead};
use crate::cache::gate;
use crate::cache::lookup::{self, Found};
use crate::cache_request::{CacheRequest, Consistency, Purpose};
use crate::failure::CacheError;
use crate::fill::collapse::Collapsed;
use crate::fill::{Resources, share};
use crate::limits::comparisons::{self, VIEWER_WAIT};
use crate::route::Route;
use crate::world::World;

/// `Date` has whole seconds, so a new response may seem this old (RFC 9111 §4.2.3).
const DATE_RESOLUTION: Duration = Duration::from_secs(1);

/// Counts a reload, and returns whether it is beyond the rate limit. No other request can stand in
/// for one that must go as it was sent.
pub(super) fn is_limited(world: &World, request: &CacheRequest, found: &Found) -> bool {
    !request.must_go_as_sent() && !count(world, request, found, Reloads::and_one)
}

/// Counts a shared revalidation, or returns when the rate limit allows the next.
pub(super) fn count_shared(
    world: &World,
    request: &CacheRequest,
    found: &Found,
) -> Result<(), Moment> {
    let mut next = Moment::START;
    let is_counted = count(world, request, found, |reloads, now| {
        next = reloads.next_shared;
        reloads.and_shared(now)
    });
    if is_counted { Ok(()) } else { Err(next) }
}

/// Whether a throttled reload takes the copy: the revalidation that it has waited for has ended
/// already, or none has succeeded in time.
pub(super) fn has_waited_enough(
    request: &CacheRequest,
    found: &Found,
    attempt: &Attempt,
    now: Moment,
) -> bool {
    let Some(until) = attempt.throttled_until.filter(|_| attempt.is_reload) else { return false };
    found.copy().is_some_and(|it| it.object.head.requested_at >= until)
        || silence(request, attempt, now) >= RELOAD_TIMEOUT
}

/// For how long the origin has not answered. A response for another viewer is an answer too.
fn silence(request: &CacheRequest, attempt: &Attempt, now: Moment) -> Duration {
    now.since(attempt.answered_at.unwrap_or(request.arrived_at))
}

/// Whether a higher tier has answered another request's `fill` with a copy that it would have
/// revalidated for `request`.
pub(super) fn is_too_old(
    world: &World,
    request: &CacheRequest,
    fill: &FillBuffer,
    FillHead { head, source, .. }: &FillHead,
) -> bool {
    let age_max = |it: RequestDirectives| match it.max_age {
        _ if it.no_cache => Duration::ZERO,
        max_age => max_age.map_or(Duration::MAX, |it| it.duration()),
    };
    let accepted = age_max(request.directives());
    let now = world.host.now();
    *source != Source::Origin
        && accepted < age_max(RequestDirectives::of_indexed(&fill.request_headers))
        && head.age_at(now) > accepted.max(now.since(fill.began_at) + DATE_RESOLUTION)
}

impl Context<'_> {
    /// Joins the revalidation for all reloads beyond the limit, and starts it if need be.
    pub(super) async fn share_reload(&mut self) -> Result<Step, CacheError> {
        let Context { world, request, found, attempt, .. } = &*self;
        let share = share::of(world, request).await?;
        let shared = collapse::for_all(request, found).map(|mut it| {
            it.headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
            it
        });
        // The headers in which it differs may select another variant.
        let shared = shared.filter(|it| lookup::find(world, it).key == found.key);
        let shared = Box::new(shared.unwrap_or_else(|| CacheRequest::clone(request)));
        let reader = match collapse::join(world, &shared, found, attempt, None) {
            Ok(Collapsed::Join(reader)) => reader,
            Ok(Collapsed::Lead(lead)) => {
                let resources = Resources { share, log: self.fill_log(), ..Resources::default() };
                collapse::start(world, shared, lead, found, None, resources)
            }
            Err(reason) => return Ok(reason.into()),
        };
        Ok(Step::Join { reader, may_read: true })
    }

    /// Updates the shared copy after a reload whose credentials keep its response from replacing that.
    pub(super) fn refresh_for_all(&self) {
        let Context { world, request, found, attempt, .. } = self;
        let is_due =
            attempt.is_reload && request.purpose.is_for_viewer() && request.has_credentials();
        if is_due
            && let Some(plain) = collapse::for_all(request, found)
            && count_shared(world, request, found).is_ok()
        {
            let request = CacheRequest { purpose: Purpose::Refresh, ..plain };
            world.host.spawn(refresh(Arc::clone(world), request).map(drop).boxed());
        }
    }

    /// Waits until the next shared revalidation may begin.
    pub(super) async fn throttle(&mut self, until: Moment) -> Step {
        self.world.host.tick(until.since(self.world.host.now())).await;
        self.attempt.throttled_until = Some(until);
        self.found = lookup::find(self.world, &self.request);
        Step::Lookup
    }

    /// Waits for the head of the fill of `reader`, or else serves the fresh copy.
    pub(super) async fn fresh_copy_if_late(&mut self, reader: &Reader) -> Option<Step> {
        let Context { world, request, attempt, .. } = &*self;
        // A peer with a copy of its own serves that, and is to get the new response.
        if request.accept_stale != AcceptStale::AlsoOnError {
            return None;
        }
        let copy = async {
            let waited = silence(request, attempt, world.host.now());
            world.host.sleep(RELOAD_TIMEOUT.saturating_sub(waited)).await;
            plain_hit(world, request).await
        };
        let found = match select(pin!(reader.head()), pin!(copy)).await {
            Either::Left(_) => return None,
            Either::Right((found, _)) => found?,
        };
        self.found = found;
        let step = self.serve_copy(Verdict::Hit);
        self.account.detail = Some("reload-timeout");
        Some(step)
    }
}

/// The origin may refuse `request`, which lacks the viewer's credentials, so it counts as a comparison.
async fn refresh(world: Arc<World>, request: CacheRequest) -> Option<()> {
    let mut permit = comparisons::permit(&world, &request, VIEWER_WAIT).await?;
    let found = lookup::find(&world, &request);
    let lead = collapse::wanted(&world, &request, &found).lead_alone(&world);
    let own = Box::new(request.clone());
    let reader = collapse::start(&world, own, lead, &found, None, Resources::default());
    permit.answered(reader.head().await.ok()??.head.status);
    Some(())
}

fn count(
    world: &World,
    request: &CacheRequest,
    found: &Found,
    add: impl FnOnce(Reloads, Moment) -> Option<Reloads>,
) -> bool {
    let key = (found.key, Route::plan(world, request).rank());
    let now = world.host.now();
    let reloads = &world.fills.marks.reloads;
    reloads.update(key, now, RELOAD_WINDOW, |it| add(it.copied().unwrap_or_default(), now))
}

/// The copy that `request` would get as a hit if it arrived now, without directives.
async fn plain_hit(world: &World, request: &CacheRequest) -> Option<Found> {
    let arrived_at = world.host.now();
    let consistency = match request.consistency {
        Consistency::Leased => Consistency::Leased,
        Consistency::Changed => return None,
        // The voters' answer only held for the time at which the reload arrived (rule R22).
        Consistency::Confirmed | Consistency::Unconfirmed => {
            match world.ledger.confirm(CONFIRM).await {
                true => Consistency::Confirmed,
                false => Consistency::Unconfirmed,
            }
        }
    };
    let plain = CacheRequest { arrived_at, consistency, ..request.clone() };
    if plain.purpose.is_for_viewer() && gate::refuses(world, &plain) {
        return None;
    }
    let found = pending::unless_covered(world, &plain, lookup::find(world, &plain))?;
    // This node may lack slices, which the origin no longer has if the file has changed.
    let found = found.unsliced()?;
    let stored = found.facts_for_serving(found.judged_at);
    (caching::plan(&RequestDirectives::default(), stored) == Plan::Serve).then_some(found)
}
