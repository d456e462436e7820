//! Refuses requests that a distribution does not allow, before anything is looked up or fetched.
//!
//! Only the edge that a viewer is connected to checks this; the tiers above answer other nodes.

mod signatures;
pub(crate) mod signed;

use caching::{CDN_LOOP, Expectation};
use http::StatusCode;
use model::address_set::BLOCKED;
use model::distribution::RequestLimits;
use model::origin::Server;
use model::{CacheBehavior, Origin};
use policy::{Denied, Scheme};
use ports::Account;
use ports::resolved::{Detour, Resolved};
use serve::{World, origin};

use crate::Edge;
use crate::refusal::{Refusal, RuleAnswer};
use crate::request::{SignatureSource, ViewerRequest};

pub(crate) use signatures::Signatures;

/// Refuses the addresses that `shoal block` has named.
pub(crate) fn blocked(
    world: &World,
    request: &ViewerRequest,
    account: &mut Account,
) -> Result<(), Refusal> {
    let Some(viewer) = request.viewer.filter(|_| request.may_be_blocked) else { return Ok(()) };
    let found = world.ledger.state().find_address(BLOCKED, viewer.address(), world.date());
    let Some(prefix) = found else { return Ok(()) };
    if let Some(record) = &mut account.record {
        record.blocked_by = Some(prefix.to_string());
        record.add(format!("by the prefix {prefix}"));
    }
    Err(Refusal::Blocked)
}

/// Refuses requests over TLS connections whose terms are not those of their distribution.
pub(crate) fn connection(world: &World, request: &ViewerRequest) -> Result<(), Refusal> {
    let host = &request.resolved.requested_url.host;
    let Some(name) = request.handshake.as_ref().map(|it| &it.host).filter(|name| *name != host)
    else {
        return Ok(());
    };
    let state = world.ledger.state();
    let connected = state.distribution_for(name).map(|found| &**found);
    match policy::is_misdirected(request.site(), connected) {
        true => Err(Refusal::Misdirected),
        false => Ok(()),
    }
}

/// Refuses requests with too many headers, forwarding loops and unknown expectations.
pub(crate) fn limits(world: &World, request: &ViewerRequest) -> Result<(), Refusal> {
    // The limits of a distribution may be lower than those of the HTTP server.
    let RequestLimits { header_bytes_max, header_fields_max } = request.site().limits;
    let size = request.head_size;
    if size.bytes > header_bytes_max as usize || size.lines > header_fields_max as usize {
        return Err(Refusal::Headers);
    }
    if request.headers.contains_key(&CDN_LOOP)
        && origin::passage(world, request.site()).is_repeated_in(&request.headers)
    {
        return Err(Refusal::Loop);
    }
    match request.expectation {
        Expectation::Unknown => Err(Refusal::Expectation),
        Expectation::Met => Ok(()),
    }
}

/// Checks whether viewers in this country get content. A node without a table cannot tell, and then
/// nobody does.
pub(crate) fn country(
    edge: &Edge,
    request: &ViewerRequest,
    account: &mut Account,
) -> Result<(), Refusal> {
    let Some(viewer) = request.viewer.filter(|_| request.site().geo_restriction.is_some()) else {
        return Ok(());
    };
    if matches!(request.sent.signature, SignatureSource::Waived) {
        return Ok(());
    }
    if !edge.ports.countries.are_known() {
        account.explain(|| "is unknown, since this node has no countries file".into());
        return Err(Refusal::Country);
    }
    let country = edge.ports.countries.of(viewer.address());
    account.explain(|| {
        let name = country.as_ref().map_or("unknown", |it| it.as_str());
        format!("of {} is {name}", viewer.address())
    });
    match policy::is_blocked(request.site(), country) {
        true => Err(Refusal::Country),
        false => Ok(()),
    }
}

/// Checks whether the request's behaviors allow its scheme and method.
pub(crate) fn scheme_and_method(request: &ViewerRequest) -> Result<(), Refusal> {
    for (other, behavior) in request.others() {
        match admit(request, behavior) {
            Err(Denied::Method(_) | Denied::LikeCloudFront) if !other.limits_request() => {}
            admitted => admitted.map_err(Refusal::Denied)?,
        }
    }
    admit(request, request.behavior()).map_err(Refusal::Denied)
}

#[inline]
fn admit(request: &ViewerRequest, behavior: &CacheBehavior) -> Result<(), Denied> {
    match policy::admit(behavior, request.scheme, &request.method) {
        Ok(()) | Err(Denied::Method(_)) if request.site().cloudfront_statuses => {
            let has_body = request.body.bytes() != Some(0);
            policy::admit_like_cloudfront(behavior, &request.method, has_body)
        }
        admitted => admitted,
    }
}

/// Redirects to HTTPS if the behavior wants that.
pub(crate) fn redirect_to_https(request: &ViewerRequest) -> Result<(), Refusal> {
    match policy::admit(request.behavior(), request.scheme, &request.method) {
        Err(redirect @ Denied::Redirect(_)) => Err(Refusal::Denied(redirect)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Redirects to HTTPS if the host has a certificate here, since a password is sent as it is.
pub(crate) fn protect_password(edge: &Edge, request: &ViewerRequest) -> Result<(), Refusal> {
    let host = request.resolved.requested_url.host.as_str();
    let has_https = || edge.ports.certificates.as_ref().is_some_and(|it| it.cover(host));
    // A proxy that is not trusted would get the same redirect again.
    let forwarded = request.headers.get(http::HeaderName::from_static("x-forwarded-proto"));
    let is_proxied = forwarded.is_some_and(|it| it == "https");
    // Such a request does not leave the viewer's machine, and `serve` certifies that name itself.
    match request.scheme == Scheme::Http && host != "localhost" && has_https() && !is_proxied {
        true => Err(Refusal::Denied(Denied::Redirect(policy::redirect_status(&request.method)))),
        false => Ok(()),
    }
}

/// A function may not send a request to a server that only another site names, and guards.
pub(crate) fn chosen_origin(world: &World, resolved: &Resolved) -> Result<(), Refusal> {
    if !resolved.detour().is_some_and(Detour::has_origin) {
        return Ok(());
    }
    let (state, target) = (world.ledger.state(), resolved.target());
    let stored = state.distribution(&resolved.distribution.name);
    let named = stored.map(|it| it.contacted_servers()).unwrap_or_default();
    // The guarded origin with that port may be the site's own.
    let has_port = |port| named.iter().any(|it| it.is_private() && it.port() == port);
    let is_guarded = |it: &Server| {
        state.is_guarded_or_behind_function(it)
            || state.may_be_other_name_of_guarded(it) && !has_port(it.port())
    };
    let mut servers = target.origin().into_iter().flat_map(Origin::servers);
    if servers.any(|it| is_guarded(&it) && !named.contains(&it)) {
        let reason = "another site guards the origin that a function chose: list it in origins";
        return Err(RuleAnswer::new(StatusCode::BAD_GATEWAY, "guarded-origin", reason).into());
    }
    Ok(())
}

/// Checks the request once its origin and path are final: a signed origin allows fewer methods, and
/// no path may lead out of `origin_path`.
pub(crate) fn origin(request: &ViewerRequest) -> Result<(), Refusal> {
    let behavior = request.behavior();
    if policy::leaves_origin_path(request.site(), behavior, &request.resolved.requested_url.path) {
        return Err(Refusal::Target);
    }
    policy::admit_to_origin(request.site(), behavior, &request.method).map_err(Refusal::Denied)
}
