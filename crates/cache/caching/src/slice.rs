//! Large objects in slices: how a representation is divided, when it may be, and whether a 206 is
//! one of its slices.
//!
//! Only a strong validator proves that slices of several responses belong together (RFC 9110
//! §15.3.7.3, RFC 9111 §3.4): a strong `ETag`, or else a strong `Last-Modified`. Validator and
//! length identify the version, which is part of every slice's key. So slices of two versions are
//! never mixed, and those of an old version are never found.

use std::ops::Range;

use http::header::{
    ACCEPT_RANGES, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, ETAG, HeaderName,
    LAST_MODIFIED, RANGE,
};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::CacheKey;
use model::limits::{SLICE_BYTES, SLICED_BYTES_MAX, SLICED_BYTES_MIN};

use crate::field;
use crate::range::ByteRange;
use crate::revalidate::{Validators, strong_date};

/// The range of slice `number` in `length` bytes; none if it starts beyond the end.
pub fn slice_range(number: u64, length: u64) -> Option<ByteRange> {
    let first = number.checked_mul(SLICE_BYTES).filter(|first| *first < length)?;
    Some(ByteRange { first, last: (first + (SLICE_BYTES - 1)).min(length - 1) })
}

/// The number of the slice that contains a byte.
pub fn slice_of(byte: u64) -> u64 {
    byte / SLICE_BYTES
}

/// Sets the `Range` of a request to one slice of a representation of unknown length.
pub fn ask_for_slice(request: &mut HeaderMap, number: u64) {
    if let Some(ByteRange { first, last }) = slice_range(number, SLICED_BYTES_MAX)
        && let Ok(range) = HeaderValue::try_from(format!("bytes={first}-{last}"))
    {
        request.insert(RANGE, range);
    }
}

/// The key of one version of the object with the key `key`; none without a strong validator.
pub fn version(key: &CacheKey, response: &HeaderMap, length: u64) -> Option<CacheKey> {
    let (key, length) = (key.as_bytes(), length.to_le_bytes());
    if let Some(etag) = Validators::strong(response).etag {
        return Some(CacheKey::of(&[b"version", key, etag.as_bytes(), &length]));
    }
    strong_date(response)?;
    let [date, weak] =
        [LAST_MODIFIED, ETAG].map(|name| response.get(name).map_or(&b""[..], |it| it.as_bytes()));
    Some(CacheKey::of(&[b"dated", key, date, weak, &length]))
}

/// The key of one slice of a version.
pub fn slice_key(version: &CacheKey, number: u64) -> CacheKey {
    CacheKey::of(&[b"slice", version.as_bytes(), &number.to_le_bytes()])
}

/// Whether a response whose body is about to arrive should be stored in slices: it is large, and
/// its origin serves ranges, by which evicted slices can be fetched again.
pub fn is_better_sliced(status: StatusCode, response: &HeaderMap, length: Option<u64>) -> bool {
    let serves_ranges = field::all_members(response, &ACCEPT_RANGES)
        .any(|unit| unit.eq_ignore_ascii_case(b"bytes"));
    let is_large =
        length.is_some_and(|bytes| (SLICED_BYTES_MIN..=SLICED_BYTES_MAX).contains(&bytes));
    status == StatusCode::OK && is_large && serves_ranges
}

/// The content of a 206 with one range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    /// The bytes that it has.
    pub range: ByteRange,
    /// Bytes of the whole representation.
    pub length: u64,
}

impl Part {
    /// All of `length` bytes, of which there is at least one.
    pub fn whole(length: u64) -> Part {
        Part { range: ByteRange { first: 0, last: length.saturating_sub(1) }, length }
    }

    /// Whether it is the whole representation.
    pub fn is_whole(&self) -> bool {
        *self == Part::whole(self.length)
    }

    /// Where it has the bytes `range` of the whole.
    pub fn locate(&self, range: ByteRange) -> ByteRange {
        ByteRange { first: range.first - self.range.first, last: range.last - self.range.first }
    }

    /// The numbers of the slices that it has completely.
    pub fn slices(&self) -> Range<u64> {
        let end = match self.range.last + 1 {
            _ if self.length > SLICED_BYTES_MAX => 0,
            end if end == self.length => end.div_ceil(SLICE_BYTES),
            end => end / SLICE_BYTES,
        };
        self.range.first.div_ceil(SLICE_BYTES)..end
    }
}

