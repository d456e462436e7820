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
    let mark =
        serve::origin::member_for(world, resolved, present, party, *scheme == Scheme::Https)?;
    pool::tell(mark, headers);
    (present != Some(mark)).then(|| pool::set_cookie(&name, mark, *scheme))
}
