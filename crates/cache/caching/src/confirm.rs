//! Whether the origin gives a file that it has sent for credentials to a request without them too.
//!
//! A file is known by its `ETag`. That of a page often stands for its data, and not for what is added
//! for each viewer, and a script may send one date to all. So those are compared by their bodies.

use http::header::{
    ACCEPT_RANGES, AGE, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE,
    CONTENT_TYPE, DATE, ETAG, EXPIRES, LAST_MODIFIED, SERVER, SET_COOKIE, VARY,
};
use http::{HeaderMap, HeaderName, StatusCode};
use model::fields::stored;
use model::limits::SLICED_BYTES_MIN;

use crate::directive::targeted::CDN_CACHE_CONTROL;
use crate::etag::EntityTag;
use crate::revalidate::Validators;
use crate::{field, tags};

/// The headers that describe the body that has arrived.
static OF_THE_BODY: [HeaderName; 5] =
    [CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, ETAG];

/// Further headers that say nothing about a viewer.
static IMPERSONAL: [HeaderName; 8] =
    [ACCEPT_RANGES, AGE, CACHE_CONTROL, DATE, EXPIRES, LAST_MODIFIED, SERVER, VARY];

/// What the response to a request without credentials says about a file.
#[derive(Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// It is the same, and everybody may get it with these headers.
    Same(HeaderMap),
    /// A 304 lacks headers that are needed to tell.
    Incomplete,
    /// Nothing differs, but a script that makes a file for each viewer might send the same.
    Unproven,
    /// It is another one, or is refused.
    Different,
}

/// Whether a response is HTML, JSON, XML or Markdown, which applications make for each request.
pub fn is_page(response: &HeaderMap) -> bool {
    let value = response.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let essence = value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    let has_ending = |ending| essence.ends_with(ending);
    // Next.js sends the parts of its pages as `text/x-component`.
    ["html", "json", "/xml", "+xml", "/markdown", "/x-component"].into_iter().any(has_ending)
        && !essence.starts_with("image/")
}

/// Whether a response is a file that a conditional request can confirm.
pub fn is_file(status: StatusCode, response: &HeaderMap) -> bool {
    matches!(status, StatusCode::OK | StatusCode::PARTIAL_CONTENT)
        && !is_page(response)
        && (has_tag_of_file(response) || is_large_and_dated(response))
}

/// File servers date their weak tags. Without a date, one may stand for the data of a script that
/// adds a token for each viewer (RFC 9110 §8.8.1).
fn has_tag_of_file(response: &HeaderMap) -> bool {
    EntityTag::of(response).is_some_and(|it| it.is_strong() || response.contains_key(LAST_MODIFIED))
}

/// The bytes of such a file cost too much, so its date and its exact length stand for them.
fn is_large_and_dated(response: &HeaderMap) -> bool {
    !Validators::of(response).is_none() && whole_length(response) >= Some(SLICED_BYTES_MIN)
}

/// Whether the 304 with the fields `answer` names the version `held`. `If-Modified-Since` is also
/// met by an older file, such as the picture that strangers get in place of a user's.
pub fn names_version(held: &HeaderMap, answer: &HeaderMap) -> bool {
    match (EntityTag::of(held), EntityTag::of(answer)) {
        (Some(ours), theirs) => theirs.is_none_or(|theirs| ours.equals_weakly(&theirs)),
        (None, _) => field::date(held, &LAST_MODIFIED) == field::date(answer, &LAST_MODIFIED),
    }
}

/// Compares the file `held` with the `answer` to a conditional `GET` for all of it, or to the `HEAD`
/// that `follows_304`.
pub fn confirm(
    held: &HeaderMap,
    status: StatusCode,
    answer: &HeaderMap,
    follows_304: bool,
) -> Confirmation {
    let is_known = |name: &HeaderName| is_impersonal(name) || answer.contains_key(name);
    // Files with a weak tag may differ in a watermark, which their lengths can show.
    let is_named =
        EntityTag::of(held).is_some_and(|it| it.is_strong()) && names_version(held, answer);
    match status {
        StatusCode::NOT_MODIFIED if is_named && held.keys().all(is_known) => {}
        StatusCode::NOT_MODIFIED => return Confirmation::Incomplete,
        StatusCode::OK if is_same_file(held, answer) => {
            let has_lengths = whole_length(held).and(crate::stated_length(answer)).is_some();
            let proofs = [held.contains_key(ETAG), has_lengths, follows_304];
            if proofs.into_iter().filter(|holds| *holds).count() < 2 {
                return Confirmation::Unproven;
            }
        }
        _ => return Confirmation::Different,
    }
    // The viewer's session must not be replaced by a stranger's.
    let is_new = |name: &HeaderName| {
        !OF_THE_BODY.contains(name) && name != SET_COOKIE && !tags::is_tag_field(name)
    };
    let stays =
        |name: &HeaderName| is_impersonal(name) && !(is_new(name) && answer.contains_key(name));
    let old = held.iter().filter(|(name, _)| stays(name));
    let new = answer.iter().filter(|(name, _)| is_new(name));
    Confirmation::Same(old.chain(new).map(|(name, value)| (name.clone(), value.clone())).collect())
}

