//! The ways in which clients percent-encode one URL: `/a@2x.png` and `/a%402x.png`.
//!
//! An origin may answer them differently (RFC 3986 §2.2), so each has its own cache key. Most
//! origins do not, so a purge covers them all. Characters that give a URL its structure keep their
//! spelling: `/` and `?` in the path, `&` and `=` in the query, and `%` and `#` in both.

use std::collections::BTreeSet;

use crate::percent;
use crate::url::{escape, remove_dot_segments, split_query};

/// The path percent-encode set (WHATWG URL Standard, §1.3).
const BROWSER_PATH: &[u8] = b"\"<>^`{}";
/// The special-query percent-encode set.
const BROWSER_QUERY: &[u8] = b"\"'<>";

/// What clients escape in a path. The last set contains all others.
const PATH_SETS: [&[u8]; 8] = [
    b"",                           // curl
    b"\"<>`{}",                    // older browsers, and libraries that follow them
    BROWSER_PATH,                  // Firefox, Safari
    b"\"<>^`{}|",                  // Chromium
    b"\"<>^`{}|[]\\",              // encodeURI
    b"\"<>^`{}|[]\\!'()*",         // Go
    b"\"<>^`{}|[]\\$&+,:;=@",      // encodeURIComponent
    b"\"<>^`{}|[]\\$&+,:;=@!'()*", // Python's quote, PHP's rawurlencode, S3
];

/// What clients escape in a query. The last set contains all others.
const QUERY_SETS: [&[u8]; 6] = [
    b"",                           // curl
    BROWSER_QUERY,                 // browsers
    b"\"'<>^`{}|[]\\",             // encodeURI in a browser
    b"\"'<>^`{}|[]\\$,/:;?@",      // encodeURIComponent in a browser
    b"\"'<>^`{}|[]\\$,/:;?@!()*",  // Python, Go
    b"\"'<>^`{}|[]\\$,/:;?@!()*~", // PHP's urlencode
];

/// `target` as a browser sends it.
pub(super) fn of_browser(target: &str) -> String {
    let (path, query) = split_query(target);
    let path = escape(remove_dot_segments(&path.replace('\\', "/")).as_bytes(), BROWSER_PATH);
    match query {
        Some(query) => format!("{path}?{}", escape(query.as_bytes(), BROWSER_QUERY)),
        None => path,
    }
}

/// The spellings of `target` other than itself. In a pattern, `*` and `%2A` stay as they are.
pub(crate) fn others(target: &str, is_pattern: bool) -> BTreeSet<String> {
    let fixed: &[u8] = if is_pattern { b"*" } else { b"" };
    let (path, query) = split_query(target);
    let mut all = variants(path, &PATH_SETS, fixed);
    if let Some(query) = query {
        let mut queries = variants(query, &QUERY_SETS, fixed);
        // Forms write a space as `+`.
        let spaces = |query: &String| [query.replace("%20", "+"), query.replace('+', "%20")];
        queries.extend(queries.iter().flat_map(spaces).collect::<Vec<_>>());
        let targets = all.iter().flat_map(|path| queries.iter().map(move |query| (path, query)));
        all = targets.map(|(path, query)| format!("{path}?{query}")).collect();
    }
    all.insert(of_browser(target));
    all.remove(target);
    all
}

/// `part` itself, and as each client with one of the `sets` writes it.
fn variants(part: &str, sets: &[&[u8]], fixed: &[u8]) -> BTreeSet<String> {
    let free = |set: &[u8]| -> Vec<u8> {
        set.iter().copied().filter(|byte| !fixed.contains(byte)).collect()
    };
    let all = free(sets.last().copied().unwrap_or_default());
    let plain =
        percent::decode_if(part.as_bytes(), |byte, _| all.contains(&byte) || !byte.is_ascii());
    sets.iter().map(|set| escape(&plain, &free(set))).chain([part.to_owned()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_differ_only_where_clients_do() {
        for (target, expect) in [
            ("/a/b.css?v=2&w=3", vec![]),
            ("/caf%C3%A9%20%2F%3F%23%2540?a%3Db%26c%2B", vec![]),
            ("/a@2x.png", vec!["/a%402x.png"]),
            ("/a%402x.png", vec!["/a@2x.png"]),
            ("/a@(1)", vec!["/a%40%281%29", "/a%40(1)", "/a@%281%29"]),
            ("/a@b%40", vec!["/a%40b%40", "/a@b@"]),
            ("/a\\b", vec!["/a%5Cb", "/a/b"]),
            ("/a?to=/b", vec!["/a?to=%2Fb"]),
            ("/a?q=b+c", vec!["/a?q=b%20c"]),
            ("/a?q=%c3%a9", vec!["/a?q=%C3%A9"]),
            ("/@?b=,", vec!["/%40?b=%2C", "/%40?b=,", "/@?b=%2C"]),
        ] {
            assert_eq!(Vec::from_iter(others(target, false)), expect, "{target}");
        }
    }

    #[test]
    fn star_of_a_pattern_keeps_its_spelling() {
        assert_eq!(Vec::from_iter(others("/*%2A@?*", true)), ["/*%2A%40?*"]);
        assert_eq!(Vec::from_iter(others("/%2A", false)), ["/*"]);
    }

    #[test]
    fn last_set_contains_all_others() {
        for sets in [&PATH_SETS[..], &QUERY_SETS] {
            assert!(sets.concat().iter().all(|byte| sets.last().unwrap().contains(byte)));
        }
    }
}
