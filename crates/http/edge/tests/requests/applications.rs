//! The settings that applications need: bypass, rules for the origin's responses, index files, the
//! fallback page, `Location`, `Accept` and tag headers.

use http::Method;
use lab::{Ask, Lab, Reply};
use ports::OriginError;
use serde_json::{Value, json};

const FRESH: &str = "cache-control:max-age=60";

fn with_rules(rules: Value) -> Lab {
    Lab::with_keys(json!({ "origin_responses": rules }), json!({}))
}

fn is_hit(lab: &Lab, ask: Ask) -> bool {
    lab.ask("e1", ask).header("x-cache") == "Hit from shoal"
}

#[test]
fn bypass_neither_reads_nor_fills_the_cache() {
    let bypass = json!({
        "paths": ["/admin/*"], "cookies": ["login_*"], "headers": ["x-nonce"], "query_strings": ["pre"],
    });
    let behavior = json!({ "bypass": bypass, "cache_policy": { "query_strings": "none" } });
    let lab = Lab::with_keys(json!({}), behavior);
    for target in ["/a", "/admin/a", "/a?%70re=1"] {
        lab.origin.by(target, |seen| Reply::new(FRESH, &seen.earlier.to_string()));
    }
    assert_eq!(lab.get("e1", "/a").body(), "0");
    for (target, headers, detail) in [
        ("/admin/a", "", "bypass-path"),
        ("/admin/a", "", "bypass-path"),
        ("/a", "cookie:a=b; login_1f=c", "bypass-cookie"),
        ("/a", "x-nonce:1", "bypass-header"),
        ("/a?%70re=1", "", "bypass-query"),
    ] {
        let count = lab.origin.count();
        let viewer = lab.ask("e1", Ask::get(target).with(headers));
        assert_eq!(viewer.body(), count.to_string(), "{detail}");
        assert!(viewer.header("cache-status").contains(detail), "{detail}");
    }
    assert_eq!(lab.ask("e1", Ask::get("/a").with("cookie:other=login_1")).body(), "0");
}

#[test]
fn bypass_gets_no_stale_copy_when_the_origin_fails() {
    let lab = Lab::with_keys(json!({}), json!({ "bypass": { "cookies": ["login"] } }));
    lab.origin.on("/a", Reply::new("cache-control:max-age=1, stale-if-error=60", "anonymous"));
    lab.get("e1", "/a");
    lab.origin.on("/a", Reply::failure(OriginError::Unreachable("down".into())));
    assert_eq!(lab.ask("e1", Ask::get("/a").with("cookie:login=1")).status(), 502);
}

#[test]
fn star_matches_in_names_of_cookies_and_query_parameters() {
    let policy = json!({ "cookies": { "whitelist": ["in_*"] }, "query_strings": { "allExcept": ["utm_*"] } });
    let lab = Lab::with_keys(json!({}), json!({ "cache_policy": policy }));
    lab.origin.on("/a", Reply::new(FRESH, "a"));
    lab.get("e1", "/a");
    assert!(is_hit(&lab, Ask::get("/a?utm_source=x")));
    assert!(!is_hit(&lab, Ask::get("/a").with("cookie:in_86a9=admin")));
}

#[test]
fn rules_change_headers_before_the_response_is_judged() {
    let lab = with_rules(json!([
        { "path_pattern": "/secret*", "set_headers": [{ "name": "cache-control", "value": "private" }] },
        {
            "content_types": ["image/*"], "status_codes": [200], "remove_headers": ["set-cookie"],
            "set_headers": [{ "name": "cache-control", "value": "max-age=60" }],
        },
    ]));
    for (target, status, kind, expect) in [
        ("/logo", 200, "image/png", true),
        ("/secret", 200, "image/png", false),
        ("/page", 200, "text/html", false),
        ("/none", 404, "image/png", false),
    ] {
        let headers = format!("cache-control:no-store|set-cookie:a=b|content-type:{kind}");
        lab.origin.on(target, Reply::status(status, &headers, "x"));
        lab.get("e1", target);
        assert_eq!(is_hit(&lab, Ask::get(target)), expect, "{target}");
    }
    assert_eq!(lab.get("e1", "/logo").header("set-cookie"), "");
    assert_eq!(lab.ask("e1", Ask::with_method(Method::POST, "/logo")).header("set-cookie"), "a=b");
}

