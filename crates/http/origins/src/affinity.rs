//! Which requests may use a connection to an origin: all, until the origin has authenticated it
//! (NTLM, Negotiate). From then on it is pinned to one viewer's connection, or closed.

use http::HeaderMap;
use model::RequestHeaders;
use ports::ViewerConnection;

/// Whose requests a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    /// Everybody's.
    Shared,
    /// Those that arrive on this connection.
    Viewer(ViewerConnection),
    /// No further ones.
    Nobody,
}

/// What a request needs of its connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Affinity {
    viewer: Option<ViewerConnection>,
    authenticates: bool,
}

impl Affinity {
    /// That of a request with `headers` from `viewer`.
    pub(crate) fn of(viewer: Option<ViewerConnection>, headers: &RequestHeaders) -> Affinity {
        Affinity { viewer, authenticates: ports::authenticates_connection(headers) }
    }

    /// The owner of connections that are pinned for it, which it prefers.
    pub(crate) fn pinned(self) -> Option<Owner> {
        self.viewer.map(Owner::Viewer)
    }

    /// The owner of a connection that was shared until the request was sent on it.
    pub(crate) fn owner(self) -> Owner {
        match self.authenticates {
            true => self.pinned().unwrap_or(Owner::Nobody),
            false => Owner::Shared,
        }
    }

    /// The owner of a connection that had `owner`, once `response` has arrived on it.
    pub(crate) fn owner_after(self, owner: Owner, response: &HeaderMap) -> Owner {
        let authenticates = self.authenticates || ports::continues_handshake(response);
        match owner {
            Owner::Shared => Affinity { authenticates, ..self }.owner(),
            Owner::Viewer(_) | Owner::Nobody => owner,
        }
    }
}
