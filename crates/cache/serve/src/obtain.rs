//! Obtains a response from the cache, or else from the next tier. One request fetches it, and all
//! others for the same response read it while it arrives.

pub(crate) mod pending;
mod compare;
mod cookies;

use std::sync::Arc;

use caching::{Plan, RequestDirectives};
use futures_util::future::Either;
use model::CacheKey;
use model::limits::{COMPARISON_WAIT, RESTARTS_MAX};
use ports::Account;
use ports::account::Verdict;
use wire::exchange::{AcceptStale, Failure, Mode};

use crate::cache::lookup::{self, Found};
use crate::cache_request::{Asker, CacheBypass, CacheRequest};
use crate::fetch::collapse::{self, Coalescing, Turn};
use crate::fetch::outcome::{self, FetchOutcome};
use crate::fetch::{refresh, share, uncacheable};
use crate::limits;
use crate::race::within;
use crate::refusal::Refusal;
use crate::representation::Representation;
use crate::route::Route;
use crate::slice::{self, Entered, excerpt};
use crate::world::World;

/// Why there is no representation.
pub(crate) enum Miss {
    /// No shared copy can answer the request, and it [may pass](CacheRequest::may_pass).
    Pass,
    /// It is refused, or has failed.
    Refused(Refusal),
}

impl Miss {
    fn into_refusal(self) -> Refusal {
        match self {
            Miss::Pass => Refusal::Restarted,
            Miss::Refused(refusal) => refusal,
        }
    }
}

impl From<Refusal> for Miss {
    fn from(refusal: Refusal) -> Miss {
        Miss::Refused(refusal)
    }
}

