//! Variants: the second part of the cache key, made of the request fields that `Vary` names (RFC
//! 9111 §4.1).
//!
//! Values are normalised as lists: lines are joined, and spaces around commas and empty members are
//! removed, so that equivalent values share a variant. An absent field differs from an empty one,
//! and quoted strings are kept as they are.
//!
//! The order of members matters, with one exception: members of `Accept-Language` and the like with
//! different weights may be in any order. Members of equal weight keep their order, since some
//! origins prefer the first (RFC 9110 §12.5.4).

use std::cmp::Reverse;

use http::header::{ACCEPT_CHARSET, ACCEPT_ENCODING, ACCEPT_LANGUAGE, HeaderName, VARY};
use http::{HeaderMap, HeaderValue};
use model::CacheKey;
use model::fields::stored;
use model::limits::VARY_FIELDS_MAX;

use crate::field;

/// The request fields by which a response varies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Vary {
    /// None: one copy serves all requests.
    None,
    /// Anything (`*`, or an invalid field name): the copy can serve no other request.
    Any,
    /// These fields, sorted and without duplicates. At most one more than [`VARY_FIELDS_MAX`] is
    /// listed: then there may be others, and the response is not stored.
    Fields(Vec<HeaderName>),
}

/// Reads `Vary`.
pub fn vary(response: &HeaderMap) -> Vary {
    named(field::all_members(response, &VARY))
}

/// All request headers that select a response: those in `Vary`, and the implicit ones.
pub fn selectors(response: &HeaderMap) -> Vary {
    named(field::all_members(response, &VARY).chain(stored::implicit_vary(response)))
}

/// The request headers that select a copy although its `Vary` does not name them. The node that
/// asks the origin finds them; they are stored and travel between tiers, but not to viewers.
pub fn implicit_vary(response: &HeaderMap) -> Vec<HeaderName> {
    named(stored::implicit_vary(response)).into_fields()
}

/// Whether `Vary` covers `Accept-Encoding`.
pub fn varies_by_coding(headers: &HeaderMap) -> bool {
    match vary(headers) {
        Vary::None => false,
        Vary::Any => true,
        Vary::Fields(fields) => fields.contains(&ACCEPT_ENCODING),
    }
}

/// Adds `Accept-Encoding` to `Vary`, unless it is there.
pub fn add_vary(headers: &mut HeaderMap) {
    if !varies_by_coding(headers) {
        headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
    }
}

impl Vary {
    /// The listed fields; none if there is no list.
    pub fn into_fields(self) -> Vec<HeaderName> {
        match self {
            Vary::None | Vary::Any => Vec::new(),
            Vary::Fields(fields) => fields,
        }
    }
}

fn named<'a>(members: impl Iterator<Item = &'a [u8]>) -> Vary {
    let mut fields: Vec<HeaderName> = Vec::new();
    for member in members {
        if member == b"*" {
            return Vary::Any;
        }
        let Ok(name) = HeaderName::from_bytes(member) else { return Vary::Any };
        let place = fields.binary_search_by(|known| known.as_str().cmp(name.as_str()));
        if let Err(at) = place
            && fields.len() <= VARY_FIELDS_MAX
        {
            fields.insert(at, name);
        }
    }
    if fields.is_empty() { Vary::None } else { Vary::Fields(fields) }
}

/// The key of the variant of `primary` that matches `request`; `primary` itself if `fields` is
/// empty.
pub fn variant_key(primary: &CacheKey, fields: &[HeaderName], request: &HeaderMap) -> CacheKey {
    if fields.is_empty() {
        return *primary;
    }
    let values: Vec<Vec<u8>> = fields.iter().map(|name| normalised(request, name)).collect();
    let mut parts: Vec<&[u8]> = vec![b"variant", primary.as_bytes()];
    for (name, value) in fields.iter().zip(&values) {
        parts.push(name.as_str().as_bytes());
        parts.push(value);
    }
    CacheKey::of(&parts)
}

/// Fields whose members are case-insensitive names with weights (RFC 9110 §8.4.1, §12.5.2 and
/// §12.5.4).
static WEIGHED: [HeaderName; 3] = [ACCEPT_CHARSET, ACCEPT_ENCODING, ACCEPT_LANGUAGE];

