//! What each step does. The features that they call have the details.

use std::mem;

use caching::{Reach, RequestDirectives};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, StatusCode};
use model::Freshness;
use model::fields::folder::TARGET;
use model::limits::CONFIRM;
use policy::Unencryptable;
use policy::cors::is_allowed_preflight;
use policy::image::Substitute;
use policy::readings::usual_spellings;
use ports::{Body, authenticates_connection};
use serve::cache_status;
use serve::{Consistency, Response, trace, viewer};

use super::{Context, Flow, folder, image_guards};
use crate::decision::{Decision, ImageLookup, Lookup, PassReason};
use crate::refusal::Refusal;
use crate::request::{Io, Kind, ViewerRequest};
use crate::rules::Rules;
use crate::snapshot::Snapshot;
use crate::{
    access, access_log, behaviors, cloudfront, fixed, functions, headers, html, image, pass, purge,
    repeated, rollout, rules,
};

const NEXT: Flow = Flow::Continue(());

pub(super) fn rollout(cx: &mut Context<'_>) -> Flow {
    rollout::choose(&cx.edge.world, cx.request, cx.account);
    NEXT
}

/// Begins the request's trace and its line in the access log, and gives it an id.
pub(super) fn logs(cx: &mut Context<'_>) -> Flow {
    let trace_id = cx.account.record.as_ref().and_then(|record| record.trace_id);
    cx.account.trace = trace::begin(&cx.edge.world, &mut cx.request.headers, trace_id);
    cx.account.said = access_log::begin(cx.edge, cx.request);
    if cx.request.site().cloudfront_headers {
        cloudfront::begin(&cx.edge.world, cx.account);
    } else if cx.request.behavior().functions.is_some() {
        cx.edge.world.request_id(cx.account);
    }
    NEXT
}

pub(super) fn enabled(cx: &mut Context<'_>) -> Flow {
    if cx.request.site().enabled { NEXT } else { refuse(Refusal::Disabled) }
}

pub(super) fn blocked(cx: &mut Context<'_>) -> Flow {
    check(access::blocked(&cx.edge.world, cx.request, cx.account))
}

pub(super) fn tls(cx: &mut Context<'_>) -> Flow {
    check(access::connection(&cx.edge.world, cx.request))
}

pub(super) fn limits(cx: &mut Context<'_>) -> Flow {
    check(access::limits(&cx.edge.world, cx.request))
}

pub(super) fn purge(cx: &mut Context<'_>) -> Flow {
    match purge::recognize(cx.request) {
        Ok(None) => NEXT,
        Ok(Some(dialect)) => Flow::Break(Decision::Purge(Box::new(dialect))),
        Err(refusal) => refuse(refusal),
    }
}

pub(super) fn image_source(cx: &mut Context<'_>) -> Flow {
    if cx.request.site().images.is_off() {
        return NEXT;
    }
    match image::source(cx.request) {
        Ok(Some(source)) if source.is_answered => {
            let plan = image::go_on_with(*source, cx.request, cx.account);
            check(plan.map(|plan| cx.progress.image = Some(plan)))
        }
        found => check(found.map(|source| cx.progress.image_source = source)),
    }
}

pub(super) fn behaviors(cx: &mut Context<'_>) -> Flow {
    if !cx.request.site().cache_behaviors.is_empty() {
        behaviors::find(cx.request, cx.account);
    }
    NEXT
}

pub(super) fn has_image_source(cx: &mut Context<'_>) -> bool {
    cx.progress.image_source.is_some()
}

/// No guard has refused the source, so the request that names it goes on.
pub(super) fn admitted(_: &mut Context<'_>) -> Flow {
    Flow::Break(Decision::Pass(PassReason::AsSent))
}

pub(super) fn meets_rules(cx: &mut Context<'_>) -> bool {
    let found = cx.request.site().has_rules().then(|| rules::find(cx.edge, cx.request, cx.account));
    found.flatten().map(|found| cx.progress.found = found).is_some()
}

