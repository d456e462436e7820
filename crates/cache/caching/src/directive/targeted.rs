//! Cache directives for certain caches only: `CDN-Cache-Control` and similar fields (RFC 9213).
//!
//! A targeted field is a structured field, parsed strictly. It is ignored if it is malformed,
//! empty, or gives a known directive a value of another type. The first field of the target list
//! that is not ignored replaces `Cache-Control` and `Expires` for this cache. All fields are still
//! passed on, for downstream caches. `Surrogate-Control` counts only with `max-age` or `no-store`.

use http::HeaderMap;
use http::header::HeaderName;
use model::FieldName;
use model::fields::stored::OWN_CACHE_CONTROL;
use sfv::{BareItem, Dictionary, ListEntry, Parser};

use crate::directive::{CacheControl, Seconds};
use crate::field;

/// The field for all CDNs (RFC 9213 §3.1).
pub static CDN_CACHE_CONTROL: HeaderName = HeaderName::from_static("cdn-cache-control");

/// The directives of the first field in `targets` that is valid and not empty (§2.2). Shoal's
/// internal one comes before them.
pub(crate) fn control(response: &HeaderMap, targets: &[FieldName]) -> Option<CacheControl> {
    let targets = targets.iter().map(FieldName::as_header);
    [&OWN_CACHE_CONTROL].into_iter().chain(targets).find_map(|name| {
        let value = field::joined(response, name)?;
        let members: Dictionary = Parser::new(&value).parse().ok()?;
        if members.is_empty() {
            return None;
        }
        let mut control = CacheControl { is_targeted: true, ..CacheControl::default() };
        for (directive, value) in &members {
            let value = match value {
                ListEntry::Item(item) => Some(&item.bare_item),
                ListEntry::InnerList(_) => None,
            };
            read(&mut control, directive.as_str(), value)?;
        }
        // That header also announces ESI and BigPipe, which must not hide a `private`.
        let is_policy = control.max_age.is_some() || control.no_store;
        (is_policy || name.as_str() != "surrogate-control").then_some(control)
    })
}

/// Reads one directive; none if its value has the wrong type (§2.1).
fn read(control: &mut CacheControl, directive: &str, value: Option<&BareItem>) -> Option<()> {
    let flag = || value?.as_boolean();
    let seconds = || value?.as_integer().map(|given| Some(Seconds::of(given.into())));
    match directive {
        "no-store" => control.no_store = flag()?,
        "no-cache" => control.no_cache = qualified(control, value?)?,
        "private" => control.private = qualified(control, value?)?,
        "public" => control.public = flag()?,
        "must-revalidate" => control.must_revalidate = flag()?,
        "proxy-revalidate" => control.proxy_revalidate = flag()?,
        "must-understand" => control.must_understand = flag()?,
        "max-age" => control.max_age = seconds()?,
        "s-maxage" => control.s_maxage = seconds()?,
        "stale-while-revalidate" => control.stale_while_revalidate = seconds()?,
        "stale-if-error" => control.stale_if_error = seconds()?,
        _ => {}
    }
    Some(())
}

