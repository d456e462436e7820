//! A viewer's request that a cache may answer, from its look-up to its response. If no shared copy
//! can, it takes the pass path.

use std::mem;
use std::sync::Arc;

use futures_util::future::Either;
use http::header::COOKIE;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::Moment;
use ports::account::{Clue, Verdict};
use ports::{Account, ViewerConnection};
use serve::cache::{gate, lookup};
use serve::cache_request::{CacheRequest, Consistency};
use serve::fetch::uncacheable;
use serve::obtain::{self, Miss, pending};
use serve::refusal::Refusal;
use serve::representation::Representation;
use serve::respond::{self, canary};
use serve::{Response, World};

use crate::visit::Visit;
use crate::{observe, prefetch, rewrite};

/// The request, with what its response depends on.
pub(crate) struct Cacheable {
    method: Method,
    request: CacheRequest,
    /// The `Cookie` lines as they were sent, if some cookies are ignored.
    cookies: Vec<HeaderValue>,
    /// The `Cache-Control` and `Pragma` lines, if the policy ignores them.
    directives: Vec<(HeaderName, HeaderValue)>,
    clue: Option<Clue>,
}

impl Cacheable {
    /// The request of `visit`, which arrived at `arrived_at`, and whose header fields it takes.
    pub(crate) fn of(
        world: &World,
        visit: &mut Visit,
        arrived_at: Moment,
        consistency: Consistency,
    ) -> Result<Box<Cacheable>, Refusal> {
        let cookies = rewrite::cookies(visit);
        let directives = rewrite::cache_control(visit);
        let clue = crate::clue::begin(world, visit);
        let headers = mem::take(&mut visit.headers);
        let mut request = visit.cache_request(world, headers, arrived_at, consistency);
        request.may_pass = true;
        if gate::refuses(world, &request) && !request.behavior().cache_policy.is_disabled() {
            return Err(Refusal::Fenced);
        }
        Ok(Box::new(Cacheable { method: visit.method.clone(), request, cookies, directives, clue }))
    }

    /// What would be looked up.
    pub(crate) fn into_request(self) -> CacheRequest {
        self.request
    }

    /// The response, if it is at hand and may be served as it is; or else the request.
    pub(crate) fn at_hand(
        mut self: Box<Self>,
        world: &Arc<World>,
        account: &mut Account,
    ) -> Either<Response, Box<Cacheable>> {
        match obtain::at_hand(world, &self.request, account) {
            Some(representation) => {
                if self.request.behavior().prefetch_segments {
                    prefetch::after_hit(world, &self.request, &representation);
                }
                Either::Left(self.respond(world, representation, account))
            }
            None => Either::Right(self),
        }
    }

    /// The response from a disk, from the next tier, or by the pass path for this `connection`.
    pub(crate) async fn bring(
        mut self: Box<Self>,
        world: &Arc<World>,
        connection: Option<ViewerConnection>,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        pending::catch_up(world, &mut self.request).await;
        let prefetches = self.request.behavior().prefetch_segments;
        // With credentials, it is not known yet whether segments may be shared.
        if prefetches && !self.request.shared().has_credentials() {
            prefetch::next(world, &self.request);
        }
        let answered = match obtain::bring(world, &self.request, account).await {
            Ok(representation) if respond::partial::suffices(&self.request, &representation) => {
                if prefetches && representation.is_shared() {
                    prefetch::after_shared(world, &self.request, &representation);
                }
                Ok(self.respond(world, representation, account))
            }
            Ok(useless) => {
                drop(useless);
                Box::pin(self.pass(world, connection, account)).await
            }
            Err(Miss::Pass) => Box::pin(self.pass(world, connection, account)).await,
            Err(Miss::Refused(refusal)) => Err(refusal),
        };
        if let Some(clue) = self.clue.take() {
            account.clue = crate::clue::complete(clue, world, &self.request, account, None);
        }
        answered
    }

    /// Sends the request to the origin as the viewer sent it. If that fails, a stale copy may still
    /// answer it (RFC 5861 §4).
    async fn pass(
        &mut self,
        world: &Arc<World>,
        connection: Option<ViewerConnection>,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        account.verdict = Verdict::Forwarded(caching::Why::Bypass);
        (account.stored, account.collapsed) = (false, false);
        let answered = serve::pass::for_viewer(world, &self.as_sent(), connection).await;
        let request = &self.request;
        let found = lookup::find(world, request);
        let status = answered.as_ref().map_or_else(Refusal::status, |answer| answer.head.status);
        let may_stand_in = found.facts(world.host.now()).is_some_and(caching::may_serve_on_error);
        if caching::is_failure(status) && may_stand_in {
            let stale = Representation::found(found, world, account, Verdict::Stale);
            return Ok(self.respond(world, stale, account));
        }
        let mut answer = answered?;
        let terms = request.terms(&answer.head);
        uncacheable::note_passed(world, request, found.key, &answer.head, terms);
        account.detail = match request.behavior().cache_policy.is_disabled() {
            true => Some(caching::Unstorable::Disabled.as_str()),
            false => terms.err().map(caching::Unstorable::as_str),
        };
        account.clue = self.clue.take().map(|clue| crate::clue::passed(clue, request, &mut answer));
        Ok(respond::passed::to_viewer(world, request, *answer, account))
    }

    /// The request with the cookies and directives that were ignored.
    fn as_sent(&self) -> CacheRequest {
        let mut request = self.request.clone();
        if !self.cookies.is_empty() {
            let headers = Arc::make_mut(&mut request.headers);
            headers.remove(COOKIE);
            headers.extend(self.cookies.iter().map(|line| (COOKIE, line.clone())));
            let resolved = &self.request.resolved;
            policy::forwarded_within(&resolved.distribution, resolved.behavior(), headers);
        }
        if !self.directives.is_empty() {
            // The first value of each name replaces what is there.
            let sent: HeaderMap = self.directives.iter().cloned().collect();
            Arc::make_mut(&mut request.headers).extend(sent);
        }
        request
    }

    fn respond(
        &mut self,
        world: &Arc<World>,
        mut representation: Representation,
        account: &mut Account,
    ) -> Response {
        let Cacheable { method, request, clue, .. } = self;
        let clue = clue.take();
        account.clue = clue.and_then(|clue| {
            crate::clue::complete(clue, world, request, account, Some(&mut representation))
        });
        if let Some(observation) = &mut account.observation {
            observe::cached(world, &mut representation, observation);
        }
        canary::offer(world, request, &representation);
        respond::to_viewer(world, method, request, representation, account)
    }
}
