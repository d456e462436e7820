//! Keeps a viewer on one member of a pool.

use http::HeaderValue;
use policy::{Scheme, pool};
use serve::World;

use crate::request::ViewerRequest;

/// Replaces the cookies of pools by the member for the request. Returns a `Set-Cookie` if the viewer
/// has none for that member.
#[inline(never)]
pub(crate) fn choose(world: &World, request: &mut ViewerRequest) -> Option<HeaderValue> {
    let party = request.party();
    let ViewerRequest { resolved, headers, scheme, .. } = request;
    let name = pool::cookie_name(&resolved.distribution, resolved.behavior());
    let present = pool::take(&resolved.distribution, name.as_deref(), headers);
    let name = name?;
    let site = &resolved.distribution;
    let secret = *world.ledger.state().secret();
    let has_older_edges =
        world.members.oldest_member_protocol().is_some_and(|it| it < pool::COOKIE_PROTOCOL);
    let own = site.origins_of(resolved.behavior()).find_map(|member| {
        let mark = pool::mark(member);
        // The cookie of an older edge can be guessed, so it only leads where new viewers go too.
        let takes_older = has_older_edges || !member.backup && !member.drain;
        let is_named = present? == pool::cookie_value(&secret, site, mark);
        (is_named || takes_older && present? == mark).then_some(mark)
    });
    // If its member is gone, all requests of a viewer still go to the same other one.
    let own = own.or(present.and(Some(0)));
    let mark = serve::origin::member_for(world, resolved, own, party, *scheme == Scheme::Https)?;
    headers.metadata.pool_member = Some(mark);
    let value = if has_older_edges { mark } else { pool::cookie_value(&secret, site, mark) };
    (present != Some(value)).then(|| pool::set_cookie(&name, value, *scheme))
}
