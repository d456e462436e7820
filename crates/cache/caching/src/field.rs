//! Reading field values: members of comma-separated lists, numbers, weights and dates.
//!
//! Readers work on bytes, since a field value need not be UTF-8 and an invalid byte must not hide a
//! `no-store`. They accept any value and take linear time, so no viewer or origin can make one
//! panic or slow it down.

use std::time::{Duration, SystemTime};

use http::header::HeaderName;
use http::{HeaderMap, HeaderValue};
use time::{Date, Month};

/// The members of one field line (RFC 9110 §5.6.1), trimmed and without empty ones. A comma inside
/// a quoted string separates nothing; a quote without a closing one is an ordinary character.
pub(crate) fn members(value: &HeaderValue) -> Members<'_> {
    Members { rest: value.as_bytes(), quotes_close: true }
}

/// The members of all field lines called `name`, in order.
pub(crate) fn all_members<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'a [u8]> {
    headers.get_all(name).iter().flat_map(members)
}

/// The lines of the structured field called `name` as one value (RFC 9651 §4.2); none when there is
/// no line.
pub(crate) fn joined(headers: &HeaderMap, name: &HeaderName) -> Option<Vec<u8>> {
    headers.get(name)?;
    let lines: Vec<&[u8]> = headers.get_all(name).iter().map(HeaderValue::as_bytes).collect();
    Some(lines.join(&b", "[..]))
}

/// The date in the field `name`; none if the field is absent, repeated or malformed.
pub(crate) fn date(headers: &HeaderMap, name: &HeaderName) -> Option<SystemTime> {
    only(headers, name).and_then(parse_date)
}

/// The value of the only field called `name`; none when it is absent or repeated.
pub(crate) fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a HeaderValue> {
    let mut values = headers.get_all(name).iter();
    values.next().filter(|_| values.next().is_none())
}

/// Parses digits; numbers beyond 64 bits saturate.
pub(crate) fn number(digits: &[u8]) -> Option<u64> {
    let is_number = !digits.is_empty() && digits.iter().all(u8::is_ascii_digit);
    let append =
        |sum: u64, digit: &u8| sum.saturating_mul(10).saturating_add(u64::from(digit - b'0'));
    is_number.then(|| digits.iter().fold(0, append))
}

/// A weight in thousandths: 0 to 1, with up to three decimals (RFC 9110 §12.4.2).
pub(crate) fn weight(value: &[u8]) -> Option<u16> {
    let (whole, decimals) = match value {
        [whole] => (whole, &[][..]),
        [whole, b'.', decimals @ ..] => (whole, decimals),
        _ => return None,
    };
    if decimals.len() > 3 || !decimals.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let digits = decimals.iter().chain([b'0'; 3].iter()).take(3);
    let sum = digits.fold(0, |sum: u16, digit| sum * 10 + u16::from(digit - b'0'));
    match whole {
        b'0' => Some(sum),
        b'1' if sum == 0 => Some(1_000),
        _ => None,
    }
}

/// The longest date: `Wednesday, 06-Nov-94 08:49:37 GMT`.
const DATE_BYTES_MAX: usize = 33;

/// Parses the three date formats of RFC 9110 §5.6.7, in any case (RFC 9111 §4.2).
pub(crate) fn parse_date(value: &HeaderValue) -> Option<SystemTime> {
    usual_date(value.as_bytes()).or_else(|| any_date(value))
}

fn any_date(value: &HeaderValue) -> Option<SystemTime> {
    let text = value.to_str().ok().filter(|text| text.len() <= DATE_BYTES_MAX)?;
    httpdate::parse_http_date(text).or_else(|_| httpdate::parse_http_date(&cased(text))).ok()
}

/// Parses `Sun, 06 Nov 1994 08:49:37 GMT`. Every response has such a date, and [`any_date`] takes
/// five times as long.
fn usual_date(text: &[u8]) -> Option<SystemTime> {
    const WEEKDAYS: [[u8; 3]; 7] = [*b"Mon", *b"Tue", *b"Wed", *b"Thu", *b"Fri", *b"Sat", *b"Sun"];
    const MONTHS: &[[u8; 3]] = b"JanFebMarAprMayJunJulAugSepOctNovDec".as_chunks().0;
    let text: &[u8; 29] = text.try_into().ok()?;
    let marks = [3, 4, 7, 11, 16, 19, 22, 25, 26, 27, 28].map(|at| text[at]);
    let pair = |at: usize| {
        let [tens, ones] = [text[at], text[at + 1]].map(|digit| digit.wrapping_sub(b'0'));
        (tens < 10 && ones < 10).then(|| 10 * tens + ones)
    };
    let month = MONTHS.iter().position(|name| *name == text[8..11])?;
    let month = Month::try_from(month as u8 + 1).ok()?;
    let year = 100 * i32::from(pair(12)?) + i32::from(pair(14)?);
    let date = Date::from_calendar_date(year, month, pair(5)?).ok()?;
    let time = date.with_hms(pair(17)?, pair(20)?, pair(23)?).ok()?;
    let seconds = u64::try_from(time.as_utc().unix_timestamp()).ok()?;
    let weekday = WEEKDAYS[usize::from(date.weekday().number_days_from_monday())];
    let is_valid = marks == *b",    :: GMT" && weekday == text[..3];
    is_valid.then(|| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds))
}

