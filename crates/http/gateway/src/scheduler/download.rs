//! Which responses are downloads. Browsers give one the urgency of a page, so it would stop all
//! other responses of its connection.

use http::HeaderValue;
use model::fields::Common;
use serve::Headers;

use super::CONTENT_TYPE;
use crate::priority::{Priority, has_prefix};

const CONTENT_DISPOSITION: Common = Common::named("content-disposition");
/// After so many bytes, all but a page's code is one.
pub(super) const BYTES_MIN: u64 = 4 * 1024 * 1024;
/// The same for video: a player's next segment must not overtake it.
const SEGMENT_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// That of Firefox's images, with which it then shares the connection.
pub(super) const URGENCY: u8 = 5;
/// The `Priority` with which browsers follow a link.
const NAVIGATION: &[u8] = b"u=0, i";
/// Subtypes of `application/`, or their suffixes after a `+`, that browsers do not save.
const DISPLAYED: [&str; 6] = ["json", "xml", "pdf", "javascript", "x-javascript", "wasm"];
/// The beginnings of other types that they do save.
const SAVED: [&str; 5] = ["text/csv", "image/tiff", "video/x-", "video/vnd.", "video/quicktime"];

/// Whether a link has led to a `response` that is no page, if its request had that `priority`.
#[inline]
pub(super) fn is_clicked(priority: &HeaderValue, response: &Headers) -> bool {
    priority.as_bytes() == NAVIGATION && is_file(response)
}

/// Whether a response has become one by its `sent_bytes`.
pub(super) fn is_large(sent_bytes: u64, content_type: &[u8]) -> bool {
    let bytes_max = if has_prefix(content_type, "video/") { SEGMENT_BYTES_MAX } else { BYTES_MIN };
    sent_bytes > bytes_max && Priority::of_type(content_type).is_incremental
}

/// Its priority in place of the one that was `asked` for.
pub(super) fn demoted(asked: Priority) -> Priority {
    Priority { urgency: asked.urgency.max(URGENCY), is_incremental: true }
}

fn is_file(response: &Headers) -> bool {
    let get = |name: Common| response.value(name).unwrap_or_default();
    let content_type = get(CONTENT_TYPE);
    let mut parts = content_type.split(|byte| matches!(byte, b'/' | b'+'));
    let is_displayed = |part: &[u8]| DISPLAYED.iter().any(|it| has_prefix(part, it));
    has_prefix(get(CONTENT_DISPOSITION), "attachment")
        || SAVED.iter().any(|it| has_prefix(content_type, it))
        || has_prefix(content_type, "application/") && !parts.any(is_displayed)
}
