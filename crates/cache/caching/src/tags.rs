//! Tags: names that an origin gives its responses, so that one purge covers all responses with the
//! same tag. They come in `Surrogate-Key` (Fastly, Varnish), `Cache-Tag` (Cloudflare, Akamai) and
//! `Cache-Groups` (RFC 9875).
//!
//! These fields stay in the response between tiers. A tag that no purge could name must not be
//! ignored silently: a response with one is not stored at all.

use std::collections::BTreeSet;

use http::{HeaderMap, HeaderName, HeaderValue};
use model::limits::TAGS_MAX;
use model::{Host, Secret, Tag, Tags};

use crate::groups::{self, CACHE_GROUPS};
use crate::unstorable::Unstorable;

/// Its tags are separated by spaces.
static SURROGATE_KEY: HeaderName = HeaderName::from_static("surrogate-key");
/// Its tags are separated by commas.
static CACHE_TAG: HeaderName = HeaderName::from_static("cache-tag");

/// The tag fields for this cache only. `Cache-Groups` is for every cache on the way.
pub static TAG_FIELDS: [&HeaderName; 2] = [&SURROGATE_KEY, &CACHE_TAG];

/// Whether `name` is one of the [`TAG_FIELDS`].
#[inline]
pub fn is_tag_field(name: &HeaderName) -> bool {
    matches!(name.as_str(), "surrogate-key" | "cache-tag")
}

/// The tags of a response of `host`, as marks made with the mesh's `secret`. An error if there are
/// too many or invalid ones.
pub fn tags(secret: &Secret, host: &Host, response: &HeaderMap) -> Result<Tags, Unstorable> {
    let all = with_groups(host, response)?;
    Ok(if all.is_empty() { Tags::NONE } else { Tags::of(secret, all.iter().map(Tag::as_str)) })
}

/// The tags and groups of a response of `host`, for [`add_tag_list`].
pub fn tag_list(host: &Host, response: &HeaderMap) -> Result<HeaderValue, Unstorable> {
    let all = with_groups(host, response)?;
    let list = Vec::from_iter(all.iter().map(Tag::as_str)).join(" ");
    HeaderValue::try_from(list).map_err(|_| Unstorable::Tags)
}

/// Makes every purge by tag or group cover `response` that covers the one with this [`tag_list`].
pub fn add_tag_list(response: &mut HeaderMap, list: &HeaderValue) {
    if !list.is_empty() {
        response.append(&SURROGATE_KEY, list.clone());
    }
}

/// The names of a response's tags and groups, for people.
pub fn tag_names(response: &HeaderMap) -> Vec<String> {
    let (tags, groups) = names(response).unwrap_or_default();
    let all: BTreeSet<_> = tags.iter().map(|tag| tag.as_str().to_owned()).chain(groups).collect();
    all.into_iter().collect()
}

/// Adds `tag` to a response, unless it has it.
pub fn add_tag(response: &mut HeaderMap, tag: &'static str) {
    if !has_added_tag(response, tag) {
        response.append(&SURROGATE_KEY, HeaderValue::from_static(tag));
    }
}

/// Undoes [`add_tag`].
pub fn remove_tag(response: &mut HeaderMap, tag: &str) {
    let lines = Vec::from_iter(response.get_all(&SURROGATE_KEY).iter().cloned());
    response.remove(&SURROGATE_KEY);
    response.extend(lines.into_iter().filter(|it| it != tag).map(|it| (SURROGATE_KEY.clone(), it)));
}

/// Whether [`add_tag`] has added `tag`.
pub fn has_added_tag(response: &HeaderMap, tag: &str) -> bool {
    response.get_all(&SURROGATE_KEY).iter().any(|line| line == tag)
}

/// Fails if a response has too many tags or invalid ones.
pub(crate) fn check(response: &HeaderMap) -> Result<(), Unstorable> {
    names(response).map(drop)
}

fn with_groups(host: &Host, response: &HeaderMap) -> Result<Vec<Tag>, Unstorable> {
    let (mut tags, groups) = names(response)?;
    tags.extend(groups.iter().map(|group| groups::tag(host, group)));
    Ok(tags)
}