/// Needs [`Io::Password`] or [`Io::AuthServer`] for a rule that authenticates.
pub(super) fn rules<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let apply = async move {
        let found = mem::take(&mut cx.progress.found);
        let rules = cx.progress.rules.insert(Box::new(Rules::of(cx.request)));
        let verdict = rules.apply(cx.edge, cx.request, found, cx.account).await;
        // The response of a rule gets the site's error page and headers too.
        if verdict.is_err() && matches!(cx.request.kind, Kind::Viewer | Kind::Own) {
            snapshot(cx)?;
        }
        check(verdict)
    };
    apply.boxed()
}

pub(super) fn snapshot(cx: &mut Context<'_>) -> Flow {
    cx.progress.snapshot = Some(Snapshot::of(cx.edge, cx.request, cx.account));
    NEXT
}

pub(super) fn country(cx: &mut Context<'_>) -> Flow {
    check(access::country(cx.edge, cx.request, cx.account))
}

/// Answers a CORS preflight that the policy allows, which then adds its headers.
pub(super) fn preflight(cx: &mut Context<'_>) -> Flow {
    let request = &*cx.request;
    if !is_allowed_preflight(request.behavior(), &request.method, &request.headers) {
        return NEXT;
    }
    if let Err(denied) = policy::admit(request.behavior(), request.scheme, &Method::GET) {
        return refuse(Refusal::Denied(denied));
    }
    let mut headers = HeaderMap::new();
    cx.account.detail = Some("preflight");
    cache_status::add(&cx.edge.world, &mut headers, cx.account, StatusCode::NO_CONTENT);
    let response = Response::new(StatusCode::NO_CONTENT, headers, Body::Empty);
    Flow::Break(Decision::Answer(Box::new(response)))
}

pub(super) fn method(cx: &mut Context<'_>) -> Flow {
    check(access::scheme_and_method(cx.request))
}

pub(super) fn signature(cx: &mut Context<'_>) -> Flow {
    check(access::signed::check(cx.edge, cx.request, cx.account))
}

pub(super) fn fixed_response(cx: &mut Context<'_>) -> Flow {
    if cx.request.kind == Kind::ErrorPage
        && let Some(html) =
            policy::stored_page(cx.request.site(), &cx.request.resolved.requested_url.path)
    {
        return Flow::Break(Decision::Answer(Box::new(html::stored(html, &cx.request.method))));
    }
    let fixed = match &cx.request.behavior().fixed_response {
        Some(fixed) => fixed,
        None if cx.request.other_behaviors.is_empty() => return NEXT,
        None => {
            let Some((fixed, url)) = behaviors::fixed_response(cx.request) else { return NEXT };
            // Its policy may have the `Location` of a redirect.
            if let Some(snapshot) = &mut cx.progress.snapshot {
                snapshot.resolved = url;
            }
            fixed
        }
    };
    let response = fixed::answer(&cx.edge.world, fixed, cx.account);
    Flow::Break(Decision::Answer(Box::new(response)))
}

pub(super) fn headers(cx: &mut Context<'_>) -> Flow {
    let address = cx.request.viewer.and_then(|it| repeated::address(cx.request.channel, it));
    headers::describe_viewer(cx.edge, cx.request, address);
    rules::change_headers(cx.request);
    NEXT
}

pub(super) fn has_function(cx: &mut Context<'_>) -> bool {
    names_function(cx.request) && allows(cx, Io::Function)
}

#[inline]
pub(super) fn names_function(request: &ViewerRequest) -> bool {
    request.behavior().request_function().is_some()
        || request.others().any(|(_, other)| other.request_function().is_some())
}

pub(super) fn function<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let call = async move {
        let answer = functions::on_request(cx.edge, cx.request, cx.account).await;
        after_function(cx, answer)
    };
    call.boxed()
}

pub(super) fn after_function(
    cx: &mut Context<'_>,
    answer: Result<Option<Response>, Refusal>,
) -> Flow {
    match answer {
        Ok(None) => NEXT,
        Ok(Some(response)) => {
            // No function gets what another has written.
            cx.progress.snapshot.iter_mut().for_each(|snapshot| snapshot.function = None);
            Flow::Break(Decision::Answer(Box::new(response)))
        }
        Err(refusal) => refuse(refusal),
    }
}

