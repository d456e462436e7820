//! Bodies that may never end, such as a camera's or a radio's.
//!
//! A site's default or minimum TTL is meant for files. Applied to a stream, it would replay that from
//! its start to each later viewer.

use std::time::Duration;

use http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE, ETAG};
use http::{HeaderMap, HeaderName};
use model::CachePolicy;

use crate::directive::CacheControl;
use crate::freshness::explicit_lifetime;

/// For how long a body that [`may_be_endless`] counts as a file. A low-latency video segment looks
/// the same, and arrives for as long as it plays: usually up to six seconds.
pub const ENDLESS_AFTER: Duration = Duration::from_secs(8);

/// The starts of the types that both files and streams have.
const STREAM_TYPES: [&str; 5] =
    ["audio/", "video/", "application/ogg", "application/x-flv", "application/x-ndjson"];

/// Whether the response says that it is a stream: by its type, or by the headers of Icecast and
/// SHOUTcast.
pub(crate) fn is_endless(response: &HeaderMap) -> bool {
    !response.contains_key(CONTENT_LENGTH)
        && (has_type(response, &["multipart/x-mixed-replace", "text/event-stream"])
            || response.keys().any(is_icy))
}

/// Whether the response has a type of streams or none, no lifetime, and nothing that only a file has.
pub fn may_be_endless(response: &HeaderMap, policy: &CachePolicy) -> bool {
    let of_a_file = [CONTENT_LENGTH, ETAG, CONTENT_DISPOSITION];
    let control = || CacheControl::of(response, &policy.cache_control_targets);
    (has_type(response, &STREAM_TYPES) || !response.contains_key(CONTENT_TYPE))
        && !of_a_file.iter().any(|name| response.contains_key(name))
        && explicit_lifetime(&control(), response).is_none_or(|time| time.is_zero())
}

pub(crate) fn is_icy(name: &HeaderName) -> bool {
    name.as_str().starts_with("icy-")
}

/// Whether its `Content-Type` begins with one of `prefixes`.
fn has_type(response: &HeaderMap, prefixes: &[&str]) -> bool {
    let own = response.get(CONTENT_TYPE).map_or(&b""[..], |it| it.as_bytes());
    prefixes
        .iter()
        .any(|it| own.get(..it.len()).is_some_and(|own| own.eq_ignore_ascii_case(it.as_bytes())))
}
