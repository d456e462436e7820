//! Which redirects are followed: those to the hosts in an origin's `follow_redirects`.

use http::header::LOCATION;
use http::{HeaderMap, StatusCode};
use model::redirect::Location;
use model::{Authority, Host, Origin, Wildcard};

use crate::SharedRequest;

/// What becomes of a redirect to another server.
#[derive(Debug, PartialEq, Eq)]
pub enum Hop {
    /// It is followed.
    Follow(Location),
    /// It reaches the viewer, for this reason.
    Unfollowed(Location, Unfollowed),
}

/// Why a redirect is not followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unfollowed {
    /// No origin lists its host.
    Unlisted,
    /// It leads from HTTPS to HTTP.
    Downgrade,
}

impl Unfollowed {
    /// The reason as a sentence.
    pub fn cause(self) -> &'static str {
        match self {
            Unfollowed::Unlisted => "follow_redirects does not name its host",
            Unfollowed::Downgrade => "it leads from HTTPS to HTTP",
        }
    }
}

/// The hop after a response to `request` for `host`, which is the origin's unless it is `from` a
/// target. `None` if the site follows no redirects, or this is no redirect to another server: the
/// viewer follows one within the site itself, and keeps its credentials for that.
pub fn hop(
    request: SharedRequest<'_>,
    host: &Host,
    from: Option<&Location>,
    (status, response): (StatusCode, &HeaderMap),
) -> Option<Hop> {
    let origins = || request.distribution.origins_of(request.behavior);
    if !is_redirect(status) || !is_on(request) {
        return None;
    }
    let has_tls = || origins().any(|it| it.uses_tls(crate::came_with_tls(request.headers)));
    let is_from_https = from.map_or_else(has_tls, |it| it.is_https);
    let reference = str::from_utf8(response.get(LOCATION)?.as_bytes()).ok()?;
    let scheme = match (reference.starts_with("//"), is_from_https) {
        (false, _) => "",
        (true, true) => "https:",
        (true, false) => "http:",
    };
    let to = Location::parse(&[scheme, reference].concat())?;
    if to.authority == request.headers.authority(host) {
        None
    } else if !origins().any(|it| lists(it, &to)) {
        Some(Hop::Unfollowed(to, Unfollowed::Unlisted))
    } else if is_from_https && !to.is_https {
        Some(Hop::Unfollowed(to, Unfollowed::Downgrade))
    } else {
        Some(Hop::Follow(to))
    }
}

/// Whether an origin of `request` has `follow_redirects`.
pub fn is_on(request: SharedRequest<'_>) -> bool {
    request.distribution.origins_of(request.behavior).any(|it| !it.follow_redirects.is_empty())
}

/// Whether a response with `status` names where its content is (RFC 9110 §15.4).
#[inline]
pub fn is_redirect(status: StatusCode) -> bool {
    matches!(status.as_u16(), 301..=303 | 307 | 308)
}

/// Whether the `follow_redirects` of `origin` names the server of `location`.
pub fn lists(origin: &Origin, location: &Location) -> bool {
    origin.follow_redirects.iter().any(|Authority { host, port }| {
        Wildcard::Star.matches(host.as_str(), location.authority.host.as_str())
            && port.is_none_or(|port| port == location.port())
    })
}

/// The server of `location` as an origin. Of the `listing` one, it has the timeouts and the CAs, and
/// none of the credentials.
pub fn as_origin(listing: &Origin, location: &Location) -> Option<Origin> {
    Some(Origin {
        id: listing.id.clone(),
        roots: listing.roots.clone(),
        connections_max: listing.connections_max.min(listing.requests_max.unwrap_or(u32::MAX)),
        connection_timeout_seconds: listing.connection_timeout_seconds,
        response_timeout_seconds: listing.response_timeout_seconds,
        response_completion_timeout_seconds: listing.response_completion_timeout_seconds,
        ..Origin::at(&location.server()).ok()?
    })
}