/// A date with letters in the case of the standard: `GMT`, and names with one capital.
fn cased(date: &str) -> String {
    let mut cased = date.to_ascii_lowercase();
    let mut is_inside_a_name = false;
    for at in 0..cased.len() {
        let is_letter = cased.as_bytes()[at].is_ascii_alphabetic();
        if is_letter && !is_inside_a_name {
            cased[at..=at].make_ascii_uppercase();
        }
        is_inside_a_name = is_letter;
    }
    match cased.strip_suffix("Gmt") {
        Some(rest) => format!("{rest}GMT"),
        None => cased,
    }
}

/// See [`members`].
pub(crate) struct Members<'a> {
    rest: &'a [u8],
    /// False once a quote without a closing one was found: searching for one again would make the
    /// scan quadratic.
    quotes_close: bool,
}

impl<'a> Iterator for Members<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        while !self.rest.is_empty() {
            let (member, after) = self.rest.split_at(self.member_end());
            self.rest = after.get(1..).unwrap_or_default();
            let member = member.trim_ascii();
            if !member.is_empty() {
                return Some(member);
            }
        }
        None
    }
}

impl Members<'_> {
    fn member_end(&mut self) -> usize {
        let mut at = 0;
        while let Some(byte) = self.rest.get(at) {
            match byte {
                b',' => return at,
                b'"' if self.quotes_close => match closing_quote(&self.rest[at + 1..]) {
                    Some(inside) => at += inside + 2,
                    None => self.quotes_close = false,
                },
                _ => at += 1,
            }
        }
        self.rest.len()
    }
}

/// The index of the closing quote, when `rest` starts inside a quoted string (RFC 9110 §5.6.4).
fn closing_quote(rest: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        match rest.get(at)? {
            b'"' => return Some(at),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use http::header::DATE;
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{NOON, fields, noon};

    fn check(value: &str, expect: &[&str]) {
        let value = HeaderValue::from_str(value).unwrap();
        let found: Vec<&[u8]> = members(&value).collect();
        let expect: Vec<&[u8]> = expect.iter().map(|member| member.as_bytes()).collect();
        assert_eq!(found, expect, "{value:?}");
    }

    #[test]
    fn members_are_split_at_commas_outside_quotes() {
        // RFC 9110 §5.6.1.2: a recipient ignores a reasonable number of empty members.
        check("", &[]);
        check(" , ,", &[]);
        check("a,b\t, c ,,", &["a", "b", "c"]);
        check(r#"a="x,y", b"#, &[r#"a="x,y""#, "b"]);
        check(r#"a="x\",y", b"#, &[r#"a="x\",y""#, "b"]);
        check(r#"a="x, no-store"#, &[r#"a="x"#, "no-store"]);
        check(r#"a="x\", no-store"#, &[r#"a="x\""#, "no-store"]);
    }

    #[test]
    fn a_repeated_or_malformed_date_is_ignored() {
        // RFC 9110 §5.6.7: three formats, one of them current.
        for good in [NOON, "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994"] {
            // RFC 9111 §4.2: matched without regard to case.
            for good in [good.to_owned(), good.to_ascii_lowercase(), good.to_ascii_uppercase()] {
                assert_eq!(date(&fields(&format!("date:{good}")), &DATE), Some(noon()), "{good}");
            }
        }
        for bad in ["", "0", "-1", "Mon, 06 Nov 1994 08:49:37 GMT", "Sun, 06 Nov 1994 08:49:37 +0"]
        {
            assert_eq!(date(&fields(&format!("date:{bad}")), &DATE), None, "{bad}");
        }
        assert_eq!(date(&fields(&format!("date:{NOON}|date:{NOON}")), &DATE), None);
        assert_eq!(date(&HeaderMap::new(), &DATE), None);
    }

    #[test]
    fn a_value_made_of_quotes_is_read_in_linear_time() {
        // 200,000 quotes: a quadratic scan would take minutes.
        for part in ["\\\"", "\\\",", "\"\\", "\"\\,"] {
            let value = HeaderValue::from_str(&part.repeat(200_000)).unwrap();
            assert!(members(&value).count() < 400_000);
        }
    }

    proptest! {
        #[test]
        fn no_member_of_any_value_is_empty(bytes in proptest::collection::vec(0u8.., 0..80)) {
            if let Ok(value) = HeaderValue::from_bytes(&bytes) {
                prop_assert!(members(&value).all(|member| !member.trim_ascii().is_empty()));
                parse_date(&value);
            }
        }

        #[test]
        fn nearly_a_date_never_panics(
            text in "(Sun|Sunday),? [0-9 -]{2,3}(Nov|Feb|Dec)[ 0-9:-]{4,14}( GMT)?",
        ) {
            if let Ok(value) = HeaderValue::from_str(&text) {
                parse_date(&value);
            }
        }
    }

    proptest::proptest! {
        #[test]
        fn the_quick_parser_of_dates_agrees_with_the_general_one(
            seconds in 0..253_402_300_800_u64,
            at in 0..29_usize,
            byte in b' '..=b'~',
        ) {
            let time = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
            let mut text = httpdate::fmt_http_date(time).into_bytes();
            proptest::prop_assert_eq!(usual_date(&text), Some(time));
            text[at] = byte;
            let value = HeaderValue::from_bytes(&text).unwrap();
            proptest::prop_assert_eq!(parse_date(&value), any_date(&value));
        }
    }
}
