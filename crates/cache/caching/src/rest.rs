//! The rest of a body that broke off: asking an origin for it, and recognising it.
//!
//! Only a strong `ETag` proves that the rest belongs to the beginning (RFC 9110 §13.1.5). An origin
//! that has another version, or does not serve ranges, answers with the whole.

use http::header::{IF_RANGE, RANGE};
use http::{HeaderMap, HeaderValue};

use crate::field;
use crate::revalidate::Validators;
use crate::slice::{fields_of_whole, parse_content_range};

/// The part of a response that is missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    from: u64,
    /// Without a strong tag, only the whole can be asked for.
    etag: Option<HeaderValue>,
}

impl Missing {
    /// What is missing of a response with the fields `headers` after its first `from` bytes.
    pub fn after(from: u64, headers: &HeaderMap) -> Missing {
        Missing { from, etag: Validators::strong(headers).etag.filter(|_| from > 0) }
    }

    /// The first byte that is missing.
    pub fn from(&self) -> u64 {
        self.from
    }

    /// Makes a request ask for it, if that is possible.
    pub fn add_to(&self, request: &mut HeaderMap) {
        let range = HeaderValue::try_from(format!("bytes={}-", self.from));
        if let (Some(etag), Ok(range)) = (&self.etag, range) {
            request.insert(RANGE, range);
            request.insert(IF_RANGE, etag.clone());
        }
    }

    /// The fields of the whole response, if a 206 with the fields `answer` is what is missing.
    pub fn whole(&self, answer: &HeaderMap) -> Option<HeaderMap> {
        let said = field::only(answer, &http::header::CONTENT_RANGE)?;
        let (range, length) = parse_content_range(said)?;
        let is_asked = self.etag.is_some() && range.first == self.from;
        let is_ours = is_asked && range.last + 1 == length;
        is_ours.then(|| fields_of_whole(answer, length))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    #[test]
    fn only_what_has_a_strong_tag_is_asked_for_in_part() {
        for (from, lines, expect) in [
            (4, "etag:\"1\"", "range:bytes=4-|if-range:\"1\""),
            (0, "etag:\"1\"", ""),
            (4, "etag:W/\"1\"", ""),
            (4, "", ""),
        ] {
            let mut request = HeaderMap::new();
            Missing::after(from, &fields(lines)).add_to(&mut request);
            assert_eq!(request, fields(expect), "{from} {lines}");
        }
    }

    #[test]
    fn the_rest_begins_where_the_body_broke_off_and_ends_with_it() {
        let missing = Missing::after(4, &fields("etag:\"1\""));
        for (range, is_ours) in [
            ("bytes 4-9/10", true),
            ("bytes 4-8/10", false),
            ("bytes 3-9/10", false),
            ("bytes 4-9/*", false),
        ] {
            let answer = fields(&format!("content-range:{range}|content-length:6"));
            let whole = missing.whole(&answer);
            assert_eq!(whole, is_ours.then(|| fields("content-length:10")), "{range}");
        }
    }
}