/// The content of a 206; none if it has several parts, the length of the whole is unknown, or its
/// body may not be that range: some origins compress after they have chosen it.
pub fn part(response: &HeaderMap, body_bytes: Option<u64>) -> Option<Part> {
    let is_right = |part: &Part| match body_bytes {
        Some(bytes) => bytes == part.range.bytes(),
        None => !response.contains_key(CONTENT_ENCODING),
    };
    stated_part(response).filter(is_right)
}

/// What the headers of a 206 say that it has, if that is one range.
pub fn stated_part(response: &HeaderMap) -> Option<Part> {
    let (range, length) = parse_content_range(field::only(response, &CONTENT_RANGE)?)?;
    let content_type = response.get(CONTENT_TYPE).map_or(&b""[..], |value| value.as_bytes());
    let prefix = content_type.get(..b"multipart/".len()).unwrap_or_default();
    let is_one = !prefix.eq_ignore_ascii_case(b"multipart/");
    is_one.then_some(Part { range, length })
}

/// The fields of the whole representation, from those of a part of it.
pub fn fields_of_whole(part: &HeaderMap, length: u64) -> HeaderMap {
    let mut whole = part.clone();
    whole.remove(CONTENT_RANGE);
    whole.insert(CONTENT_LENGTH, HeaderValue::from(length));
    whole
}

/// Whether two responses are of the same version: they have the same strong validator, type and
/// encoding.
pub fn is_same_version(one: &HeaderMap, other: &HeaderMap) -> bool {
    const OF_THE_CONTENT: [HeaderName; 3] = [CONTENT_ENCODING, CONTENT_TYPE, ETAG];
    let agree = |name: &HeaderName| one.get_all(name).iter().eq(other.get_all(name));
    let has_same_date = || strong_date(one).is_some() && agree(&LAST_MODIFIED);
    (!Validators::strong(one).is_none() || has_same_date()) && OF_THE_CONTENT.iter().all(agree)
}

