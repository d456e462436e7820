//! Entity tags and their two comparisons (RFC 9110 §8.8.3).
//!
//! Some servers send a tag without quotes. As in nginx, it matches the same text and nothing else.
//! Tags need their own list parser, since a comma may be part of one, and a backslash escapes
//! nothing.

use http::HeaderMap;
use http::header::{ETAG, HeaderName};

use crate::field;

/// An entity tag, borrowed from a field value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntityTag<'a> {
    weak: bool,
    /// With its quotes, if it has them.
    opaque: &'a [u8],
}

impl<'a> EntityTag<'a> {
    /// The tag of a response; none when it is absent, repeated or malformed.
    pub(crate) fn of(response: &'a HeaderMap) -> Option<Self> {
        field::only(response, &ETAG).and_then(|value| Self::parse(value.as_bytes()))
    }

    /// Parses a value that consists of one tag.
    pub(crate) fn parse(value: &'a [u8]) -> Option<Self> {
        let (tag, rest) = Self::take(value.trim_ascii())?;
        rest.is_empty().then_some(tag)
    }

    /// Whether it is a strong validator: it changes whenever a byte of the content does. A
    /// server that leaves out the quotes is not trusted with that promise.
    pub(crate) fn is_strong(&self) -> bool {
        !self.weak && self.opaque.starts_with(b"\"")
    }

    /// Whether it begins with `W/`.
    pub(crate) fn is_marked_weak(&self) -> bool {
        self.weak
    }

    /// Strong comparison (RFC 9110 §8.8.3.2): neither is marked weak, and they are equal.
    pub(crate) fn equals_strongly(&self, other: &EntityTag<'_>) -> bool {
        !self.weak && !other.weak && self.equals_weakly(other)
    }

    /// Weak comparison (RFC 9110 §8.8.3.2): both are equal, weak or not.
    pub(crate) fn equals_weakly(&self, other: &EntityTag<'_>) -> bool {
        self.opaque == other.opaque
    }

    /// The tag that `value` begins with, and what follows it.
    fn take(value: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (weak, tag) = match value.strip_prefix(b"W/") {
            Some(tag) => (true, tag),
            None => (false, value),
        };
        let ordinary = |byte: &u8| matches!(byte, 0x21 | 0x23..=0x7e | 0x80..);
        let end = match tag.strip_prefix(b"\"") {
            Some(inside) => {
                let end = inside.iter().position(|byte| !ordinary(byte))?;
                (inside[end] == b'"').then_some(end + 2)?
            }
            None => {
                let member = tag.split(|byte| *byte == b',').next()?.trim_ascii_end();
                let is_tag = !matches!(member, b"" | b"*") && member.iter().all(ordinary);
                is_tag.then_some(member.len())?
            }
        };
        let (opaque, after) = tag.split_at(end);
        Some((EntityTag { weak, opaque }, after))
    }
}

/// Whether the field `name` (`If-Match` or `If-None-Match`) is `*` or lists a tag that is `wanted`.
pub(crate) fn names_any(
    request: &HeaderMap,
    name: &HeaderName,
    wanted: impl Fn(&EntityTag<'_>) -> bool,
) -> bool {
    let values = || request.get_all(name).iter().map(|value| value.as_bytes());
    values().any(|value| value.trim_ascii() == b"*")
        || values().any(|value| Tags { rest: value }.any(|tag| wanted(&tag)))
}

/// The tags of one field line. Anything else is skipped up to the next comma.
struct Tags<'a> {
    rest: &'a [u8],
}

impl<'a> Iterator for Tags<'a> {
    type Item = EntityTag<'a>;

    fn next(&mut self) -> Option<EntityTag<'a>> {
        loop {
            let start = self.rest.iter().position(|byte| !b", \t".contains(byte))?;
            self.rest = &self.rest[start..];
            if let Some((tag, after)) = EntityTag::take(self.rest) {
                self.rest = after;
                return Some(tag);
            }
            let comma = self.rest.iter().position(|byte| *byte == b',')?;
            self.rest = &self.rest[comma..];
        }
    }
}

#[cfg(test)]
mod tests {
    use http::header::IF_NONE_MATCH;
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;

    #[test]
    fn comparisons_match_the_table_of_the_rfc() {
        // RFC 9110 §8.8.3.2, the table of examples.
        for (a, b, strongly, weakly) in [
            (r#"W/"1""#, r#"W/"1""#, false, true),
            (r#"W/"1""#, r#"W/"2""#, false, false),
            (r#"W/"1""#, r#""1""#, false, true),
            (r#""1""#, r#""1""#, true, true),
            // Not in the table.
            ("1", "1", true, true),
            ("W/1", "1", false, true),
            (r#""1""#, "1", false, false),
        ] {
            let (a, b) = (tag(a).unwrap(), tag(b).unwrap());
            assert_eq!(a.equals_strongly(&b), strongly, "{a:?} {b:?}");
            assert_eq!(a.equals_weakly(&b), weakly, "{a:?} {b:?}");
        }
    }

    fn tag(text: &str) -> Option<EntityTag<'_>> {
        EntityTag::parse(text.as_bytes())
    }

    #[test]
    fn a_tag_is_quoted_or_one_word() {
        // RFC 9110 §8.8.3: the weakness mark is case-sensitive.
        for good in [r#""""#, r#""a,b\""#, r#"W/"xyzzy""#, "\"\u{e9}\"", "a", "W/5f-3"] {
            assert!(tag(good).is_some(), "{good}");
        }
        for bad in [
            "",
            "a b",
            "a,b",
            "*",
            "\"",
            "\"a",
            "a\"",
            r#"w/"a""#,
            r#"W/ "a""#,
            r#""a b""#,
            r#""a"b"#,
        ] {
            assert!(tag(bad).is_none(), "{bad}");
        }
        assert!(EntityTag::of(&fields(r#"etag:"a"|etag:"a""#)).is_none());
    }

    #[test]
    fn a_list_is_searched_across_lines_and_past_garbage() {
        // RFC 9110 §13.1.2.
        let wanted = tag(r#""b,\""#).unwrap();
        for (lines, expect) in [
            (r#"if-none-match:"a", "b,\""#, true),
            (r#"if-none-match:"a"|if-none-match: W/"b,\""#, true),
            (r#"if-none-match:,, oops "x, "b,\""#, true),
            ("if-none-match:*", true),
            (r#"if-none-match:"*""#, false),
            (r#"if-none-match:"b", "\""#, false),
            ("if-none-match:", false),
            ("", false),
        ] {
            let found = names_any(&fields(lines), &IF_NONE_MATCH, |tag| tag.equals_weakly(&wanted));
            assert_eq!(found, expect, "{lines}");
        }
    }

    proptest! {
        #[test]
        fn any_list_is_read_to_its_end(text in "[W/\"a, \\\\*]{0,60}") {
            let tags = Tags { rest: text.as_bytes() };
            prop_assert!(tags.count() <= text.len());
        }

        #[test]
        fn every_listed_tag_is_found(opaques in proptest::collection::vec("[!#-~]{0,8}", 1..6)) {
            let quote = |opaque| format!("\"{opaque}\"");
            let quoted: Vec<String> = opaques.iter().map(quote).collect();
            let joined = quoted.join(" ,");
            let found: Vec<_> = Tags { rest: joined.as_bytes() }.collect();
            let expect: Vec<_> = quoted.iter().filter_map(|quoted| tag(quoted)).collect();
            prop_assert_eq!(found, expect);
        }
    }
}
