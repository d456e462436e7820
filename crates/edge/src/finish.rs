//! Finish: the last steps of a response at the viewer's own edge: an error page in place of an
//! error, then ESI, then the response headers policy.
//!
//! The tiers above do none of this, and pass errors on unchanged. If the page cannot be loaded, the
//! error is sent as it is. Of the requests that this node itself refuses, only those get an error
//! page whose viewers may not have the content.

mod credentials;

use std::mem;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use http::header::VARY;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::fields::Common;
use model::{Attributes, CacheKey, Path, Tier};
use policy::{Asked, CacheDetail, Dressing, ErrorPage, Scheme, Timing};
use ports::Account;
use ports::account::{Source, Verdict};
use ports::resolved::Resolved;
use serve::cache::gate;
use serve::cache_request::CacheRequest;
use serve::obtain::obtain;
use serve::refusal::Refusal;
use serve::respond::cache_status::{CACHE_STATUS, X_CACHE};
use serve::{Response, World, respond};

use crate::functions::Watching;
use crate::visit::{self, Visit};
use crate::{esi, rewrite};

use credentials::Credentials;

const ALT_SVC: Common = Common::named("alt-svc");

/// The parts of a visit that are needed after it was answered.
pub(crate) struct Finish {
    resolved: Resolved,
    method: Method,
    scheme: Scheme,
    port: Option<u16>,
    asked: Asked,
    is_for_websocket: bool,
    tells_timing: bool,
    offers_http3: bool,
    /// Whether the behavior has a fallback page, and whether the viewer wants a page.
    fallback: Option<bool>,
    credentials: Option<Box<Credentials>>,
    esi: Option<Box<esi::Context>>,
    fetch: esi::Fetch,
    function: Option<Box<Watching>>,
}

impl Finish {
    /// Copies these parts from the visit.
    pub(crate) fn of(world: &World, visit: &Visit, account: &Account, fetch: esi::Fetch) -> Finish {
        let behavior = visit.resolved.behavior();
        let timing = behavior.response_headers_policy.server_timing.as_ref();
        let has_fallback = behavior.fallback_page.is_some() && visit.is_cacheable_method();
        Finish {
            resolved: visit.resolved.clone(),
            method: visit.method.clone(),
            scheme: visit.scheme,
            port: visit.port,
            asked: Asked::of(&visit.method, &visit.headers),
            is_for_websocket: visit.websocket.is_some(),
            tells_timing: timing.is_some()
                && policy::is_told(timing, &visit.headers, draw(visit, account)),
            offers_http3: visit.has_tls
                && policy::tls_terms(&visit.resolved.distribution).http.has_http3(),
            fallback: has_fallback.then(|| policy::accept::wants_page(&visit.headers)),
            credentials: Credentials::of(visit),
            esi: visit.viewer.filter(|_| behavior.esi).map(|it| esi::Context::of(visit, it, fetch)),
            fetch,
            function: Watching::of(world, visit, account),
        }
    }

