//! The edge's part in serving a folder: the target that it names for a URL without a file.
//!
//! The target is a request of its own, as the same viewer's. So it meets the guards of its own URL,
//! has one copy for all URLs that lead to it, and is covered by the purges of both.

use std::sync::Arc;

use caching::unfinished;
use futures_util::future::BoxFuture;
use http::header::{
    CACHE_CONTROL, ETAG, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE,
    LAST_MODIFIED, LOCATION, RANGE,
};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::fields::folder::{ASKED_AGAIN, REFUSED, TARGET, Target};
use model::{Path, Tier};
use policy::folder::has_own_tags;
use ports::Account;
use serve::Response;

use crate::decision::Decision;
use crate::execute::execute;
use crate::refusal::Refusal;
use crate::request::{Kind, ViewerRequest};
use crate::snapshot::Snapshot;
use crate::steps::{Context, Progress};
use crate::subrequest::{Parent, subrequest};
use crate::{Edge, rules};

/// The value of [`TARGET`] in a request that passes for a target.
const FOR_TARGET: &str = "1";

/// Takes the folder's own headers out of its error, and returns the target that it names.
pub(crate) fn take_target(response: &mut Response, account: &mut Account) -> Option<Box<Target>> {
    let headers = response.headers.unpacked();
    if let Some(reason) = headers.remove(REFUSED) {
        account.begin_step("folder");
        let reason = String::from_utf8_lossy(reason.as_bytes());
        account.explain(|| format!("does not serve the file, since {reason}"));
    }
    Target::take(headers).map(Box::new)
}

/// The step `folder-target`: what the viewer gets in place of the folder's `missing` response.
pub(crate) fn load<'a>(
    edge: &'a Arc<Edge>,
    parent: &'a mut Snapshot,
    missing: Response,
    account: &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>> {
    Box::pin(replace(edge, parent, missing, account))
}

async fn replace(
    edge: &Arc<Edge>,
    parent: &mut Snapshot,
    mut missing: Response,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let Some(mut target) = parent.folder_target.take() else { return Ok(missing) };
    let parent = &*parent;
    let mut answered = request(edge, parent, &target, FOR_TARGET, account).await;
    // The cached answer that names the page may be of an earlier release.
    if target.status == StatusCode::OK
        && matches!(&answered, Some(Ok(it)) if it.status == StatusCode::NOT_FOUND)
        && let Some(in_folder) = &parent.in_folder
    {
        let path = in_folder.requested_url.path.with_query(None);
        let own =
            Target { status: StatusCode::OK, path, is_passed: true, headers: HeaderMap::new() };
        if let Some(Ok(mut present)) =
            Box::pin(request(edge, parent, &own, ASKED_AGAIN, account)).await
        {
            present.headers.unpacked().remove(REFUSED);
            let Some(named) = Target::take(present.headers.unpacked()) else { return Ok(present) };
            *target = Target { is_passed: true, ..named };
            answered = Box::pin(request(edge, parent, &target, FOR_TARGET, account)).await;
        }
    }
    let Target { status, path, .. } = &*target;
    let is_page = *status == StatusCode::OK;
    let mut response = match answered {
        Some(Ok(response)) if response.status == StatusCode::OK => response,
        Some(Ok(mut response)) if is_page => {
            let is_loop = leads_back(response.headers.unpacked(), parent);
            Target::take(response.headers.unpacked());
            response.headers.unpacked().remove(REFUSED);
            if is_loop {
                return Ok(missing);
            }
            response
        }
        Some(Err(refusal))
            if is_page && !refusal.rule_headers().is_some_and(|it| leads_back(&it, parent)) =>
        {
            return Err(refusal);
        }
        Some(_) | None => {
            account.begin_step("folder");
            account.explain(|| format!("{path} cannot be loaded, or is not for this viewer"));
            missing.status = if is_page { missing.status } else { *status };
            return Ok(missing);
        }
    };
    let headers = response.headers.unpacked();
    if !is_page {
        response.status = *status;
        // The page's validators and lifetime would keep browsers from asking for the missing file.
        [ETAG, LAST_MODIFIED, CACHE_CONTROL].iter().for_each(|name| drop(headers.remove(name)));
        let own = missing.headers.unpacked().remove(CACHE_CONTROL);
        headers.extend(own.map(|it| (CACHE_CONTROL, it)));
    }
    if response.status.is_success() || response.status == StatusCode::NOT_MODIFIED || !is_page {
        let is_unfinished = unfinished::is_marked(headers);
        target.headers.keys().for_each(|name| drop(headers.remove(name)));
        for (name, value) in target.headers.iter().filter(|(_, value)| !value.is_empty()) {
            headers.append(name, value.clone());
        }
        if is_unfinished {
            unfinished::mark(headers);
        }
    }
    Ok(response)
}

