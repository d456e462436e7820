//! Who answers `/_next/image`: the edge, or the origin after the guards of the source.

use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

const URL: &str = "/_next/image?url=%2Fa.jpg&w=64";

fn lab(mut keys: Value) -> Lab {
    keys["images"] = true.into();
    let lab = Lab::with_keys(keys, json!({}));
    lab.origin
        .otherwise(|_| Reply::new("cache-control:public, max-age=60|content-type:image/jpeg", "a"));
    lab
}

#[test]
fn edge_answers_only_if_the_key_says_so() {
    for (key, expected) in [(None, URL), (Some(true), "/a.jpg"), (Some(false), URL)] {
        let lab = lab(json!({ "nextjs_images": key }));
        assert_eq!(lab.get("e1", URL).status(), 200);
        assert_eq!(lab.origin.seen()[0].target, expected, "{key:?}");
    }
}

#[test]
fn request_for_the_origins_optimizer_counts_once_and_keeps_the_password_at_the_edge() {
    let users = json!({ "users": { "ann": "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=" } });
    let rules = json!([
        { "rate_limit": { "requests": 3, "per": "1m" } },
        { "when": { "path": "/a.jpg" }, "basic_auth": users },
    ]);
    let lab = lab(json!({ "nextjs_images": false, "rules": rules }));
    let status = |headers| lab.ask("e1", Ask::get(URL).with(headers)).status();
    let password = "authorization:Basic YW5uOmdvb2Q=";
    assert_eq!([password, "", password, password].map(status), [200, 401, 200, 429]);
    assert!(lab.origin.seen().iter().all(|it| !it.headers.contains_key("authorization")));
}

#[test]
fn second_source_is_refused() {
    let lab = lab(json!({ "nextjs_images": false }));
    assert_eq!(lab.get("e1", "/_next/image?url=/a.jpg&url=/b.jpg").status(), 400);
}

#[test]
fn source_that_a_guard_sends_elsewhere_is_refused() {
    let when = json!({ "path": "/a.jpg", "not": { "header": { "x-paid": "1" } } });
    let lab = |rules| {
        let origins = ["main", "other"].map(|id| json!({ "id": id, "domain_name": id }));
        lab(json!({ "nextjs_images": false, "origins": origins, "rules": rules }))
    };
    let optimizer = json!({ "when": { "path": "/_next/*" }, "origin": "other" });
    for (rules, expected) in [
        (json!([{ "when": when, "rewrite": "/locked.jpg" }]), [200, 403]),
        (json!([{ "when": when, "rewrite": "/a.jpg?blur=1" }]), [200, 403]),
        (json!([{ "when": when, "origin": "other" }]), [200, 403]),
        (json!([{ "when": when, "origin": "main" }]), [200, 200]),
        (json!([{ "when": when, "origin": "other" }, optimizer]), [200, 200]),
    ] {
        let lab = lab(rules.clone());
        let status = |headers| lab.ask("e1", Ask::get(URL).with(headers)).status();
        assert_eq!(["x-paid:1", ""].map(status), expected, "{rules}");
    }
}

#[test]
fn purge_of_a_source_with_a_query_covers_what_the_origins_optimizer_has_sent() {
    let lab = lab(json!({ "nextjs_images": false }));
    let get = || lab.get("e1", "/_next/image?url=/avatar%3Fid%3D2&w=64").header("x-cache");
    get();
    assert_eq!(get(), "Hit from shoal");
    lab.purge_as_operator("/avatar?id=2");
    assert_eq!(get(), "Miss from shoal");
}
