//! How the results of rules travel from the edge to the node that asks the origin.
//!
//! The headers that rules set are packed into one, which every policy forwards and which is in the
//! cache key. Every edge removes what a viewer sends with its prefix.

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD as BASE64;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::key::{KeyHasher, Place};
use model::rule::{HeaderChanges, Mode};
use model::{CacheKey, Distribution, RequestHeaders};

/// Words: `NAME=BASE64` for each header, after `credentials` if the request counts as having some.
pub const PACKED: HeaderName = HeaderName::from_static("x-forwarded-shoal-rules");
/// Marks the request of a viewer who is refused beyond the origin's budget.
pub const UNKNOWN_VIEWER: HeaderName = HeaderName::from_static("x-forwarded-shoal-unknown");

const CREDENTIALS: &str = "credentials";

/// Sets and removes headers.
pub fn change(changes: &HeaderChanges, headers: &mut HeaderMap) {
    changes.remove.iter().for_each(|name| drop(headers.remove(name.as_header())));
    for (name, value) in &changes.set {
        headers.insert(name.as_header(), value.as_header().clone());
    }
}

/// Removes what a viewer has sent under the name of an identity header of any enforced rule. To a
/// CGI program, `X_User` is `X-User` too.
pub fn remove_identity(distribution: &Distribution, headers: &mut HeaderMap) {
    let unified = |byte: u8| if byte.is_ascii_alphanumeric() { byte } else { b'-' };
    let enforced = distribution.rules.iter().filter(|rule| rule.mode == Mode::Enforce);
    for own in enforced.filter_map(|rule| rule.auth()).flat_map(|auth| auth.identity_headers()) {
        let is_alike = |name: &&HeaderName| {
            name.as_str().bytes().map(unified).eq(own.as_str().bytes().map(unified))
        };
        let alike: Vec<_> = headers.keys().filter(is_alike).cloned().collect();
        alike.iter().for_each(|name| drop(headers.remove(name)));
    }
}

/// Moves the headers called `names` into [`PACKED`].
pub fn pack<'a>(
    names: impl Iterator<Item = &'a HeaderName>,
    has_credentials: bool,
    headers: &mut HeaderMap,
) {
    let mut words = Vec::from_iter(has_credentials.then(|| CREDENTIALS.to_owned()));
    for name in names {
        words
            .extend(headers.get_all(name).iter().map(|it| format!("{name}={}", BASE64.encode(it))));
        headers.remove(name);
    }
    if !words.is_empty() {
        let packed =
            HeaderValue::try_from(words.join(" ")).expect("tokens and Base64 are printable");
        headers.insert(PACKED, packed);
    }
}

/// Whether [`unpack`] has anything to do.
#[inline]
pub fn is_packed(headers: &RequestHeaders) -> bool {
    headers.contains_key(UNKNOWN_VIEWER) || headers.contains_key(PACKED)
}

/// Removes the headers of this module from a request to an origin, and adds those that were packed.
pub fn unpack(distribution: &Distribution, headers: &mut HeaderMap) {
    headers.remove(UNKNOWN_VIEWER);
    // Without rules, it is not in the key.
    let Some(packed) = headers.remove(PACKED).filter(|_| !distribution.rules.is_empty()) else {
        return;
    };
    let header = |word: &str| {
        let (name, value) = word.split_once('=')?;
        Some((
            name.parse::<HeaderName>().ok()?,
            HeaderValue::try_from(BASE64.decode(value).ok()?).ok()?,
        ))
    };
    let unpacked: HeaderMap =
        packed.to_str().unwrap_or_default().split(' ').filter_map(header).collect();
    headers.extend(unpacked);
}

/// Whether a rule has authenticated the request, for content that is not shared.
pub(crate) fn has_credentials(headers: &HeaderMap) -> bool {
    let first_word = |packed: &HeaderValue| {
        packed.as_bytes().split(|byte| *byte == b' ').next() == Some(CREDENTIALS.as_bytes())
    };
    headers.get(&PACKED).is_some_and(first_word)
}

/// `key` with what rules have added to the request.
pub fn keyed(key: CacheKey, headers: &HeaderMap) -> CacheKey {
    let Some(packed) = headers.get(&PACKED) else { return key };
    let mut hasher = KeyHasher::default();
    hasher.part(Place::RuleHeaders, key.as_bytes());
    hasher.part(Place::RuleHeaders, packed.as_bytes());
    hasher.finish()
}
