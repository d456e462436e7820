//! Behaviors that never get their requests.

use super::check;

const SIGNED: &str = "trusted_key_groups = ['g']";
const BLOCKED: &str = "fixed_response.response_code = 403";

/// Behaviors, each with its pattern and further keys.
fn listed(behaviors: &[(&str, &str)]) -> String {
    let table = |(pattern, keys): &(&str, &str)| {
        format!("[[cache_behaviors]]\npath_pattern = '{pattern}'\n{keys}\n")
    };
    behaviors.iter().map(table).collect()
}

#[test]
fn hidden_behavior_gets_a_warning_that_names_the_earlier_one() {
    for (wide, narrow) in [("/*", "/admin/*"), ("*.jpg", "/a/?.jpg"), ("a/*", "/a/*"), ("?*", "*a")]
    {
        let expect = format!("warning: cache_behaviors[1].path_pattern…[0] (\"{wide}\")…before");
        check(&listed(&[(wide, ""), (narrow, "")]), &expect);
    }
    check(&listed(&[("/admin/*", SIGNED), ("/*", "")]), "");
    check(&listed(&[("/a/?", ""), ("/a/*", "")]), "");
}

#[test]
fn hidden_behavior_is_refused_if_its_protection_is_lost() {
    for (wide, narrow, expect) in [
        ("", SIGNED, "error…without its trusted_key_groups"),
        ("trusted_key_groups = ['g', 'h']", SIGNED, "error…without its trusted_key_groups"),
        ("", BLOCKED, "error…without the fixed_response"),
        (SIGNED, BLOCKED, "error…without the fixed_response"),
        ("", "functions.viewer_request = 'f'", "error…without its viewer_request"),
        ("", "field_level_encryption = 'e'", "error…without its field_level_encryption"),
        ("", "viewer_protocol_policy = 'https-only'", "error…without its https-only"),
        ("cache_policy.dangerously_cache_private = true", "", "error…private responses"),
        (SIGNED, SIGNED, "warning"),
        (BLOCKED, SIGNED, "warning"),
        ("", "fixed_response.body = 'hello'", "warning"),
    ] {
        check(&listed(&[("/*", wide), ("/admin/*", narrow)]), expect);
    }
}

#[test]
fn default_behavior_is_hidden_by_a_pattern_for_all_paths() {
    let hidden = |keys| format!("[default_cache_behavior]\n{keys}\n{}", listed(&[("/*", "")]));
    check(&hidden(""), "");
    check(&hidden("compress = true"), "warning: default_cache_behavior: never applies");
    check(&hidden("allowed_methods = ['GET', 'HEAD']"), "warning: default_cache_behavior");
    check(&hidden(SIGNED), "error: default_cache_behavior: never applies");
}

#[test]
fn pattern_that_matches_nothing_names_the_one_to_write() {
    let site = "aliases = ['*.t.example']\nmerge_slashes = true\ndefault_root_object = 'i.html'\n";
    for (given, meant) in [
        ("https://t.example/admin/*", "/admin/*"),
        ("HTTP://t.example", "/*"),
        ("www.t.example/admin/*", "/admin/*"),
        ("*.php$", "*.php"),
        ("~.php$", "*.php"),
        ("./admin/*", "/admin/*"),
        ("/a//b/*", "/a/b/*"),
        ("/", "/i.html"),
    ] {
        let expect = format!("cache_behaviors[0].path_pattern…never matches…write \"{meant}\"");
        check(&format!("{site}{}", listed(&[(given, "")])), &format!("warning: {expect}"));
        check(&format!("{site}{}", listed(&[(given, BLOCKED)])), &format!("error: {expect}"));
    }
    for good in ["/https://*", "/www.t.example/*", "v1.2/*", "*/a", "/.git/*", "/$meta", "/", "//a"]
    {
        check(&listed(&[(good, BLOCKED)]), "");
    }
}

#[test]
fn open_pattern_across_a_signed_one_gets_a_warning() {
    let expect = "warning…\"/private/*\" and the earlier \"*.jpg\" need no signature";
    check(&listed(&[("*.jpg", ""), ("/private/*", SIGNED)]), expect);
    check(&listed(&[("/private/preview/*", ""), ("/private/*", SIGNED)]), "");
    check(&listed(&[("/public/*", ""), ("/private/*", SIGNED)]), "");
}