/// The members of the field, each after a byte that no value contains, so that different lists
/// never look the same; empty if the field is absent.
fn normalised(request: &HeaderMap, name: &HeaderName) -> Vec<u8> {
    let mut joined = Vec::new();
    if request.contains_key(name) {
        joined.push(b'\n');
    }
    if WEIGHED.contains(name)
        && let Some(preferences) = preferences(request, name)
    {
        for (weight, name) in preferences {
            joined.push(b'\x01');
            joined.extend_from_slice(&weight.to_be_bytes());
            joined.extend(name.iter().map(u8::to_ascii_lowercase));
        }
        return joined;
    }
    for member in field::all_members(request, name) {
        joined.push(b'\0');
        joined.extend_from_slice(member);
    }
    joined
}

/// The members with their weights in thousandths, the greatest first, equal ones in their order;
/// none if a member has another parameter or a malformed weight.
fn preferences<'a>(request: &'a HeaderMap, name: &HeaderName) -> Option<Vec<(u16, &'a [u8])>> {
    let members = field::all_members(request, name).map(|member| {
        let mut parts = member.splitn(2, |byte| *byte == b';');
        let name = parts.next().unwrap_or_default().trim_ascii_end();
        let weight = match parts.next().map(<[u8]>::trim_ascii) {
            None => Some(1_000),
            Some([b'q' | b'Q', b'=', value @ ..]) => field::weight(value),
            Some(_) => None,
        };
        weight.map(|weight| (weight, name))
    });
    let mut members: Vec<(u16, &[u8])> = members.collect::<Option<_>>()?;
    members.sort_by_key(|(weight, _)| Reverse(*weight));
    Some(members)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;

    const PRIMARY: CacheKey = CacheKey::from_bytes([7; 32]);

    fn names(list: &str) -> Vec<HeaderName> {
        match vary(&fields(&format!("vary:{list}"))) {
            Vary::Fields(names) => names,
            Vary::None | Vary::Any => Vec::new(),
        }
    }

    fn key(list: &str, request: &str) -> CacheKey {
        variant_key(&PRIMARY, &names(list), &fields(request))
    }

    #[test]
    fn vary_is_read_sorted_and_once() {
        // RFC 9110 §12.5.5.
        let expect =
            Vary::Fields(vec![HeaderName::from_static("accept"), HeaderName::from_static("x-a")]);
        assert_eq!(vary(&fields("vary:X-A, accept|vary:, Accept")), expect);
        assert_eq!(vary(&fields("vary:")), Vary::None);
        assert_eq!(vary(&fields("")), Vary::None);
    }

    #[test]
    fn a_star_or_an_invalid_name_is_anything() {
        // RFC 9111 §4.1: a stored response with * never matches.
        for value in ["*", "accept, *", "*|vary:accept", "a b", "\"accept, x\"", "caf\u{e9}"] {
            assert_eq!(vary(&fields(&format!("vary:{value}"))), Vary::Any, "{value}");
        }
        let wide: Vec<String> = (0..VARY_FIELDS_MAX + 9).map(|at| format!("x-{at}")).collect();
        assert_eq!(vary(&fields(&format!("vary:{},*", wide.join(",")))), Vary::Any);
    }

    #[test]
    fn the_limit_counts_distinct_fields() {
        let mut wide: Vec<String> = (0..VARY_FIELDS_MAX).map(|at| format!("x-{at}")).collect();
        wide.push("x-0".into());
        assert_eq!(names(&wide.join(",")).len(), VARY_FIELDS_MAX);
        wide.extend((0..9).map(|at| format!("x-more-{at}")));
        assert_eq!(names(&wide.join(",")).len(), VARY_FIELDS_MAX + 1);
    }

    #[test]
    fn equivalent_values_share_a_variant() {
        // RFC 9111 §4.1: whitespace, the order of fields, repeated lines and the case of
        // case-insensitive values may be normalised.
        let one = key("a, b", "a:1, 2|b:3");
        for same in ["b:3|a:1|a:2|c:ignored", "a:1,2|b:3", "a: 1 ,\t2 |b:3", "a:1|a:, 2,,|b: 3,"] {
            assert_eq!(key("B,A", same), one, "{same}");
        }
        assert_eq!(key("", "a:1"), PRIMARY);
        assert_eq!(key("a", "a:"), key("a", "a:|a:,"));
    }

    #[test]
    fn the_same_preferences_select_the_same_variant() {
        // RFC 9110 §12.4.2 and §12.5.4.
        let of = |value: &str| key("accept-language", &format!("accept-language:{value}"));
        let one = of("de-CH, de;q=0.9, en;q=0.5, *;q=0");
        for same in [
            "de-ch,DE;q=0.9,EN;q=0.5,*;q=0",
            "en;q=0.5, *;q=0, de;q=0.90, de-CH",
            "de-CH;q=1.000 , de ; Q=0.900 ,, en;q=0.50, *;q=0.0",
            "*;q=0|accept-language:de-CH, en;q=.5",
        ] {
            let is_well_formed = !same.contains("=.");
            assert_eq!(of(same) == one, is_well_formed, "{same}");
        }
        for (one, other) in [
            // Some origins prefer the first of equal weights.
            ("en, de", "de, en"),
            ("en;q=0.5, de;q=0.5", "de;q=0.5, en;q=0.5"),
            ("en, de;q=0.8", "en, de;q=0.5"),
            ("en, de;q=0", "en"),
            ("en;q=2, de", "de, en;q=2"),
            ("en;x=1", "en"),
        ] {
            assert_ne!(of(one), of(other), "{one} / {other}");
        }
        let codings = |value: &str| key("accept-encoding", &format!("accept-encoding:{value}"));
        assert_eq!(codings("gzip;q=0.5, br"), codings("BR;q=1, gzip;q=0.5"));
        let accept = |value: &str| key("accept", &format!("accept:{value}"));
        assert_ne!(accept("a/b;q=0.5, c/d"), accept("c/d, a/b;q=0.5"), "types have parameters");
    }

    #[test]
    fn different_values_are_separate_variants() {
        // RFC 9111 §4.1: if a field is absent, it can only match another request if absent there.
        let requests = [
            "",
            "a:",
            "a:1",
            "b:1",
            "a:1|b:1",
            "a:1,2",
            "a:2, 1",
            "a:A",
            "a:a",
            "a:1 2",
            "a:\"1,2\"",
            "a:\"1, 2\"",
            "a:\"1|a:2\"",
        ];
        let keys: Vec<CacheKey> = requests.iter().map(|request| key("a, b", request)).collect();
        for (at, one) in keys.iter().enumerate() {
            assert!(!keys[..at].contains(one), "{}", requests[at]);
            assert_ne!(*one, PRIMARY);
        }
        assert_ne!(key("a", "a:1"), key("a, b", "a:1"));
    }

    fn named(name: &'static str, values: &[String]) -> HeaderMap {
        let value = |value: &String| HeaderValue::from_str(value).unwrap();
        values.iter().map(|text| (HeaderName::from_static(name), value(text))).collect()
    }

    proptest! {
        #[test]
        fn any_vary_is_read(text in "[a-c*, \"\\\\-]{0,40}") {
            let found = vary(&named("vary", &[text]));
            if let Vary::Fields(names) = found {
                prop_assert!(names.is_sorted_by(|a, b| a.as_str() < b.as_str()));
            }
        }

        #[test]
        fn lines_and_one_joined_line_are_one_variant(
            values in proptest::collection::vec("[a-z,]{1,6}", 1..5),
            pad in "[ \t]{0,3}",
        ) {
            let pad = |value| format!("{pad}{value}{pad}");
            let padded: Vec<String> = values.iter().map(pad).collect();
            let name = [HeaderName::from_static("a")];
            let lines = variant_key(&PRIMARY, &name, &named("a", &padded));
            prop_assert_eq!(lines, variant_key(&PRIMARY, &name, &named("a", &[values.join(", ")])));
        }

        #[test]
        fn different_values_are_different_variants(one in "[a-z,]{0,6}", other in "[a-z,]{0,6}") {
            let name = [HeaderName::from_static("a")];
            let request = |value: &String| named("a", std::slice::from_ref(value));
            let key = |value: &String| variant_key(&PRIMARY, &name, &request(value));
            let members = |value: &str| -> Vec<String> {
                value.split(',').filter(|member| !member.is_empty()).map(str::to_owned).collect()
            };
            prop_assert_eq!(key(&one) == key(&other), members(&one) == members(&other));
        }
    }
}