/// Parses `bytes first-last/length` (RFC 9110 §14.4); none if the length is unknown.
pub(crate) fn parse_content_range(value: &HeaderValue) -> Option<(ByteRange, u64)> {
    let (unit, rest) = value.as_bytes().split_at_checked(b"bytes ".len())?;
    if !unit.eq_ignore_ascii_case(b"bytes ") {
        return None;
    }
    let (range, length) = std::str::from_utf8(rest).ok()?.split_once('/')?;
    let (first, last) = range.split_once('-')?;
    let number = |digits: &str| {
        let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        is_plain.then(|| digits.parse::<u64>().ok())?
    };
    let (first, last, length) = (number(first)?, number(last)?, number(length)?);
    (first <= last && last < length).then_some((ByteRange { first, last }, length))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn part_has_the_slices_that_lie_within_it() {
        // RFC 9110 §14.4.
        for (lines, expect) in [
            ("content-range:bytes 0-1048575/9000000", Some(0..1)),
            ("content-range:BYTES 1048576-2097151/9000000", Some(1..2)),
            ("content-range:bytes 8388608-8999999/9000000", Some(8..9)),
            ("content-range:bytes 5-8999999/9000000", Some(1..9)),
            ("content-range:bytes 0-99/100", Some(0..1)),
            ("content-range:bytes 0-1048574/9000000", Some(0..0)),
            ("content-range:bytes 1-1048576/9000000", Some(1..1)),
            ("content-range:bytes 0-1048575/*|etag:\"1\"", None),
            ("content-range:bytes 5-4/100|etag:\"1\"", None),
            ("content-range:bytes 0-100/100|etag:\"1\"", None),
            ("content-range:bytes +0-99/100|etag:\"1\"", None),
            ("content-range:lines 0-99/100|etag:\"1\"", None),
            ("content-range:bytes 0-99/100|content-range:bytes 0-99/100", None),
            ("content-range:bytes 0-99/100|content-type:Multipart/byteranges", None),
            ("etag:\"1\"", None),
        ] {
            assert_eq!(part(&fields(lines), None).map(|part| part.slices()), expect, "{lines}");
        }
        let lines = fields("content-range:bytes 0-99/100");
        assert_eq!(part(&lines, Some(100)), Some(Part::whole(100)));
        assert_eq!(part(&lines, Some(99)), None);
    }

    #[test]
    fn only_what_is_large_and_served_in_ranges_is_sliced() {
        let good = "etag:\"1\"|accept-ranges:bytes";
        let ok = StatusCode::OK;
        for (status, lines, length, expect) in [
            (ok, good, Some(SLICED_BYTES_MIN), true),
            (ok, good, Some(SLICED_BYTES_MAX), true),
            (ok, good, Some(SLICED_BYTES_MIN - 1), false),
            (ok, good, Some(SLICED_BYTES_MAX + 1), false),
            (ok, good, None, false),
            (StatusCode::NOT_FOUND, good, Some(9 * MIB), false),
            (ok, "etag:\"1\"|accept-ranges:none", Some(9 * MIB), false),
            (ok, "etag:\"1\"", Some(9 * MIB), false),
        ] {
            let found = is_better_sliced(status, &fields(lines), length);
            assert_eq!(found, expect, "{status} {lines} {length:?}");
        }
    }

    #[test]
    fn a_version_is_an_etag_and_a_length_of_one_object() {
        let (one, other) = (CacheKey::of(&[b"1"]), CacheKey::of(&[b"2"]));
        let strong = fields("etag:\"1\"");
        let name = version(&one, &strong, 10);
        assert_eq!(version(&one, &fields("etag:\"1\"|x:y"), 10), name);
        assert_ne!(version(&one, &fields("etag:\"2\""), 10), name);
        assert_ne!(version(&one, &strong, 11), name);
        assert_ne!(version(&other, &strong, 10), name);
        assert_eq!(version(&one, &fields("etag:W/\"1\""), 10), None);
    }

    #[test]
    fn date_is_a_version_once_it_is_a_second_old() {
        let key = CacheKey::of(&[b"1"]);
        let time = |second: u8| format!("Sun, 06 Nov 1994 08:49:{second} GMT");
        let at = |date, modified| {
            fields(&format!("date:{}|last-modified:{}", time(date), time(modified)))
        };
        assert_eq!(version(&key, &at(37, 37), 10), None);
        assert!(version(&key, &at(38, 37), 10).is_some());
        assert_eq!(version(&key, &at(38, 37), 10), version(&key, &at(59, 37), 10));
        assert!(is_same_version(&at(38, 37), &at(59, 37)));
        assert!(!is_same_version(&at(38, 37), &at(59, 38)));
    }

    #[test]
    fn range_is_widened_to_whole_slices_unless_its_parts_are_far_apart() {
        for (asked, widened) in [
            ("5-9", Some("0-1048575")),
            ("1048576-", Some("1048576-")),
            ("2000000-2100000", Some("1048576-3145727")),
            ("-10", Some("-1048585")),
            ("2000000-2000001,5-9", Some("0-2097151")),
            ("900000000-900000001,5-9", None),
            ("5-9,-3", None),
            ("-0", None),
        ] {
            let found = crate::widened_range(&fields(&format!("range:bytes={asked}")));
            assert_eq!(found, widened.map(|it| format!("bytes={it}").parse().unwrap()), "{asked}");
        }
    }

    #[test]
    fn a_slice_is_requested_by_its_range() {
        let mut request = fields("range:bytes=1-2");
        ask_for_slice(&mut request, 3);
        assert_eq!(request, fields("range:bytes=3145728-4194303"));
    }

    proptest! {
        #[test]
        fn slices_cover_every_byte_once(length in 1u64..40 * MIB) {
            let mut next = 0;
            for number in 0.. {
                let Some(range) = slice_range(number, length) else { break };
                prop_assert_eq!(range.first, next);
                prop_assert_eq!((slice_of(range.first), slice_of(range.last)), (number, number));
                next = range.last + 1;
            }
            prop_assert_eq!(next, length);
            prop_assert_eq!(slice_range(u64::MAX, length), None);
        }

        #[test]
        fn any_content_range_is_read(text in "(bytes |x)?[0-9*-]{0,21}[-/0-9* ]{0,12}") {
            if let Ok(value) = HeaderValue::from_str(&text)
                && let Some((range, length)) = parse_content_range(&value)
            {
                prop_assert!(range.first <= range.last && range.last < length);
            }
        }
    }
}
