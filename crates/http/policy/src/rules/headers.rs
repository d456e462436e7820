//! How the results of rules travel from the edge to the node that asks the origin.
//!
//! The headers that rules set are packed into the request's metadata, which no policy filters, and
//! which is in the cache key. A header with a variable that is not in the key travels by itself, so
//! that `Vary` can name it.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD as BASE64;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::key::{KeyHasher, Place};
use model::rule::{HeaderChanges, Variable, Variables};
use model::{CacheKey, Distribution, FieldName, FieldValue, RequestHeaders};

const CREDENTIALS: &str = "credentials";

/// The headers that say whether browsers and other caches may store a response.
const ABOUT_CACHING: [&str; 4] =
    ["cache-control", "cdn-cache-control", "expires", "surrogate-control"];

/// The request headers that rules have set, each with the part of its value that is in the key if
/// that is not all.
#[derive(Default)]
pub struct SetHeaders(Vec<(HeaderName, Option<String>)>);

impl SetHeaders {
    /// Sets and removes headers of a request.
    pub fn change(
        &mut self,
        changes: &HeaderChanges,
        variables: Option<&Variables>,
        headers: &mut HeaderMap,
    ) {
        let usual = changes.remove.iter().filter(|name| !name.as_str().contains('_'));
        usual.for_each(|name| remove_alike(name, headers));
        change(changes, variables, |_, _| true, headers);
        for (name, value) in &changes.set {
            let is_keyed = Variable::all_in(value.as_str()).all(Variable::is_keyed);
            let part = variables
                .filter(|_| !is_keyed)
                .map(|it| it.expand(value.as_str(), Variable::is_keyed));
            self.add(name.as_header(), part);
        }
    }

    /// Sets the headers that say who the viewer is.
    pub fn identify(&mut self, identity: HeaderMap, headers: &mut HeaderMap) {
        identity.keys().for_each(|name| self.add(name, None));
        headers.extend(identity);
    }

    /// Moves them into the metadata, as words: `NAME=BASE64` for each header, after `credentials`
    /// if the request counts as having some. `NAME:BASE64` only puts the rest of an unkeyed header's
    /// value into the key.
    pub fn pack(&self, has_credentials: bool, headers: &mut RequestHeaders) {
        let mut words = Vec::from_iter(has_credentials.then(|| CREDENTIALS.to_owned()));
        for (name, part) in &self.0 {
            let values = headers.get_all(name).iter();
            words.extend(values.map(|value| match part {
                Some(part) => format!("{name}:{}", BASE64.encode(part)),
                None => format!("{name}={}", BASE64.encode(value)),
            }));
            if part.is_none() {
                headers.remove(name);
            }
        }
        if !words.is_empty() {
            let packed = HeaderValue::try_from(words.join(" "));
            headers.metadata.rule_headers =
                Some(Arc::new(packed.expect("tokens and Base64 are printable")));
        }
    }

    fn add(&mut self, name: &HeaderName, part: Option<String>) {
        match self.0.iter_mut().find(|(own, _)| own == name) {
            Some((_, own)) => *own = part,
            None => self.0.push((name.clone(), part)),
        }
    }
}

/// Sets and removes headers of a response. If it `must_stay_uncached`, the headers about caching
/// are only set to values that forbid it.
pub fn change_response(
    changes: &HeaderChanges,
    variables: Option<&Variables>,
    must_stay_uncached: bool,
    headers: &mut HeaderMap,
) {
    let forbids = |value: &FieldValue| {
        let value = value.as_str().to_ascii_lowercase();
        let has = |wanted| value.split(',').any(|directive| directive.trim() == wanted);
        let is_expired =
            has("max-age=0") && !value.contains("s-maxage") && !value.contains("stale-");
        has("no-store") || has("no-cache") || is_expired
    };
    let is_allowed = |name: &FieldName, value: Option<&FieldValue>| {
        !must_stay_uncached || !ABOUT_CACHING.contains(&name.as_str()) || value.is_some_and(forbids)
    };
    change(changes, variables, is_allowed, headers);
}

fn change(
    changes: &HeaderChanges,
    variables: Option<&Variables>,
    is_allowed: impl Fn(&FieldName, Option<&FieldValue>) -> bool,
    headers: &mut HeaderMap,
) {
    for name in changes.remove.iter().filter(|name| is_allowed(name, None)) {
        headers.remove(name.as_header());
    }
    for (name, value) in changes.set.iter().filter(|(name, value)| is_allowed(name, Some(value))) {
        let expanded = variables
            .and_then(|it| it.expand(value.as_str(), |_| true).into_bytes().try_into().ok());
        headers.insert(name.as_header(), expanded.unwrap_or_else(|| value.as_header().clone()));
    }
}

/// Whether rules set the request header `name` to a value that is not in the cache key.
pub(crate) fn is_unkeyed(distribution: &Distribution, name: &HeaderName) -> bool {
    distribution.rules.unkeyed_headers().iter().any(|own| own.as_header() == name)
}

/// Removes what a viewer has sent under the name of an identity header, or of one that a rule sets.
/// The origin trusts an identity header whatever the mode of its rule is.
pub fn remove_forged(distribution: &Distribution, headers: &mut HeaderMap) {
    let methods = distribution.rules.iter().filter_map(|rule| rule.auth());
    let identity = methods.flat_map(|auth| auth.identity_headers());
    for own in identity.chain(distribution.rules.reserved_headers()) {
        remove_alike(own, headers);
    }
}

/// To a CGI program, `X_User` is `X-User` too.
fn remove_alike(own: &FieldName, headers: &mut HeaderMap) {
    let unified = |byte: u8| if byte.is_ascii_alphanumeric() { byte } else { b'-' };
    model::fields::remove_where(headers, |name| {
        name.as_str().bytes().map(unified).eq(own.as_str().bytes().map(unified))
    });
}

/// The headers for an origin that were `packed`.
pub fn unpack(packed: &HeaderValue) -> HeaderMap {
    let header = |word: &str| {
        let (name, value) = word.split_once('=')?;
        Some((
            name.parse::<HeaderName>().ok()?,
            HeaderValue::try_from(BASE64.decode(value).ok()?).ok()?,
        ))
    };
    packed.to_str().unwrap_or_default().split(' ').filter_map(header).collect()
}

/// Whether a rule has authenticated the request, for content that is not shared.
pub fn has_credentials(headers: &RequestHeaders) -> bool {
    let first_word = |packed: &HeaderValue| {
        packed.as_bytes().split(|byte| *byte == b' ').next() == Some(CREDENTIALS.as_bytes())
    };
    headers.metadata.rule_headers.as_deref().is_some_and(first_word)
}

/// `key` with what rules have added to the request.
pub fn keyed(key: CacheKey, headers: &RequestHeaders) -> CacheKey {
    let Some(packed) = headers.metadata.rule_headers.as_deref() else { return key };
    let mut hasher = KeyHasher::default();
    hasher.part(Place::RuleHeaders, key.as_bytes());
    hasher.part(Place::RuleHeaders, packed.as_bytes());
    hasher.finish()
}
