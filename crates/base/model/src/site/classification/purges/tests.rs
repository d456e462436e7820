//! Changes of a site, and the purges that go with them.

use serde_json::{Value, json};

use super::*;
use crate::rollout::{Lineage, RolloutId};

const KEEP: &str = "";
const SOFT: &str = "soft /*";
const HARD: &str = "hard /*";

fn site(mut keys: Value) -> Distribution {
    keys["name"] = json!("shop");
    if keys.get("origin").or(keys.get("origins")).is_none() {
        keys["origin"] = json!("http://app");
    }
    serde_json::from_value(keys.clone()).unwrap_or_else(|error| panic!("{keys}: {error}"))
}

fn purges(old: &Distribution, new: &Distribution) -> String {
    let text = |purge: &Invalidation| {
        let scopes: Vec<_> = purge.scopes.iter().map(Scope::to_string).collect();
        format!("{} {}", purge.effect, scopes.join(" "))
    };
    new.purges_after(old).iter().map(text).collect::<Vec<_>>().join(", ")
}

/// Each case has two values, the purges from the first to the second, and those of the way back.
#[track_caller]
fn check(keys: impl Fn(Value) -> Value, cases: Value) {
    for case in cases.as_array().unwrap() {
        let old = site(keys(case[0].clone()));
        let new = site(keys(case[1].clone()));
        assert_eq!(purges(&old, &new), case[2], "{case}");
        assert_eq!(purges(&new, &old), case[3], "back: {case}");
        assert_eq!(purges(&new, &new), KEEP, "{case}");
    }
}

#[test]
fn narrower_sharing_is_hard_and_a_shorter_lifetime_soft() {
    let public = json!({ "share_if_public": true });
    let cases = json!([
        [{ "dangerously_cache_private": true }, {}, HARD, KEEP],
        [public, {}, HARD, KEEP],
        [{ "share_despite_cookie": "if-ttl" }, {}, HARD, KEEP],
        [{ "share_despite_cookie": "if-equal" }, {}, KEEP, KEEP],
        [public, { "share_if_public": true, "share_despite_cookie": "if-equal" }, HARD, KEEP],
        [{ "set_cookie": "share" }, { "set_cookie": "strip" }, HARD, KEEP],
        [{ "min_ttl_overrides_no_cache": true }, {}, HARD, KEEP],
        [{}, { "cookies": { "whitelist": ["session"] } }, HARD, KEEP],
        [{}, { "headers": { "whitelist": ["x-key"] } }, HARD, KEEP],
        [{ "query_strings": { "allExcept": ["a"] } }, {}, HARD, KEEP],
        [{}, { "cache_control_targets": [] }, HARD, HARD],
        [{}, { "max_ttl_seconds": 0 }, HARD, KEEP],
        [{}, { "max_ttl_seconds": 60 }, SOFT, KEEP],
        [{ "min_ttl_seconds": 60 }, {}, SOFT, KEEP],
        [{ "default_ttl_seconds": 600 }, {}, SOFT, KEEP],
        [{}, { "default_ttl_seconds": 5 }, SOFT, SOFT],
        [{ "stale_while_revalidate_seconds": 60 }, {}, SOFT, KEEP],
        [{ "stale_if_error_seconds": 60 }, {}, SOFT, KEEP],
        [{}, { "collapse_timeout_ms": 5, "enable_accept_encoding_gzip": true }, KEEP, KEEP],
    ]);
    check(|policy| json!({ "default_cache_behavior": { "cache_policy": policy } }), cases);
    let cases = json!([
        [{}, { "bypass": { "cookies": ["session"] } }, HARD, KEEP],
        [{}, { "bypass": { "paths": ["/cart"] } }, KEEP, KEEP],
        [{ "trusted_key_groups": ["a"] }, {}, HARD, KEEP],
        [{ "trusted_key_groups": ["a"] }, { "trusted_key_groups": ["b"] }, KEEP, KEEP],
        [{}, { "origin_request_policy": { "headers": "allViewer" } }, HARD, HARD],
        [{}, { "origin_request_policy": { "vary_by_headers": true } }, HARD, KEEP],
        [{}, { "compress": true }, KEEP, KEEP],
    ]);
    check(|behavior| json!({ "default_cache_behavior": behavior }), cases);
}

