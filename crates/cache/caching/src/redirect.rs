//! The headers of a followed redirect: what its target gets, what is kept of the target's response,
//! and what the viewer gets of both.

use http::header::{
    ACCEPT, ACCEPT_RANGES, AGE, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING,
    CONTENT_LANGUAGE, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, DATE, ETAG, EXPIRES, IF_MATCH,
    IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE, LAST_MODIFIED, LOCATION,
    RANGE, RETRY_AFTER, VARY,
};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::fields::stored;
use model::redirect::{Accepts, Location, RedirectTarget};

use crate::directive::CacheControl;
use crate::directive::targeted::CDN_CACHE_CONTROL;
use crate::endless::is_icy;
use crate::revalidate::Validators;
use crate::unstorable::Unstorable;
use crate::variant::{Vary, vary};

/// All that a target gets of a viewer's headers. None of them is a credential.
static FOR_THE_TARGET: [HeaderName; 9] = [
    ACCEPT,
    RANGE,
    IF_RANGE,
    IF_MATCH,
    IF_NONE_MATCH,
    IF_MODIFIED_SINCE,
    IF_UNMODIFIED_SINCE,
    CACHE_CONTROL,
    HeaderName::from_static("cdn-loop"),
];

static OF_THE_BODY: [HeaderName; 11] = [
    ACCEPT_RANGES,
    CONTENT_DISPOSITION,
    CONTENT_ENCODING,
    CONTENT_LANGUAGE,
    CONTENT_LENGTH,
    CONTENT_RANGE,
    CONTENT_TYPE,
    ETAG,
    LAST_MODIFIED,
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("repr-digest"),
];

static OF_THE_LIFETIME: [HeaderName; 4] = [AGE, CACHE_CONTROL, DATE, EXPIRES];

const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");

/// The headers of `request` that a target gets.
pub fn for_target(request: &HeaderMap) -> HeaderMap {
    only(request, &FOR_THE_TARGET)
}

/// Whether a target's response with `status` has the file, or confirms a copy of it.
pub fn is_content(status: StatusCode) -> bool {
    matches!(status.as_u16(), 200 | 206 | 304)
}

/// Whether a newly signed URL may get another `status`. Some targets hide a refusal behind a 404.
pub fn is_refusal(status: StatusCode) -> bool {
    status.is_client_error() && !matches!(status.as_u16(), 412 | 416 | 429)
}

/// What is kept of the response to a request for `location`. Unless it [`is_content`], its body must
/// be dropped: errors quote the signature.
pub fn of_target(
    location: &Location,
    status: StatusCode,
    response: &HeaderMap,
) -> (StatusCode, HeaderMap) {
    if is_content(status) {
        let mut kept = only(response, about_body(response).chain(&OF_THE_LIFETIME));
        // No other header that a target gets differs between requests.
        match vary(response) {
            Vary::Any => kept.insert(VARY, HeaderValue::from_static("*")),
            Vary::Fields(names) if names.contains(&ACCEPT) => kept.insert(VARY, ACCEPT.into()),
            Vary::Fields(_) | Vary::None => None,
        };
        stored::set_target_url(&mut kept, location.fingerprint());
        return (status, kept);
    }
    let mut kept = only(response, &[CONTENT_RANGE, RETRY_AFTER]);
    kept.insert(CONTENT_LENGTH, 0.into());
    let next = || location.join(str::from_utf8(response.get(LOCATION)?.as_bytes()).ok()?);
    let status = match status.as_u16() {
        301..=303 | 307 | 308 if let Some(next) = next() => {
            kept.insert(LOCATION, next.reveal());
            status
        }
        // No viewer can answer the target's challenge. GitHub has 618 for an expired signature.
        401 | 407 | 600.. => StatusCode::FORBIDDEN,
        400..600 => status,
        _ => StatusCode::BAD_GATEWAY,
    };
    (status, kept)
}

/// Fails if a target's response may not be stored, whatever the cache policy says.
pub fn check_storable(status: StatusCode, response: &HeaderMap) -> Result<(), Unstorable> {
    let control = CacheControl::of(response, &[]);
    if status != StatusCode::OK {
        Err(Unstorable::Status)
    } else if control.no_store {
        Err(Unstorable::NoStore)
    } else if control.private {
        Err(Unstorable::Private)
    } else {
        Ok(())
    }
}

/// Whether the target has sent or confirmed the `response` for this very `location`.
pub fn is_for(location: &Location, response: &HeaderMap) -> bool {
    stored::target_url(response) == Some(&location.fingerprint())
}

/// Whether the shared `response` may answer a request for `target`.
pub fn accepts(target: &RedirectTarget, response: &HeaderMap) -> bool {
    let has_version = match &target.accepts {
        Accepts::Any => true,
        Accepts::Etag(etag) => Validators::strong(response).etag.as_ref() == Some(etag),
        Accepts::Nothing => false,
    };
    has_version || is_for(&target.location, response)
}

/// The viewer's headers: those of its `redirect`, and those about the body or the failure from the
/// `target`.
pub fn for_viewer(mut redirect: HeaderMap, status: StatusCode, target: &HeaderMap) -> HeaderMap {
    for name in OF_THE_BODY.iter().chain(&[LOCATION]) {
        redirect.remove(name);
    }
    redirect.extend(only(target, about_body(target).chain(&[LOCATION, RETRY_AFTER])));
    for value in target.get_all(VARY) {
        if !redirect.get_all(VARY).iter().any(|known| known == value) {
            redirect.append(VARY, value.clone());
        }
    }
    let control = CacheControl::of(target, &[]);
    if control.private && !control.no_store && is_content(status) {
        redirect.remove(&CDN_CACHE_CONTROL);
        if !CacheControl::of(&redirect, &[]).no_store {
            redirect.insert(CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
        }
    } else if control.no_store || !is_content(status) {
        // The lifetime of the redirect is not that of a failure, or of what may not be stored.
        redirect.remove(&CDN_CACHE_CONTROL);
        redirect.insert(CACHE_CONTROL, NO_STORE);
    }
    redirect
}

/// Keeps caches below from guessing a lifetime for the response to an unshared `redirect`. They
/// would not for a 302, but do for a 200 (RFC 9111 §4.2.2).
pub fn forbid_sharing(redirect: &mut HeaderMap) {
    redirect.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("private"));
}

/// The names of the headers that describe the body of `response`, or the radio that sends it.
fn about_body(response: &HeaderMap) -> impl Iterator<Item = &HeaderName> {
    OF_THE_BODY.iter().chain(response.keys().filter(|name| is_icy(name)))
}

fn only<'a>(headers: &HeaderMap, names: impl IntoIterator<Item = &'a HeaderName>) -> HeaderMap {
    let mut kept = HeaderMap::new();
    for name in names {
        for value in headers.get_all(name) {
            kept.append(name, value.clone());
        }
    }
    kept
}
