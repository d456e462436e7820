//! The cache key: it identifies a resource; `Vary` then selects among its variants.
//!
//! It always has the distribution, the host and the canonical path. The policy says which query
//! strings, fields and cookies are in it, and which codings of `Accept-Encoding`. It also has the
//! viewer's scheme if the origin is told it. It never has the method, since only GET and HEAD are
//! answered from the cache. Every part is hashed with its place and length, so different lists of
//! parts have different keys, and the hash is too strong for anybody to construct a collision.
//!
//! A purge covers an object by the path in its key as well as by the requested URL.

use http::HeaderMap;
use model::evidence::KeyPart;
use model::key::{KeyHasher, Place};
use model::policy::Names;
use model::{
    Attributes, CacheBehavior, CacheKey, CachePolicy, Distribution, FieldName, Path, RequestHeaders,
};

use crate::cookies::{self, Cookie};
use crate::encoding::{self, Accepted};
use crate::proxies::came_with_tls;
use crate::verdict::Scheme;
use crate::{accept, query};

/// The key of the resource `kept` for a request with these `headers`.
pub fn key(behavior: &CacheBehavior, kept: &Attributes, headers: &RequestHeaders) -> CacheKey {
    let policy = &behavior.cache_policy;
    let mut hasher = KeyHasher::default();
    hasher.part(Place::Distribution, kept.distribution.as_str().as_bytes());
    hasher.part(Place::Host, kept.host.as_str().as_bytes());
    hasher.part(Place::Path, kept.path.as_str().as_bytes());
    for name in listed(policy) {
        // The name marks the start of a field, so that an absent field differs from an empty one,
        // and two lines of one field from two fields.
        hasher.part(Place::FieldName, name.as_str().as_bytes());
        for value in headers.get_all(name.as_header()) {
            hasher.part(Place::FieldValue, value.as_bytes());
        }
    }
    for Cookie { name, value, .. } in selected_cookies(policy, headers) {
        hasher.part(Place::CookieName, name);
        hasher.part(Place::CookieValue, value);
    }
    match encoding::accepted(policy, headers) {
        Accepted::These("identity") | Accepted::AsSent | Accepted::Absent => {}
        Accepted::These(codings) => hasher.part(Place::Codings, codings.as_bytes()),
    }
    if let Some(formats) = accept::reduced(policy, headers) {
        hasher.part(Place::ImageFormats, formats.as_bytes());
    }
    // An origin may depend on the scheme, for example to redirect to https.
    if came_with_tls(headers) {
        hasher.part(Place::Scheme, Scheme::Https.as_str().as_bytes());
    }
    // An origin builds links from the port in `Host`, which any viewer can choose.
    if let Some(port) = headers.metadata.port {
        hasher.part(Place::Port, port.to_string().as_bytes());
    }
    if headers.metadata.has_raw_query && kept.path.as_str().contains('%') {
        hasher.part(Place::RawQuery, b"");
    }
    hasher.finish()
}

/// `key` with the settings by which a response is read when it arrives. Without them, a copy from
/// before a change would escape purges of its tags, or show its ESI markup. The salt
/// of a rollout separates the copies of two versions.
pub fn salted(distribution: &Distribution, behavior: &CacheBehavior, key: CacheKey) -> CacheKey {
    let tag_headers = &distribution.purging.tag_headers;
    let has_salt = behavior.salt.0 != 0;
    if tag_headers.is_empty() && !behavior.esi && !has_salt {
        return key;
    }
    let mut hasher = KeyHasher::default();
    hasher.part(Place::Path, key.as_bytes());
    for header in tag_headers {
        hasher.part(Place::TagHeader, header.name.as_str().as_bytes());
        hasher.part(Place::TagHeader, header.separators.as_bytes());
        if header.ignore_case {
            hasher.part(Place::TagHeader, b"\0");
        }
    }
    if has_salt {
        hasher.part(Place::Rollout, &behavior.salt.0.to_le_bytes());
    }
    if behavior.esi {
        hasher.part(Place::Esi, b"");
        for content_type in &behavior.esi_content_types {
            hasher.part(Place::Esi, content_type.as_str().as_bytes());
        }
    }
    hasher.finish()
}

/// The header fields in the key.
fn listed(policy: &CachePolicy) -> Vec<&FieldName> {
    if policy.headers.listed().is_empty() {
        return Vec::new();
    }
    let mut listed: Vec<_> = policy.headers.listed().iter().collect();
    listed.sort_by_key(|name| name.as_str());
    listed.dedup();
    listed
}

/// The cookies in the key.
fn selected_cookies<'a>(policy: &CachePolicy, headers: &'a HeaderMap) -> Vec<Cookie<'a>> {
    if policy.cookies == Names::None {
        return Vec::new();
    }
    let selected = |cookie: &Cookie<'_>| cookies::is_selected(&policy.cookies, cookie);
    let mut found: Vec<Cookie<'_>> = cookies::all(headers).filter(selected).collect();
    found.sort_by(|one, two| one.name.cmp(two.name));
    found
}

/// What is in the key of `kept` besides its distribution, host and path: the parts that settings
/// can remove by their name, each with its value.
pub fn parts<'a>(
    behavior: &CacheBehavior,
    kept: &'a Attributes,
    headers: &'a HeaderMap,
) -> Vec<(KeyPart, &'a [u8])> {
    let policy = &behavior.cache_policy;
    let pairs = kept.path.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let queries = pairs.map(|pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        (KeyPart::named(KeyPart::Query, name.as_bytes()), value.as_bytes())
    });
    let fields = listed(policy).into_iter().flat_map(|name| {
        let values = headers.get_all(name.as_header()).into_iter();
        let part = KeyPart::named(KeyPart::Header, name.as_str().as_bytes());
        values.map(move |value| (part.clone(), value.as_bytes()))
    });
    let cookies = selected_cookies(policy, headers).into_iter();
    let cookies =
        cookies.map(|Cookie { name, value, .. }| (KeyPart::named(KeyPart::Cookie, name), value));
    let codings = match encoding::accepted(policy, headers) {
        Accepted::These(codings) => Some((KeyPart::Rest, codings.as_bytes())),
        Accepted::AsSent | Accepted::Absent => None,
    };
    let formats = accept::reduced(policy, headers);
    let formats = formats.map(|it| (KeyPart::named(KeyPart::Vary, b"accept"), it.as_bytes()));
    queries.chain(fields).chain(cookies).chain(formats).chain(codings).collect()
}

/// The path of an object in the cache, with only those query strings that are in the key; none if
/// that is the whole query.
pub fn kept_path(policy: &CachePolicy, path: &Path) -> Option<Path> {
    let (names, order) = (&policy.query_strings, policy.query_string_order);
    if query::is_untouched(names, &Names::None, order) {
        return None;
    }
    let query = path.query()?;
    let selected = query::selected(query, names, &Names::None, order);
    Some(path.with_query(selected.as_deref()))
}

/// Whether the keys of `behavior` depend only on the URL.
pub fn is_by_url_alone(behavior: &CacheBehavior) -> bool {
    let policy = &behavior.cache_policy;
    let no_cookies = policy.cookies == Names::None;
    let negotiates = policy.normalises_accept_encoding() || policy.normalize_accept;
    no_cookies && policy.headers.listed().is_empty() && !negotiates
}

#[cfg(test)]
mod tests;