/// Its tags and its groups.
fn names(response: &HeaderMap) -> Result<(Vec<Tag>, Vec<String>), Unstorable> {
    // Most responses have none of these fields, and one pass is quicker than three look-ups.
    if !response.keys().any(|name| is_tag_field(name) || name.as_str() == "cache-groups") {
        return Ok(Default::default());
    }
    let groups = groups::listed(response, &CACHE_GROUPS);
    let spaced = words(response, &SURROGATE_KEY, |byte| byte == b' ' || byte == b'\t');
    let listed = words(response, &CACHE_TAG, |byte| byte == b',');
    let mut found = Vec::new();
    for word in spaced.chain(listed) {
        let text = std::str::from_utf8(word).map_err(|_| Unstorable::Tags)?;
        let tag = Tag::parse(text).map_err(|_| Unstorable::Tags)?;
        if found.len() + groups.len() >= TAGS_MAX {
            return Err(Unstorable::Tags);
        }
        found.push(tag);
    }
    if groups.len() > TAGS_MAX { Err(Unstorable::Tags) } else { Ok((found, groups)) }
}

/// The words of all field lines called `name`, trimmed and without empty ones.
fn words<'a>(
    response: &'a HeaderMap,
    name: &'static HeaderName,
    separates: impl Fn(u8) -> bool + Copy + 'a,
) -> impl Iterator<Item = &'a [u8]> {
    let lines = response.get_all(name).iter();
    let words = lines.flat_map(move |line| line.as_bytes().split(move |byte| separates(*byte)));
    words.map(|word| word.trim_ascii()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    const SECRET: Secret = Secret::new(42);

    fn found(response: &HeaderMap) -> Result<Tags, Unstorable> {
        let tags = tags(&SECRET, &Host::parse("a.example").unwrap(), response);
        assert_eq!(super::check(response).is_ok(), tags.is_ok());
        tags
    }

    fn check(lines: &str, expect: &[&str]) {
        assert_eq!(found(&fields(lines)), Ok(Tags::of(&SECRET, expect.iter().copied())), "{lines}");
    }

    #[test]
    fn both_fields_are_read_in_all_their_lines() {
        check("", &[]);
        check("x-tag:a", &[]);
        check("surrogate-key:a b  c", &["a", "b", "c"]);
        check("surrogate-key:a b|surrogate-key:c", &["a", "b", "c"]);
        check("cache-tag:a, b,c ,", &["a", "b", "c"]);
        check("cache-tag:a|cache-tag:b|surrogate-key:a\tc", &["a", "b", "c"]);
        check("surrogate-key:|cache-tag:, ,", &[]);
    }

    #[test]
    fn groups_are_tags_of_their_host() {
        // RFC 9875 §2.1.
        check("cache-groups:\"x y\"|cache-tag:a", &["a", "cache-group:a.example:x%20y"]);
        check("cache-groups:x", &[]);
    }

    #[test]
    fn a_response_with_an_invalid_tag_is_not_stored() {
        let long = "x".repeat(model::limits::TAG_BYTES_MAX + 1);
        for odd in ["surrogate-key:a,b", "cache-tag:a b", "cache-tag:caf\u{e9}"] {
            assert_eq!(found(&fields(odd)), Err(Unstorable::Tags), "{odd}");
        }
        assert_eq!(found(&fields(&format!("cache-tag:{long}"))), Err(Unstorable::Tags));
        check(&format!("cache-tag:{}", &long[1..]), &[&long[1..]]);
    }

    #[test]
    fn tags_are_limited_in_number() {
        let words: Vec<String> = (0..=TAGS_MAX).map(|at| format!("t{at}")).collect();
        let line = |words: &[String]| fields(&format!("surrogate-key:{}", words.join(" ")));
        assert_eq!(found(&line(&words[1..])).unwrap().marks().len(), TAGS_MAX);
        assert_eq!(found(&line(&words)), Err(Unstorable::Tags));
        let group = |words: &[String]| {
            let mut headers = line(words);
            headers.insert(&CACHE_GROUPS, http::HeaderValue::from_static("\"g\""));
            headers
        };
        assert_eq!(found(&group(&words[2..])).unwrap().marks().len(), TAGS_MAX);
        assert_eq!(found(&group(&words[1..])), Err(Unstorable::Tags));
    }
}
