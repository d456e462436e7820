//! Purges on the viewer port, as the clients of Varnish, nginx and Fastly send them. They are off
//! unless the distribution has a token or trusted addresses. `policy::purge` reads them.
//!
//! The response is sent once the purge has reached the highest level that the distribution supports.

use std::time::Duration;

use futures_util::FutureExt;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::limits::management::PURGE_BODY_BYTES_MAX;
use model::{DistributionName, Host, Invalidation, Level, Scope, WhenFenced};
use policy::purge::{Dialect, FastlyRoute, PurgeError, Request, Sender};
use ports::{Account, Body, Purged, Purger};
use serde_json::{Value, json};
use serve::cache_status;
use serve::{Response, World};

use crate::refusal::Refusal;
use crate::request::ViewerRequest;

/// How long the answer may take: a little longer than a lease of ten seconds.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The dialect of `request`, if it is a purge; an error if its sender may not purge.
pub(crate) fn recognize(request: &ViewerRequest) -> Result<Option<Dialect>, Refusal> {
    let line = (&request.method, &request.resolved.requested_url.path);
    let dialect = policy::purge::dialect(request.site(), line, &request.headers);
    dialect.map(|dialect| authorize(request).map(|()| dialect)).transpose()
}

/// Executes a viewer's purge.
pub(crate) async fn execute(
    world: &World,
    request: ViewerRequest,
    dialect: Dialect,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let (distribution, viewer) = (request.resolved.distribution.clone(), request.viewer);
    if let Dialect::Fastly(id, route) = &dialect {
        check_service(world, &distribution.name, id)?;
        if *route == FastlyRoute::Describe {
            let service = json!({ "id": id, "name": distribution.name });
            return Ok(respond(world, StatusCode::OK, &service, account));
        }
    }
    let purge = read(world, request, &dialect).await?;
    let keys = fastly_keys(&dialect, &purge);
    let wanted = match distribution.purging.when_fenced {
        WhenFenced::Revalidate | WhenFenced::Refuse | WhenFenced::StaleIfError => Level::Fenced,
        WhenFenced::StaleOk => Level::Applied,
    };
    let sender = Purger { viewer, date: world.host.wall() };
    // Some clients close the connection without waiting for the response.
    let purged = world.ledger.purge(purge, sender, wanted, TIMEOUT).shared();
    world.host.spawn(purged.clone().map(drop).boxed());
    let (status, body) = match purged.await {
        Purged::Reached { id, level } => {
            let (status, word) = match level >= wanted {
                true => (StatusCode::OK, "ok"),
                false => (StatusCode::ACCEPTED, "pending"),
            };
            let mut body = json!({ "status": word, "id": id, "level": level });
            // Fastly's clients read every value as text, and look for each key that they sent.
            let id = body["id"].as_str().map_or_else(|| body["id"].to_string(), str::to_owned);
            keys.into_iter().for_each(|key| body[key] = id.as_str().into());
            (status, body)
        }
        Purged::Refused(reason) => {
            Refusal::from(PurgeError::Empty).record(account);
            (StatusCode::BAD_REQUEST, json!({ "status": "refused", "reason": reason }))
        }
        Purged::Unknown(_) => (StatusCode::SERVICE_UNAVAILABLE, json!({ "status": "unknown" })),
    };
    Ok(respond(world, status, &body, account))
}

/// The keys at which an answer in Fastly's shape has the purge's id; none in other dialects.
fn fastly_keys(dialect: &Dialect, purge: &Invalidation) -> Vec<String> {
    let tags = purge.scopes.iter().filter_map(|scope| match scope {
        Scope::Tag(tag) => Some(tag.to_string()),
        _ => None,
    });
    match dialect {
        Dialect::Fastly(_, FastlyRoute::Tags) => tags.chain(["id".to_owned()]).collect(),
        Dialect::Fastly(..) | Dialect::FastlyUrl => vec!["id".to_owned()],
        _ => Vec::new(),
    }
}

fn authorize(request: &ViewerRequest) -> Result<(), Refusal> {
    let purging = &request.resolved.distribution.purging;
    let sender = Sender {
        viewer: request.viewer.filter(|_| purging.has_senders()).ok_or(Refusal::Method)?,
        is_behind_trusted_proxy: request.channel.is_from_proxy,
        hides_forwarding: request.hides_forwarding,
        headers: &request.headers,
    };
    sender.is_trusted(purging).then_some(()).ok_or(Refusal::Token)
}

/// Any id will do for a service of Fastly's, but not the name of another distribution.
fn check_service(world: &World, ours: &DistributionName, id: &str) -> Result<(), PurgeError> {
    match id.parse::<DistributionName>() {
        Ok(name) if name != *ours && world.ledger.state().distribution(&name).is_some() => {
            Err(PurgeError::Elsewhere(format!("the service {id}")))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

async fn read(
    world: &World,
    request: ViewerRequest,
    dialect: &Dialect,
) -> Result<Invalidation, PurgeError> {
    let ViewerRequest { body, resolved, sent, headers, .. } = request;
    let mut room = PURGE_BODY_BYTES_MAX;
    let reserve = |bytes| room.checked_sub(bytes).map(|left| room = left).is_some();
    let body = body.collect(reserve).await.ok().flatten().ok_or(PurgeError::Body)?;
    let (state, distribution) = (world.ledger.state(), &*resolved.distribution);
    let is_alias =
        &|host: &Host| state.distribution_for(host).is_some_and(|it| it.name == distribution.name);
    let (host, target) = (&resolved.requested_url.host, &sent.target);
    Request { distribution, is_alias, host, target, headers: &headers, body: &body }.read(dialect)
}

fn respond(world: &World, status: StatusCode, body: &Value, account: &mut Account) -> Response {
    account.status = status;
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    cache_status::add(world, &mut headers, account, status);
    Response::new(status, headers, Body::from_bytes(format!("{body}\n").into()))
}
