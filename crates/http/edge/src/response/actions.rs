//! What each step of a response does.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::HeaderValue;
use http::header::{LOCATION, VARY};
use model::Authority;
use model::fields::{Common, REQUEST_ID, stored};
use model::rule::REDIRECT_STATUSES;
use policy::access::location_with_signature;
use policy::campaign::with_ignored_parameters;
use policy::{CacheDetail, Dressing, ErrorPage, Timing};
use ports::Account;
use ports::account::{Source, Verdict};
use serve::{Headers, Response, World};

use super::{Exchange, error_page};
use crate::decision::Handler;
use crate::refusal::Refusal;
use crate::request::SignatureSource;
use crate::snapshot::Snapshot;
use crate::{Edge, access_log, cloudfront, esi, rehearsal, rollout};

const ALT_SVC: Common = Common::named("alt-svc");
const CACHE_CONTROL: Common = Common::named("cache-control");

/// Gives a redirect the parameters back that the cache ignores. On the pass path, the origin has
/// got them and has decided.
pub(super) fn redirect(cx: &mut Exchange, response: &mut Response) {
    if REDIRECT_STATUSES.contains(&response.status.as_u16())
        && matches!(cx.handler, Handler::Cache | Handler::ImageFallback)
        && let Some(Snapshot { resolved: url, .. }) = &cx.progress.snapshot
        && let Some(location) = response.headers.unpacked().get_mut(LOCATION)
        && let Some(longer) =
            with_ignored_parameters(&url.distribution, url.behavior(), &url.requested_url, location)
    {
        *location = longer;
    }
}

pub(super) fn error_page<'a>(
    edge: &'a Arc<Edge>,
    request: &'a mut Snapshot,
    mut error: Response,
    account: &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>> {
    Box::pin(async move {
        let Some((path, status)) = request.page.as_deref() else { return Ok(error) };
        let page = ErrorPage { path, status: *status };
        Ok(error_page::load(edge, request, page, &mut error, account).await.unwrap_or(error))
    })
}

pub(super) fn is_template(request: &Snapshot, response: &Response) -> bool {
    request.resolved.behavior().esi && esi::is_template(response)
}

pub(super) fn esi<'a>(
    edge: &'a Arc<Edge>,
    request: &'a mut Snapshot,
    template: Response,
    account: &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>> {
    Box::pin(async move {
        let Some(original) = request.original.take() else { return Ok(template) };
        account.explain(|| "assembles the page from its template".into());
        let context = esi::Context { resolved: request.resolved.clone(), parent: *original };
        context.assemble(edge, template, account).await
    })
}

/// Notes whether a folder's file may still be written, before a step replaces its `Cache-Control`.
pub(super) fn folder_file(cx: &mut Exchange, response: &mut Response) {
    let may_be_of_folder = |it: &&mut Snapshot| it.in_folder.is_some() || it.page.is_some();
    let Some(request) = cx.progress.snapshot.as_mut().filter(may_be_of_folder) else { return };
    let cache_control = response.headers.value(CACHE_CONTROL);
    request.is_unfinished = cache_control.is_some_and(caching::unfinished::is_mark_in);
    // A response from the cache has lost it already, but not one that has passed.
    if let Headers::Map(headers) = &mut response.headers {
        headers.remove(&stored::OWN_CACHE_CONTROL);
    }
}

