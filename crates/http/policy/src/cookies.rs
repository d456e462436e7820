//! Cookies as pairs, selected by name (RFC 6265 §5.4). Names are case-sensitive. A cookie without
//! `=` has a name and no value. Cookies that are not UTF-8 count too, and a space before the `=`
//! belongs to the name, since an origin may read it so.

use http::HeaderMap;
use http::header::{COOKIE, HeaderValue};
use model::RequestHeaders;
use model::policy::Names;

/// One cookie, as sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cookie<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) value: &'a [u8],
    whole: &'a [u8],
}

/// All cookies of a request, in the order sent.
pub(crate) fn all(headers: &HeaderMap) -> impl Iterator<Item = Cookie<'_>> {
    headers.get_all(COOKIE).into_iter().flat_map(of_line)
}

fn of_line(line: &HeaderValue) -> impl Iterator<Item = Cookie<'_>> {
    let mut rest = line.as_bytes();
    std::iter::from_fn(move || {
        while !rest.is_empty() {
            let (pair, after) = rest.split_at(memchr::memchr(b';', rest).unwrap_or(rest.len()));
            rest = after.get(1..).unwrap_or_default();
            let whole = pair.trim_ascii();
            if !whole.is_empty() {
                let end = whole.iter().position(|byte| *byte == b'=').unwrap_or(whole.len());
                let (name, value) = whole.split_at(end);
                return Some(Cookie { name, value, whole });
            }
        }
        None
    })
}

/// The values of the cookies called `name`.
pub(crate) fn values<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a [u8]> {
    let named = all(headers).filter(move |cookie| cookie.name.trim_ascii() == name.as_bytes());
    named.map(|cookie| cookie.value.get(1..).unwrap_or_default().trim_ascii())
}

/// Removes the cookies called `name`. Without any, the lines stay as they were sent.
pub(crate) fn remove(headers: &mut RequestHeaders, name: &str) {
    if values(headers, name).next().is_some() {
        retain(headers, |cookie| cookie.name.trim_ascii() != name.as_bytes());
    }
}

/// Whether `names` selects `cookie`.
pub(crate) fn is_selected(names: &Names, cookie: &Cookie<'_>) -> bool {
    match (names, std::str::from_utf8(cookie.name)) {
        (Names::All, _) => true,
        (Names::None, _) | (Names::Whitelist(_), Err(_)) => false,
        (Names::AllExcept(_), Err(_)) => true,
        (Names::Whitelist(_) | Names::AllExcept(_), Ok(name)) => names.has(name),
    }
}

/// Keeps only the cookies that `key` or `origin` selects.
pub(crate) fn keep(headers: &mut RequestHeaders, key: &Names, origin: &Names) {
    if *key == Names::All || *origin == Names::All {
        return;
    }
    retain(headers, |cookie| is_selected(key, cookie) || is_selected(origin, cookie));
}

pub(crate) fn retain(headers: &mut RequestHeaders, is_kept: impl Fn(&Cookie<'_>) -> bool) {
    let (line, _) = filtered(headers, is_kept);
    replace(headers, &line);
}

/// The cookies that `is_kept` accepts in one line, and whether there are others.
pub(crate) fn filtered(
    headers: &HeaderMap,
    is_kept: impl Fn(&Cookie<'_>) -> bool,
) -> (Vec<u8>, bool) {
    let mut kept = Vec::new();
    let mut has_others = false;
    for line in headers.get_all(COOKIE) {
        for cookie in of_line(line) {
            if !is_kept(&cookie) {
                has_others = true;
                continue;
            }
            match kept.is_empty() {
                true => kept.reserve(line.len()),
                false => kept.extend_from_slice(b"; "),
            }
            kept.extend_from_slice(cookie.whole);
        }
    }
    (kept, has_others)
}

/// Replaces all cookies by those in `line`.
pub(crate) fn replace(headers: &mut RequestHeaders, line: &[u8]) {
    let value = HeaderValue::from_bytes(line).ok();
    headers.set(COOKIE, value.filter(|value| !value.is_empty()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{listed, sent_fields};

    #[test]
    fn cookies_are_kept_by_name_from_either_policy() {
        let sent = "cookie:a=1; b=2;c|cookie:A=3; a=4";
        for (key, origin, expect) in [
            (Names::None, Names::None, ""),
            (Names::Whitelist(listed(&["a"])), Names::None, "cookie:a=1; a=4"),
            (Names::Whitelist(listed(&["c"])), Names::Whitelist(listed(&["b"])), "cookie:b=2; c"),
            (Names::None, Names::AllExcept(listed(&["a"])), "cookie:b=2; c; A=3"),
            (
                Names::Whitelist(listed(&["a"])),
                Names::AllExcept(listed(&["a"])),
                "cookie:a=1; b=2; c; A=3; a=4",
            ),
            (Names::All, Names::None, sent),
        ] {
            let mut headers = sent_fields(sent);
            keep(&mut headers, &key, &origin);
            assert_eq!(headers, sent_fields(expect), "{key:?} {origin:?}");
        }
    }

    #[test]
    fn a_name_is_everything_before_the_equals_sign() {
        let mut headers = sent_fields("cookie:a =1; a=2");
        keep(&mut headers, &Names::Whitelist(listed(&["a"])), &Names::None);
        assert_eq!(headers, sent_fields("cookie:a=2"));
    }
}