/// `purpose` is the value of [`TARGET`] if the request passes. `None` if a rule or function sends this
/// viewer elsewhere, which may be its way to refuse.
async fn request(
    edge: &Arc<Edge>,
    parent: &Snapshot,
    target: &Target,
    purpose: &'static str,
    account: &mut Account,
) -> Option<Result<Response, Refusal>> {
    let Target { status, path, .. } = target;
    account.begin_step("folder");
    account.explain(|| match purpose {
        ASKED_AGAIN => format!("no longer has that file, and is asked for {path} again"),
        _ => format!("names {path}, which is sent with {}", status.as_u16()),
    });
    let mut request = describe(parent, parent.original.as_deref()?, target, purpose)?;
    let mut own = Account::open(account.began, Tier::Edge, request.method.clone());
    own.viewer = account.viewer;
    own.path.clone_from(&account.path);
    own.request_id.clone_from(&account.request_id);
    own.record = account.record.take();
    own.rules = account.rules.take();
    let mut progress = Progress::default();
    let mut context = Context::new(edge, &mut request, &mut own, &mut progress);
    context.parent = Some(parent);
    let decision = context.decide().await;
    let is_fetched = matches!(decision, Decision::Lookup(_) | Decision::Pass(_));
    let is_diverted =
        is_fetched && request.resolved.requested_url.path.without_query() != target.path.as_str();
    // A guard's own page is no error page.
    let is_wanted = !is_diverted && (is_fetched || target.status == StatusCode::OK);
    let answered = match is_wanted {
        true => Some(execute(edge, request, decision, &mut own).await),
        false => None,
    };
    let answered = match (answered, &mut progress.rules) {
        (Some(answered), Some(rules)) => Some(rules.judge(&edge.world, answered, &mut own)),
        (answered, _) => answered,
    };
    account.record = own.record;
    account.rules = own.rules;
    if matches!(answered, Some(Ok(_))) && is_fetched {
        account.verdict = own.verdict;
        account.source = own.source;
    }
    answered
}

fn describe(
    parent: &Snapshot,
    viewer: &Parent,
    target: &Target,
    purpose: &'static str,
) -> Option<Box<ViewerRequest>> {
    // It may have a token, or a signed policy that covers the target too.
    let query = viewer.url.target.split_once('?').map(|(_, query)| query);
    let path = target.path.with_query(query);
    let requested = &parent.in_folder.as_ref()?.requested_url.path;
    let mut viewer = viewer.clone();
    if !target.is_page_of(requested) {
        viewer.url.target = path.to_string();
    }
    let resolved = rules::rewrite(&parent.resolved, path).with_earlier([]);
    let mut request = subrequest(viewer, Kind::FolderTarget, resolved);
    let headers = &mut request.headers;
    if target.is_passed || has_own_tags(&parent.resolved.distribution, requested, &target.path) {
        headers.insert(TARGET, HeaderValue::from_static(purpose));
    }
    if target.status != StatusCode::OK {
        let conditions =
            [IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE];
        conditions.into_iter().chain([RANGE]).for_each(|name| drop(headers.remove(name)));
    }
    Some(request)
}

/// Whether a response redirects the viewer to the path that it has requested.
fn leads_back(response: &HeaderMap, parent: &Snapshot) -> bool {
    let path = |url: &str| Path::parse(url).ok().map(|it| it.with_query(None));
    let location = response.get(LOCATION).and_then(|it| it.to_str().ok());
    location.zip(parent.original.as_ref()).is_some_and(|(location, viewer)| {
        let (_, host, target) = model::url::split(location);
        // A redirect to HTTPS keeps the path, and is no loop.
        let is_same_scheme =
            host.is_empty() || location.starts_with(&format!("{}:", parent.scheme.as_str()));
        is_same_scheme && path(target) == path(&viewer.url.target)
    })
}
