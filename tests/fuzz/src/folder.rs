//! A folder's `_redirects` and `_headers`. The input is a request's target on the first line, and
//! then the file.

use folder::fuzzing::verdict;
use http::HeaderValue;

/// A `Location` is a valid header, and no viewer chooses its host.
pub fn check_redirects(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let Some((target, rows)) = text.split_once('\n') else { return };
    let Some(location) = verdict(rows, "", target).and_then(|it| it.location) else { return };
    assert!(HeaderValue::from_bytes(location.as_bytes()).is_ok(), "{location}");
    assert!(!location.starts_with("//") && !location.starts_with("/\\"), "{location}");
    assert!(location.starts_with('/') || rows.contains("://"), "{location}");
}

/// No block sets a header of the server, and a password for a path holds whatever follows.
pub fn check_headers(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let Some((target, blocks)) = text.split_once('\n') else { return };
    let Some(found) = verdict("", blocks, target) else { return };
    for name in found.headers.keys().map(|it| it.as_str()) {
        assert!(!name.starts_with("shoal-") && name != "content-length", "{name}");
    }
    let closed = verdict("", &format!("/*\n  Basic-Auth: a:b\n{blocks}"), target);
    assert!(closed.is_none_or(|it| it.is_restricted), "{target}");
}
