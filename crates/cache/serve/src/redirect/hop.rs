//! One hop of a followed redirect: the target's response for the URL of one viewer.
//!
//! All URLs of a file share its copies and fills. A viewer only gets one that the target has sent for
//! this viewer's own URL, or whose strong `ETag` it has confirmed for that URL.

use std::sync::Arc;

use caching::redirect::{accepts, for_target, is_content, is_for, is_refusal};
use caching::{Plan, Unstorable, Validators, Why};
use http::header::RANGE;
use http::{HeaderValue, Method, StatusCode};
use model::CacheKey;
use model::object::Head;
use model::redirect::{Accepts, Location};
use ports::Account;
use ports::account::{Source, Verdict};

use super::{Caching, Obtained};
use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::failure::CacheError;
use crate::fill::share;
use crate::obtain::Unserved;
use crate::origin::{self, target};
use crate::representation::Representation;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::{limits, viewer};

/// The response to `request`, whose target is `location`.
pub(super) async fn fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    location: &Location,
    caching: Caching,
    account: &mut Account,
) -> Result<Obtained, CacheError> {
    let hop = Hop { world, request, location };
    // A fill for a `HEAD` would begin a download that nobody reads.
    if caching == Caching::Bypassed || request.method == Method::HEAD && !hop.has_hit() {
        return hop.pass(None, account).await;
    }
    match from_cache(world, request, account).await? {
        Ok(found) if hop.may_have(found.head()) => Ok(Obtained::Cached(found)),
        // It is held meanwhile, so that a download goes on which this viewer is about to read.
        Ok(found) => Box::pin(hop.confirm(&found.head().clone(), account)).await,
        Err(key) => hop.pass(Some(key), account).await,
    }
}

/// The response from the cache, or else the key under which `request` passes.
pub(super) async fn from_cache(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Result<Box<Representation>, CacheKey>, CacheError> {
    clear(account);
    match Box::pin(viewer::fetch(world, request, false, account)).await {
        Ok(found) => Ok(Ok(Box::new(found))),
        Err(Unserved::Pass(key)) => Ok(Err(key)),
        Err(Unserved::Refused(error)) => Err(error),
    }
}

/// Makes `account` that of a request on the pass path.
pub(super) fn note_pass(account: &mut Account) {
    clear(account);
    account.verdict = Verdict::Forwarded(Why::Bypass);
}

/// Forgets how the last response was obtained.
fn clear(account: &mut Account) {
    account.source = Source::Here;
    account.detail = None;
    account.stored = false;
    account.collapsed = false;
}

struct Hop<'a> {
    world: &'a Arc<World>,
    request: &'a CacheRequest,
    location: &'a Location,
}

