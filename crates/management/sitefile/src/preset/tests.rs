//! What presets expand to, and how a site's own keys override them.

use std::path::Path;

use model::Distribution;
use model::policy::Names;

use super::*;
use crate::site::Site;

fn read(preset: &str, rest: &str) -> (Distribution, Vec<String>) {
    let text = format!("[[site]]\nname = 'a'\norigin = 'http://app'\npreset = '{preset}'\n{rest}");
    let mut site = Site::parse(&text).unwrap();
    let warnings = site.warnings_in(Path::new("site.toml"));
    (site.distribution.remove(0), warnings)
}

#[test]
fn presets_are_plain_settings_that_trust_nobody() {
    for (name, preset) in names().iter().zip(Preset::value_variants()) {
        let (site, _) = read(&name.to_uppercase(), "");
        assert_eq!(lint::inspect(&site), [], "{name}");
        assert!(!site.purging.has_senders(), "{name}");
        let plain = Distribution::of_origin(site.name.clone(), "http://app").unwrap();
        assert_eq!(crate::with_defaults(plain, Some(*preset)).unwrap(), site, "{name}");
        for (_, behavior) in site.behaviors() {
            let queries = &behavior.cache_policy.query_strings;
            let keyed = ["utm_source", "gclid", "CMCD", "_HLS_msn", "p"].map(|it| queries.has(it));
            assert_eq!(keyed, [false, false, false, true, true], "{name}");
        }
    }
}

#[test]
fn own_keys_override_and_the_others_stay() {
    let own = "purging = { allow_from = ['192.0.2.7'], get_prefix = false }\n\
        [site.default_cache_behavior]\ncompress = false\n\
        cache_policy = { default_ttl_seconds = 5, query_strings.whitelist = ['p'] }";
    let (site, warnings) = read("wordpress", own);
    let behavior = &site.default_cache_behavior;
    assert_eq!((behavior.compress, behavior.cache_policy.default_ttl_seconds), (false, 5));
    assert_eq!(behavior.cache_policy.query_strings, Names::Whitelist(vec!["p".into()]));
    assert_eq!(behavior.bypass, read("wordpress", "").0.default_cache_behavior.bypass);
    assert_eq!((site.purging.allow_from.len(), site.purging.get_prefix), (1, None));
    assert_eq!(warnings, [""; 0]);
}

#[test]
fn nextjs_url_is_on_unless_the_site_turns_it_off() {
    assert_eq!(read("nextjs", "").0.nextjs_images, Some(true));
    assert_eq!(read("nextjs", "nextjs_images = false").0.nextjs_images, Some(false));
}

#[test]
fn behaviors_of_the_site_keep_the_bypass_but_not_the_fallback() {
    let own = "[[site.cache_behaviors]]\npath_pattern = '/x/*'\n\
        cache_policy.max_ttl_seconds = 0";
    let (site, warnings) = read("spa", own);
    assert_eq!(site.cache_behaviors[0].bypass, site.default_cache_behavior.bypass);
    assert_eq!(site.cache_behaviors[0].fallback_page, None);
    assert_eq!(warnings, [""; 0], "the preset's default TTL is not the author's mistake");
}

#[test]
fn behaviors_of_the_site_inherit_its_own_bypass() {
    let own = "default_cache_behavior.bypass.cookies = ['mine']\n\
        [[site.cache_behaviors]]\npath_pattern = '/x/*'";
    let (site, _) = read("spa", own);
    assert_eq!(site.cache_behaviors[0].bypass.cookies[0].as_str(), "mine");
    assert_eq!(site.cache_behaviors[0].bypass, site.default_cache_behavior.bypass);
}

#[test]
fn behaviors_of_the_preset_keep_the_access_rules_of_the_site() {
    let own = "default_cache_behavior.trusted_key_groups = ['paid']\n\
        default_cache_behavior.cache_policy.default_ttl_seconds = 86400\n\
        [[site.cache_behaviors]]\npath_pattern = '/build/*'";
    let (site, _) = read("symfony", own);
    assert_eq!(site.cache_behaviors.len(), 3);
    for behavior in &site.cache_behaviors {
        assert_eq!(behavior.trusted_key_groups, site.default_cache_behavior.trusted_key_groups);
        assert_eq!(behavior.bypass.cookies, []);
    }
}

#[test]
fn behavior_for_playlists_alone_replaces_their_ttl() {
    for (pattern, ttl) in [("*.m3u8", 5), ("/vod/*.m3u8", 5), ("/vod/*", 1)] {
        let keys = format!("path_pattern = '{pattern}', cache_policy.default_ttl_seconds = 5");
        let (site, _) = read("video", &format!("cache_behaviors = [{{ {keys} }}]"));
        assert_eq!(site.origin_responses[0].default_ttl_seconds, Some(ttl), "{pattern}");
    }
}