#[test]
fn another_origin_is_soft_and_another_way_to_the_same_one_purges_nothing() {
    let header = |name, value| json!({ "custom_headers": [{ "name": name, "value": value }] });
    let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
    let bucket =
        |name, tls| json!({ "domain_name": name, "protocol_policy": tls, "access": access });
    let cases = json!([
        [{}, { "domain_name": "other" }, SOFT, SOFT],
        [{}, { "http_port": 81 }, SOFT, SOFT],
        [{}, { "origin_path": "/staging" }, SOFT, SOFT],
        [{}, { "host": "origin" }, SOFT, SOFT],
        [{}, { "protocol_policy": "https-only" }, SOFT, SOFT],
        [header("x-key", "1"), header("x-tenant", "1"), SOFT, SOFT],
        [header("x-key", "1"), header("x-key", "2"), KEEP, KEEP],
        [{}, { "host": "viewer", "via": ["a"], "sni": "b", "roots": "PEM" }, KEEP, KEEP],
        [{}, { "rewrite_location": true, "http_version": "http2" }, KEEP, KEEP],
        [bucket("s3", "http-only"), bucket("s3", "https-only"), KEEP, KEEP],
        [bucket("s3:9000", "http-only"), bucket("s3:9000", "https-only"), KEEP, KEEP],
        [bucket("s3:9000", "http-only"), bucket("s3:9001", "https-only"), SOFT, SOFT],
    ]);
    let keys = |mut origin: Value| {
        origin.as_object_mut().unwrap().entry("domain_name").or_insert(json!("app"));
        json!({ "origins": [origin] })
    };
    check(keys, cases);
}

#[test]
fn pool_keeps_its_copies_while_one_member_stays() {
    let cases = json!([
        ["a:1", ["a:1", "b:1"], KEEP, KEEP],
        [["a:1", "b:1"], ["b:1 weight=2", "c:1"], KEEP, KEEP],
        [["a:1", "b:1"], ["c:1", "d:1"], SOFT, SOFT],
        [["a:1", "b:1 backup"], ["c:1", "b:1 backup"], SOFT, SOFT],
    ]);
    check(|origin| json!({ "origin": origin }), cases);
    let failover = |names: Value| {
        let origins = [0, 1].map(|at| json!({ "id": format!("o{at}"), "domain_name": names[at] }));
        let groups = json!([{ "id": "origin", "members": ["o0", "o1"] }]);
        json!({ "origins": origins, "origin_groups": groups })
    };
    let cases = json!([[["a", "b"], ["a", "c"], SOFT, SOFT], [["a", "b"], ["b", "a"], SOFT, SOFT]]);
    check(failover, cases);
}

#[test]
fn origin_that_a_rule_or_function_chooses_is_compared_too() {
    let origins = |name| json!([{ "domain_name": "app" }, { "id": "api", "domain_name": name }]);
    let rules = json!([{ "when": { "path": "/api/*" }, "origin": "api" }]);
    let cases = json!([["a", "b", "soft /api/*", "soft /api/*"]]);
    check(|name| json!({ "origins": origins(name), "rules": rules }), cases.clone());
    let behaviors = json!([{ "path_pattern": "/api/*", "functions": { "viewer_request": "f" } }]);
    check(|name| json!({ "origins": origins(name), "cache_behaviors": behaviors }), cases);
    check(|name| json!({ "origins": origins(name) }), json!([["a", "b", KEEP, KEEP]]));
}

#[test]
fn only_the_paths_whose_behavior_changes_are_purged() {
    let ttl = |pattern, seconds| {
        let policy = json!({ "max_ttl_seconds": seconds });
        json!({ "path_pattern": pattern, "cache_policy": policy })
    };
    let png = ttl("*.png", 60);
    let cases = json!([
        [[ttl("/api/*", 9), png], [ttl("/api/*", 1), png], "soft /api/*", KEEP],
        [[], [png], "soft /*.png /*.png?*", "soft /*.png /*.png?*"],
        [[], [ttl("/me", 0), ttl("v?/a+b*", 1)], "hard /me /me?*, soft /v*/a*b*", "soft /v*/a*b*"],
        [[png, ttl("/api/v1/*", 1)], [ttl("/api/v1/*", 1), png], "soft /api/v1/*", KEEP],
        [[], [ttl("/1*2*3*4*5*6*7*8*9*", 1)], SOFT, SOFT],
    ]);
    check(|behaviors| json!({ "cache_behaviors": behaviors }), cases);
    let keys = |policy| json!({ "default_cache_behavior": { "cache_policy": policy }, "cache_behaviors": [png] });
    check(keys, json!([[{}, { "max_ttl_seconds": 5 }, "soft the default behavior", KEEP]]));
}