/// The response for `request`, from the cache or while it arrives. For a large object, it starts
/// with the slice that the request needs first.
pub(crate) async fn obtain(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Refusal> {
    if let Probe::Hit(representation) = probe(world, request, account) {
        return Ok(representation);
    }
    Box::pin(bring(world, request, account)).await.map_err(Miss::into_refusal)
}

/// The result of one look-up that waits for nothing.
pub enum Probe<T> {
    /// A copy may be served as it is.
    Hit(T),
    /// There is no copy under this key, and no fetch for the cache would answer the request.
    Pass(CacheKey),
    /// A disk or the next tier has to be asked.
    Miss,
}

/// Looks `request` up in memory. Most requests need no more. The others look again, which takes a
/// hundredth of the time that a fetch takes.
pub(crate) fn probe(
    world: &World,
    request: &CacheRequest,
    account: &mut Account,
) -> Probe<Representation> {
    let has_pending = world.ledger.has_pending_changes();
    let found = lookup::peek(world, request);
    if found.copy.is_none() && must_pass(world, request, &found) {
        return Probe::Pass(found.key);
    }
    let found = match found.unsliced() {
        Some(found) if has_pending => pending::unless_covered(world, request, found),
        found => found,
    };
    let Some(found) = found else { return Probe::Miss };
    let directives = request.directives();
    match caching::plan(&directives, found.facts_for_serving(found.judged_at)) {
        Plan::Serve => {
            Probe::Hit(Representation::found(found, world, request, account, Verdict::Hit))
        }
        _ => Probe::Miss,
    }
}

/// Whether no further look-up and no fetch can find a copy for `request`.
pub(crate) fn must_pass(world: &World, request: &CacheRequest, found: &Found) -> bool {
    request.may_pass
        && (uncacheable::is_known(world, request, found.key) || request.must_go_as_sent())
        && found.is_absent(world)
        && !request.directives().only_if_cached
}

/// The response from a disk or from the next tier.
pub(crate) async fn bring(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Miss> {
    let mut settled = None;
    for _ in 0..RESTARTS_MAX {
        let request = settled.as_deref().unwrap_or(request);
        let representation = find_or_fetch(world, request, account).await?;
        if !representation.is_sliced() {
            return Ok(representation);
        }
        // A missing slice would be fetched with another range.
        if request.has_range() && request.must_go_as_sent() {
            return Err(Miss::Pass);
        }
        match Box::pin(slice::enter(world, request, representation, account)).await {
            Entered::Here(representation) => return Ok(representation),
            Entered::Again => settled = Some(Box::new(request.settled())),
            Entered::Failed(failure) => return Err(Refusal::Failed(failure).into()),
        }
    }
    Err(Refusal::Restarted.into())
}

/// How many entries one look-up may have to read from disk: the list of a resource's `Vary` fields,
/// and the variant that it selects.
const LOADS_MAX: usize = 2;

/// Like [`bring`], but does not load the slices of a large object.
pub(crate) async fn find_or_fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Miss> {
    let mut progress = Progress::of(request);
    let mut revised = None;
    for _ in 0..RESTARTS_MAX {
        let request = revised.as_deref().unwrap_or(request);
        let mut found = match from_cache(world, request, account).await? {
            Either::Left(representation) => return Ok(representation),
            Either::Right(found) => found,
        };
        let outcome = fetch(world, request, &found, &mut progress, account).await?;
        match outcome.or_stale(world, &mut found, request) {
            FetchOutcome::Response(representation) => return Ok(representation),
            FetchOutcome::ServeStale => {
                return Ok(Representation::found(found, world, request, account, Verdict::Stale));
            }
            FetchOutcome::LookAgain => {}
            FetchOutcome::Overtaken if request.asker == Asker::Peer => {
                return Err(Refusal::Failed(Failure::Overtaken).into());
            }
            FetchOutcome::Overtaken => revised = Some(Box::new(request.settled())),
            FetchOutcome::BypassCaches => {
                let bypass = CacheBypass::All;
                revised = Some(Box::new(CacheRequest { bypass, ..request.clone() }));
            }
            // The next fetch is likelier to suit. If it does not either, requests would queue.
            FetchOutcome::Unsuitable if !progress.has_waited_in_vain => {
                progress.has_waited_in_vain = true;
            }
            FetchOutcome::Late if request.may_pass => return Err(Miss::Pass),
            FetchOutcome::Unsuitable | FetchOutcome::Late => {
                progress.coalescing = Coalescing::Alone;
            }
            FetchOutcome::NotShared(error) if !progress.has_seen_error() => {
                progress.coalescing = Coalescing::AfterError(error);
            }
            FetchOutcome::NotShared(_) => return Err(Refusal::Failed(Failure::ServerError).into()),
            // The viewer address that started the fetch has used up its share of connections. This
            // request may have joined it from another address, so it tries again.
            FetchOutcome::Failed(Failure::Crowded) if request.asker == Asker::Viewer => {}
            // The fetch that it joined may have been that of an unknown viewer.
            FetchOutcome::Failed(Failure::OverBudget)
                if account.collapsed && !request.is_of_unknown_viewer() =>
            {
                (progress.coalescing, account.collapsed) = (Coalescing::Alone, false);
            }
            FetchOutcome::Failed(failure) => return Err(Refusal::Failed(failure).into()),
        }
    }
    Err(Refusal::Restarted.into())
}

/// What a request has tried.
struct Progress {
    coalescing: Coalescing,
    /// Its `hedge_id`, until it has started a fetch.
    hedge_id: Option<u64>,
    /// Whether it has waited for a response that was not for it.
    has_waited_in_vain: bool,
    /// Whether it has waited for a comparison.
    has_compared: bool,
}

impl Progress {
    fn of(request: &CacheRequest) -> Progress {
        Progress {
            coalescing: match request.mode {
                Mode::Legacy | Mode::Collapse | Mode::Run | Mode::Cached | Mode::Delta => {
                    Coalescing::Allowed
                }
                Mode::Alone | Mode::PassGet | Mode::PassHead => Coalescing::Alone,
            },
            hedge_id: request.hedge_id,
            has_waited_in_vain: false,
            has_compared: false,
        }
    }

    /// Whether it has waited for a fetch that ended in a 5xx.
    fn has_seen_error(&self) -> bool {
        matches!(self.coalescing, Coalescing::AfterError(_))
    }
}

/// The response from memory or from a disk, or else what the cache has instead.
async fn from_cache(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Either<Representation, Found>, Refusal> {
    let mut found = lookup::find(world, request);
    for _ in 0..LOADS_MAX {
        if let Some(outline) = found.outline(world, request) {
            match Box::pin(excerpt::serve(world, request, (found.key, outline), account)).await {
                Some(representation) => return Ok(Either::Left(representation)),
                None => found = lookup::find(world, request),
            }
        }
        let Some(load) = found.load(world) else { break };
        load.await;
        found = lookup::find(world, request);
    }
    let now = world.host.now();
    let (mut directives, stored) = (request.directives(), found.facts(now));
    let is_limited = caching::is_reload(&directives, stored)
        && !world.fills.allows_reload(found.key, Route::plan(world, request).rank(), now);
    if is_limited {
        directives = RequestDirectives::default();
    }
    // What a peer gets, it shares with other viewers.
    directives.max_stale.take_if(|_| request.asker == Asker::Peer);
    let verdict = match caching::plan(&directives, stored) {
        Plan::Serve => Verdict::Hit,
        Plan::ServeStale(_)
            if request.accept_stale != AcceptStale::Never && !request.must_go_as_sent() =>
        {
            refresh::later(world, request, &found);
            Verdict::Stale
        }
        Plan::Revalidate(why) | Plan::Fetch(why)
            if request.accept_stale == AcceptStale::AlsoOnError && found.is_excused(why, now) =>
        {
            Verdict::Stale
        }
        Plan::Refuse => return Err(Refusal::OnlyIfCached),
        Plan::ServeStale(why) | Plan::Revalidate(why) | Plan::Fetch(why) => {
            account.verdict = Verdict::Forwarded(found.why(why));
            return Ok(Either::Right(found));
        }
    };
    let representation = Representation::found(found, world, request, account, verdict);
    account.detail = account.detail.or(is_limited.then_some("reload-limit"));
    Ok(Either::Left(representation))
}

/// Joins a fetch or starts one, and waits for its head.
async fn fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    found: &Found,
    progress: &mut Progress,
    account: &mut Account,
) -> Result<FetchOutcome, Miss> {
    // A stale manifest is revalidated if that saves fetching the slice again.
    if request.mode == Mode::Cached && !slice::is_available(world, request, found) {
        return Err(Refusal::OnlyIfCached.into());
    }
    limits::check_miss(world, request.miss_limits.as_ref(), account)?;
    if request.must_go_as_sent() {
        return Err(Miss::Pass);
    }
    if uncacheable::is_known(world, request, found.key) {
        if request.may_pass {
            return Err(Miss::Pass);
        }
        progress.coalescing = Coalescing::Alone;
    }
    if !progress.has_compared
        && let Some((comparison, timeout)) = cookies::begin(world, request, found)
            .or_else(|| Some((compare::begin(world, request, found)?, COMPARISON_WAIT)))
    {
        progress.has_compared = true;
        within(&*world.host, timeout, comparison).await;
        return Ok(FetchOutcome::LookAgain);
    }
    let share = share::of(world, request).await?;
    Ok(match collapse::join(world, request, found, &progress.coalescing, progress.hedge_id) {
        Turn::LookAgain => FetchOutcome::LookAgain,
        Turn::Duplicate => FetchOutcome::Failed(Failure::Crowded),
        Turn::Denied => FetchOutcome::Failed(Failure::ServerError),
        Turn::Await(reader) | Turn::Follow(reader)
            if !collapse::is_in_time(world, request, found, &reader).await =>
        {
            match progress.has_seen_error() {
                true => FetchOutcome::Failed(Failure::ServerError),
                false => FetchOutcome::Late,
            }
        }
        Turn::Await(reader) => {
            drop(reader.opening().await);
            FetchOutcome::LookAgain
        }
        Turn::Follow(reader) => outcome::follow(world, request, reader, account).await,
        Turn::Lead(lead) => {
            progress.hedge_id = None;
            let reader = refresh::begin(world, request, lead, found, share);
            outcome::lead(world, request, reader, account).await
        }
    })
}
