//! The steps of a response at the viewer's own edge: an error page in place of an error, or else
//! ESI; then the site's headers, and its function.
//!
//! The tiers above do none of this, and pass errors on unchanged.

mod error_page;

use std::sync::Arc;

use caching::Why;
use http::header::{LOCATION, SET_COOKIE, VARY};
use http::{HeaderValue, StatusCode, Version};
use model::Path;
use model::fields::Common;
use model::rule::REDIRECT_STATUSES;
use policy::campaign::with_ignored_parameters;
use policy::{CacheDetail, Dressing, ErrorPage, Timing};
use ports::Account;
use ports::account::{Source, Verdict};
use ports::resolved::Resolved;
use serve::{Refusal, Response, World, respond};

use crate::functions::FunctionInput;
use crate::snapshot::Snapshot;
use crate::{Edge, esi};

const ALT_SVC: Common = Common::named("alt-svc");

/// The steps of a response that have to wait.
pub(crate) struct Rest {
    page: Option<(Path, StatusCode)>,
    function: Option<Box<FunctionInput>>,
}

/// Runs the steps. If one has to wait, that and the later ones are returned with the response.
#[inline(always)]
pub(crate) fn begin(
    world: &World,
    request: &mut Snapshot,
    mut answered: Result<Response, Refusal>,
    account: &mut Account,
) -> (Response, Option<Rest>) {
    if answered.as_ref().is_ok_and(|it| looks_like_websocket(request, it.status, account)) {
        answered = Err(Refusal::NoWebSocket);
    }
    request.wants_page = request.wants_page.filter(|_| is_missing(&answered, account));
    let page = page(request, &answered).map(|page| (page.path.clone(), page.status));
    let mut response = answered.unwrap_or_else(|it| respond::refuse(world, &it, account));
    if REDIRECT_STATUSES.contains(&response.status.as_u16()) {
        keep_ignored_parameters(request, &mut response, account);
    }
    let function = request.function.take().filter(|_| FunctionInput::concerns(&response, account));
    if page.is_some() || function.is_some() || is_template(request, &response) {
        return (response, Some(Rest { page, function }));
    }
    add_headers(world, request, &mut response, account);
    (response, None)
}

impl Rest {
    pub(crate) async fn run(
        self,
        edge: &Arc<Edge>,
        request: &mut Snapshot,
        mut response: Response,
        account: &mut Account,
    ) -> Response {
        let page = self.page.as_ref().map(|(path, status)| ErrorPage { path, status: *status });
        if let Some(page) = page
            && let Some(shown) =
                Box::pin(error_page::load(edge, request, page, &mut response, account)).await
        {
            response = shown;
        } else if is_template(request, &response) {
            response = Box::pin(assemble(edge, request, response, account)).await;
        }
        add_headers(&edge.world, request, &mut response, account);
        if let Some(function) = self.function {
            account.begin_step("function");
            response = Box::pin(function.on_response(edge, response, account)).await;
        }
        response
    }
}

/// On the pass path, the origin has got them and has decided.
fn keep_ignored_parameters(request: &Snapshot, response: &mut Response, account: &Account) {
    let is_for_cache =
        !matches!(account.verdict, Verdict::None | Verdict::Forwarded(Why::Bypass | Why::Method));
    let Resolved { distribution, asked, .. } = &request.resolved;
    if is_for_cache
        && let Some(location) = response.headers.unpacked().get_mut(LOCATION)
        && let Some(longer) =
            with_ignored_parameters(distribution, request.resolved.behavior(), asked, location)
    {
        *location = longer;
    }
}

fn is_template(request: &Snapshot, response: &Response) -> bool {
    request.resolved.behavior().esi && esi::is_template(response)
}

/// Whether the viewer would take a response with `status` for a WebSocket: since HTTP/2, any
/// success opens one (RFC 8441 §4).
fn looks_like_websocket(request: &Snapshot, status: StatusCode, account: &Account) -> bool {
    request.is_websocket
        && status.is_success()
        && account.protocol.is_some_and(|version| version > Version::HTTP_11)
}

/// Whether the origin says that it has no such file. S3 says so with a 403.
fn is_missing(answered: &Result<Response, Refusal>, account: &Account) -> bool {
    let status = answered.as_ref().map(|response| response.status);
    matches!(status, Ok(StatusCode::FORBIDDEN | StatusCode::NOT_FOUND))
        && account.verdict != Verdict::None
}

/// The fallback page or error page in place of the response.
fn page<'a>(request: &'a Snapshot, answered: &Result<Response, Refusal>) -> Option<ErrorPage<'a>> {
    if let Some((path, status)) = request.rule_page.as_deref() {
        return Some(ErrorPage { path, status: *status });
    }
    if request.wants_page == Some(true) && !request.is_websocket {
        let path = request.resolved.behavior().fallback_page.as_ref()?;
        return Some(ErrorPage { path, status: StatusCode::OK });
    }
    match answered {
        Ok(response) => request.error_page(response.status),
        Err(refusal) => request.refusal_page(refusal),
    }
}

async fn assemble(
    edge: &Arc<Edge>,
    request: &mut Snapshot,
    template: Response,
    account: &mut Account,
) -> Response {
    let Some(original) = request.original.take() else { return template };
    account.begin_step("esi");
    account.explain(|| "assembles the page from its template".into());
    let context = esi::Context {
        resolved: request.resolved.clone(),
        scheme: request.scheme,
        port: request.port,
        viewer: original.viewer,
        headers: original.headers,
        handshake: original.handshake,
    };
    let page = context.assemble(edge, template, account).await;
    page.unwrap_or_else(|refusal| respond::refuse(&edge.world, &refusal, account))
}

/// Adds the headers of the distribution and of this edge.
fn add_headers(world: &World, request: &Snapshot, response: &mut Response, account: &Account) {
    if request.wants_page.is_some() {
        response.headers.unpacked().append(VARY, HeaderValue::from_static("Accept"));
    }
    if let Some(cookie) = &request.pool_cookie {
        response.headers.unpacked().append(SET_COOKIE, HeaderValue::clone(cookie));
    }
    if request.offers_http3 {
        response.headers.replace(ALT_SVC, policy::http3_offer(world.https_port));
    }
    let policy = &request.resolved.behavior().response_headers_policy;
    if !policy.changes_nothing() {
        let timing = request.tells_timing.then(|| timing(world, account));
        let dressing = Dressing { asked: &request.asked, timing };
        policy::dress(policy, &dressing, response.headers.unpacked());
    }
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
