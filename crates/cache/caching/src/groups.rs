//! Cache groups: names that an origin gives its responses, so that one unsafe request invalidates
//! all of a group (RFC 9875).
//!
//! A group is stored as a tag, so that a purge by group reaches every copy on every node, like a
//! purge by tag. It belongs to the host that named it (§2.1). A field that is not a list of strings
//! is ignored, as RFC 9651 requires.

use http::HeaderMap;
use http::header::HeaderName;
use model::limits::TAG_BYTES_MAX;
use model::{CacheKey, Host, Tag, percent};
use sfv::{List, ListEntry, Parser};

use crate::field;

/// The groups of a response (§2).
pub(crate) static CACHE_GROUPS: HeaderName = HeaderName::from_static("cache-groups");
/// The groups to invalidate (§3).
pub(crate) static CACHE_GROUP_INVALIDATION: HeaderName =
    HeaderName::from_static("cache-group-invalidation");

/// The groups in the field `name`.
pub(crate) fn listed(response: &HeaderMap, name: &HeaderName) -> Vec<String> {
    let value = field::joined(response, name).unwrap_or_default();
    let members: List = Parser::new(&value).parse().unwrap_or_default();
    let texts = members.iter().map(|member| match member {
        ListEntry::Item(item) => item.bare_item.as_string().map(|text| text.as_str().to_owned()),
        ListEntry::InnerList(_) => None,
    });
    texts.collect::<Option<Vec<String>>>().unwrap_or_default()
}

/// The tag that stands for a group of `host`.
pub(crate) fn tag(host: &Host, group: &str) -> Tag {
    let is_kept = |byte: u8| byte.is_ascii_graphic() && byte != b',' && byte != b'%';
    let mut text = format!("cache-group:{host}:{}", percent::encode(group.as_bytes(), is_kept));
    if text.len() > TAG_BYTES_MAX {
        let key = CacheKey::of(&[b"cache-group", host.as_str().as_bytes(), group.as_bytes()]);
        text = format!("cache-group:{key}");
    }
    Tag::parse(&text).expect("printable, without space or comma, and short enough")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;

    fn check(value: &str, expect: &[&str]) {
        let headers = fields(&format!("cache-groups:{value}"));
        assert_eq!(listed(&headers, &CACHE_GROUPS), expect, "{value}");
    }

    #[test]
    fn groups_are_a_list_of_strings() {
        // RFC 9875 §2: order means nothing, unknown parameters are ignored.
        check(r#""a", "b c";x=1,"d,e""#, &["a", "b c", "d,e"]);
        check(r#""a\"b\\""#, &["a\"b\\"]);
        check(r#""a"|cache-groups:"b""#, &["a", "b"]);
        check("", &[]);
        let many: Vec<String> = (0..32).map(|at| format!("\"{at:032}\"")).collect();
        let headers = fields(&format!("cache-groups:{}", many.join(", ")));
        assert_eq!(listed(&headers, &CACHE_GROUPS).len(), 32);
    }

    #[test]
    fn a_field_that_is_not_a_list_of_strings_is_ignored() {
        // RFC 9651 §4.2: all or nothing.
        for bad in ["a", "\"a\", b", "\"a\", 1", "\"a\"; \"b\"", "(\"a\")", "\"a\",", "\"a"] {
            check(bad, &[]);
        }
    }

    #[test]
    fn a_group_belongs_to_its_host() {
        // RFC 9875 §2.1: only responses of one origin share a group.
        let host = |name: &str| Host::parse(name).unwrap();
        assert_eq!(tag(&host("a.example"), "x y,%").as_str(), "cache-group:a.example:x%20y%2C%25");
        assert_ne!(tag(&host("a.example"), "x"), tag(&host("b.example"), "x"));
        assert_ne!(tag(&host("a.example"), "x"), tag(&host("a.example"), "X"));
    }

    #[test]
    fn the_longest_group_has_a_tag_too() {
        let host = Host::parse("a.example").unwrap();
        let long = |last: char| tag(&host, &format!("{}{last}", "x".repeat(9_000)));
        assert!(long('a').as_str().len() <= TAG_BYTES_MAX);
        assert_ne!(long('a'), long('b'));
    }

    proptest! {
        #[test]
        fn every_group_has_a_tag_of_its_own(one in "[ -~]{0,12}", other in "[ -~]{0,12}") {
            let host = Host::parse("a.example").unwrap();
            prop_assert_eq!(tag(&host, &one) == tag(&host, &other), one == other);
        }
    }
}