pub(super) fn folder(cx: &mut Context<'_>) -> Flow {
    if !policy::folder::is_used_by(cx.request.site()) {
        return NEXT;
    }
    check(rules::choose_origin(cx.request, cx.account))?;
    let is_error_page = cx.request.kind == Kind::ErrorPage;
    match cx.parent {
        Some(parent) if is_error_page => folder::inherit_authentication(cx.request, parent),
        Some(parent) => check(folder::lead_to_folder(cx.request, parent, cx.account))?,
        None => {}
    }
    folder::prepare(cx.request, cx.progress.snapshot.as_mut());
    if is_error_page {
        rules::pack_headers(cx.request);
    }
    NEXT
}

/// Prepares the headers for the tiers, and checks the final path and origin.
pub(super) fn origin(cx: &mut Context<'_>) -> Flow {
    rules::pack_headers(cx.request);
    check(rules::choose_origin(cx.request, cx.account))?;
    image_guards::compare_origins(cx)?;
    if cx.account.request_id.is_some() || cx.request.site().cloudfront_statuses {
        cloudfront::rewrite(cx.request, cx.account);
    }
    check(access::origin(cx.request))
}

pub(super) fn pool(cx: &mut Context<'_>) -> Flow {
    if !cx.request.site().origin_groups.is_empty()
        && let Some(cookie) = crate::pool::choose(&cx.edge.world, cx.request)
        && let Some(snapshot) = &mut cx.progress.snapshot
    {
        snapshot.pool_cookie = Some(Box::new(cookie));
    }
    NEXT
}

pub(super) fn dictionary(cx: &mut Context<'_>) -> Flow {
    let crate::request::ViewerRequest { resolved, headers, dictionary, .. } = &mut *cx.request;
    if resolved.distribution.versioned_files.is_on() {
        *dictionary = serve::dictionary::take(&cx.edge.world, resolved, headers);
    }
    NEXT
}

pub(super) fn websocket(cx: &mut Context<'_>) -> Flow {
    if cx.request.websocket.is_none() {
        NEXT
    } else if !cx.request.encryptions().is_empty() {
        refuse(Refusal::Unencryptable(Unencryptable::ContentType))
    } else {
        Flow::Break(Decision::Pass(PassReason::WebSocket))
    }
}

/// Passes what must not be repeated, or sent through another node.
pub(super) fn write(cx: &mut Context<'_>) -> Flow {
    let request = &mut *cx.request;
    let reason = if !request.is_cacheable_method() {
        PassReason::Method
    } else if request.body.bytes() != Some(0) {
        PassReason::Body
    } else if authenticates_connection(&request.headers) {
        PassReason::ConnectionAuth
    } else {
        return NEXT;
    };
    if caching::count_forward(&request.method, &mut request.headers) == Reach::Here {
        let response = pass::answer_options(&cx.edge.world, cx.account);
        return Flow::Break(Decision::Answer(Box::new(response)));
    }
    if request.body.bytes() > Some(request.body_bytes_max()) {
        return refuse(Refusal::Body);
    }
    Flow::Break(Decision::Pass(reason))
}

/// Next.js fetches the source of `/_next/image` without cookies too. All guards have seen them.
pub(super) fn image_cookies(cx: &mut Context<'_>) -> Flow {
    if cx.request.nextjs_url.is_some() {
        cx.request.headers.remove(http::header::COOKIE);
    }
    NEXT
}

pub(super) fn bypass(cx: &mut Context<'_>) -> Flow {
    let request = &*cx.request;
    let matched = match &request.rule_effects {
        Some(effects) if effects.bypasses_cache => Some(policy::bypass::Match::Rule),
        _ if request.kind == Kind::FolderTarget && request.headers.contains_key(TARGET) => {
            Some(policy::bypass::Match::Path)
        }
        _ if request.other_behaviors.is_empty() => request.resolved.bypass(&request.headers),
        _ => behaviors::bypass(request).or_else(|| request.resolved.bypass(&request.headers)),
    };
    let Some(matched) = matched else { return NEXT };
    // With the header, a folder would apply no row.
    if folder::is_asked_again(cx.request) {
        cx.request.headers.remove(TARGET);
    }
    // The other matches are how a site keeps a URL from being resized.
    if matches!(matched, policy::bypass::Match::Cookie | policy::bypass::Match::Header) {
        resize_passed(cx);
    }
    Flow::Break(Decision::Pass(PassReason::Bypass(matched)))
}