#[test]
fn rules_purge_if_fewer_viewers_share() {
    let guard = |path: Value, url, shared| {
        let auth = json!({ "url": url, "shared": shared });
        json!([{ "when": { "path": path }, "forward_auth": auth }])
    };
    let shared = guard(json!("/a/*"), "http://auth/", true);
    let with_session = json!({ "path": "/me/*", "cookie": { "session": "*" } });
    let cases = json!([
        [shared, guard(json!("/a/*"), "http://auth/", false), HARD, KEEP],
        [shared, [], HARD, KEEP],
        [guard(json!(["/a/*", "/b/*"]), "http://auth/", true), shared, HARD, KEEP],
        [shared, guard(json!("/a/*"), "http://other/", true), KEEP, KEEP],
        [[], [{ "when": { "cookie": { "session": "*" } }, "bypass_cache": true }], HARD, KEEP],
        [[], [{ "when": { "path": "/cart" }, "bypass_cache": true }], KEEP, KEEP],
        [[], [{ "when": { "path": "/v2/*", "method": "HEAD" }, "bypass_cache": true }], KEEP, KEEP],
        [[], [{ "when": with_session, "bypass_cache": true }], "hard /me/*", KEEP],
        [[], [{ "when": { "path": "/a" }, "block": true }], KEEP, KEEP],
    ]);
    check(|rules| json!({ "rules": rules }), cases);
}

#[test]
fn origin_responses_purge_the_copies_that_they_would_have_changed() {
    let headers = json!([{ "name": "cache-control", "value": "max-age=60" }]);
    let news = json!({ "path_pattern": "/news/*", "max_ttl_seconds": 60 });
    let of_target = json!({ "set_headers": headers, "redirect_target": true });
    let all = json!({ "max_ttl_seconds": 5 });
    let cases = json!([
        [[], [{ "tags": ["pages"] }], HARD, KEEP],
        [[{ "tags": ["pages"] }], [{ "tags": ["pages"], "browser_ttl_seconds": 5 }], KEEP, KEEP],
        [[], [{ "path_pattern": "/a/*", "content_encoding": "gzip" }], "hard /a/*", "hard /a/*"],
        [[{ "set_headers": headers }], [], HARD, HARD],
        [[{ "set_headers": headers }], [of_target], HARD, HARD],
        [[], [news], "soft /news/*", KEEP],
        [[news, all], [all, news], SOFT, SOFT],
        [[{ "default_ttl_seconds": 9 }], [{ "default_ttl_seconds": 5 }], SOFT, KEEP],
    ]);
    check(|rules| json!({ "origin_responses": rules }), cases);
}

#[test]
fn only_a_long_ttl_of_an_error_is_worth_a_purge() {
    let keys = |ttl| {
        let error = json!({ "error_code": 403, "error_caching_min_ttl_seconds": ttl });
        json!({ "custom_error_responses": [error] })
    };
    check(keys, json!([[10, 0, KEEP, KEEP], [11, 0, SOFT, KEEP]]));
}

#[test]
fn candidate_keeps_its_own_copies_but_later_changes_reach_them() {
    let private = json!({ "cache_policy": { "dangerously_cache_private": true } });
    let first = site(json!({ "default_cache_behavior": private }));
    let mut promoted = site(json!({
        "default_cache_behavior": private, "cache_behaviors": [{ "path_pattern": "/me/*" }],
    }));
    let lineage = Lineage::of_candidate(RolloutId(1), (&first, &promoted), true, |_| false);
    lineage.stamp(&mut promoted);
    assert_eq!(purges(&first, &promoted), KEEP);
    let mut rolled_back = first;
    lineage.stamp(&mut rolled_back);
    assert_eq!(purges(&promoted, &rolled_back), "hard /me/*");
}
