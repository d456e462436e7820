//! Respond: turns a representation into a response to a viewer or to a peer.
//!
//! Only this module evaluates conditions and ranges, against the response that would be sent.
//! `Cache-Status` says in every response what each tier did (RFC 9211), in addition to `Age`, `Via`
//! and CloudFront's `X-Cache`.

pub(crate) mod guard;
mod steps;
mod prepared;
mod evaluated;
mod steady;
pub(crate) mod partial;
pub mod passed;
mod peer;
pub mod encode;
pub mod fixed;
pub mod html;
mod canary;

use std::sync::Arc;

use caching::{Coding, Encoding};
use http::header::{ALLOW, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::Distribution;
use policy::{Denied, NoAccess};
use ports::body::Cut;
use ports::{Account, Body};
use wire::exchange::Failure;

use crate::cache_request::CacheRequest;
use crate::cache_status;
use crate::delivery::Delivery;
use crate::delivery::recall::Recall;
use crate::message::{Headers, Response};
use crate::refusal::{ALLOWED, Refusal};
use crate::representation::Representation;
use crate::respond::steady::Steady;
use crate::slice::assemble;
use crate::world::World;

pub(crate) use peer::to_peer;

/// The response to a viewer, by the list in `steps`.
pub fn to_viewer(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    needs_map: bool,
    account: &mut Account,
) -> Response {
    canary::offer(world, request, &representation);
    let patch = || steps::patch(world, request, &representation, account);
    let Some((status, head)) = (if needs_map { None } else { patch() }) else {
        return steps::evaluate(world, request, representation, account);
    };
    let (body, recall) = match status == StatusCode::OK && request.method != Method::HEAD {
        true => guarded(world, request, representation, Cut::Whole),
        false => (Body::Empty, Recall::default()),
    };
    Response { status, headers: Headers::Patched(head), body, delivery: Delivery::of(recall) }
}

/// The coding in which the body is sent, if it is compressed here. Sets the header fields for it.
fn negotiated(encoding: Option<Encoding>, headers: &mut HeaderMap) -> Option<Coding> {
    let coding = match encoding {
        None | Some(Encoding::Never(_)) => return None,
        Some(Encoding::Plain) => None,
        Some(Encoding::As(coding)) => Some(coding),
    };
    caching::add_vary(headers);
    if let Some(coding) = coding {
        caching::encode_fields(headers, coding);
    }
    coding
}

/// The part of the body that the viewer gets. It is stopped when a purge covers it.
fn guarded(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    cut: Cut,
) -> (Body, Recall) {
    let (tags, version) = (representation.tags().clone(), representation.version());
    let steady = Steady::of(&representation, &cut);
    let (body, permit) = assemble::body(world, request, representation, cut);
    let body = match steady {
        Some(steady) => steady.hold(world, request, body),
        None => body,
    };
    guard::guard(world, request, (&tags, version), permit, body)
}

/// Removes the tag fields, which are only for the CDN, unless the distribution exposes them.
pub fn hide_tags(distribution: &Distribution, headers: &mut HeaderMap) {
    if !distribution.purging.expose_tags && headers.keys().any(caching::is_tag_field) {
        caching::TAG_FIELDS.iter().for_each(|name| drop(headers.remove(*name)));
    }
}

/// Moves the member of a pool from the `headers` of a passed response to its `account`.
#[inline]
pub fn take_pool_member(site: &Distribution, headers: &mut HeaderMap, account: &mut Account) {
    if !site.origin_groups.is_empty() {
        account.pool_member = model::fields::stored::take_pool_member(headers);
    }
}

/// The response to a viewer whose request is refused.
pub fn refuse(world: &World, refusal: &Refusal, account: &mut Account) -> Response {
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