impl Hop<'_> {
    fn has_hit(&self) -> bool {
        let found = lookup::find(self.world, self.request);
        let stored = found.facts_for_serving(found.judged_at);
        caching::plan(&self.request.directives(), stored) == Plan::Serve
            && found.copy().is_some_and(|copy| self.may_have(&copy.object.head.unpacked()))
    }

    /// Whether the viewer may have the response with `head` as it is. An error has no body.
    fn may_have(&self, head: &Head) -> bool {
        let confirmed = &self.world.fills.marks.confirmed;
        let is_confirmed = |etag| confirmed.has(self.mark(&etag), self.world.host.now());
        !is_content(head.status)
            || is_for(self.location, &head.headers)
            || Validators::strong(&head.headers).etag.is_some_and(is_confirmed)
    }

    /// Asks the target which version it has for this viewer, whose URL is not that of the copy with
    /// `head`. The cache is then asked for that version, so that its gate has the last word.
    async fn confirm(&self, head: &Head, account: &mut Account) -> Result<Obtained, CacheError> {
        let Hop { world, request, location } = *self;
        limits::check_miss(world, request.miss_limits.as_ref(), account)?;
        let mut etag = None;
        let validators = Validators::strong(&head.headers);
        if !validators.is_none() {
            let mut headers = for_target(&request.headers);
            validators.add_to(&mut headers);
            let answer = target::probe(world, request, location, headers).await;
            let answer = answer.map_err(CacheError::Failed)?;
            let Head { status, headers, .. } = &answer.head;
            account.explain(|| format!("asks the target to confirm the copy: {}", status.as_str()));
            etag = match *status {
                StatusCode::NOT_MODIFIED => {
                    validators.etag.filter(|_| caching::matches_strongly(&head.headers, headers))
                }
                StatusCode::OK | StatusCode::PARTIAL_CONTENT => Validators::strong(headers).etag,
                // The file is empty now.
                StatusCode::RANGE_NOT_SATISFIABLE => None,
                _ => {
                    note_pass(account);
                    return Ok(Obtained::Passed(answer));
                }
            };
        }
        let version = etag.clone().map_or(Accepts::Nothing, Accepts::Etag);
        let exact = Box::new(request.clone().with_target(location.clone(), version));
        let suits = |head: &Head| {
            !is_content(head.status) || exact.target().is_some_and(|it| accepts(it, &head.headers))
        };
        let found = match from_cache(world, &exact, account).await? {
            Ok(found) if suits(found.head()) => found,
            Ok(_) | Err(_) => return self.pass(None, account).await,
        };
        if let Some(etag) = etag {
            self.remember(&etag, found.head());
            if account.verdict == Verdict::Hit {
                account.verdict = Verdict::Revalidated(Why::Unusable);
                account.detail = Some("target-confirmed");
            }
        }
        Ok(Obtained::Cached(found))
    }

    /// Lets others with the same URL have the version `etag`, while the copy with `head` is fresh.
    fn remember(&self, etag: &HeaderValue, head: &Head) {
        let now = self.world.host.now();
        if let Ok(terms) = self.request.anonymous_terms(head) {
            let ttl = terms.lifetime.saturating_sub(head.age_at(now));
            self.world.fills.marks.confirmed.set(self.mark(etag), (), now, ttl);
        }
    }

    fn mark(&self, etag: &HeaderValue) -> CacheKey {
        let url = self.location.fingerprint();
        CacheKey::of(&[self.request.key.as_bytes(), url.as_bytes(), etag.as_bytes()])
    }

    /// Asks the target for this viewer alone. The mark of an `uncacheable` key is renewed or cleared.
    async fn pass(
        &self,
        uncacheable: Option<CacheKey>,
        account: &mut Account,
    ) -> Result<Obtained, CacheError> {
        let Hop { world, request, location } = *self;
        limits::check_miss(world, request.miss_limits.as_ref(), account)?;
        note_pass(account);
        let share = share::take(world, request.site(), request.party, &request.headers).await?;
        let sent = target::send(world, request, location, request.method.clone(), &request.headers);
        let answer = sent.await.map_err(|error| CacheError::Failed(origin::failure_of(error)))?;
        let mut answer = origin::passed(request, answer);
        let status = answer.head.status;
        if request.method == Method::HEAD && (is_refusal(status) || status == 501) {
            answer = self.head_by_get().await?;
        }
        if let Some(key) = uncacheable {
            let terms = viewer::note_passed(world, request, key, &answer.head);
            account.detail = terms.err().map(Unstorable::as_str);
        }
        answer.body = share.during(answer.body);
        Ok(Obtained::Passed(answer))
    }

    /// The answer to a `HEAD`, from a target that only takes `GET`.
    async fn head_by_get(&self) -> Result<Box<UpstreamResponse>, CacheError> {
        let Hop { world, request, location } = *self;
        let mut headers = for_target(&request.headers);
        let answer = target::probe(world, request, location, headers.clone()).await;
        let mut answer = answer.map_err(CacheError::Failed)?;
        let head = &mut answer.head;
        if let Some(part) = caching::stated_part(&head.headers).filter(|_| head.status == 206) {
            head.status = StatusCode::OK;
            head.headers = caching::fields_of_whole(&head.headers, part.length);
        } else if matches!(head.status.as_u16(), 206 | 416) {
            // The file is empty, or its length is unknown.
            headers.remove(RANGE);
            let whole = target::send(world, request, location, Method::GET, &headers).await;
            let whole = whole.map_err(|error| CacheError::Failed(origin::failure_of(error)))?;
            answer = origin::passed(request, whole);
        }
        Ok(answer)
    }
}
