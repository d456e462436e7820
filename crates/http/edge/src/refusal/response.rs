//! The response for a refusal.

use http::header::{ALLOW, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method};
use policy::{Denied, NoAccess};
use ports::{Account, Body};
use serve::{Response, World, cache_status};
use wire::exchange::Failure;

use super::{ALLOWED, Refusal};
use crate::html;

/// The response to a viewer whose request is refused.
pub(crate) fn refuse(world: &World, refusal: &Refusal, account: &mut Account) -> Response {
    let status = refusal.status();
    refusal.record(account);
    let mut headers = HeaderMap::new();
    let id = world
        .request_id(account)
        .and_then(|id| id.to_str().ok())
        .filter(|_| !status.is_redirection());
    let id = id.map_or_else(String::new, |id| format!("Request ID: {id}\n"));
    let (content_type, text) = match refusal {
        Refusal::NoAccess(reason) => ("text/xml", no_access(*reason).into()),
        Refusal::Rule(answer)
            if answer.body.is_empty() && status.is_server_error() && account.is_navigation =>
        {
            (html::CONTENT_TYPE, html::error(status, "please try again later", &id).into())
        }
        Refusal::Rule(answer) => ("text/plain", answer.body.clone()),
        _ if account.is_navigation && !status.is_redirection() => {
            (html::CONTENT_TYPE, html::error(status, &refusal.to_string(), &id).into())
        }
        refusal => {
            ("text/plain; charset=utf-8", format!("{} {refusal}\n{id}", status.as_u16()).into())
        }
    };
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    if let Some(own) = refusal.rule_headers() {
        headers.extend(own);
        account.hide_signature();
    }
    if matches!(
        refusal,
        Refusal::Fenced | Refusal::Failed(Failure::Overloaded | Failure::OverBudget)
    ) {
        headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if *refusal == Refusal::Method {
        headers.insert(ALLOW, ALLOWED);
    }
    if let Refusal::Denied(denied) = refusal {
        explain(world, *denied, &mut headers, account);
        account.hide_signature();
    }
    cache_status::add(world, &mut headers, account, status);
    if let Refusal::Function(_) = refusal {
        headers.insert(cache_status::X_CACHE, cache_status::by_function(refusal.detail()));
    }
    let body = match account.method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(text),
    };
    Response::new(status, headers, body)
}

/// The error of a signature, as CloudFront writes it.
fn no_access(reason: NoAccess) -> String {
    let (code, message) = reason.terms();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\
         <Error><Code>{code}</Code><Message>{message}</Message></Error>"
    )
}

/// Adds fields that say what would be accepted instead.
fn explain(world: &World, denied: Denied, headers: &mut HeaderMap, account: &Account) {
    match (denied, &account.host, &account.path) {
        (Denied::Method(allowed), ..) => {
            let allowed = HeaderValue::try_from(allowed.names().join(", "));
            let allowed = allowed.expect("names of methods are tokens");
            headers.insert(http::header::ALLOW, allowed);
        }
        (Denied::Redirect(_), Some(host), Some(path)) => {
            let location = policy::https_url(host, world.https_port, path);
            if let Ok(location) = HeaderValue::try_from(location) {
                headers.insert(http::header::LOCATION, location);
            }
        }
        (Denied::Redirect(_) | Denied::HttpsOnly | Denied::LikeCloudFront, ..) => {}
    }
}
