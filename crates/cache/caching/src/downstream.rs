//! What browsers and other caches after this one are told, where that is not what the origin said.

use std::time::Duration;

use http::header::{
    ACCEPT_RANGES, AGE, CACHE_CONTROL, CONTENT_LENGTH, ETAG, EXPIRES, LAST_MODIFIED, PRAGMA,
};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::CachePolicy;
use model::fields::stored::OWN_CACHE_CONTROL;

use crate::directive::CacheControl;
use crate::directive::targeted::CDN_CACHE_CONTROL;
use crate::{field, unfinished};

/// Headers with a checksum of the content, which are wrong once that is changed.
pub static DIGEST_FIELDS: [HeaderName; 5] = [
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("content-md5"),
    HeaderName::from_static("digest"),
    HeaderName::from_static("repr-digest"),
    HeaderName::from_static("x-goog-hash"),
];
/// Other headers that describe the bytes or the lifetime of a template, and not of its page.
static OF_A_TEMPLATE: [HeaderName; 6] = [
    ACCEPT_RANGES,
    CONTENT_LENGTH,
    ETAG,
    EXPIRES,
    LAST_MODIFIED,
    HeaderName::from_static("surrogate-control"),
];

/// Gives a response a lifetime of `seconds` from now; with 0, it must be revalidated. `private` and
/// `no-transform` stay.
pub fn set_browser_ttl(headers: &mut HeaderMap, seconds: u32) {
    let is_unfinished = unfinished::is_marked(headers);
    let lifetime = match seconds {
        0 => "no-cache".to_owned(),
        seconds => format!("max-age={seconds}"),
    };
    let kept = ["private", "no-transform"].into_iter().filter(|word| has(headers, word));
    let value = kept.chain([lifetime.as_str()]).collect::<Vec<_>>().join(", ");
    headers.insert(CACHE_CONTROL, HeaderValue::try_from(value).expect("directives are printable"));
    // Browsers subtract `Age` from the lifetime.
    [AGE, EXPIRES, PRAGMA].iter().for_each(|name| drop(headers.remove(name)));
    if is_unfinished {
        unfinished::mark(headers);
    }
}

/// Whether a response forbids caches or browsers to use it for longer than it says.
pub fn demands_revalidation(headers: &HeaderMap, policy: &CachePolicy) -> bool {
    [CacheControl::of(headers, &policy.cache_control_targets), CacheControl::plain(headers)]
        .iter()
        .any(|it| it.no_cache || it.no_store || it.must_revalidate || it.proxy_revalidate)
}

/// Lets caches and browsers use a response for at least `lifetime`, unless it asks to be revalidated.
pub fn set_least_lifetime(headers: &mut HeaderMap, policy: &CachePolicy, lifetime: Duration) {
    if demands_revalidation(headers, policy) || unfinished::is_marked(headers) {
        return;
    }
    let control = CacheControl::plain(headers);
    let targets = policy.cache_control_targets.iter().map(|name| name.as_header());
    targets
        .chain([&OWN_CACHE_CONTROL, &EXPIRES, &PRAGMA])
        .for_each(|name| drop(headers.remove(name)));
    let seconds = control.max_age.map_or(lifetime, |it| lifetime.max(it.duration())).as_secs();
    replace_directive(headers, "max-age", seconds);
    if control.s_maxage.is_some() {
        set_shared_lifetime(headers, lifetime);
    }
}

/// States the `lifetime` for shared caches only.
pub fn set_shared_lifetime(headers: &mut HeaderMap, lifetime: Duration) {
    if !unfinished::is_marked(headers) {
        headers.remove(&OWN_CACHE_CONTROL);
        replace_directive(headers, "s-maxage", lifetime.as_secs());
    }
}

fn replace_directive(headers: &mut HeaderMap, name: &str, seconds: u64) {
    let has_name = |member: &[u8]| {
        member
            .split(|byte| *byte == b'=')
            .next()
            .is_some_and(|it| it.eq_ignore_ascii_case(name.as_bytes()))
    };
    let own = format!("{name}={seconds}");
    let others = field::all_members(headers, &CACHE_CONTROL).filter(|it| !has_name(it));
    let value = Vec::from_iter(others.chain([own.as_bytes()])).join(&b", "[..]);
    headers.insert(CACHE_CONTROL, HeaderValue::try_from(value).expect("it was a header before"));
}

/// Turns the headers of an ESI template into those of its page. They are sent before it is known
/// whether a fragment is private, and no validator covers the fragments.
pub fn set_assembled(headers: &mut HeaderMap, policy: &CachePolicy) {
    let value = match (CacheControl::plain(headers).no_store, has(headers, "no-transform")) {
        (false, false) => "private, no-cache",
        (false, true) => "private, no-cache, no-transform",
        (true, false) => "private, no-store",
        (true, true) => "private, no-store, no-transform",
    };
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(value));
    let targets = policy.cache_control_targets.iter().map(|name| name.as_header());
    for name in
        OF_A_TEMPLATE.iter().chain(&DIGEST_FIELDS).chain([&CDN_CACHE_CONTROL]).chain(targets)
    {
        headers.remove(name);
    }
}

fn has(headers: &HeaderMap, directive: &str) -> bool {
    field::all_members(headers, &CACHE_CONTROL)
        .any(|it| it.eq_ignore_ascii_case(directive.as_bytes()))
}
