//! Loads an error page or a fallback page. If that fails, the error is sent as it is.

use std::sync::Arc;

use http::header::{AGE, CACHE_CONTROL, ETAG, EXPIRES, LAST_MODIFIED, RETRY_AFTER};
use http::{HeaderValue, StatusCode};
use model::Tier;
use policy::ErrorPage;
use ports::Account;
use ports::resolved::Resolved;
use serve::Response;
use serve::cache_status::{CACHE_STATUS, X_CACHE};

use crate::decision::Decision;
use crate::describe::url_in;
use crate::execute::execute;
use crate::request::{Io, Kind, ViewerRequest};
use crate::snapshot::Snapshot;
use crate::steps::{Context, Progress};
use crate::subrequest::{Parent, subrequest};
use crate::{Edge, cache, esi};

/// The page as a response, with what the caches say about the `error` itself.
pub(super) async fn load(
    edge: &Arc<Edge>,
    parent: &Snapshot,
    page: ErrorPage<'_>,
    error: &mut Response,
    account: &mut Account,
) -> Option<Response> {
    let is_outage = error.status.is_server_error();
    let shown = request(edge, parent, &page, is_outage, account).await;
    account.explain(|| match shown {
        Some(_) => format!("{} is sent with {}", page.path, page.status.as_u16()),
        None => format!("{} cannot be loaded, or is not for this viewer", page.path),
    });
    let mut shown = shown?;
    shown.status = page.status;
    let headers = shown.headers.unpacked();
    for name in [CACHE_STATUS, X_CACHE, RETRY_AFTER] {
        headers.remove(&name);
        for value in error.headers.unpacked().get_all(&name) {
            headers.append(&name, value.clone());
        }
    }
    // With the page's own lifetime, browsers would show it after the outage.
    if is_outage {
        for name in [AGE, ETAG, EXPIRES, LAST_MODIFIED] {
            headers.remove(name);
        }
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    if parent.resolved.distribution.cloudfront_headers {
        headers.insert(X_CACHE, HeaderValue::from_static("Error from shoal"));
    }
    Some(shown)
}

async fn request(
    edge: &Arc<Edge>,
    parent: &Snapshot,
    page: &ErrorPage<'_>,
    is_outage: bool,
    account: &Account,
) -> Option<Response> {
    let Resolved { distribution: site, requested_url, .. } = &parent.resolved;
    let anonymous = || Parent::anonymous(parent.scheme, parent.port, Io::ALL);
    let resolved = url_in(site, &requested_url.host, page.path.clone());
    let mut request = subrequest(
        Parent { method: parent.method.clone(), ..anonymous() },
        Kind::ErrorPage,
        resolved,
    );
    let mut own = Account::open(account.began, Tier::Edge, request.method.clone());
    let mut progress = Progress::default();
    let mut context = Context::new(edge, &mut request, &mut own, &mut progress);
    context.parent = Some(parent);
    let decision = context.decide().await;
    let resolved = request.resolved.clone();
    let response = match &decision {
        Decision::Lookup(lookup) if is_outage => {
            let for_cache = Box::new(lookup.request.clone());
            // An origin that is silent or overloaded would delay the page as long again.
            match parent
                .is_origin_slow
                .then(|| cache::last_copy(edge, &for_cache, &mut own))
                .flatten()
            {
                Some(copy) => copy,
                None => (fetch(edge, request, decision, &mut own).await)
                    .or_else(|| cache::last_copy(edge, &for_cache, &mut own))?,
            }
        }
        _ => fetch(edge, request, decision, &mut own).await?,
    };
    if !resolved.behavior().esi || !esi::is_template(&response) {
        return Some(response);
    }
    let parent = Parent { viewer: Some(account.viewer?), ..anonymous() };
    let context = esi::Context { resolved, parent };
    context.assemble(edge, response, account).await.ok()
}

async fn fetch(
    edge: &Arc<Edge>,
    request: Box<ViewerRequest>,
    decision: Decision,
    account: &mut Account,
) -> Option<Response> {
    let is_fixed = matches!(decision, Decision::Answer(_));
    let response = execute(edge, request, decision, account).await.ok()?;
    (is_fixed || response.status == StatusCode::OK).then_some(response)
}