/// Adds the headers of the distribution and of this edge.
pub(super) fn headers(cx: &mut Exchange, response: &mut Response) {
    let Some(request) = &cx.progress.snapshot else { return };
    let world = &cx.edge.world;
    if request.wants_page.is_some() {
        response.headers.unpacked().append(VARY, HeaderValue::from_static("Accept"));
    }
    if let Some(cookie) = &request.pool_cookie {
        let site = &request.resolved.distribution;
        cookie.set(world, site, request.scheme, cx.account.pool_member, response);
    }
    if request.offers_http3 {
        response.headers.replace(ALT_SVC, policy::http3_offer(world.https_port));
    }
    let policy = &request.resolved.behavior().response_headers_policy;
    if let Headers::Patched(head) = &mut response.headers
        && policy.has_only_security_headers()
    {
        policy::secure_hit(&policy.security_headers, head);
    } else if !policy.changes_nothing() {
        let timing = request.tells_timing.then(|| timing(world, &cx.account));
        let dressing = Dressing { asked: &request.asked, timing };
        policy::dress(policy, &dressing, response.headers.unpacked());
    }
    for place in &request.protecting {
        let other = request.resolved.distribution.behavior_at(*place);
        policy::protect(&other.response_headers_policy, response.headers.unpacked());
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

pub(super) fn function<'a>(
    edge: &'a Arc<Edge>,
    request: &'a mut Snapshot,
    response: Response,
    account: &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>> {
    Box::pin(async move {
        let Some(function) = request.function.take() else { return Ok(response) };
        function.on_response(edge, response, account).await
    })
}

pub(super) fn image_type(cx: &mut Exchange, response: &mut Response) {
    if let Some(Err(refusal)) = cx.progress.image.map(|plan| plan.check_type(response, cx.handler))
    {
        *response = cx.refuse(refusal);
    }
}

/// Lets the viewer quote a 5xx, or a refusal of this edge.
pub(super) fn request_id(cx: &mut Exchange, response: &mut Response) {
    let is_own =
        || cx.handler == Handler::Edge || cx.refusal.as_ref().is_some_and(Refusal::is_error);
    if (response.status.is_server_error() || response.status.is_client_error() && is_own())
        && let Some(id) = cx.edge.world.request_id(&mut cx.account)
    {
        response.headers.unpacked().insert(&REQUEST_ID, HeaderValue::clone(id));
    }
}

pub(super) fn rules(cx: &mut Exchange, response: &mut Response) {
    if let Some(rules) = cx.progress.rules.take() {
        rules.finish(&cx.edge.world, response);
    }
}

/// Gives a redirect within the site the signature that the request had in its path.
pub(super) fn signed_path(cx: &mut Exchange, response: &mut Response) {
    if response.status.is_redirection()
        && let Some(request) = &cx.progress.snapshot
        && let SignatureSource::Path(signature) = &request.signature
        && let Some(location) = response.headers.unpacked().get_mut(LOCATION)
    {
        let is_own = |Authority { host, port }: &Authority| {
            let ports = [None, Some(80), Some(443), request.port, Some(cx.edge.world.https_port)];
            ports.contains(port)
                && (*host == request.resolved.requested_url.host
                    || request.resolved.distribution.aliases.contains(host))
        };
        if let Some(signed) = location_with_signature(location, signature, is_own) {
            *location = signed;
        }
    }
}

pub(super) fn image(cx: &mut Exchange, response: &mut Response) {
    if let Some(plan) = cx.progress.image {
        plan.set_headers(response, cx.handler, &cx.account);
    }
}

/// Takes back the lifetime that a policy, function or rule has given such a file.
pub(super) fn unfinished(cx: &mut Exchange, response: &mut Response) {
    if cx.progress.snapshot.as_ref().is_some_and(|it| it.is_unfinished) {
        caching::unfinished::mark(response.headers.unpacked());
    }
}

pub(super) fn cloudfront(cx: &mut Exchange, response: &mut Response) {
    if cx.account.request_id.is_some() {
        cloudfront::finish(&cx.edge.world, response, &cx.account);
    }
}

/// Tells the account, rollouts, rehearsals and the access log what is sent.
pub(super) fn logs(
    Exchange { edge, account, refusal, .. }: &mut Exchange,
    response: &mut Response,
) {
    account.answered(edge.world.host.now(), response.status);
    if account.staging.is_some() || account.observation.is_some() {
        rollout::count(edge, response, refusal.as_ref(), account);
        rehearsal::observe::passed(response, account);
    }
    access_log::finish(account, response.status, &response.headers);
}
