//! A signature as the first segment of a path: `/Policy=…&Signature=…&Key-Pair-Id=k/1/main.m3u8`.
//!
//! Relative URLs inherit it, so a player that sends no cookies gets a whole title with one link.

use http::HeaderValue;
use model::url::split;
use model::{Authority, Distribution, Path};

use super::signature::is_parameter;

/// The signature that `target` begins with, and the rest. That is empty or begins with `/` or `?`.
pub fn in_path(target: &str) -> Option<(&str, &str)> {
    // Applications may join a base URL and a link with two slashes.
    let rest = target.strip_prefix('/')?.trim_start_matches('/');
    // Some players escape each `=` and `&` in a path.
    let name_bytes = rest.bytes().position(|it| !it.is_ascii_alphabetic() && it != b'-')?;
    let (name, value) = rest.split_at(name_bytes);
    let has_value = ["=", "%3D", "%3d"].iter().any(|it| value.starts_with(it));
    if !has_value || !is_parameter(name) {
        return None;
    }
    Some(rest.split_at(memchr::memchr2(b'/', b'?', rest.as_bytes()).unwrap_or(rest.len())))
}

/// `rest` of [`in_path`] as a target.
pub fn target_of(rest: &str) -> String {
    if rest.starts_with('/') { rest.to_owned() } else { format!("/{rest}") }
}

/// `path` without the signature that it may begin with at this `site`.
pub fn without_signature(site: &Distribution, path: Path) -> Path {
    let rest = in_path(path.as_str()).filter(|_| site.signature_in_path).map(|it| it.1);
    rest.and_then(|rest| Path::parse(&target_of(rest)).ok()).unwrap_or(path)
}

/// The `Referer` without its signature, if it has one.
pub fn referer_without_signature(referer: &HeaderValue) -> Option<HeaderValue> {
    let url = str::from_utf8(referer.as_bytes()).ok()?;
    let (_, _, target) = split(url);
    let (_, rest) = in_path(target)?;
    HeaderValue::try_from([url.strip_suffix(target)?, &target_of(rest)].concat()).ok()
}

/// The `Location` with `signature`, if it would lose that, and leads to a server that `is_own`.
pub fn location_with_signature(
    location: &HeaderValue,
    signature: &str,
    is_own: impl Fn(&Authority) -> bool,
) -> Option<HeaderValue> {
    let url = str::from_utf8(location.as_bytes()).ok()?;
    let (authority, target) = match (url.strip_prefix("//"), split(url)) {
        (Some(rest), _) => (Some(split(rest).1), split(rest).2),
        (None, (Some(_), authority, target)) => (Some(authority), target),
        // Browsers read a backslash as a slash.
        (None, _) if url.starts_with('/') && !url.starts_with("/\\") => (None, url),
        (None, _) => return None,
    };
    let stays = authority.is_none_or(|it| Authority::parse(it).is_ok_and(|it| is_own(&it)));
    if !stays || in_path(target).is_some() {
        return None;
    }
    let server = url.strip_suffix(target)?;
    HeaderValue::try_from(format!("{server}/{signature}{}", target_of(target))).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_first_segment_that_begins_with_a_parameter_is_a_signature() {
        for (target, expect) in [
            ("/Policy=a&Signature=b/1/a.ts?c=/d", Some(("Policy=a&Signature=b", "/1/a.ts?c=/d"))),
            ("/Key-Pair-Id%3Dk%26Policy%3Da/a.ts", Some(("Key-Pair-Id%3Dk%26Policy%3Da", "/a.ts"))),
            ("/Policy=a?b=/c", Some(("Policy=a", "?b=/c"))),
            ("/Policy=a", Some(("Policy=a", ""))),
            ("//Policy=a/a.ts", Some(("Policy=a", "/a.ts"))),
            ("/Policy/a.ts", None),
            ("/policy=a/a.ts", None),
            ("/1/Policy=a/a.ts", None),
            ("/?Policy=a", None),
        ] {
            assert_eq!(in_path(target), expect, "{target}");
        }
    }

    #[test]
    fn only_redirects_within_the_site_get_the_signature() {
        for (location, expect) in [
            ("/b?c", Some("/Policy=p/b?c")),
            ("https://v.example", Some("https://v.example/Policy=p/")),
            ("//v.example/b", Some("//v.example/Policy=p/b")),
            ("b/c", None),
            ("/Policy=q/b", None),
            ("//other.example/b", None),
            ("/\\other.example/b", None),
            ("https://v.example@other.example/b", None),
            ("https://other.example/?to=https://v.example/", None),
        ] {
            let is_own = |it: &Authority| it.host.as_str() == "v.example";
            let got = location_with_signature(&location.parse().unwrap(), "Policy=p", is_own);
            assert_eq!(got, expect.map(HeaderValue::from_static), "{location}");
        }
    }
}
