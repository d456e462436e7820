//! The driver of a request in the cache. It finds a copy, or else waits for a fill, which all
//! requests for the same response share. [`crate::states`] has the order.

pub(crate) mod pending;
mod attempt;
mod collapse;
mod wait;
mod reload;
mod compare;
pub(crate) mod original;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use caching::{Plan, RequestDirectives, Why};
use futures_util::future::BoxFuture;
use model::{CacheKey, Moment};
use ports::Account;
use ports::account::{StateLog, Verdict};
use wire::exchange::{AcceptStale, Mode};

use crate::buffer::Absent;
use crate::buffer::reader::Reader;
use crate::cache::lookup::{self, Found};
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::failure::CacheError;
use crate::fill::collapse::{Collapsed, Lead};
use crate::fill::{share, uncacheable};
use crate::limits;
use crate::race::within;
use crate::representation::{Form, Representation};
use crate::shares::Share;
use crate::slice::{self, excerpt};
use crate::states::{State, Transitions};
use crate::world::World;

use attempt::{Attempt, Coalescing, Recovery, RetryReason};
use collapse::NoFill;

/// How many entries one look-up may have to read from disk: the list of a resource's `Vary` fields,
/// and each variant that it selects.
pub(crate) const LOADS_MAX: usize = 2 + caching::slot::Slot::ALL.len();

/// Why there is no representation.
pub enum Unserved {
    /// No shared copy can answer the request, which selects this key, and it may pass.
    Pass(CacheKey),
    /// It is refused, or has failed.
    Refused(CacheError),
}

