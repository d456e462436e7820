//! The cookies that count as not sent: those that a site ignores, and our own.

use http::header::{COOKIE, HeaderName, HeaderValue};
use model::policy::Names;
use model::{CacheBehavior, Distribution, RequestHeaders};

use crate::access::is_signed_cookie;
use crate::cookies::{Cookie, filtered, is_selected, replace};
use crate::forward::Behalf;
use crate::rules::challenge;

/// Removes the cookies that `distribution` ignores from a `GET` or `HEAD` that `behavior` covers,
/// unless one of its policies lists them, and those with which viewers get restricted content. If
/// no response is ever stored, the origin gets them all. Returns the `Cookie` lines as they were
/// sent, if it changes them.
pub fn ignore(
    distribution: &Distribution,
    behavior: &CacheBehavior,
    headers: &mut RequestHeaders,
) -> Vec<(HeaderName, HeaderValue)> {
    if Behalf::of(behavior) == Behalf::OneViewer || !headers.may_have(&COOKIE) {
        return Vec::new();
    }
    let policies = [&behavior.cache_policy.cookies, &behavior.origin_request_policy.cookies];
    let is_listed = |cookie: &Cookie<'_>| {
        let mut lists = policies.iter().filter(|names| matches!(names, Names::Whitelist(_)));
        lists.any(|names| is_selected(names, cookie))
    };
    let is_ignored = |cookie: &Cookie<'_>| {
        let is_ours = is_signed_cookie(cookie.name) || cookie.name == challenge::COOKIE.as_bytes();
        is_ours || distribution.ignores_cookie(cookie.name) && !is_listed(cookie)
    };
    let (kept, has_ignored) = filtered(headers, |cookie| !is_ignored(cookie));
    if !has_ignored {
        return Vec::new();
    }
    let sent = headers.get_all(COOKIE).iter().map(|line| (COOKIE, line.clone())).collect();
    replace(headers, &kept);
    sent
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{distribution, listed, sent_fields};

    #[test]
    fn ignored_cookies_count_as_not_sent_unless_a_policy_lists_them() {
        let shop = distribution(Vec::new());
        let sent = "cookie:_ga=1; session=2|cookie:_ga_X=3; _fbp=4";
        let with = |change: &dyn Fn(&mut CacheBehavior)| {
            let mut behavior = CacheBehavior::to_origin("main");
            change(&mut behavior);
            behavior
        };
        let named = || Names::Whitelist(listed(&["_fbp"]));
        for (behavior, expect) in [
            (with(&|_| {}), "cookie:session=2"),
            (with(&|one| one.cache_policy.cookies = Names::All), "cookie:session=2"),
            (with(&|one| one.cache_policy.cookies = named()), "cookie:session=2; _fbp=4"),
            (with(&|one| one.origin_request_policy.cookies = named()), "cookie:session=2; _fbp=4"),
            (with(&|one| one.cache_policy.max_ttl_seconds = 0), sent),
        ] {
            let mut headers = sent_fields(sent);
            ignore(&shop, &behavior, &mut headers);
            assert_eq!(headers, sent_fields(expect), "{behavior:?}");
        }
        let all_count = Distribution { ignore_cookies: Vec::new(), ..shop };
        let mut headers = sent_fields("cookie:_ga=1");
        ignore(&all_count, &CacheBehavior::to_origin("main"), &mut headers);
        assert_eq!(headers, sent_fields("cookie:_ga=1"));
    }

    fn is_ignored(shop: &Distribution, name: &str) -> bool {
        let mut headers = sent_fields(&format!("cookie:{name}=1"));
        !ignore(shop, &CacheBehavior::to_origin("main"), &mut headers).is_empty()
    }

    #[test]
    fn no_usual_pattern_covers_a_session_that_is_named_after_its_application() {
        let shop = distribution(Vec::new());
        let patterns = model::distribution::USUAL_IGNORED_COOKIES;
        for start in patterns.iter().filter_map(|it| it.strip_suffix('*')) {
            for more in ["", "eway", "_shop", "2"] {
                for end in ["_session", "-session", "_session_id", "_key", "_user_remember_me"] {
                    let name = format!("{start}{more}{end}").replace("__session", "_session");
                    assert!(!is_ignored(&shop, &name), "{name}");
                }
            }
        }
        assert!(!is_ignored(&shop, "AMP_SESSION"));
    }

    #[test]
    fn usual_patterns_cover_the_cookies_of_their_trackers() {
        let shop = distribution(Vec::new());
        let names = "_ga_1A2B3C4D5E _gat _gat_UA-1-2 _gat_gtag_UA_1_2 _gac_UA-1-2 _gac_gb_1A \
            _gcl_au _dc_gtm_UA-1-2 __utma __utmt_UA-1-2 _pk_id.1.1fff _pk_ses.1.1fff _uetsid \
            _uetvid _scid _scid_r _ym_uid _ym_d _ym_visorc_12 _hjid _hjSession_12 _hjFirstSeen \
            _hjSessionUser_12 ajs_anonymous_id amplitude_id_0fshop.example AMP_0f12ab34cd \
            AMP_MKTG_0f12ab34cd mp_0f_mixpanel _hp2_id.12 _hp2_ses_props.12 _cb _cb_svref \
            _chartbeat2 __atuvc _gat_rollup __utmzzses _pk_testcookie.1.1fff _ym_metrika_enabled \
            ajs_group_properties amplitude_idundefinedshop.example amplitude_cookie_test";
        for name in names.split(' ') {
            assert!(is_ignored(&shop, name), "{name}");
        }
    }
}
