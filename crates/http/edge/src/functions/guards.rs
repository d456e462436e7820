//! The request functions of a request's other behaviors. Each runs on the URL that its behavior
//! covers, and may refuse the viewer in two ways: with a response, or by sending it elsewhere.

use std::sync::Arc;

use http::StatusCode;
use http::header::{LOCATION, SET_COOKIE};
use model::{Attributes, DefinitionName, Path, url};
use policy::{OtherBehavior, Relation, is_same_page};
use ports::Account;
use ports::resolved::{Detour, Resolved};
use serve::Response;

use super::run;
use crate::Edge;
use crate::behaviors::adds_parameter;
use crate::refusal::{Refusal, RuleAnswer};
use crate::request::ViewerRequest;

/// Calls of one function, which may correct the case, the final slash and the index file in turn.
const CALLS_MAX: usize = 4;

/// What such a function has done.
enum Verdict {
    /// It has at most changed headers or the spelling of the path, or removed parameters.
    Admits,
    Answers(Response),
    /// It has chosen another page or origin, or added a parameter.
    Rewrites(Resolved),
}

/// Runs each function once, and last the request's `own`. Returns the response, if one answers.
pub(super) async fn run_all(
    edge: &Arc<Edge>,
    own: Option<DefinitionName>,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<Response>, Refusal> {
    let mut guards: Vec<(DefinitionName, OtherBehavior)> = Vec::new();
    for (other, behavior) in request.others() {
        let is_new =
            |name: &&_| Some(*name) != own.as_ref() && guards.iter().all(|it| it.0 != **name);
        let name = behavior.request_function().filter(is_new).cloned();
        guards.extend(name.map(|name| (name, other.clone())));
    }
    let before = request.resolved.clone();
    let mut rewrites = Vec::new();
    for (name, other) in &guards {
        let verdict = ask(edge, name, other, request, account).await;
        request.resolved = before.clone();
        account.note(&before);
        match verdict? {
            Verdict::Answers(response) => return Ok(Some(response)),
            Verdict::Rewrites(to) if may_be_refusal(other, &to) => rewrites.push(to),
            Verdict::Rewrites(_) | Verdict::Admits => {}
        }
    }
    if let Some(name) = own
        && let Some(response) = run(edge, name, request, account).await?
    {
        return Ok(Some(response));
    }
    let Some(resolved) = rewrites.pop() else { return Ok(None) };
    // Either rewrite may be a refusal, which the other would undo.
    if !rewrites.is_empty() || leads_elsewhere(&before.requested_url.path, &request.resolved) {
        return Err(ambiguous());
    }
    let earlier = Vec::from_iter(resolved.earlier_paths().cloned());
    request.resolved = resolved.rewritten_from(&before).with_other_urls(earlier);
    account.note(&request.resolved);
    Ok(None)
}

/// Runs the functions of the behaviors of the path to which a function has rewritten the `viewers`.
/// Returns the response of one that refuses.
pub(crate) async fn refusal_after_rewrite(
    edge: &Arc<Edge>,
    (behaviors, viewers): (&[OtherBehavior], &Path),
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<Response>, Refusal> {
    let rewritten = request.resolved.clone();
    for other in behaviors {
        let name = rewritten.distribution.behavior_at(other.place).request_function();
        let Some(name) = name.filter(|it| Some(*it) != rewritten.behavior().request_function())
        else {
            continue;
        };
        let verdict = ask(edge, name, other, request, account).await;
        request.resolved = rewritten.clone();
        account.note(&rewritten);
        match verdict? {
            Verdict::Answers(mut response) => {
                let is_redirect = response.status.is_redirection();
                let headers = response.headers.unpacked();
                let location = headers.get(LOCATION).and_then(|it| it.to_str().ok());
                let is_harmless = match location.filter(|_| is_redirect) {
                    Some(to) => leads_to_same_content(to, other, viewers, request),
                    None => other.place.is_none() && response.status.as_u16() < 400,
                };
                if !is_harmless {
                    return Ok(Some(response));
                }
                account.detail = None;
            }
            // The default behavior's function is the site's router, and a prefix or suffix keeps the page.
            Verdict::Rewrites(to) => {
                let keeps_page =
                    to.requested_url.path.without_query().contains(other.path.as_str());
                let has_parameter =
                    adds_parameter(&rewritten.requested_url.path, &to.requested_url.path);
                if other.place.is_some() && (!keeps_page || has_parameter) {
                    return Err(ambiguous());
                }
            }
            Verdict::Admits => {}
        }
    }
    Ok(None)
}

/// Whether the redirect of `other`'s function leads back to the `viewers` URL, or, for the default
/// behavior, only chooses a host or a prefix such as a language.
fn leads_to_same_content(
    location: &str,
    other: &OtherBehavior,
    viewers: &Path,
    request: &ViewerRequest,
) -> bool {
    let (_, authority, target) = url::split(location);
    let Ok(to) = Path::parse(target) else { return false };
    let is_own_host = authority.is_empty() || authority.eq_ignore_ascii_case(&request.sent.host);
    let site = request.site();
    let has_own_function = site.behavior_at(policy::place(site, &to)).request_function()
        == request.behavior().request_function();
    let keeps_path = to.without_query().ends_with(other.path.as_str())
        && (other.path.as_str() != "/" || is_own_host && has_own_function);
    let is_back = is_own_host && to.without_query() == viewers.without_query();
    (is_back || other.place.is_none() && keeps_path)
        && (to.query().is_none() || to.query() == viewers.query())
}

fn ambiguous() -> Refusal {
    let reason = "this path has several readings, which functions send to different places";
    RuleAnswer::new(StatusCode::BAD_REQUEST, "ambiguous-path", reason).into()
}

/// Follows the redirects that only correct the URL, since the function may check the viewer there.
async fn ask(
    edge: &Arc<Edge>,
    name: &DefinitionName,
    other: &OtherBehavior,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Verdict, Refusal> {
    let mut path = request.url_of(other);
    let mut calls = 0;
    loop {
        let Resolved { distribution, requested_url, .. } = &request.resolved;
        let requested_url =
            Arc::new(Attributes { path: path.clone(), ..Attributes::clone(requested_url) });
        let detour = Detour::along(distribution.behavior_at(other.place), None);
        let covered = Resolved::by(distribution.clone(), requested_url, detour);
        request.resolved = covered.map_err(|_| Refusal::Target)?;
        let Some(mut response) = run(edge, name.clone(), request, account).await? else {
            let now = &request.resolved;
            return Ok(
                match leads_elsewhere(&path, now) || adds_parameter(&path, &now.requested_url.path)
                {
                    true => Verdict::Rewrites(request.resolved.clone()),
                    false => Verdict::Admits,
                },
            );
        };
        calls += 1;
        let may_follow = response.status.is_redirection() && calls < CALLS_MAX;
        let headers = response.headers.unpacked();
        let location = headers.get(LOCATION).and_then(|it| it.to_str().ok());
        let location = location.filter(|_| may_follow && !headers.contains_key(SET_COOKIE));
        let corrected =
            location.and_then(|it| other.correction(it, &request.sent.host, path.query()));
        let Some(corrected) = corrected else { return Ok(Verdict::Answers(response)) };
        account.detail = None;
        // Its pattern does not cover this URL, so it may redirect without looking.
        if corrected == path {
            return Ok(Verdict::Admits);
        }
        path = corrected;
    }
}

/// Whether the function of `other` may refuse the viewer by sending it `to` that URL. One for all
/// HTML files that only adds a prefix has moved the files, and not the directories.
fn may_be_refusal(other: &OtherBehavior, to: &Resolved) -> bool {
    let prefix = to.requested_url.path.without_query().strip_suffix(other.path.as_str());
    let only_adds_prefix =
        prefix.is_some_and(|it| !it.is_empty()) && !to.detour().is_some_and(Detour::has_origin);
    other.replaces(&to.distribution) || other.relation == Relation::IndexFile && !only_adds_prefix
}

fn leads_elsewhere(before: &Path, now: &Resolved) -> bool {
    !is_same_page(before, &now.requested_url.path) || now.detour().is_some_and(Detour::has_origin)
}
