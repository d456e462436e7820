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
        match ask(edge, name, other, request, account).await? {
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
    follow(resolved, &before, request, account);
    Ok(None)
}

/// Runs the functions of the behaviors of the path to which a function has rewritten the request.
/// Returns the response of one that refuses. A further rewrite is followed, since it may be a refusal.
pub(crate) async fn refusal_after_rewrite(
    edge: &Arc<Edge>,
    behaviors: &[OtherBehavior],
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<Response>, Refusal> {
    let rewritten = request.resolved.clone();
    let mut rewrites = Vec::new();
    for other in behaviors {
        let name = rewritten.distribution.behavior_at(other.place).request_function();
        let Some(name) = name.filter(|it| Some(*it) != rewritten.behavior().request_function())
        else {
            continue;
        };
        match ask(edge, name, other, request, account).await? {
            Verdict::Answers(mut response) => {
                if !leads_back(edge, &mut response, &other.path, request, account).await? {
                    return Ok(Some(response));
                }
                account.detail = None;
            }
            // The default behavior's function is the site's router.
            Verdict::Rewrites(to) if other.place.is_some() => rewrites.push(to),
            Verdict::Rewrites(_) | Verdict::Admits => {}
        }
    }
    match <[Resolved; 1]>::try_from(rewrites) {
        Ok([to]) => follow(to, &rewritten, request, account),
        Err(several) if !several.is_empty() => return Err(ambiguous()),
        Err(_) => {}
    }
    Ok(None)
}

/// Whether `response` redirects to a URL of the site that is served from `path` too, as one does that
/// chooses a language or the canonical host.
async fn leads_back(
    edge: &Arc<Edge>,
    response: &mut Response,
    path: &Path,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<bool, Refusal> {
    let is_redirect = response.status.is_redirection();
    let location = response.headers.unpacked().get(LOCATION).and_then(|it| it.to_str().ok());
    let Some((_, host, target)) = location.filter(|_| is_redirect).map(url::split) else {
        return Ok(false);
    };
    let site = request.resolved.distribution.clone();
    let is_here = host.is_empty() || host.eq_ignore_ascii_case(&request.sent.host);
    let is_alias = site.aliases.iter().any(|it| host.eq_ignore_ascii_case(it.as_str()));
    let query = request.resolved.requested_url.path.query();
    let to = Path::parse(target).ok().filter(|it| it.query().is_none() || it.query() == query);
    let Some(to) = to.filter(|_| is_here || is_alias) else { return Ok(false) };
    if !is_here && to.without_query() == path.as_str() {
        return Ok(true);
    }
    let place = policy::place(&site, &to);
    let Some(name) = site.behavior_at(place).request_function() else { return Ok(false) };
    let there = OtherBehavior { place, path: to.with_query(None), relation: Relation::Spelling };
    let verdict = ask(edge, name, &there, request, account).await?;
    Ok(matches!(verdict, Verdict::Rewrites(it) if is_same_page(&it.requested_url.path, path)))
}

fn follow(to: Resolved, from: &Resolved, request: &mut ViewerRequest, account: &mut Account) {
    let earlier = Vec::from_iter(to.earlier_paths().cloned());
    request.resolved = to.rewritten_from(from).with_other_urls(earlier);
    account.note(&request.resolved);
}

pub(crate) fn ambiguous() -> Refusal {
    let reason = "this path has several readings, which functions send to different places";
    RuleAnswer::new(StatusCode::BAD_REQUEST, "ambiguous-path", reason).into()
}

/// Runs the function `name` on the path of `other`, and leaves the request's URL as it is.
async fn ask(
    edge: &Arc<Edge>,
    name: &DefinitionName,
    other: &OtherBehavior,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Verdict, Refusal> {
    let before = request.resolved.clone();
    let verdict = run_corrected(edge, name, other, request, account).await;
    account.note(&before);
    request.resolved = before;
    verdict
}

/// Follows the redirects that only correct the URL, since the function may check the viewer there.
async fn run_corrected(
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