/// Whether the header `name` of a file says nothing about its viewer, or reaches none.
pub fn is_impersonal(name: &HeaderName) -> bool {
    OF_THE_BODY.contains(name)
        || IMPERSONAL.contains(name)
        || name == CDN_CACHE_CONTROL
        || tags::is_tag_field(name)
        || stored::is_internal(name)
}

fn is_same_file(held: &HeaderMap, whole: &HeaderMap) -> bool {
    let agrees = |name: &HeaderName| held.get_all(name).iter().eq(whole.get_all(name));
    let length = whole_length(held);
    [CONTENT_ENCODING, CONTENT_TYPE, ETAG, LAST_MODIFIED].iter().all(agrees)
        && length.zip(crate::stated_length(whole)).is_none_or(|(ours, theirs)| ours == theirs)
}

fn whole_length(held: &HeaderMap) -> Option<u64> {
    crate::stated_part(held).map(|part| part.length).or(crate::stated_length(held))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{EARLIER, NOON, fields};

    fn verdict(held: &str, status: u16, answer: &str) -> Confirmation {
        confirm(&fields(held), StatusCode::from_u16(status).unwrap(), &fields(answer), true)
    }

    #[test]
    fn pages_are_html_json_and_xml_but_no_images() {
        let is = |value: &str| is_page(&fields(&format!("content-type:{value}")));
        let pages = ["Text/HTML; charset=utf-8", "application/vnd.a.v2+json", "application/xml"];
        assert!(pages.into_iter().all(is));
        let files = ["image/svg+xml", "text/css", "application/vnd.ms-excel.spreadsheetml"];
        assert!(!files.into_iter().any(is));
    }

    #[test]
    fn date_or_weak_tag_alone_confirms_nothing() {
        let held = format!("last-modified:{NOON}");
        assert_eq!(verdict(&held, 304, &held), Confirmation::Incomplete);
        assert_eq!(verdict("etag:W/\"1\"", 304, "etag:W/\"1\""), Confirmation::Incomplete);
        assert!(!is_file(StatusCode::OK, &fields("etag:W/\"1\"|content-length:9")));
        assert!(is_file(StatusCode::OK, &fields(&format!("etag:W/\"1\"|{held}"))));
        let sized = |bytes| fields(&format!("{held}|content-length:{bytes}"));
        assert!(!is_file(StatusCode::OK, &sized(SLICED_BYTES_MIN - 1)));
        assert!(is_file(StatusCode::OK, &sized(SLICED_BYTES_MIN)));
        let older = format!("last-modified:{EARLIER}");
        assert_eq!(verdict(&held, 200, &older), Confirmation::Different);
    }

    #[test]
    fn a_200_needs_two_of_a_tag_a_length_and_a_304() {
        let date = format!("last-modified:{NOON}");
        for (lines, follows_304, is_same) in [
            (format!("{date}|content-length:9"), false, false),
            (date.clone(), true, false),
            ("etag:\"1\"".to_owned(), false, false),
            (format!("{date}|content-length:9"), true, true),
            ("etag:\"1\"|content-length:9".to_owned(), false, true),
        ] {
            let head = fields(&lines);
            let expected =
                if is_same { Confirmation::Same(head.clone()) } else { Confirmation::Unproven };
            assert_eq!(confirm(&head, StatusCode::OK, &head, follows_304), expected, "{lines}");
        }
    }

    #[test]
    fn shared_headers_are_those_that_a_stranger_gets() {
        let held = "etag:\"1\"|x-user:ann";
        assert_eq!(verdict(held, 304, "etag:\"1\""), Confirmation::Incomplete);
        let answer = "etag:\"1\"|set-cookie:s=new";
        assert_eq!(verdict(held, 200, answer), Confirmation::Same(fields("etag:\"1\"")));
        let shared = fields("etag:\"1\"|x-user:nobody");
        assert_eq!(verdict(held, 304, "x-user:nobody"), Confirmation::Same(shared));
    }

    #[test]
    fn another_status_tag_or_length_is_another_file() {
        let held = "etag:\"1\"|content-range:bytes 0-9/20|content-length:10";
        let whole = "etag:\"1\"|content-length:20";
        assert_eq!(verdict(held, 200, whole), Confirmation::Same(fields(held)));
        for (status, answer) in
            [(401, whole), (200, "etag:\"2\""), (200, "etag:\"1\"|content-length:10")]
        {
            assert_eq!(verdict(held, status, answer), Confirmation::Different, "{answer}");
        }
    }
}