fn resize_passed(cx: &mut Context<'_>) {
    if !cx.request.site().images.is_off() {
        cx.progress.image = image::plan_for_pass(cx.request).or(cx.progress.image);
    }
}

pub(super) fn cache_policy(cx: &mut Context<'_>) -> Flow {
    if !cx.request.behavior().cache_policy.is_disabled() {
        NEXT
    } else if RequestDirectives::of(&cx.request.headers).only_if_cached {
        refuse(Refusal::OnlyIfCached)
    } else {
        resize_passed(cx);
        Flow::Break(Decision::Pass(PassReason::CachingDisabled))
    }
}

pub(super) fn image(cx: &mut Context<'_>) -> Flow {
    if cx.request.site().images.is_off() {
        return NEXT;
    }
    check(image::take_parameters(cx.request, cx.account).map(|plan| cx.progress.image = plan))
}

/// Lets a purge of the file's usual URL cover the response: that of an odd spelling, that of the
/// origin's optimizer for `/_next/image`, and a folder's for `/about`.
pub(super) fn other_urls(cx: &mut Context<'_>) -> Flow {
    let resolved = &cx.request.resolved;
    let mut urls = usual_spellings(&resolved.stored_url.path);
    if let Some(source) = &cx.progress.image_source {
        urls.push(source.resolved.stored_url.path.clone());
        urls.extend(usual_spellings(&source.resolved.stored_url.path));
    }
    if resolved.has_other_urls() {
        urls.extend(resolved.earlier_paths().flat_map(usual_spellings));
    }
    if cx.progress.snapshot.as_ref().is_some_and(|it| it.in_folder.is_some()) {
        urls.extend(policy::folder::page_of(&resolved.distribution, &resolved.stored_url.path));
    }
    if !urls.is_empty() {
        cx.request.resolved = resolved.with_other_urls(urls);
    }
    NEXT
}

/// Whether the distribution has every request confirmed (rule R22).
pub(super) fn must_confirm(cx: &mut Context<'_>) -> bool {
    cx.request.site().purging.freshness != Freshness::Leased && allows(cx, Io::Voters)
}

pub(super) fn confirm<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let confirm = async move {
        let is_confirmed = cx.edge.world.ledger.confirm(CONFIRM).await;
        let (consistency, effect) = match is_confirmed {
            true => (Consistency::Confirmed, "by the voters"),
            false => (Consistency::Unconfirmed, "failed, so only the origin may answer"),
        };
        cx.request.consistency = consistency;
        cx.account.explain(|| effect.into());
        NEXT
    };
    confirm.boxed()
}

pub(super) fn key(cx: &mut Context<'_>) -> Flow {
    let mut lookup = Lookup::of(&cx.edge.world, cx.request, cx.account);
    if let Some(plan) = cx.progress.image
        && let Some(transform) = plan.wanted.transform
    {
        let detail = plan.wanted.substitute.map(Substitute::as_str);
        let optimizer_url = cx
            .request
            .nextjs_url
            .take()
            .filter(|_| plan.may_ask_optimizer && !transform.is_optional());
        lookup.image = Some(Box::new(ImageLookup { transform, detail, optimizer_url }));
    }
    match viewer::refuses(&cx.edge.world, &lookup.request) {
        true => refuse(Refusal::Fenced),
        false => Flow::Break(Decision::Lookup(lookup)),
    }
}

/// Whether the caller allows `io`.
fn allows(cx: &mut Context<'_>, io: Io) -> bool {
    let is_allowed = cx.request.allowed_io.contains(&io);
    if !is_allowed {
        cx.account.explain(|| "is skipped here, and done for viewers".into());
    }
    is_allowed
}

pub(super) fn check(result: Result<(), Refusal>) -> Flow {
    result.map_or_else(refuse, |()| NEXT)
}

pub(super) fn refuse(refusal: Refusal) -> Flow {
    Flow::Break(Decision::Refuse(refusal))
}
