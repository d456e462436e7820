//! The context of a browser's request: `Referer` and the `Sec-*` headers, which say from where and
//! for what it is made.
//!
//! Applications check it when a viewer is logged in, so the origin gets it with credentials.
//! Images, scripts, style sheets, fonts and media are the same wherever they are embedded, and are
//! requested without it.

use http::header::{ACCEPT, AUTHORIZATION, COOKIE, REFERER};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::{CacheKey, Path, RequestHeaders};

const DESTINATION: HeaderName = HeaderName::from_static("sec-fetch-dest");

/// The values of `Sec-Fetch-Dest` for subresources (Fetch §2.2.5).
const DESTINATIONS: [&str; 10] = [
    "audio",
    "font",
    "image",
    "script",
    "serviceworker",
    "sharedworker",
    "style",
    "track",
    "video",
    "worker",
];

/// How `Accept` begins for subresources.
const TYPES: [&str; 5] = ["audio/", "font/", "image/", "text/css", "video/"];

/// Endings of their paths.
const EXTENSIONS: [&str; 32] = [
    "aac", "avif", "css", "eot", "flac", "gif", "ico", "jpeg", "jpg", "js", "m3u8", "m4a", "m4s",
    "m4v", "mjs", "mov", "mp3", "mp4", "mpd", "ogg", "opus", "otf", "png", "svg", "ts", "ttf",
    "vtt", "wasm", "webm", "webp", "woff", "woff2",
];

/// Whether the header `name` belongs to the context.
pub(crate) fn is_part(name: &HeaderName) -> bool {
    name == REFERER || name.as_str().starts_with("sec-")
}

/// Whether a request has `Authorization` or a cookie, or a rule has authenticated it.
pub(crate) fn has_credentials(headers: &RequestHeaders) -> bool {
    headers.contains_key(COOKIE)
        || headers.contains_key(AUTHORIZATION)
        || crate::rules::headers::has_credentials(headers)
}

/// Whether a request is for a subresource. Browsers only say so over HTTPS, and not for what a
/// script loads, such as the segments of a video; then `Accept` or the path tells.
pub(crate) fn is_for_subresource(path: &Path, headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(destination) = text(DESTINATION).filter(|destination| *destination != "empty") {
        return DESTINATIONS.contains(&destination);
    }
    let extension = path.without_query().rsplit_once('.').map_or("", |(_, extension)| extension);
    text(ACCEPT).is_some_and(|accept| TYPES.iter().any(|start| accept.starts_with(start)))
        || EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known))
}

/// A value that is equal for requests with the same context, in whatever order they send it.
pub(crate) fn digest(headers: &HeaderMap) -> HeaderValue {
    let mut lines: Vec<_> = headers.iter().filter(|(name, _)| is_part(name)).collect();
    lines.sort_by_key(|(name, _)| name.as_str());
    let parts = lines.iter().flat_map(|(name, value)| [name.as_ref(), value.as_bytes()]);
    let hash = CacheKey::of(&parts.collect::<Vec<_>>());
    HeaderValue::try_from(hex::encode(hash.as_bytes())).expect("digits are a header value")
}