#[test]
fn lists_add_up_and_an_empty_one_clears() {
    for (own, expect) in [
        ("['mine', 'NO_CACHE']", &["mine", "NO_CACHE", "SESS*", "SSESS*"][..]),
        ("'mine'", &["mine", "SESS*", "SSESS*", "NO_CACHE"]),
        ("[]", &[]),
    ] {
        let (site, _) = read("drupal", &format!("default_cache_behavior.bypass.cookies = {own}"));
        let cookies = site.default_cache_behavior.bypass.cookies.iter().map(|it| it.as_str());
        assert_eq!(Vec::from_iter(cookies), expect);
    }
    let own = "rules = []\ncache_behaviors = []\nignore_cookies = 'mine'\n\
        default_cache_behavior.cache_policy.query_strings.allExcept = 'ref'";
    let (site, _) = read("wordpress", own);
    assert!(site.rules.is_empty() && site.cache_behaviors.is_empty());
    assert!(
        ["mine", "_ga"]
            .iter()
            .all(|name| site.ignore_cookies.iter().any(|it| it.as_str() == *name))
    );
    let queries = &site.default_cache_behavior.cache_policy.query_strings;
    assert_eq!(["ref", "gclid", "p"].map(|it| queries.has(it)), [false, false, true]);
}

#[test]
fn every_preset_takes_a_fixed_response_and_a_cleared_selection() {
    for name in names() {
        read(&name, "default_cache_behavior.fixed_response.response_code = 503");
        let (site, _) =
            read(&name, "default_cache_behavior.cache_policy.query_strings.allExcept = []");
        assert!(
            site.behaviors().all(|(_, it)| it.cache_policy.query_strings == Names::All),
            "{name}"
        );
    }
}

#[test]
fn unknown_preset_is_an_error_that_lists_the_known_ones() {
    let text = "[[distribution]]\nname = 'a'\norigin = 'http://app'\npreset = 'joomla'";
    let error = Site::parse(text).unwrap_err().summary("site.toml");
    let start = "site.toml:4:10: distribution[0].preset: expected one of: wordpress, drupal";
    assert!(error.starts_with(start), "{error}");
}

#[test]
fn no_cookie_bypasses_the_cache_for_static_files() {
    for (preset, path) in [
        ("wordpress", "/wp-content/themes/a/a.css"),
        ("wordpress", "/blog/wp-includes/js/a.js"),
        ("drupal", "/sites/default/files/css/a.css"),
        ("magento", "/static/version1/frontend/js/view/checkout/a.js"),
        ("mediawiki", "/w/load.php"),
        ("symfony", "/build/a.js"),
        ("nextjs", "/_next/static/css/a.css"),
    ] {
        let (site, _) = read(preset, "default_cache_behavior.bypass.cookies = ['mine']");
        let covers = |pattern: &model::behavior::PathPattern| {
            model::Wildcard::Star.matches(pattern.as_str(), path)
        };
        let mut behaviors = site.cache_behaviors.iter();
        let behavior = behaviors.find(|it| it.path_pattern.as_ref().is_some_and(covers)).unwrap();
        assert_eq!(
            (behavior.bypass.cookies.len(), behavior.esi),
            (0, preset == "symfony"),
            "{path}"
        );
    }
}

#[test]
fn cookies_of_consent_banners_are_ignored_besides_the_usual_ones() {
    let (site, _) = read("wordpress", "");
    let is_ignored = |name: &str| site.ignore_cookies.iter().any(|it| it.matches(name.as_bytes()));
    assert!(
        ["_ga", "cmplz_marketing", "sbjs_first", "wordpress_test_cookie"]
            .into_iter()
            .all(is_ignored)
    );
    assert!(!is_ignored("wordpress_logged_in_1"));
}

#[test]
fn later_behavior_gives_no_longer_ttl_to_the_playlists_of_an_earlier_one() {
    let behavior = |pattern, seconds| {
        format!(
            "[[site.cache_behaviors]]\npath_pattern = '{pattern}'\n\
             cache_policy.default_ttl_seconds = {seconds}\n"
        )
    };
    for (seconds, is_refused) in [(1, true), (3600, false)] {
        let behaviors = behavior("/live/*", seconds) + &behavior("*.m3u8", 3600);
        let text = format!("[[site]]\nname = 'a'\norigin = 'app'\npreset = 'video'\n{behaviors}");
        let mistake = crate::Site::parse_unchecked(&text).err().map(|it| format!("{it:?}"));
        assert_eq!(mistake.is_some_and(|it| it.contains("earlier live/*")), is_refused, "{text}");
    }
}
