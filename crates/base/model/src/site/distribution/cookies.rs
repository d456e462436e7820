//! Cookies that a distribution ignores: scripts of analytics and advertising set them in browsers,
//! and only these scripts read them. If they counted, nearly every request would have a cookie, and
//! few pages could come from the cache.

use crate::name_pattern::NamePattern;

/// What is ignored unless a distribution says otherwise.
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
