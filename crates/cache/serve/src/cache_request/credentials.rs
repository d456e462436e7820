//! What a request's credentials mean for the copies that it gets and fetches.

use std::borrow::Cow;

use caching::{Obstacles, Unstorable};
use http::header::ORIGIN;
use http::{HeaderMap, HeaderName, StatusCode};
use model::fields::stored::{Anonymous, CONTEXT};
use model::object::Head;

use super::CacheRequest;

impl CacheRequest {
    /// What it has beyond its cache key that can keep a response from being stored.
    pub fn obstacles(&self) -> Obstacles {
        Obstacles {
            identity: policy::rules::headers::has_credentials(&self.headers),
            ..Obstacles::of(&policy::beyond_the_key(self.behavior(), &self.headers))
        }
    }

    /// Whether a response is an error or a redirect to which the origin gave no lifetime, and the
    /// request has credentials: with those, the page may exist. A 5xx that the distribution caches
    /// on purpose protects the origin from all.
    pub(crate) fn distrusts<'a>(
        &self,
        status: StatusCode,
        response: impl FnOnce() -> Cow<'a, HeaderMap>,
    ) -> bool {
        let is_listed = || policy::error_min_ttl(&self.resolved.distribution, status).is_some();
        if status.is_success() || status.is_server_error() && is_listed() {
            return false;
        }
        let obstacles = self.obstacles();
        (obstacles.has_credentials() || obstacles.identity)
            && !caching::states_lifetime(&response(), &self.behavior().cache_policy)
    }

    /// Whether a response to an anonymous request, which `fields` select, may answer it.
    pub(crate) fn takes_anonymous(&self, kind: Anonymous, fields: &[HeaderName]) -> bool {
        match kind {
            _ if self.headers.metadata.is_admitted => true,
            Anonymous::Uncompared => {
                !self.obstacles().has_credentials() && self.is_selected_by(fields)
            }
            Anonymous::Compared => self.takes_compared(fields),
        }
    }

    /// The same after a comparison, which says nothing about a key in another header.
    pub(crate) fn takes_compared(&self, fields: &[HeaderName]) -> bool {
        let is_known =
            |name: &HeaderName| [CONTEXT, ORIGIN].contains(name) || fields.contains(name);
        self.shared().selecting().iter().all(is_known)
    }

    /// The request without the credentials that are not in its cache key.
    pub(crate) fn without_credentials(mut self) -> CacheRequest {
        policy::drop_credentials(self.resolved.behavior(), &mut self.headers);
        self
    }

    /// The same if they would keep the shared copy with `head` from being stored. What is added to
    /// a copy must be fetched as the copy was.
    pub fn without_credentials_for(mut self, head: &Head) -> CacheRequest {
        if self.names_spare_member() {
            self.headers.metadata.pool_member = None;
        }
        match self.terms(head) {
            Err(Unstorable::Cookie | Unstorable::Authorization) => self.without_credentials(),
            Ok(_) | Err(_) => self,
        }
    }
}