/// The response for a `request` that may not pass, from the cache or while it arrives.
pub(crate) async fn obtain(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, CacheError> {
    if request.target().is_none()
        && let Probe::Hit(representation) = probe(world, request, account)
    {
        return Ok(representation);
    }
    Box::pin(run(world, request, false, account)).await.map_err(|unserved| match unserved {
        Unserved::Pass(_) => unreachable!("the request may not pass"),
        Unserved::Refused(error) => error,
    })
}

/// The result of one look-up that waits for nothing.
pub enum Probe {
    /// A copy may be served as it is.
    Hit(Representation),
    /// There is no copy under this key, and no fetch for the cache would answer the request.
    Pass(CacheKey),
    /// A disk or the next tier has to be asked.
    Miss,
}

/// Looks `request` up in memory. Most requests need no more. The others look again, which takes a
/// hundredth of the time that a fetch takes.
pub fn probe(world: &World, request: &CacheRequest, account: &mut Account) -> Probe {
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
    let is_uncacheable = || uncacheable::is_known(world, request, found.key);
    // A copy, also one on a disk, comes before any mark. `only-if-cached` never asks the origin.
    skips_fill(request, is_uncacheable)
        && found.copy.is_none()
        && !found.is_on_disk(world)
        && !request.directives().only_if_cached
}

/// Whether `request` takes the pass path after a miss.
fn skips_fill(request: &CacheRequest, is_uncacheable: impl FnOnce() -> bool) -> bool {
    // A fill would change a signed request, and gains nothing for an uncacheable URL. But only a fill
    // finds a versioned file that the origin has lost.
    request.must_go_as_sent()
        || (request.may_pass && is_uncacheable() && !request.may_be_versioned())
}

/// Takes a request that [`probe`] has not answered through its states. It may run its fill itself if
/// it `is_polled` whenever it is woken, unlike one that is part of a body.
pub(crate) async fn run(
    world: &Arc<World>,
    request: &CacheRequest,
    is_polled: bool,
    account: &mut Account,
) -> Result<Representation, Unserved> {
    let mut cx = Context {
        world,
        request: Cow::Borrowed(request),
        attempt: Attempt::new(request.mode),
        found: lookup::find(world, request),
        transitions: Transitions::new(
            account.record.as_ref().and_then(|it| it.cache_states.clone()),
        ),
        account,
    };
    let key = || lookup::find(world, request).key;
    let mut step = Step::Lookup;
    loop {
        step = match step {
            Step::Lookup => cx.enter(State::Lookup).lookup(),
            Step::Load => Box::pin(cx.enter(State::Load).load()).await,
            Step::Miss => cx.enter(State::Miss).miss().await.unwrap_or_else(Step::Fail),
            Step::Compare(result, timeout) => {
                within(&*cx.enter(State::Compare).world.host, timeout, result).await;
                Step::Retry(RetryReason::CacheChanged)
            }
            Step::Throttle(until) => Box::pin(cx.enter(State::Throttle).throttle(until)).await,
            Step::Join { reader, may_read } => {
                Box::pin(cx.enter(State::Join).join(reader, may_read)).await
            }
            Step::Lead(lead, share) => cx.enter(State::Lead).lead(lead, share, is_polled).await,
            Step::Slice(sliced) => Box::pin(cx.enter(State::Slice).open_slice(sliced)).await,
            Step::Retry(reason) => cx.enter(State::Retry).retry(reason),
            Step::Serve(representation) => return cx.end(State::Serve, Ok(representation)),
            Step::Pass => return cx.end(State::Pass, Err(Unserved::Pass(key()))),
            Step::Fail(error) => return cx.end(State::Fail, Err(Unserved::Refused(error))),
        };
    }
}

enum Step {
    Lookup,
    Load,
    Miss,
    Compare(BoxFuture<'static, ()>, Duration),
    Throttle(Moment),
    Join { reader: Reader, may_read: bool },
    Lead(Lead, Option<Share>),
    Slice(Representation),
    Retry(RetryReason),
    Serve(Representation),
    Pass,
    Fail(CacheError),
}

impl Step {
    fn serve(response: Representation) -> Step {
        if response.is_sliced() { Step::Slice(response) } else { Step::Serve(response) }
    }
}

impl From<NoFill> for Step {
    fn from(reason: NoFill) -> Step {
        match reason {
            NoFill::TooEarly(reader) => Step::Join { reader, may_read: false },
            NoFill::Throttled(until) => Step::Throttle(until),
            NoFill::Retry(reason) => Step::Retry(reason),
        }
    }
}

/// What the states of one request work on.
struct Context<'a> {
    world: &'a Arc<World>,
    /// Only [`Context::retry`] changes it.
    request: Cow<'a, CacheRequest>,
    attempt: Attempt,
    /// The result of the last look-up.
    found: Found,
    transitions: Transitions,
    /// It gets what has happened, and decides nothing.
    account: &'a mut Account,
}

impl Context<'_> {
    fn enter(&mut self, state: State) -> &mut Self {
        self.transitions.enter(state);
        self
    }

    fn end<T>(&mut self, state: State, result: T) -> T {
        self.enter(state);
        result
    }

    fn lookup(&mut self) -> Step {
        let Context { world, request, found, attempt, .. } = self;
        if attempt.loads < LOADS_MAX && found.is_on_disk(world) {
            return Step::Load;
        }
        let now = world.host.now();
        let stored = found.facts(now);
        attempt.is_reload = caching::is_reload(&request.directives(), stored);
        attempt.is_limited =
            attempt.is_reload && (attempt.is_limited || reload::is_limited(world, request, found));
        let has_waited = reload::has_waited_enough(request, found, attempt, now);
        let mut directives =
            if has_waited { RequestDirectives::default() } else { request.directives() };
        // What a peer gets, it shares with other viewers.
        directives.max_stale.take_if(|_| !request.purpose.is_for_viewer());
        let verdict = match caching::plan(&directives, stored) {
            Plan::Serve => Verdict::Hit,
            // The refresh would break the signature of a request that must go as it was sent.
            Plan::ServeStale(_)
                if request.accept_stale != AcceptStale::Never && !request.must_go_as_sent() =>
            {
                collapse::refresh(world, request, found);
                Verdict::Stale
            }
            // The origin has just failed for this copy, and is not asked again yet.
            Plan::Revalidate(why) | Plan::Fetch(why)
                if request.accept_stale == AcceptStale::AlsoOnError
                    && found.is_excused(why, now) =>
            {
                Verdict::Stale
            }
            Plan::Refuse => return Step::Fail(CacheError::OnlyIfCached),
            Plan::ServeStale(why) | Plan::Revalidate(why) | Plan::Fetch(why) => {
                self.account.verdict = Verdict::Forwarded(found.why(why));
                return Step::Miss;
            }
        };
        let step = self.serve_copy(verdict);
        let moved = (self.attempt.moves > 0).then_some("previous-owner");
        self.account.detail =
            self.account.detail.or(has_waited.then_some("reload-limit")).or(moved);
        step
    }

    async fn load(&mut self) -> Step {
        let Context { world, request, found, account, attempt, .. } = self;
        attempt.loads += 1;
        if let Some(outline) = found.outline(world, request) {
            match Box::pin(excerpt::serve(world, request, (found.key, outline), account)).await {
                Some(sliced) => return Step::Slice(sliced),
                None => *found = lookup::find(world, request),
            }
        }
        if let Some(load) = found.load(world) {
            load.await;
        }
        *found = lookup::find(world, request);
        Step::Lookup
    }

    async fn miss(&mut self) -> Result<Step, CacheError> {
        let Context { world, request, found, account, attempt, .. } = self;
        // A peer that only wants our cache gets a fill just to revalidate the manifest of its slice.
        if request.mode == Mode::Cached && !slice::is_available(world, request, found) {
            return Err(CacheError::OnlyIfCached);
        }
        limits::check_miss(world, request.miss_limits.as_ref(), account)?;
        if attempt.shares_reload() {
            return Box::pin(self.share_reload()).await;
        }
        let is_uncacheable = uncacheable::is_known(world, request, found.key);
        if skips_fill(request, || is_uncacheable) {
            if is_uncacheable {
                self.refresh_for_all();
            }
            return Ok(Step::Pass);
        }
        // Another viewer's response would probably not be shared, and two waits outlast the timeout.
        if is_uncacheable || attempt.is_reload && request.has_credentials() {
            attempt.coalescing = Coalescing::Alone;
        }
        if !attempt.has_compared
            && let Some((result, timeout)) = compare::begin(world, request, found)
        {
            attempt.has_compared = true;
            return Ok(Step::Compare(result, timeout));
        }
        let share = share::of(world, request).await?;
        let hedge_id = request.hedge_id.filter(|_| !attempt.has_led);
        Ok(match collapse::join(world, request, found, attempt, hedge_id) {
            Ok(Collapsed::Join(reader)) => Step::Join { reader, may_read: true },
            Ok(Collapsed::Lead(lead)) => Step::Lead(lead, share),
            Err(reason) => reason.into(),
        })
    }

    async fn open_slice(&mut self, mut response: Representation) -> Step {
        // A missing slice would be fetched with another range.
        if self.request.has_range() && self.request.must_go_as_sent() {
            return Step::Pass;
        }
        if let Representation { form: Form::Sliced(sliced), permit } = &mut response {
            match slice::open_first(
                self.world,
                &self.request,
                sliced,
                permit,
                self.account.record.as_deref(),
            )
            .await
            {
                Ok(()) => {}
                Err(Absent::OtherVersion | Absent::Overtaken) => {
                    return Step::Retry(RetryReason::OtherVersion);
                }
                Err(Absent::Failed(failure)) => return Step::Fail(CacheError::Failed(failure)),
            }
        }
        if !response.is_cached() && self.account.verdict == Verdict::Hit {
            self.account.verdict = Verdict::Forwarded(Why::Partial);
        }
        Step::Serve(response)
    }

    fn retry(&mut self, reason: RetryReason) -> Step {
        self.transitions.explain(|| format!("({})", reason.as_str()));
        if let Some(step) = reason.failure().and_then(|failure| self.stale_after(failure)) {
            return step;
        }
        let CacheRequest { purpose, may_pass, .. } = *self.request;
        match self.attempt.after(reason, purpose, may_pass, self.request.is_of_unknown_viewer()) {
            Recovery::Restart => {}
            Recovery::AcceptNext => self.request = Cow::Owned(self.request.settled()),
            Recovery::BypassCaches => self.request.to_mut().bypass = CacheBypass::All,
            Recovery::Pass => return Step::Pass,
            Recovery::Fail(error) => return Step::Fail(error),
        }
        self.account.collapsed = false;
        self.found = lookup::find(self.world, &self.request);
        Step::Lookup
    }

    /// Serves the copy that was found.
    fn serve_copy(&mut self, verdict: Verdict) -> Step {
        let found = self.found.take();
        Step::serve(Representation::found(found, self.world, &self.request, self.account, verdict))
    }

    fn fill_log(&self) -> Option<StateLog> {
        self.account.record.as_ref()?.fill_states.clone()
    }
}
