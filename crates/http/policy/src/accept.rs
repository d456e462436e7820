//! `Accept`, reduced to the image formats that matter. Browsers send dozens of different values,
//! and an image server would compute its variants once for each.

use http::header::ACCEPT;
use http::{HeaderMap, HeaderValue};
use model::{CachePolicy, RequestHeaders};

use crate::encoding::weight_of;

/// `Accept` as the cache key and the origin get it; `None` if the policy leaves it as it was sent.
/// Every browser with AVIF has WebP, which is all that some servers make.
pub(crate) fn reduced(policy: &CachePolicy, headers: &HeaderMap) -> Option<&'static str> {
    let listed = |name| weight_of(headers, &ACCEPT, name);
    policy.normalize_accept.then(|| match (listed("image/avif"), listed("image/webp")) {
        (Some(true), Some(true) | None) => "image/avif,image/webp,*/*",
        (_, Some(true)) => "image/webp,*/*",
        _ => "*/*",
    })
}

/// Reduces the header in a request towards the origin.
pub(crate) fn normalize(policy: &CachePolicy, headers: &mut RequestHeaders) {
    if let Some(value) = reduced(policy, headers) {
        headers.insert(ACCEPT, HeaderValue::from_static(value));
    }
}

/// Whether `text/html` comes first, as in all browsers' requests for pages. Every request is asked.
#[inline]
pub fn is_navigation(headers: &RequestHeaders) -> bool {
    headers.get(ACCEPT).is_some_and(|value| value.as_bytes().starts_with(b"text/html"))
}

/// Whether a request names `text/html`, as browsers do for pages, and not for scripts or images.
pub fn wants_page(headers: &HeaderMap) -> bool {
    weight_of(headers, &ACCEPT, "text/html") == Some(true)
}
