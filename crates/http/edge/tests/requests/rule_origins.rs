//! Rules that choose the origin.

use http::Method;
use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

/// A site whose origins send their id and the target.
fn site(rules: Value, mut keys: Value, behavior: Value) -> Lab {
    let origin = |id| json!({ "id": id, "domain_name": "origin.example" });
    keys["origins"] = json!([origin("main"), origin("relay")]);
    keys["rules"] = rules;
    let lab = Lab::with_keys(keys, behavior);
    lab.origin.otherwise(|seen| {
        let name = if seen.to == "relay" { "relay" } else { "main" };
        let status = if seen.target.contains("missing") { 404 } else { 200 };
        Reply::status(status, "cache-control:max-age=600", &format!("{name} {}", seen.target))
    });
    lab
}

fn stripping() -> Value {
    json!([{ "when": { "path": "/app/*" }, "rewrite": "/$1", "origin": "relay" }])
}

#[test]
fn each_origin_has_its_own_copies_and_a_purge_of_the_viewers_url_finds_them() {
    let lab = site(stripping(), json!({}), json!({}));
    for _ in 0..2 {
        assert_eq!(["/a", "/app/a"].map(|it| lab.get("e1", it).body()), ["main /a", "relay /a"]);
    }
    assert_eq!(lab.origin.count(), 2);
    assert_eq!(lab.ask("e1", Ask::with_method(Method::POST, "/app/a")).body(), "relay /a");
    lab.commit_changes("e1");
    assert_eq!(lab.get("e1", "/app/a").header("x-cache"), "Miss from shoal");
}

#[test]
fn first_enforced_origin_counts() {
    let rules = json!([
        { "mode": "count", "origin": "relay" },
        { "when": { "cookie": { "beta": "1" } }, "origin": "relay" },
        { "when": { "path": "/app/*" }, "rewrite": "/$1", "origin": "relay" },
    ]);
    let lab = site(rules, json!({}), json!({}));
    assert_eq!(lab.get("e1", "/a").body(), "main /a");
    assert_eq!(lab.ask("e1", Ask::get("/app/a").with("cookie:beta=1")).body(), "relay /app/a");
}

#[test]
fn pages_and_fragments_have_the_origin_of_their_own_path() {
    let pages = json!({ "custom_error_responses": [
        { "error_code": 404, "response_page_path": "/sorry", "response_code": 404 },
    ] });
    let lab = site(stripping(), pages, json!({ "esi": true, "fallback_page": "/index.html" }));
    let page = |target| lab.ask("e1", Ask::get(target).with("accept:text/html")).answer();
    assert_eq!(page("/app/missing"), (404, "main /sorry".into()));
    assert_eq!(page("/missing"), (200, "main /index.html".into()));
    let markup = "<esi:include src=/b />, <esi:include src=/app/b />";
    lab.origin.on("/page", Reply::new("surrogate-control:content=\"ESI/1.0\"", markup));
    assert_eq!(page("/app/page").1, "main /b, relay /b");
}

#[test]
fn behavior_of_the_viewers_path_restricts_too() {
    let own = json!({
        "path_pattern": "/app/*",
        "target_origin_id": "relay",
        "allowed_methods": ["GET", "HEAD"],
        "viewer_protocol_policy": "https-only",
        "bypass": { "cookies": ["session"] },
    });
    let lab = site(stripping(), json!({ "cache_behaviors": [own] }), json!({}));
    assert_eq!(lab.get("e1", "/app/a").status(), 403);
    assert_eq!(lab.ask("e1", Ask::with_method(Method::PUT, "/app/a").over_tls()).status(), 405);
    let viewer = lab.ask("e1", Ask::get("/app/a").over_tls().with("cookie:session=1"));
    assert_eq!(viewer.body(), "relay /a");
    assert!(viewer.header("cache-status").contains("bypass"));
}
