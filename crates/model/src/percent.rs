//! Percent-encoding (RFC 3986 §2.1), as queries and forms use it.

use std::borrow::Cow;

/// `given` without its escapes; `None` if one of them is incomplete, or the result is no text.
pub(crate) fn text(given: &str) -> Option<Cow<'_, str>> {
    match given.contains('%') {
        true => String::from_utf8(bytes(given.as_bytes())?).ok().map(Cow::Owned),
        false => Some(Cow::Borrowed(given)),
    }
}

/// `given` without its escapes; `None` if one of them is incomplete.
pub(crate) fn bytes(given: &[u8]) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(given.len());
    let mut rest = given.iter();
    while let Some(byte) = rest.next() {
        decoded.push(match byte {
            b'%' => digit(rest.next()?)? << 4 | digit(rest.next()?)?,
            other => *other,
        });
    }
    Some(decoded)
}

fn digit(byte: &u8) -> Option<u8> {
    char::from(*byte).to_digit(16).and_then(|value| value.try_into().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escape_has_two_digits() {
        for (given, expect) in [
            ("", Some("")),
            ("a+b", Some("a+b")),
            ("%41%7e%c3%A4", Some("A~ä")),
            ("%", None),
            ("%4", None),
            ("%4g", None),
            ("%+1", None),
            ("%ff", None),
        ] {
            assert_eq!(text(given).as_deref(), expect, "{given}");
        }
    }
}
