//! Rules that purge tags after a write.

use http::Method;
use lab::{Ask, Gate, Lab, Reply};
use serde_json::json;

const SAVED: &str = "location:/edit?saved=1";

/// A mesh whose HTML has the tag `pages`, which a redirect from `/save` to the editor purges.
fn site() -> Lab {
    let when =
        json!({ "path": "/save", "status": 302, "response_header": { "Location": "*saved=*" } });
    let keys = json!({
        "origin_responses": [{ "content_types": ["text/html"], "tags": ["pages"] }],
        "rules": [{ "when": when, "purge_tags": "pages" }],
    });
    let lab = Lab::with_keys(keys, json!({}));
    lab.origin.on("/", Reply::new("cache-control:max-age=600|content-type:text/html", ""));
    lab.origin.on("/a.css", Reply::new("cache-control:max-age=600|content-type:text/css", ""));
    lab.origin.on("/save", Reply::status(302, SAVED, ""));
    lab
}

fn save(lab: &Lab) {
    lab.ask("e1", Ask::with_method(Method::POST, "/save"));
}

fn purges(lab: &Lab) -> usize {
    let scopes = lab.purged("e1").into_iter().flat_map(|purge| purge.scopes);
    scopes.filter(|scope| scope.to_string() == "tag pages").count()
}

#[test]
fn saved_write_purges_the_pages_but_no_static_file() {
    for method in [Method::POST, Method::GET] {
        let lab = site();
        let results = || ["/", "/a.css"].map(|url| lab.get("e1", url).header("x-cache"));
        results();
        assert_eq!(lab.get("e1", "/").header("surrogate-key"), "");
        lab.ask("e1", Ask::with_method(method, "/save"));
        lab.commit_changes("e1");
        assert_eq!(results(), ["Miss from shoal", "Hit from shoal"]);
    }
}

#[test]
fn other_responses_purge_nothing() {
    let lab = site();
    for (target, reply) in [
        ("/save", Reply::status(302, "location:/login", "")),
        ("/save", Reply::status(200, SAVED, "")),
        ("/save?saved=1", Reply::status(302, "location:https://shop.example/save?saved=1", "")),
        ("/save?saved=2", Reply::status(302, "location:/en/save?saved=2", "")),
        ("/other", Reply::status(302, SAVED, "")),
    ] {
        lab.origin.on(target, reply);
        lab.ask("e1", Ask::with_method(Method::POST, target).with("cookie:logged_in=1"));
    }
    assert_eq!(purges(&lab), 0);
}

#[test]
fn many_writes_cause_one_purge_in_ten_seconds_and_one_after_the_last() {
    let lab = site();
    let after = |seconds| {
        lab.wait(seconds);
        lab.run();
        purges(&lab)
    };
    (0..5).for_each(|_| save(&lab));
    assert_eq!([after(0), after(9), after(1), after(10)], [1, 1, 2, 2]);
    save(&lab);
    save(&lab);
    assert_eq!(purges(&lab), 3);
    lab.edge("e1").tag_purges.flush(lab.world("e1"));
    assert_eq!([after(0), after(10)], [4, 4]);
}

#[test]
fn write_purges_although_its_viewer_has_left() {
    let lab = site();
    let gate = Gate::default();
    lab.origin.on("/save", Reply::status(302, SAVED, "").held_at(&gate));
    lab.ask("e1", Ask::with_method(Method::POST, "/save")).hang_up();
    lab.run();
    gate.open();
    lab.run();
    assert_eq!(purges(&lab), 1);
}

#[test]
fn rule_holds_for_either_path_and_any_redirect_that_is_a_result() {
    for (path, status, location, expected) in [
        ("/blog/comments", 303, "/posts/7", 1),
        ("/comments", 303, "/posts/7", 1),
        ("/comments", 302, "/posts/7/blog/comments", 1),
        ("/comments", 302, "http://shop.example/blog/comments", 1),
        ("/comments", 302, "https://shop.example/blog/comments", 0),
        ("/comments", 303, "https://shop.example/blog/comments", 0),
        ("/comments", 308, "http://www.shop.example/comments", 0),
        ("/comments", 303, "/done?from=/comments", 1),
        ("/comments", 303, "http://origin.example/comments", 1),
        ("/comments", 302, "https://origin.example/comments", 0),
        ("/comments", 303, "/log-in?from=/comments", 0),
        ("/comments", 302, "/anmelden?ziel=/comments", 0),
        ("/comments", 302, "/login?next=/comments", 0),
        ("/comments", 302, "/login?next=%2Fcomments", 0),
    ] {
        let rules = json!([
            { "when": { "path": path, "status": status }, "purge_tags": "pages" },
            { "when": { "path": "/blog/*" }, "rewrite": "/$1" },
        ]);
        let lab = Lab::with_keys(json!({ "rules": rules }), json!({}));
        lab.origin.on("/comments", Reply::status(status, &format!("location:{location}"), ""));
        lab.ask("e1", Ask::with_method(Method::POST, "/blog/comments"));
        assert_eq!(purges(&lab), expected, "{path} {location}");
    }
}

#[test]
fn write_by_get_purges_although_its_viewer_has_left() {
    let lab = site();
    let gate = Gate::default();
    lab.origin.on("/save", Reply::status(302, SAVED, "").held_at(&gate));
    lab.get("e1", "/save").hang_up();
    lab.run();
    gate.open();
    lab.run();
    assert_eq!(purges(&lab), 1);
}
