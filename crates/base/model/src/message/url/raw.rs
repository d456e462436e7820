//! Bytes beyond ASCII that a client did not escape, as curl and scripts send them in a query.
//!
//! A [`super::Path`] has them percent-encoded, so the log, purges and access logs know one
//! spelling. The origin gets the query as it was sent. It may answer the two spellings differently,
//! so they have separate copies.

use crate::percent;

/// Percent-encodes the bytes beyond ASCII, and those in `also`.
pub fn escape(bytes: &[u8], also: &[u8]) -> String {
    percent::encode(bytes, |byte| byte.is_ascii() && !also.contains(&byte))
}

/// Whether `target` has raw UTF-8 in its query, and [`with_raw_query`] would restore that query.
pub fn has_raw_query(target: &str) -> bool {
    let is_restored = |query: &str| unescape(&escape(query.as_bytes(), b"")) == query.as_bytes();
    !target.is_ascii()
        && target.split_once('?').is_some_and(|(_, query)| !query.is_ascii() && is_restored(query))
}

/// `target` with the UTF-8 in its query unescaped; unchanged if its escapes are no UTF-8.
pub fn with_raw_query(target: String) -> String {
    let raw = target.split_once('?').and_then(|(path, query)| {
        Some([path, "?", &String::from_utf8(unescape(query)).ok()?].concat())
    });
    raw.unwrap_or(target)
}

/// Decodes the escapes that [`escape`] writes for bytes beyond ASCII.
fn unescape(text: &str) -> Vec<u8> {
    percent::decode_if(text.as_bytes(), |byte, digits| {
        !byte.is_ascii() && !digits.iter().any(u8::is_ascii_lowercase)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Path;

    #[test]
    fn only_a_query_that_can_be_restored_counts_as_raw() {
        for (target, expect) in [
            ("/?q=caf\u{e9}", true),
            ("/?q=\u{e9}%20%0D%c3%a9", true),
            ("/?q=\u{e9}%C3%A9", false),
            ("/?q=%C3%A9", false),
            ("/caf\u{e9}?q", false),
        ] {
            assert_eq!(has_raw_query(target), expect, "{target}");
        }
    }

    proptest! {
        #[test]
        fn raw_query_is_restored_from_its_path(given in "/\\?[%C3A9a&\u{e9}\u{4e2d}]{0,12}") {
            let path = Path::parse(&given).unwrap();
            prop_assert!(path.as_str().is_ascii());
            if has_raw_query(&given) {
                prop_assert_eq!(with_raw_query(path.into()), given);
            }
        }
    }
}