#[test]
fn revalidation_does_not_undo_a_rule() {
    let set = json!([{ "name": "cache-control", "value": "max-age=60" }]);
    let lab = with_rules(json!([{ "content_types": ["image/*"], "set_headers": set }]));
    lab.origin
        .on("/a", Reply::new("cache-control:no-cache|content-type:image/png|etag:\"1\"", "a"));
    lab.get("e1", "/a");
    lab.wait(61);
    lab.origin.on("/a", Reply::status(304, "cache-control:no-cache|etag:\"1\"", ""));
    assert_eq!(lab.get("e1", "/a").header("cache-control"), "max-age=60");
    assert!(is_hit(&lab, Ask::get("/a")));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn response_that_sets_a_named_cookie_can_be_made_private() {
    let set = json!([{ "name": "cache-control", "value": "private" }]);
    let rules = json!({ "origin_responses": [{ "sets_cookie": "vary", "set_headers": set }] });
    let lab = Lab::with_keys(rules, json!({ "cache_policy": { "set_cookie": "strip" } }));
    for (cookie, expect) in [("session", true), ("vary", false)] {
        let target = format!("/{cookie}");
        lab.origin.on(&target, Reply::new(&format!("{FRESH}|set-cookie:{cookie}=vary"), "a"));
        lab.get("e1", &target);
        assert_eq!(is_hit(&lab, Ask::get(&target)), expect, "{cookie}");
    }
}

#[test]
fn max_ttl_of_a_rule_shortens_and_makes_nothing_cacheable() {
    let lab = with_rules(json!([{ "status_codes": [404], "max_ttl_seconds": 5 }]));
    lab.origin
        .on("/a", Reply::status(404, "cache-control:max-age=60, stale-while-revalidate=60", ""));
    lab.origin.on("/own", Reply::status(404, "cache-control:private", ""));
    for (target, expect) in [("/a", true), ("/own", false)] {
        lab.get("e1", target);
        assert_eq!(is_hit(&lab, Ask::get(target)), expect, "{target}");
    }
    lab.wait(5);
    lab.origin.on("/a", Reply::new(FRESH, "there"));
    assert_eq!(lab.get("e1", "/a").answer(), (200, "there".into()));
}

#[test]
fn browsers_get_their_own_lifetime_for_shared_content_only() {
    let lab = with_rules(json!([{ "browser_ttl_seconds": 5 }]));
    lab.origin.on("/a", Reply::new("cache-control:max-age=600|etag:\"1\"", "a"));
    lab.origin.on("/own", Reply::new("cache-control:no-store", "a"));
    lab.origin.on("/none", Reply::status(404, FRESH, ""));
    lab.get("e1", "/a");
    lab.wait(100);
    for headers in ["", "if-none-match:\"1\""] {
        let viewer = lab.ask("e1", Ask::get("/a").with(headers));
        assert_eq!([viewer.header("cache-control"), viewer.header("age")], ["max-age=5", ""]);
    }
    assert_eq!(lab.origin.count(), 1);
    assert_eq!(lab.get("e1", "/own").header("cache-control"), "no-store");
    assert_eq!(lab.get("e1", "/none").header("cache-control"), "max-age=60");
}

#[test]
fn directory_and_its_index_file_are_one_object() {
    let lab = Lab::with_keys(json!({ "index_file": "index.html" }), json!({}));
    lab.origin.on("/docs/index.html?a", Reply::new(FRESH, "docs"));
    assert_eq!(lab.get("e1", "/docs/?a").body(), "docs");
    assert!(is_hit(&lab, Ask::get("/docs/index.html?a")));
    for purged in ["/docs/?a", "/docs/index.html?a"] {
        lab.purge(purged);
        assert!(!is_hit(&lab, Ask::get("/docs/?a")), "{purged}");
    }
}

#[test]
fn fallback_page_is_for_page_requests_of_one_behavior() {
    let api =
        json!({ "cache_behaviors": [{ "path_pattern": "/api/*", "target_origin_id": "main" }] });
    let lab = Lab::with_keys(api, json!({ "fallback_page": "/index.html" }));
    lab.origin.on("/index.html", Reply::new(FRESH, "app"));
    for (target, status) in [("/route", 404), ("/s3", 403), ("/api/x", 404), ("/broken", 500)] {
        lab.origin.on(target, Reply::status(status, "", "error"));
    }
    for (target, accept, status, vary) in [
        ("/route", "text/html,*/*;q=0.8", 200, "Accept"),
        ("/s3", "text/html", 200, "Accept"),
        ("/route", "*/*", 404, "Accept"),
        ("/api/x", "text/html", 404, ""),
        ("/broken", "text/html", 500, ""),
    ] {
        let viewer = lab.ask("e1", Ask::get(target).with(&format!("accept:{accept}")));
        let body = if status == 200 { "app" } else { "error" };
        assert_eq!((viewer.answer(), viewer.header("vary")), ((status, body.into()), vary.into()));
    }
    let post = Ask::with_method(Method::POST, "/route").with("accept:text/html");
    assert_eq!(lab.ask("e1", post).status(), 404);
}

#[test]
fn location_loses_the_origin_path() {
    let origin = json!({ "id": "main", "domain_name": "app", "origin_path": "/v1", "rewrite_location": true });
    let lab = Lab::with_keys(json!({ "origins": [origin] }), json!({}));
    lab.origin.on("/v1/docs", Reply::status(301, "location:http://app/v1/docs/", ""));
    for method in [Method::GET, Method::POST] {
        assert_eq!(lab.ask("e1", Ask::with_method(method, "/docs")).header("location"), "/docs/");
    }
}

#[test]
fn image_server_computes_three_variants_for_all_browsers() {
    let lab = Lab::with_keys(json!({}), json!({ "cache_policy": { "normalize_accept": true } }));
    lab.origin.by("/i", |seen| {
        Reply::new("cache-control:max-age=60|vary:accept", seen.headers["accept"].to_str().unwrap())
    });
    for (accept, expect) in [
        ("accept:image/avif,image/webp,image/apng,*/*;q=0.8", "image/avif,image/webp,*/*"),
        ("accept:image/webp,image/avif,image/jxl", "image/avif,image/webp,*/*"),
        ("accept:image/webp,*/*", "image/webp,*/*"),
        ("accept:image/avif;q=0,IMAGE/WEBP", "image/webp,*/*"),
        ("accept:image/png,image/*", "*/*"),
        ("", "*/*"),
    ] {
        assert_eq!(lab.ask("e1", Ask::get("/i").with(accept)).body(), expect, "{accept}");
    }
    assert_eq!(lab.origin.count(), 3);
}

#[test]
fn surrogate_control_replaces_cache_control_only_with_a_policy() {
    let policy =
        json!({ "cache_control_targets": ["surrogate-control"], "default_ttl_seconds": 60 });
    let lab = Lab::with_keys(json!({}), json!({ "cache_policy": policy }));
    for (target, headers, expect) in [
        ("/a", "surrogate-control:content=\"ESI/1.0\"|cache-control:private", false),
        ("/b", "surrogate-control:max-age=60|cache-control:private", true),
        (
            "/c",
            "surrogate-control:no-store, content=\"BigPipe/1.0\"|cache-control:max-age=9",
            false,
        ),
    ] {
        lab.origin.on(target, Reply::new(headers, "a"));
        lab.get("e1", target);
        assert_eq!(is_hit(&lab, Ask::get(target)), expect, "{headers}");
    }
}

#[test]
fn copy_from_before_a_tag_header_was_listed_is_not_served() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:max-age=60|x-tags:a;b c", "a"));
    assert_eq!(lab.get("e1", "/a").header("x-tags"), "a;b c");
    let header = serde_json::from_value(json!({ "name": "x-tags", "separators": ";" })).unwrap();
    lab.configure(|shop| shop.purging.tag_headers = vec![header]);
    for tag in ["a", "b", "c"] {
        let viewer = lab.get("e1", "/a");
        assert_eq!([viewer.header("x-cache"), viewer.header("x-tags")], ["Miss from shoal", ""]);
        assert!(is_hit(&lab, Ask::get("/a")));
        lab.purge_tag(tag);
    }
}

#[test]
fn requests_of_the_node_itself_never_purge() {
    let purging = json!({ "purging": { "allow_from": ["::1"], "get_prefix": "/purge" } });
    let lab = Lab::with_keys(purging, json!({}));
    lab.origin.on("/purge/a", Reply::new(FRESH, "a"));
    let edge = lab.edge("e1").clone();
    lab.finish(async move {
        edge::warm(
            &edge,
            &model::Url::parse("http://shop.example/purge/a").unwrap(),
            &Default::default(),
        )
        .await
    });
    assert_eq!((lab.purged("e1").len(), lab.origin.count()), (0, 1));
}
