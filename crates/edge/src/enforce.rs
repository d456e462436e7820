//! Enforce: rejects requests that a distribution does not allow, before anything is looked up or
//! fetched.
//!
//! Only the edge that a viewer is connected to checks this; the tiers above answer other nodes.

pub(crate) mod signed;

use caching::{CDN_LOOP, Expectation};
use control::State;
use model::address_set::BLOCKED;
use model::distribution::RequestLimits;
use model::{Distribution, Viewer};
use policy::Denied;
use ports::resolved::Resolved;
use serve::refusal::Refusal;
use serve::{World, origin};

use crate::parse::Parsed;
use crate::visit::Visit;

/// Rejects requests over TLS connections whose terms are not those of the request's distribution.
pub(crate) fn connection(
    world: &World,
    resolved: &Resolved,
    parsed: &Parsed,
) -> Result<(), Refusal> {
    let Some(name) = parsed.secured_for.as_ref().filter(|name| **name != parsed.host) else {
        return Ok(());
    };
    let state = world.ledger.state();
    let connected = state.distribution_for(name).map(|found| &**found);
    match policy::is_misdirected(&resolved.distribution, connected) {
        true => Err(Refusal::Misdirected),
        false => Ok(()),
    }
}

/// Rejects requests with too many header fields, forwarding loops and unknown expectations.
pub(crate) fn limits(
    world: &World,
    distribution: &Distribution,
    parsed: &Parsed,
) -> Result<(), Refusal> {
    // The limits of a distribution may be lower than those of the HTTP server.
    let RequestLimits { header_bytes_max, header_fields_max } = distribution.limits;
    let (fields, bytes) = parsed.sent;
    if bytes > header_bytes_max as usize || fields > header_fields_max as usize {
        return Err(Refusal::Headers);
    }
    if parsed.headers.contains_key(&CDN_LOOP)
        && origin::passage(world, distribution).is_repeated_in(&parsed.headers)
    {
        return Err(Refusal::Loop);
    }
    match parsed.expectation {
        Expectation::Unknown => Err(Refusal::Expectation),
        Expectation::Met => Ok(()),
    }
}

/// Rejects the addresses that `shoal block` has named.
pub(crate) fn blocked(world: &World, state: &State, viewer: Viewer) -> Result<(), Refusal> {
    let found = state.find_address(BLOCKED, viewer.address(), world.date());
    found.map_or(Ok(()), |_| Err(Refusal::Blocked))
}

/// Checks whether viewers in this country get content. A node without a table cannot tell, and then
/// nobody does.
pub(crate) fn country(world: &World, visit: &Visit) -> Result<(), Refusal> {
    let distribution = &visit.resolved.distribution;
    let Some(viewer) = visit.viewer.filter(|_| distribution.geo_restriction.is_some()) else {
        return Ok(());
    };
    let country = world.countries.of(viewer.address());
    match world.countries.are_known() && !policy::is_blocked(distribution, country) {
        true => Ok(()),
        false => Err(Refusal::Country),
    }
}

/// Checks whether the behavior allows this viewer, scheme and method.
pub(crate) fn access(visit: &Visit) -> Result<(), Refusal> {
    let admitted = policy::admit(visit.resolved.behavior(), visit.scheme, &visit.method);
    match admitted {
        Ok(()) | Err(Denied::Method(_)) if visit.resolved.distribution.cloudfront_statuses => {
            let has_body = visit.body.bytes() != Some(0);
            policy::admit_like_cloudfront(visit.resolved.behavior(), &visit.method, has_body)
        }
        admitted => admitted,
    }
    .map_err(Refusal::Denied)
}

/// Checks the request once its origin and path are final: a signed origin allows fewer methods, and
/// no path may lead out of `origin_path`.
pub(crate) fn origin(visit: &Visit) -> Result<(), Refusal> {
    let Visit { resolved, method, .. } = visit;
    if policy::leaves_origin_path(&resolved.distribution, resolved.behavior(), &resolved.asked.path)
    {
        return Err(Refusal::Target);
    }
    policy::admit_to_origin(&resolved.distribution, resolved.behavior(), method)
        .map_err(Refusal::Denied)
}