    /// The final response to the viewer; or what is left to do for it, if it must wait for an error
    /// page or a function.
    pub(crate) fn answer<'a>(
        mut self,
        world: &'a Arc<World>,
        answered: Result<Response, Refusal>,
        account: &'a mut Account,
    ) -> Either<Response, BoxFuture<'a, Response>> {
        let answered = match answered {
            Ok(response) if self.is_mistaken(response.status, account) => Err(Refusal::NoWebSocket),
            answered => answered,
        };
        // A page means nothing to a program that waits for a WebSocket.
        let may_have_page = !self.is_for_websocket
            && match &answered {
                Ok(_)
                | Err(
                    Refusal::Failed(_)
                    | Refusal::Country
                    | Refusal::NoAccess(_)
                    | Refusal::BlockedByRule,
                ) => true,
                Err(_) => false,
            };
        self.fallback = self.fallback.filter(|_| is_missing(&answered, account));
        let response = match answered {
            Ok(response) => response,
            Err(refusal) => respond::refuse(world, &refusal, account),
        };
        self.function = self.function.filter(|_| Watching::concerns(&response, account));
        self.esi = self.esi.filter(|_| esi::is_template(&response));
        let has_page = may_have_page && self.error_page(response.status).is_some();
        match has_page || self.esi.is_some() || self.function.is_some() {
            true => Either::Right(self.change(world, response, has_page, account).boxed()),
            false => Either::Left(self.dressed(world, response, account)),
        }
    }

    /// The page in place of a response with `status`.
    fn error_page(&self, status: StatusCode) -> Option<ErrorPage<'_>> {
        match (&self.resolved.behavior().fallback_page, self.fallback) {
            (Some(path), Some(true)) => Some(ErrorPage { path, status: StatusCode::OK }),
            _ => policy::error_page(&self.resolved.distribution, status),
        }
    }

    /// Puts the error page in place of an error, assembles a template, and passes the response to
    /// the function.
    async fn change(
        mut self,
        world: &Arc<World>,
        mut response: Response,
        has_page: bool,
        account: &mut Account,
    ) -> Response {
        if has_page
            && let Some(page) = self.error_page(response.status)
            && let Some(shown) = self.page(world, &page, response.headers.unpacked(), account).await
        {
            response = shown;
        } else if let Some(esi) = self.esi.take() {
            let page = esi.assemble(world, response, account).await;
            response = page.unwrap_or_else(|refusal| respond::refuse(world, &refusal, account));
        }
        let function = self.function.take();
        let response = self.dressed(world, response, account);
        match function {
            Some(function) => function.on_response(world, response, account).await,
            None => response,
        }
    }

    /// The response with the fields that the distribution and this edge add.
    fn dressed(&self, world: &World, mut response: Response, account: &Account) -> Response {
        if self.fallback.is_some() {
            response.headers.unpacked().append(VARY, HeaderValue::from_static("Accept"));
        }
        if self.offers_http3 {
            response.headers.replace(ALT_SVC, policy::http3_offer(world.https_port));
        }
        let fields = &self.resolved.behavior().response_headers_policy;
        if !fields.changes_nothing() {
            let timing = self.tells_timing.then(|| timing(world, account));
            let dressing = Dressing { asked: &self.asked, timing };
            policy::dress(fields, &dressing, response.headers.unpacked());
        }
        response
    }

    /// Whether the viewer would take a response with `status` for a WebSocket: since HTTP/2, any
    /// success opens one (RFC 8441 §4).
    fn is_mistaken(&self, status: StatusCode, account: &Account) -> bool {
        let opens_by_success = account.protocol.is_some_and(|version| version > Version::HTTP_11);
        self.is_for_websocket && opens_by_success && status.is_success()
    }

    /// The error page as a response, with the cache's fields about the error itself.
    async fn page(
        &self,
        world: &Arc<World>,
        page: &ErrorPage<'_>,
        error: &HeaderMap,
        account: &Account,
    ) -> Option<Response> {
        let method = match self.method {
            Method::HEAD => Method::HEAD,
            _ => Method::GET,
        };
        let mut own = Account::open(account.began, Tier::Edge, method.clone());
        let mut visit = self.page_visit(page.path);
        if let Some(credentials) = &self.credentials
            && !credentials.open(world, &mut visit).await
        {
            return None;
        }
        visit.resolved = visit.resolved.rewritten_from(&self.resolved.unsigned());
        let mut request = page_request(world, &mut visit, account).await;
        request.asked = method.clone();
        let mut shown = match &request.behavior().fixed_response {
            Some(fixed) => respond::fixed::answer(world, fixed, &mut own),
            None if gate::refuses(world, &request) => return None,
            None => {
                let representation = obtain(world, &request, &mut own).await.ok()?;
                if representation.head().status != StatusCode::OK {
                    return None;
                }
                respond::to_viewer(world, &method, &request, representation, &mut own)
            }
        };
        if request.behavior().esi && esi::is_template(&shown) {
            let esi = esi::Context::of(&visit, account.viewer?, self.fetch);
            shown = esi.assemble(world, shown, account).await.ok()?;
        }
        shown.status = page.status;
        let headers = shown.headers.unpacked();
        for name in [CACHE_STATUS, X_CACHE] {
            headers.remove(&name);
            for value in error.get_all(&name) {
                headers.append(&name, value.clone());
            }
        }
        if self.resolved.distribution.cloudfront_headers {
            headers.insert(X_CACHE, HeaderValue::from_static("Error from shoal"));
        }
        Some(shown)
    }

    fn page_visit(&self, path: &Path) -> Visit {
        let path = policy::asked(&self.resolved.distribution, path.clone());
        let asked = Attributes { path, ..self.resolved.asked.as_ref().clone() };
        Visit::for_page(&self.resolved.distribution, asked, (self.scheme, self.port))
    }
}

async fn page_request(world: &World, visit: &mut Visit, account: &Account) -> CacheRequest {
    rewrite::fields(world, visit);
    let consistency = visit::consistency(world, &visit.resolved).await;
    let headers = mem::take(&mut visit.headers);
    visit.cache_request(world, headers, account.began, consistency)
}

/// Whether the origin says that it has no such file. S3 says so with a 403.
fn is_missing(answered: &Result<Response, Refusal>, account: &Account) -> bool {
    let status = answered.as_ref().map(|response| response.status);
    matches!(status, Ok(StatusCode::FORBIDDEN | StatusCode::NOT_FOUND))
        && account.verdict != Verdict::None
}

/// A number that viewers cannot choose. It decides which responses contain their timing.
fn draw(visit: &Visit, account: &Account) -> u64 {
    let nanos = account.began.since_start().as_nanos().to_le_bytes();
    CacheKey::of(&[b"timing", visit.resolved.asked.path.as_str().as_bytes(), &nanos]).ring_point()
}

fn timing<'a>(world: &'a World, account: &Account) -> Timing<'a> {
    let detail = match account.verdict {
        Verdict::Hit | Verdict::Stale => CacheDetail::Hit(account.tier),
        Verdict::Revalidated(_) => CacheDetail::Refresh,
        Verdict::None | Verdict::Forwarded(_) => CacheDetail::Miss,
    };
    let upstream = match &account.source {
        Source::Here => None,
        Source::Peer(_, tier) => Some(policy::upstream(Some(*tier))),
        Source::Origin => Some(policy::upstream(None)),
    };
    let first_byte = world.host.now().since(account.began);
    Timing { detail, node: world.name.as_str(), upstream, first_byte }
}
