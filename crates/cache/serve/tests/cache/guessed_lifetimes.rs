//! Where neither origin nor site gives a lifetime, a copy only answers requests like the first.

use lab::{Ask, Lab, Reply, Seen};
use serde_json::json;

const OLD: &str = "last-modified:Sat, 01 Jan 1994 00:00:00 GMT";

fn value<'a>(seen: &'a Seen, name: &str) -> &'a str {
    seen.headers.get(name).map_or("none", |it| it.to_str().unwrap())
}

#[test]
fn anonymous_copy_answers_credentials_only_for_a_static_asset() {
    for (path, content_type, is_asset) in [
        ("/a", "text/html", false),
        ("/a.png", "text/html", false),
        ("/a.zip", "application/zip", false),
        ("/a.png", "image/png", true),
    ] {
        for name in ["cookie", "authorization", "x-api-key"] {
            let lab = Lab::three_tiers();
            let lines = format!("{OLD}|content-type:{content_type}");
            lab.origin.by(path, move |seen| Reply::new(&lines, value(seen, name)));
            lab.get("e1", path);
            assert_eq!(lab.get("e1", path).header("x-cache"), "Hit from shoal");
            let viewer = lab.ask("e1", Ask::get(path).with(&format!("{name}:ann")));
            assert_eq!(viewer.body(), if is_asset { "none" } else { "ann" }, "{path} {name}");
        }
    }
}

#[test]
fn page_that_was_compared_answers_all_until_it_changes() {
    let lab = Lab::three_tiers();
    let lines = format!("{OLD}|etag:\"1\"|content-type:text/html");
    lab.origin.by("/a", move |seen| Reply::new(&lines, "page").or_not_modified(seen));
    let get = |user| lab.ask("e1", Ask::get("/a").with(&format!("cookie:{user}")));
    lab.get("e1", "/a");
    for _ in 0..2 {
        let viewers = ["ann", "bob", "cat"].map(get);
        assert_eq!(viewers[2].header("x-cache"), "Hit from shoal");
        assert_eq!(viewers[2].header("shoal-anonymous"), "");
        lab.wait(200);
    }
    let lines = format!("{OLD}|etag:\"2\"|content-type:text/html");
    lab.origin.by("/a", move |seen| Reply::new(&lines, value(seen, "cookie")));
    assert_eq!(["ann", "bob"].map(|user| get(user).body()), ["ann", "bob"]);
}

#[test]
fn accept_selects_pages_and_errors_but_no_downloads() {
    for (status, content_type, selects) in [
        (200, "text/html", true),
        (200, "application/vnd.oci.image.index.v1+json", true),
        (200, "application/xml", true),
        (404, "text/plain", true),
        (200, "application/zip", false),
    ] {
        let lab = Lab::three_tiers();
        let lines = format!("{OLD}|content-type:{content_type}");
        lab.origin.by("/a", move |seen| Reply::status(status, &lines, value(seen, "accept")));
        let get = |accept| lab.ask("e1", Ask::get("/a").with(&format!("accept:{accept}")));
        let bodies = ["a/a", "b/b", "a/a"].map(|accept| get(accept).body());
        assert_eq!(bodies, ["a/a", if selects { "b/b" } else { "a/a" }, "a/a"], "{content_type}");
        assert_eq!(
            (lab.origin.count(), get("a/a").header("vary")),
            (1 + usize::from(selects), "".into())
        );
    }
}

#[test]
fn lifetime_of_the_origin_or_the_site_makes_one_copy_for_all() {
    let by_policy = json!({ "cache_policy": { "default_ttl_seconds": 60 } });
    let by_entry = json!({ "origin_responses": [{ "default_ttl_seconds": 60 }] });
    for (site, behavior, lines) in [
        (json!({}), json!({}), "cache-control:max-age=60"),
        (json!({}), by_policy, OLD),
        (by_entry, json!({}), OLD),
    ] {
        let lab = Lab::with_keys(site, behavior);
        lab.origin.on("/a", Reply::new(&format!("{lines}|content-type:text/html"), "page"));
        lab.get("e1", "/a");
        lab.ask("e1", Ask::get("/a").with("cookie:ann|accept:a/a"));
        assert_eq!(lab.origin.count(), 1);
    }
}

#[test]
fn comparison_with_a_cookie_says_nothing_about_a_key_in_another_header() {
    let lab = Lab::three_tiers();
    let lines = format!("{OLD}|content-type:application/json");
    lab.origin.by("/a", move |seen| Reply::new(&lines, value(seen, "x-api-key")));
    let get = |line: &str| lab.ask("e1", Ask::get("/a").with(line));
    let viewers = ["cookie:ann", "cookie:bob", "cookie:cat", ""].map(get);
    assert!(viewers[2..].iter().all(|it| it.header("x-cache") == "Hit from shoal"));
    assert_eq!(get("x-api-key:eve|cookie:eve").body(), "eve");
    assert_eq!(get("x-api-key:dan").body(), "dan");
}

#[test]
fn other_type_at_the_url_of_a_page_does_not_replace_it() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| {
        Reply::new(&format!("{OLD}|content-type:{}", value(seen, "accept")), value(seen, "accept"))
    });
    for accept in ["text/csv", "text/html", "application/pdf", "text/html"] {
        assert_eq!(lab.ask("e1", Ask::get("/a").with(&format!("accept:{accept}"))).body(), accept);
    }
}

#[test]
fn custom_page_does_not_make_a_404_the_answer_for_another_accept() {
    let site = json!({ "custom_error_responses": [{ "error_code": 404 }] });
    let lab = Lab::with_keys(site, json!({}));
    lab.origin.by("/a", |seen| match value(seen, "accept") {
        "a/a" => Reply::status(404, "", ""),
        _ => Reply::new("", "manifest"),
    });
    let get = |accept| lab.ask("e1", Ask::get("/a").with(&format!("accept:{accept}"))).status();
    assert_eq!(["a/a", "b/b", "a/a"].map(get), [404, 200, 404]);
}
