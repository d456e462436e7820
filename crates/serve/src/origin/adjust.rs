//! Changes an origin's response as its distribution says, before anything is decided about it.

use http::{HeaderMap, Method, StatusCode};
use model::{Authority, Origin};
use policy::location::Hop;
use policy::{Behalf, origin_response};
use ports::resolved::Resolved;

use crate::origin::outgoing::Outgoing;

/// What is kept of a request until its response arrives.
pub(super) struct Adjustment {
    is_read: bool,
    behalf: Behalf,
    /// The viewer's host, and whether the origin is reached with TLS, if `Location` is rewritten.
    hop: Option<(Authority, bool)>,
}

impl Adjustment {
    pub(super) fn of(outgoing: &Outgoing, origin: &Origin, resolved: &Resolved) -> Adjustment {
        let requested = || Authority::requested(&resolved.asked.host, &outgoing.headers);
        Adjustment {
            is_read: outgoing.method == Method::GET || outgoing.method == Method::HEAD,
            behalf: outgoing.behalf,
            hop: origin.rewrite_location.then(|| (requested(), outgoing.uses_tls(origin))),
        }
    }

    pub(super) fn apply(
        self,
        (origin, resolved): (&Origin, &Resolved),
        status: StatusCode,
        headers: &mut HeaderMap,
    ) {
        if let Some((requested, tls)) = &self.hop {
            Hop { origin, tls: *tls, requested }.rewrite(headers);
        }
        match (status, self.behalf) {
            _ if !self.is_read => {}
            (StatusCode::NOT_MODIFIED, Behalf::Everybody) => {
                resolved.origin_rules().apply_to_update(headers);
            }
            _ => resolved.origin_rules().apply(status, headers),
        }
        origin_response::collect_tags(&resolved.distribution.purging, headers);
        if resolved.behavior().esi {
            policy::esi::mark(resolved.behavior(), status, headers);
        }
    }
}
