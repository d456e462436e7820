//! The server at the end of a request's route, and its rules: the origin, or the target of a redirect
//! that is followed.
//!
//! A target's URL usually has a signature that changes and expires, and its cache key has none.

use http::{HeaderMap, StatusCode};

use crate::cache_request::CacheRequest;

/// What holds for the responses of one kind of server.
pub(crate) struct ServerRules {
    /// Its name as the source of a fill.
    pub(crate) name: &'static str,
    /// Whether it gets the same URL for one key. Only then does a date prove a version.
    pub(crate) has_stable_url: bool,
    /// Whether its responses are the site's own: they may be versioned files, confirm a copy for all
    /// viewers, and are compared by the canary.
    pub(crate) is_of_site: bool,
    /// Whether a 4xx may be about one viewer's signature, and says nothing about the resource.
    pub(crate) may_refuse_url: bool,
    /// Whether a fill goes on waiting for its head after all viewers have left.
    pub(crate) is_awaited_alone: bool,
    /// Why a response may not be stored, beside the rules for all.
    pub(crate) check_storable: fn(StatusCode, &HeaderMap) -> Result<(), caching::Unstorable>,
}

const ORIGIN: ServerRules = ServerRules {
    name: "origin",
    has_stable_url: true,
    is_of_site: true,
    may_refuse_url: false,
    is_awaited_alone: true,
    check_storable: |_, _| Ok(()),
};

const TARGET: ServerRules = ServerRules {
    name: "target",
    has_stable_url: false,
    is_of_site: false,
    may_refuse_url: true,
    is_awaited_alone: false,
    check_storable: caching::redirect::check_storable,
};

impl CacheRequest {
    /// The rules of the server that answers it if no cache does.
    #[inline]
    pub(crate) fn server(&self) -> &'static ServerRules {
        if self.target().is_some() { &TARGET } else { &ORIGIN }
    }
}
