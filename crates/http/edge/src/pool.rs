//! Keeps a viewer on one member of a pool.

use http::header::SET_COOKIE;
use model::Distribution;
use model::fields::stored::PoolMember;
use policy::{Scheme, pool};
use serve::{Response, World};

use crate::request::ViewerRequest;

/// What decides about a viewer's cookie, once a member has answered.
pub(crate) struct PoolCookie {
    name: String,
    /// The value that the viewer has sent.
    present: Option<u64>,
    /// The member that the request was sent to.
    chosen: u64,
    /// Whether the viewer has been there before.
    is_own: bool,
}

/// Replaces the cookies of pools by the member for the request.
#[inline(never)]
pub(crate) fn choose(world: &World, request: &mut ViewerRequest) -> Option<PoolCookie> {
    let party = request.party();
    let ViewerRequest { resolved, headers, scheme, .. } = request;
    let name = pool::cookie_name(&resolved.distribution, resolved.behavior());
    let present = pool::take(&resolved.distribution, name.as_deref(), headers);
    let name = name?;
    let site = &resolved.distribution;
    let secret = *world.ledger.state().secret();
    let mut marks = site.origins_of(resolved.behavior()).map(pool::mark);
    let own = marks.find(|mark| present == Some(pool::cookie_value(&secret, site, *mark)));
    // If its member is gone, all requests of a viewer still go to the same other one.
    let own = own.or(present.and(Some(0)));
    let mark = serve::origin::member_for(world, resolved, own, party, *scheme == Scheme::Https)?;
    headers.metadata.pool_member = Some(mark);
    let may_have_one =
        present.is_none() && pool::may_be_withheld(*scheme, &resolved.requested_url.host, headers);
    (!may_have_one).then_some(PoolCookie { name, present, chosen: mark, is_own: own == Some(mark) })
}

impl PoolCookie {
    /// Makes the viewer's cookie name the member that has `answered`, unless its own is still up.
    pub(crate) fn set(
        &self,
        world: &World,
        site: &Distribution,
        scheme: Scheme,
        answered: Option<PoolMember>,
        response: &mut Response,
    ) {
        let mut mark = answered.map_or(self.chosen, |it| it.mark);
        if self.is_own && answered.is_some_and(|it| it.is_substitute) {
            // The substitute does not know the viewer's session, and may have begun a new one.
            response.headers.unpacked().remove(SET_COOKIE);
            mark = self.chosen;
        }
        let value = pool::cookie_value(world.ledger.state().secret(), site, mark);
        if self.present != Some(value) {
            let cookie = pool::set_cookie(&self.name, value, scheme);
            response.headers.unpacked().append(SET_COOKIE, cookie);
        }
    }
}
