//! Cookies that a distribution ignores: scripts of analytics and advertising set them in browsers,
//! and only these scripts read them. If they counted, nearly every request would have a cookie, and
//! few pages could come from the cache.

use super::Distribution;
use crate::name_pattern::NamePattern;

/// What is ignored unless a distribution says otherwise. Stored documents spell this list out, so
/// [`Distribution::ignores_cookie`] narrows its patterns.
pub const USUAL: [&str; 39] = [
    // Google Analytics, Ads and Tag Manager.
    "_ga",
    "_ga_*",
    "_gid",
    "_gat*",
    "_gac_*",
    "_gcl_*",
    "_dc_gtm_*",
    "__utm*",
    "__gads",
    "__gpi",
    // Matomo.
    "_pk_*",
    // Meta, Microsoft, LinkedIn, Pinterest, Reddit, Snapchat, TikTok, X and Yandex.
    "_fbp",
    "_fbc",
    "_clck",
    "_clsk",
    "_uet*",
    "li_fat_id",
    "_pin_unauth",
    "_rdt_uuid",
    "_scid*",
    "_ttp",
    "_twclid",
    "_ym_*",
    // Hotjar, Segment, Amplitude, Mixpanel, Heap, Chartbeat and Quantcast.
    "_hj*",
    "ajs_*",
    "amplitude*",
    "AMP_*",
    "mp_*_mixpanel",
    "_hp2_*",
    "_cb",
    "_cb_*",
    "_chartbeat*",
    "__qca",
    // HubSpot and AddThis.
    "__hstc",
    "__hssc",
    "__hssrc",
    "hubspotutk",
    "__atuv*",
    // Set by old versions of Drupal to find out whether scripts run.
    "has_js",
];

/// The cookies that are ignored by default.
pub(super) fn usual() -> Vec<NamePattern> {
    let read = |name| NamePattern::parse(name).expect("a test reads all of them");
    USUAL.map(read).into()
}

impl Distribution {
    /// Whether `ignore_cookies` covers the cookie called `name`.
    pub fn ignores_cookie(&self, name: &[u8]) -> bool {
        self.ignore_cookies.iter().any(|it| it.matches(name) && is_meant_by(it.as_str(), name))
    }
}

/// Whether a `name` that matches `pattern` is one that the pattern's tracker uses. Frameworks name a
/// session after the application: `_gateway_session` matches `_gat*`.
fn is_meant_by(pattern: &str, name: &[u8]) -> bool {
    let Some(start) = pattern.strip_suffix('*') else { return true };
    let rest = &name[start.len()..];
    let after = |word: &str| rest.strip_prefix(word.as_bytes());
    let is_any = |words: &[&str]| words.iter().any(|it| rest == it.as_bytes());
    let is_id = |text: &[u8]| !text.iter().any(u8::is_ascii_lowercase);
    let is_hex = |text: &[u8]| text.iter().all(u8::is_ascii_hexdigit);
    match start {
        "_ga_" | "_dc_gtm_" | "_chartbeat" => is_id(rest),
        // Sites choose the name of a tracker, as in `_gat_rollup`.
        "_gat" => rest.is_empty() || after("_").is_some_and(|name| !is_of_application(name)),
        "_gac_" => is_id(after("gb").unwrap_or(rest)),
        "_gcl_" | "__atuv" | "_scid" => rest.len() <= 2,
        "__utm" => rest.len() <= 2 || rest == b"zzses" || after("t_").is_some_and(is_id),
        "_pk_" if after("testcookie").is_some() => true,
        // Such as `_pk_id.1.1fff`.
        "_pk_" | "_hp2_" => rest.rsplit(|it| *it == b'.').next().is_some_and(is_hex),
        "_uet" => is_any(&["sid", "sid_exp", "vid", "vid_exp", "msclkid"]),
        "_ym_" => {
            is_any(&["uid", "d", "isad", "hostIndex"])
                || after("visorc").or(after("metrika_enabled")).is_some_and(is_id)
        }
        "_hj" => rest == b"id" || rest.first().is_some_and(u8::is_ascii_uppercase),
        "ajs_" => {
            is_any(&["anonymous_id", "user_id", "user_traits", "group_id", "group_properties"])
        }
        "amplitude" => after("_id").is_some() || rest == b"_cookie_test",
        "AMP_" => rest == b"TOKEN" || is_hex(after("MKTG_").unwrap_or(rest)),
        "_cb_" => is_any(&["ls", "svref", "cp"]),
        _ => true,
    }
}

/// Whether `name` has a word by which frameworks call the cookies of a login.
fn is_of_application(name: &[u8]) -> bool {
    let name = String::from_utf8_lossy(name).to_lowercase();
    ["sess", "key", "token", "auth", "remember", "csrf"].iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_usual_cookie_is_a_pattern() {
        for (pattern, name) in usual().iter().zip(USUAL) {
            assert_eq!(pattern.as_str(), name);
        }
    }

    #[test]
    fn no_usual_cookie_is_one_that_servers_use() {
        let names = [
            "session",
            "sessionid",
            "JSESSIONID",
            "PHPSESSID",
            "connect.sid",
            "csrftoken",
            "wordpress_logged_in_0f",
            "wp-settings-1",
            "woocommerce_cart_hash",
            "laravel_session",
            "_shopify_s",
            "_csrf",
            "_session_id",
            "_gitlab_session",
            "__Host-id",
            "_gaexp",
            "cart",
        ];
        for name in names {
            let ignores = |pattern: &NamePattern| pattern.matches(name.as_bytes());
            assert!(!usual().iter().any(ignores), "{name}");
        }
    }
}
