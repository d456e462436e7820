//! A folder's file that may still be written. Neither Shoal nor a browser keeps it for long,
//! whatever the site's settings are.
//!
//! The mark is a directive of `Cache-Control` (RFC 9111 §5.2.3). So it is in every 304, and the
//! first one after the file is complete removes it.

use std::time::Duration;

use http::header::{CACHE_CONTROL, EXPIRES};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::directive::CacheControl;
use crate::field;

/// The longest lifetime of such a file.
pub const LIFETIME: Duration = Duration::from_secs(2);
/// The directives that forbid caches to use a response without asking, the strictest first.
pub const FORBIDDING: [&str; 3] = ["no-store", "private", "no-cache"];

/// Always the last directive.
const MARK: &str = "shoal-unfinished";
const REPLACED: [&str; 5] = ["immutable", "max-age", "s-maxage", "stale-while-revalidate", MARK];

/// Whether `response` has the mark.
pub fn is_marked(response: &HeaderMap) -> bool {
    response.get(CACHE_CONTROL).is_some_and(|it| is_mark_in(it.as_bytes()))
}

/// The same for the value of its `Cache-Control`.
#[inline]
pub fn is_mark_in(cache_control: &[u8]) -> bool {
    cache_control.ends_with(MARK.as_bytes())
}

/// Marks `response`, and shortens its lifetimes. What forbids caching stays.
pub fn mark(response: &mut HeaderMap) {
    let control = CacheControl::plain(response);
    let lifetime = control.max_age.map_or(LIFETIME, |it| it.duration().min(LIFETIME));
    let own = format!("max-age={}, {MARK}", lifetime.as_secs());
    let is_replaced = |member: &[u8]| {
        let name = member.split(|byte| *byte == b'=').next().unwrap_or_default();
        REPLACED.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
    };
    let kept = field::all_members(response, &CACHE_CONTROL).filter(|it| !is_replaced(it));
    let value = Vec::from_iter(kept.chain([own.as_bytes()])).join(&b", "[..]);
    let forbids = |name| {
        let mut members = field::all_members(response, name);
        members.any(|it| FORBIDDING.iter().any(|word| it.eq_ignore_ascii_case(word.as_bytes())))
    };
    let others = response.keys().filter(|it| states_lifetime(it) && !forbids(it));
    let others = Vec::from_iter(others.cloned());
    others.iter().for_each(|name| drop(response.remove(name)));
    response.insert(CACHE_CONTROL, HeaderValue::try_from(value).expect("it was a header before"));
}

/// Whether the header `name` gives browsers or any CDN a lifetime.
pub fn states_lifetime(name: &HeaderName) -> bool {
    name == EXPIRES || name == "surrogate-control" || name.as_str().ends_with("cache-control")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    #[test]
    fn mark_shortens_lifetimes_and_keeps_what_forbids() {
        for (given, expected) in [
            ("", "max-age=2"),
            ("cache-control:public, Max-Age=99, s-maxage=99, immutable", "public, max-age=2"),
            (
                "cache-control:private, max-age=0|cache-control:no-store",
                "private, no-store, max-age=0",
            ),
            ("cdn-cache-control:max-age=99|expires:0|surrogate-control:max-age=9", "max-age=2"),
        ] {
            let mut response = fields(given);
            assert!(!is_marked(&response));
            for _ in 0..2 {
                mark(&mut response);
                assert_eq!(response, fields(&format!("cache-control:{expected}, {MARK}")));
            }
            assert!(is_marked(&response));
        }
        let mut response = fields("cdn-cache-control:no-store");
        mark(&mut response);
        assert_eq!(response["cdn-cache-control"], "no-store");
    }
}
