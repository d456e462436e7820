//! A request waits for the head of a fill. The gate judges the response on arrival.
//!
//! The request that started the fill takes any response. A request that joined it only takes a
//! shareable response of its own variant, or the 5xx for an equal request. An error may be replaced
//! by a stale copy, at the lowest tier that has one.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::Either;
use http::StatusCode;
use ports::account::Verdict;
use ports::entry;
use wire::exchange::{AcceptStale, Failure};

use super::attempt::RetryReason;
use super::{Context, Step, collapse, reload};
use crate::buffer::reader::Reader;
use crate::buffer::{Absent, Brings, FillHead, Sharing};
use crate::cache::gate::{Arrival, Judge};
use crate::cache_request::CacheRequest;
use crate::failure;
use crate::fill::Resources;
use crate::fill::collapse::Lead;
use crate::race::within;
use crate::representation::{Form, Representation, Sliced};
use crate::shares::Share;

/// A request may need the list of `Vary` fields, get a stale copy, and then a better one.
const MOVES_MAX: usize = 3;
/// A body of up to this size is late unless it has arrived whole, since its origin may hang after the head.
const AWAITED_BYTES_MAX: u64 = 32 << 20;

impl Context<'_> {
    pub(super) async fn lead(&mut self, lead: Lead, share: Option<Share>, is_polled: bool) -> Step {
        let mut request = Box::new(CacheRequest::clone(&self.request));
        if mem::replace(&mut self.attempt.has_led, true) {
            request.hedge_id = None;
        }
        let skips_search = self.attempt.moves >= MOVES_MAX;
        let resources =
            Resources { share, skips_search, is_polled, memory: None, log: self.fill_log() };
        let reader = collapse::start(self.world, request, lead, &self.found, None, resources);
        if self.may_stop_waiting()
            && let Some(step) = Box::pin(self.copy_if_late(&reader)).await
        {
            return step;
        }
        match reader.head().await {
            Ok(Some(fill_head)) => {
                let is_shared = matches!(fill_head.sharing, Sharing::Variant(_));
                if !is_shared && !fill_head.revalidated && fill_head.head.status.is_success() {
                    self.refresh_for_all();
                }
                self.admit(reader, fill_head, None).await
            }
            Ok(None) => Step::Retry(RetryReason::Moved),
            Err(absent) => Step::Retry(absent.into()),
        }
    }

    pub(super) async fn join(&mut self, reader: Reader, may_read: bool) -> Step {
        if self.may_stop_waiting()
            && let Some(step) = Box::pin(self.copy_if_late(&reader)).await
        {
            return step;
        }
        if !self.is_in_time(&reader).await {
            return Step::Retry(match self.attempt.has_seen_error() {
                true => RetryReason::Failed(Failure::ServerError),
                false => RetryReason::Timeout,
            });
        }
        self.attempt.has_joined = may_read;
        self.account.collapsed = may_read;
        let head = reader.head().await;
        if let Ok(Some(answer)) = &head
            && !answer.is_stale
            && !answer.head.status.is_server_error()
        {
            self.attempt.answered_at = Some(self.world.host.now());
        }
        let mut fill_head = match head {
            _ if !may_read => return Step::Retry(RetryReason::CacheChanged),
            Ok(Some(fill_head)) => fill_head,
            Ok(None) => return Step::Retry(RetryReason::Moved),
            Err(absent) => return Step::Retry(absent.into()),
        };
        let request = &*self.request;
        let error = reader.fill().server_error.get().cloned();
        let suits = match fill_head.sharing {
            Sharing::Variant(_) if !fill_head.is_stale && request.is_fallback(&fill_head.head) => {
                // The next fill would not suit either.
                self.attempt.has_waited_in_vain = true;
                false
            }
            Sharing::Variant(key) => {
                request.selects(&fill_head.head, key)
                    && (!fill_head.is_stale || request.shares_stale())
                    && !reload::is_too_old(self.world, request, reader.fill(), &fill_head)
            }
            Sharing::Nobody(_) | Sharing::Private(_) => {
                error.as_ref().is_some_and(|error| error.is_shared_with(request))
            }
        };
        if !suits {
            let objection = error.map_or(RetryReason::NotShared, RetryReason::ServerError);
            return self.admit(reader, fill_head, Some(objection)).await;
        }
        // Rule R28 only exempts the request that started the fill from purges.
        if let Sharing::Private(reason) = fill_head.sharing {
            Arc::make_mut(&mut fill_head).sharing = Sharing::Nobody(reason);
        }
        self.admit(reader, fill_head, None).await
    }

    /// Whether it may get the stored copy before the fill has ended.
    #[inline]
    fn may_stop_waiting(&self) -> bool {
        self.attempt.is_reload || self.request.behavior().serve_stale_after_seconds.is_some()
    }

    /// Serves the stored copy if the fill of `reader` is late, and that is allowed.
    async fn copy_if_late(&mut self, reader: &Reader) -> Option<Step> {
        let seconds = self.request.behavior().serve_stale_after_seconds;
        if let Some(seconds) = seconds.filter(|_| self.found.copy().is_some()) {
            // From the start of the fill, so that only the first request waits for an origin that hangs.
            let waited = self.world.host.now().since(reader.fill().began_at);
            let timeout = Duration::from_secs(seconds.into()).saturating_sub(waited);
            let response = reader.small_response(AWAITED_BYTES_MAX).boxed();
            if let Either::Left(_) = within(&*self.world.host, timeout, response).await {
                return None;
            }
            if let Some(step) = self.stale_after(Failure::TimedOut) {
                self.account.detail = Some("stale-timeout");
                return Some(step);
            }
        }
        match self.attempt.is_reload {
            true => self.fresh_copy_if_late(reader).await,
            false => None,
        }
    }

    /// Waits for the head of another request's fill, if the request may not wait long.
    ///
    /// Nothing is known about the URL, so the fill may be another viewer's long poll. Only those
    /// with credentials stop waiting, and not for subresources, which are nearly always shared.
    async fn is_in_time(&self, reader: &Reader) -> bool {
        let Context { world, request, found, .. } = self;
        let shared = request.shared();
        let is_unknown = reader.fill().is_awaited() && !found.is_known();
        if !is_unknown || !shared.has_credentials() || shared.is_for_subresource() {
            return true;
        }
        let waited = world.host.now().since(request.arrived_at);
        let timeout = request.behavior().cache_policy.collapse_timeout().saturating_sub(waited);
        match within(&*world.host, timeout, reader.head().boxed()).await {
            Either::Left(Err(Absent::Failed(Failure::TimedOut))) | Either::Right(_) => false,
            Either::Left(_) => true,
        }
    }

    /// Serves the response, unless the gate or the request has an `objection`.
    async fn admit(
        &mut self,
        reader: Reader,
        mut fill_head: Arc<FillHead>,
        objection: Option<RetryReason>,
    ) -> Step {
        let judge = Judge::of_arrival(self.world, &self.request, &fill_head).await;
        let account = &mut *self.account;
        account.collapsed = false;
        let permit = match (judge.arrival(reader.fill(), &fill_head), objection) {
            (Arrival::Overtaken, _) => return Step::Retry(RetryReason::Purged),
            (Arrival::FromBefore, _) => return Step::Retry(RetryReason::TooOld),
            (Arrival::Admitted(_), Some(objection)) => return Step::Retry(objection),
            (Arrival::Admitted(permit), None) => permit,
        };
        let FillHead { head, tags, is_stale, .. } = &*fill_head;
        let may_be_stored = judge.lets_keep(head.as_of, tags, entry::born_at(head), *is_stale);
        account.collapsed = self.attempt.has_joined;
        account.source = fill_head.source.clone();
        match fill_head.sharing {
            Sharing::Variant(_) => account.stored = may_be_stored && fill_head.is_stored,
            Sharing::Nobody(reason) | Sharing::Private(reason) => account.detail = Some(reason),
        }
        if let (true, Verdict::Forwarded(why)) = (fill_head.revalidated, account.verdict) {
            account.verdict = Verdict::Revalidated(why);
        }
        if let Some(step) = self.stale_instead_of(head.status) {
            return step;
        }
        let is_own_fetch = !self.attempt.has_joined;
        // Some fields are only for the request that has started the fill.
        if !is_own_fetch && let Some(headers) = self.request.reusable(head) {
            let own = Arc::make_mut(&mut fill_head);
            own.head.headers = headers;
            own.storability = None;
        }
        let form = match fill_head.brings.clone() {
            Brings::Whole => Form::Filling(fill_head, reader),
            Brings::Slices(manifest, download) => {
                let fill_head = Some(fill_head);
                Form::Sliced(Sliced { manifest, fill_head, is_own_fetch, download, start: None })
            }
        };
        Step::serve(Representation { form, permit })
    }

    /// A peer shares a stale copy with other viewers, so it takes a failure of the origin itself.
    pub(super) fn stale_after(&mut self, failure: Failure) -> Option<Step> {
        let is_for_all = !matches!(failure, Failure::Crowded | Failure::Duplicate);
        let is_allowed = is_for_all || self.request.purpose.is_for_viewer();
        is_allowed.then(|| self.stale_instead_of(failure::status(failure)))?
    }

    /// Replaces an error by the stored copy, if its terms allow it (RFC 5861 §4). For a peer, the
    /// origin must have said so.
    fn stale_instead_of(&mut self, status: StatusCode) -> Option<Step> {
        let Context { world, request, found, .. } = self;
        let is_allowed = caching::is_failure(status)
            && request.accept_stale == AcceptStale::AlsoOnError
            && (request.purpose.is_for_viewer() || found.copy()?.terms.stale_if_error.is_some())
            && found.survives_failure(world, request);
        is_allowed.then(|| found.excuse(request, status, world.host.now()))?;
        Some(self.serve_copy(Verdict::Stale))
    }
}
