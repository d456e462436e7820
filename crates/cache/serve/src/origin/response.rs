//! The steps of an origin's response: change it, judge it, store it.
//!
//! The node that asks the origin changes it, with [`Changes::apply`], whichever path the request
//! has taken. Every tier then judges it, with `CacheRequest::terms`. Only storing it, in `fill`,
//! needs I/O, so a prediction runs the first two steps and leaves out the third.

use http::{HeaderMap, Method, StatusCode};
use model::fields::{REQUEST_ID, stored};
use model::{Authority, Origin};
use policy::folder::FolderRequest;
use policy::location::Hop;
use policy::{Behalf, origin_response};
use ports::resolved::Resolved;

use crate::origin::outgoing::Outgoing;
use crate::world::World;

/// What the changes of a response depend on.
pub struct Changes<'a> {
    origin: &'a Origin,
    resolved: &'a Resolved,
    is_read: bool,
    is_websocket: bool,
    behalf: Behalf,
    /// The viewer's host, and whether the origin is reached with TLS, if `Location` is rewritten.
    hop: Option<(Authority, bool)>,
}

impl<'a> Changes<'a> {
    pub(super) fn of(outgoing: &Outgoing, origin: &'a Origin, resolved: &'a Resolved) -> Self {
        let requested = || outgoing.headers.base().authority(&resolved.requested_url.host);
        Changes {
            origin,
            resolved,
            is_read: outgoing.method == Method::GET || outgoing.method == Method::HEAD,
            is_websocket: outgoing.websocket.is_some(),
            behalf: outgoing.behalf,
            hop: origin.rewrite_location.then(|| (requested(), outgoing.uses_tls(origin))),
        }
    }

    /// Changes the headers of a response, before anything is decided about it.
    pub fn apply(&self, world: &World, status: StatusCode, headers: &mut HeaderMap) {
        let Changes { origin, resolved, .. } = *self;
        let behavior = resolved.behavior();
        // Before the rules, to which one of these marks the response of a redirect's target.
        stored::remove_internal(headers);
        if let Some((requested, tls)) = &self.hop {
            Hop { origin, tls: *tls, requested }.rewrite(headers);
        }
        if !origin.has_address() {
            let site = &resolved.distribution;
            let path = &resolved.stored_url.path;
            FolderRequest { site, behavior, origin, path }.apply(status, headers);
        }
        match (status, self.behalf) {
            _ if !self.is_read => {}
            (StatusCode::NOT_MODIFIED, Behalf::Everybody) => {
                resolved.origin_rules().apply_to_update(headers);
            }
            _ => resolved.origin_rules().apply(status, headers),
        }
        origin_response::collect_tags(&resolved.distribution.purging, headers);
        if self.is_read && !resolved.distribution.origin_responses.is_empty() {
            resolved.origin_rules().add_tags(status, headers);
            // A rule may have set one.
            stored::remove_internal(headers);
        }
        // An echo of it would reach the viewers of other requests.
        headers.remove(&REQUEST_ID);
        if behavior.esi {
            policy::esi::mark(behavior, status, headers);
        }
        caching::strip_hop_by_hop(headers);
        policy::withhold_cookies(behavior, headers);
        if self.is_read && !self.is_websocket {
            caching::ensure_date(headers, world.host.corrected_wall());
        }
    }
}