/// Whether the directive applies to the whole response; a string names single fields instead.
fn qualified(control: &mut CacheControl, value: &BareItem) -> Option<bool> {
    match value.as_string() {
        Some(names) => Some(!control.withholds(Some(names.as_str().as_bytes()))),
        None => value.as_boolean(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    fn targets() -> [FieldName; 2] {
        ["Shoal-Cache-Control", "CDN-Cache-Control"].map(|name| FieldName::parse(name).unwrap())
    }

    fn said(lines: &str) -> CacheControl {
        CacheControl::of(&fields(lines), &targets())
    }

    fn lifetime(lines: &str) -> Option<Seconds> {
        said(lines).max_age
    }

    #[test]
    fn a_targeted_field_replaces_cache_control() {
        // RFC 9213 §2.2: other fields are not considered, even for what it does not mention.
        let control = said("cdn-cache-control:max-age=60|cache-control:no-store, s-maxage=5");
        assert!(control.is_targeted && !control.no_store && control.s_maxage.is_none());
        assert_eq!(control.max_age, Some(Seconds::of(60)));
        let control = said("cdn-cache-control:foo|cache-control:no-store, max-age=60");
        assert!(control.is_targeted && !control.no_store && control.max_age.is_none());
    }

    #[test]
    fn the_most_specific_valid_field_wins() {
        // RFC 9213 §2.2: the first valid, non-empty field of the target list.
        let rest = "cdn-cache-control:max-age=2|cache-control:max-age=3";
        for (first, expect) in [
            ("shoal-cache-control:max-age=1", 1),
            ("shoal-cache-control:", 2),
            ("shoal-cache-control:  ", 2),
            ("shoal-cache-control:max-age=1,", 2),
            ("x:y", 2),
        ] {
            let found = lifetime(&format!("{first}|{rest}"));
            assert_eq!(found, Some(Seconds::of(expect)), "{first}");
        }
    }

    #[test]
    fn a_malformed_or_mistyped_field_is_ignored() {
        // RFC 9213 §2.1, RFC 9651 §4.2: strict parsing, no repair.
        for bad in [
            "max-age=10000, &&&&&",
            "max-age=\"10000\"",
            "max-age=1.5",
            "max-age=ten",
            "max-age",
            "max-age =100",
            "max-age= 100",
            "MaX-aGe=3600",
            "no-store=1",
            "public=\"x\"",
            "private=(a b)",
            "max-age=60, no-cache=5",
            "max-age=60,,",
        ] {
            let control = said(&format!("cdn-cache-control:{bad}|cache-control:no-store"));
            assert!(control.no_store && !control.is_targeted, "{bad}");
        }
    }

    #[test]
    fn directives_are_typed() {
        // RFC 9213 §2.1, RFC 9111 §1.2.2.
        for (value, expect) in [
            ("max-age=60", 60),
            ("max-age=60;q=1", 60),
            ("max-age=60, max-age=30, x", 30),
            ("max-age=30, max-age=60", 60),
            ("max-age=-5", 0),
            ("max-age=2147483648", 1 << 31),
            ("max-age=99999999999", 1 << 31),
            ("foobar, max-age=3600", 3600),
            ("foobar=(a b);c, max-age=3600", 3600),
        ] {
            let found = lifetime(&format!("cdn-cache-control:{value}"));
            assert_eq!(found, Some(Seconds::of(expect)), "{value}");
        }
        let lines = "cdn-cache-control:no-store, private|cdn-cache-control:no-cache=?0, public";
        let control = said(lines);
        assert!(control.no_store && control.private && control.public && !control.no_cache);
        let all = "must-revalidate, proxy-revalidate, must-understand, s-maxage=1, \
                   stale-while-revalidate=2, stale-if-error=3";
        let control = said(&format!("cdn-cache-control:{all}"));
        assert!(control.must_revalidate && control.proxy_revalidate && control.must_understand);
        let seconds = [control.s_maxage, control.stale_while_revalidate, control.stale_if_error];
        assert_eq!(seconds, [1, 2, 3].map(|count| Some(Seconds::of(count))));
    }

    #[test]
    fn a_string_qualifies_no_cache_and_private() {
        // RFC 9111 §5.2.2.4 and §5.2.2.7.
        let control = said("cdn-cache-control:no-cache=\"A, b\", private=\"c\"");
        let withheld: Vec<&str> = control.withheld.iter().map(HeaderName::as_str).collect();
        assert_eq!(withheld, ["a", "b", "c"]);
        assert!(!control.no_cache && !control.private);
        assert!(said("cdn-cache-control:private=\"\"").private);
    }

    #[test]
    fn fields_outside_the_target_list_are_ignored() {
        let headers = fields("other-cache-control:no-store|cdn-cache-control:no-store");
        assert!(!CacheControl::of(&headers, &[]).no_store);
        assert!(CacheControl::of(&headers, &targets()).no_store);
    }
}
