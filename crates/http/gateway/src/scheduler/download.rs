//! Which responses are downloads. Browsers give one the urgency of a page, so it would stop all
//! other responses of its connection.

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::priority::Priority;

/// After so many bytes, all but a page's code is one.
pub(super) const BYTES_MIN: u64 = 4 * 1024 * 1024;
/// The same for video that a player wants in order: its next segment must not overtake it.
const SEGMENT_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// That of Firefox's images, with which it then shares the connection.
pub(super) const URGENCY: u8 = 5;
/// The `Priority` with which browsers follow a link.
const NAVIGATION: &[u8] = b"u=0, i";

/// Whether a link has led to a `response` that is no page, if its request had that `priority`.
#[inline]
pub(super) fn is_clicked(priority: &HeaderValue, response: &HeaderMap) -> bool {
    priority.as_bytes() == NAVIGATION && is_file(response)
}

/// Whether a response has become one by its `sent_bytes`.
pub(super) fn is_large(sent_bytes: u64, content_type: &[u8], priority: Priority) -> bool {
    let may_be_segment = content_type.starts_with(b"video/") && !priority.is_incremental;
    let bytes_max = if may_be_segment { SEGMENT_BYTES_MAX } else { BYTES_MIN };
    sent_bytes > bytes_max && Priority::of_type(content_type).is_incremental
}

/// Its priority in place of the one that was `asked` for.
pub(super) fn demoted(asked: Priority) -> Priority {
    Priority { urgency: asked.urgency.max(URGENCY), is_incremental: true }
}

fn is_file(response: &HeaderMap) -> bool {
    let after = |name: HeaderName, start: &[u8]| {
        let (head, rest) = response.get(name)?.as_bytes().split_at_checked(start.len())?;
        head.eq_ignore_ascii_case(start).then_some(rest)
    };
    let is_for_pages = |subtype: &[u8]| {
        let names = ["json", "xhtml", "xml", "javascript", "wasm"];
        names.iter().any(|it| subtype.starts_with(it.as_bytes()))
    };
    after(CONTENT_DISPOSITION, b"attachment").is_some()
        || after(CONTENT_TYPE, b"application/").is_some_and(|it| !is_for_pages(it))
}
