//! Who may purge on the viewer port: the holder of the token, and listed addresses.

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::purging::Digest;
use model::{Purging, Viewer};
use sha2::{Digest as _, Sha256};

use super::FASTLY_KEY;
use crate::proxies;

/// Headers that proxies add, besides `X-Forwarded-*`.
const FORWARDING: [&str; 8] = [
    "cdn-loop",
    "cf-connecting-ip",
    "fastly-client-ip",
    "forwarded",
    "true-client-ip",
    "via",
    "x-client-ip",
    "x-real-ip",
];

/// Whether a header shows that a request has passed a proxy.
pub fn is_forwarding_header(name: &HeaderName) -> bool {
    name.as_str().starts_with("x-forwarded-") || FORWARDING.contains(&name.as_str())
}

/// The sender of a purge.
#[derive(Clone, Copy, Debug)]
pub struct Sender<'a> {
    /// Its address, as far as trusted proxies tell it.
    pub viewer: Viewer,
    /// Whether the connection comes from a trusted proxy.
    pub is_behind_trusted_proxy: bool,
    /// Whether `Connection` has removed a forwarding header from `headers`.
    pub hides_forwarding: bool,
    /// The headers of its request.
    pub headers: &'a HeaderMap,
}

impl Sender<'_> {
    /// Whether it may purge.
    pub fn is_trusted(self, purging: &Purging) -> bool {
        let is_listed = purging.allow_from.iter().any(|it| it.holds(self.viewer.address()));
        is_listed && self.is_address_its_own()
            || purging.viewer_token_sha256.is_some_and(|digest| self.has_token(digest))
    }

    /// Behind a proxy that is not trusted, all viewers have the address of that proxy.
    fn is_address_its_own(self) -> bool {
        let is_forwarded = self.headers.keys().any(is_forwarding_header);
        !self.hides_forwarding
            && (!is_forwarded
                || self.is_behind_trusted_proxy && proxies::begins_with(self.headers, self.viewer))
    }

    /// Digests are compared, so the time that this takes says nothing about the token.
    fn has_token(self, wanted: Digest) -> bool {
        let bearer = self.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let bearer = bearer.and_then(|value| value.split_once(' '));
        let bearer = bearer.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let bearer = bearer.map(|(_, token)| token.trim().as_bytes());
        let key = self.headers.get(&FASTLY_KEY).map(HeaderValue::as_bytes);
        [bearer, key].into_iter().flatten().any(|token| Sha256::digest(token)[..] == wanted.0)
    }
}
