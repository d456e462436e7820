//! The steps of an origin's response: change it, judge it, store it.
//!
//! The node that asks the origin changes it, with [`Changes::apply`], whichever path the request
//! has taken. Every tier then judges it, with `CacheRequest::terms`. Only storing it, in `fill`,
//! needs I/O, so a prediction runs the first two steps and leaves out the third.

use caching::unfinished;
use http::header::{CACHE_CONTROL, CONNECTION};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use model::fields::folder::DEFAULT_CACHE_CONTROL;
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
    is_for_fill: bool,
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
            is_for_fill: outgoing.demand.is_some(),
            behalf: outgoing.behalf,
            hop: origin.rewrite_location.then(|| (requested(), outgoing.uses_tls(origin))),
        }
    }

    /// Changes the headers of a response, before anything is decided about it.
    pub fn apply(&self, world: &World, status: StatusCode, headers: &mut HeaderMap) {
        let Changes { origin, resolved, .. } = *self;
        let behavior = resolved.behavior();
        // In a group, credentials may be why another origin has left the request to this one.
        let is_impersonal = self.is_for_fill
            && !origin.has_address()
            && resolved.distribution.group_of(behavior).is_none()
            && headers.get_all(CONNECTION).iter().any(|it| it == stored::IMPERSONAL.as_str());
        let mut of_folder = None;
        if !origin.has_address() {
            let site = &resolved.distribution;
            let path = &resolved.stored_url.path;
            let is_file = FolderLifetimes::is_stated_in(headers);
            FolderRequest { site, behavior, origin, path }.apply(status, headers);
            of_folder = is_file.then(|| FolderLifetimes::of(headers));
        }
        // Before the rules, to which one of these marks the response of a redirect's target.
        stored::remove_internal(headers);
        if let Some((requested, tls)) = &self.hop {
            Hop { origin, tls: *tls, requested }.rewrite(headers);
        }
        match (status, self.behalf) {
            _ if !self.is_read => {}
            // A folder's 304 has all headers of its file, and may end the mark of an unfinished one.
            (StatusCode::NOT_MODIFIED, _) if of_folder.is_some() => {
                resolved.origin_rules().apply(StatusCode::OK, headers);
            }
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
        if let Some(lifetimes) = of_folder {
            lifetimes.restore(headers);
        }
        // An echo of it would reach the viewers of other requests.
        headers.remove(&REQUEST_ID);
        if behavior.esi {
            policy::esi::mark(behavior, status, headers);
        }
        caching::strip_hop_by_hop(headers);
        if is_impersonal {
            headers.insert(&stored::IMPERSONAL, HeaderValue::from_static("1"));
        }
        policy::withhold_cookies(behavior, headers);
        if self.is_read && !self.is_websocket {
            caching::ensure_date(headers, world.host.corrected_wall());
        }
    }
}

/// What a folder's response says about lifetimes, before the site's rules change it.
struct FolderLifetimes {
    for_shoal: Option<HeaderValue>,
    for_others: Vec<(HeaderName, HeaderValue)>,
    is_unfinished: bool,
}

impl FolderLifetimes {
    /// Whether `response` is from a folder, and not from an application behind a socket or tunnel.
    fn is_stated_in(response: &HeaderMap) -> bool {
        response.get(CACHE_CONTROL).is_some_and(|it| it == DEFAULT_CACHE_CONTROL)
            || response.contains_key(&stored::OWN_CACHE_CONTROL)
            || unfinished::is_marked(response)
    }

    fn of(response: &HeaderMap) -> FolderLifetimes {
        let for_others = response.iter().filter(|(name, _)| unfinished::states_lifetime(name));
        FolderLifetimes {
            for_shoal: response.get(&stored::OWN_CACHE_CONTROL).cloned(),
            for_others: for_others.map(|(name, value)| (name.clone(), value.clone())).collect(),
            is_unfinished: unfinished::is_marked(response),
        }
    }

    /// A lifetime that a rule has set holds for Shoal too, but not for an unfinished file.
    fn restore(self, response: &mut HeaderMap) {
        let now = FolderLifetimes::of(response).for_others;
        let is_unchanged = now.len() == self.for_others.len()
            && now.iter().all(|line| self.for_others.contains(line));
        if let Some(value) = self.for_shoal.filter(|_| is_unchanged) {
            response.insert(&stored::OWN_CACHE_CONTROL, value);
        }
        if self.is_unfinished {
            unfinished::mark(response);
        }
    }
}
