//! Loads an error page or a fallback page. If that fails, the error is sent as it is.

use std::sync::Arc;

use http::{HeaderValue, Method, StatusCode};
use model::{Attributes, RequestHeaders, Tier};
use policy::ErrorPage;
use ports::Account;
use ports::resolved::Resolved;
use serve::Response;
use serve::respond::cache_status::{CACHE_STATUS, X_CACHE};

use crate::decision::Decision;
use crate::execute::execute;
use crate::request::{Kind, ViewerRequest};
use crate::snapshot::Snapshot;
use crate::steps::{Context, Progress};
use crate::{Edge, esi};

/// The page as a response, with what the caches say about the `error` itself.
pub(super) async fn load(
    edge: &Arc<Edge>,
    parent: &Snapshot,
    page: ErrorPage<'_>,
    error: &mut Response,
    account: &mut Account,
) -> Option<Response> {
    let shown = request(edge, parent, &page, account).await;
    account.explain(|| match shown {
        Some(_) => format!("{} is sent with {}", page.path, page.status.as_u16()),
        None => format!("{} cannot be loaded, or is not for this viewer", page.path),
    });
    let mut shown = shown?;
    shown.status = page.status;
    let headers = shown.headers.unpacked();
    for name in [CACHE_STATUS, X_CACHE] {
        headers.remove(&name);
        for value in error.headers.unpacked().get_all(&name) {
            headers.append(&name, value.clone());
        }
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
    account: &Account,
) -> Option<Response> {
    let site = &parent.resolved.distribution;
    let path = policy::asked(site, page.path.clone());
    let asked = Attributes { path, ..parent.resolved.asked.as_ref().clone() };
    let resolved = Resolved::of(site.clone(), Arc::new(asked));
    let mut request = Box::new(ViewerRequest::internal(Kind::ErrorPage, resolved, parent.scheme));
    request.port = parent.port;
    if parent.method == Method::HEAD {
        request.method = Method::HEAD;
    }
    let mut own = Account::open(account.began, Tier::Edge, request.method.clone());
    let mut progress = Progress::default();
    let mut context = Context::new(edge, &mut request, &mut own, &mut progress);
    context.parent = Some(parent);
    let decision = context.decide().await;
    let is_fixed = matches!(decision, Decision::Answer(_));
    let resolved = request.resolved.clone();
    let response = execute(edge, request, decision, &mut own).await.ok()?;
    if !is_fixed && response.status != StatusCode::OK {
        return None;
    }
    if !resolved.behavior().esi || !esi::is_template(&response) {
        return Some(response);
    }
    let Snapshot { scheme, port, .. } = *parent;
    let viewer = account.viewer?;
    let context = esi::Context {
        resolved,
        scheme,
        port,
        viewer,
        headers: RequestHeaders::default(),
        handshake: None,
    };
    context.assemble(edge, response, account).await.ok()
}
