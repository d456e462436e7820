//! `origin_responses` with `redirect_target`: entries for the files behind followed redirects.

use lab::{Lab, Reply};
use serde_json::{Value, json};

use super::followed_redirects::{
    at_store, downloads, following, pull, redirect, sign_for_tokens, store,
};

/// As Google Cloud Storage sends every object that is not public.
const PRIVATE: &str =
    "cache-control:private, max-age=0|expires:Mon, 01 Jan 2001 00:00:00 GMT|etag:\"1\"";

fn with_entry(entry: Value) -> Lab {
    let lab =
        following(|shop| shop.origin_responses = vec![serde_json::from_value(entry).unwrap()]);
    sign_for_tokens(&lab);
    lab
}

fn allowing_private() -> Value {
    let removed = ["Cache-Control", "Expires"];
    json!({ "redirect_target": true, "remove_headers": removed, "default_ttl_seconds": 600 })
}

#[test]
fn private_target_is_stored_if_an_entry_allows_it_and_confirms_each_url() {
    let mut for_200 = allowing_private();
    for_200["status_codes"] = json!([200]);
    let lifetime = json!([{ "name": "Cache-Control", "value": "max-age=600" }]);
    let replacing = json!({ "redirect_target": true, "set_headers": lifetime });
    for entry in [allowing_private(), for_200, replacing] {
        let lab = with_entry(entry.clone());
        store(&lab, Reply::new(PRIVATE, "layer"));
        for (edge, name) in [("e1", "ann"), ("e1", "bob"), ("e2", "cy"), ("e2", "dee")] {
            let viewer = pull(&lab, edge, name);
            assert_eq!(viewer.body(), "layer");
            assert_eq!(viewer.header("cache-control"), "private");
            assert_eq!(at_store(&lab).last().unwrap().target, format!("/data?sig={name}"));
            // Every second viewer finds a stale copy.
            lab.wait(400);
        }
        assert_eq!(downloads(&lab), 1, "{entry}");
        assert_eq!(pull(&lab, "e1", "forged").answer(), (403, String::new()));
        assert_eq!(lab.get("e1", "/blob").status(), 401);
    }
}

#[test]
fn origin_s_own_responses_do_not_meet_the_condition() {
    for lines in ["cache-control:private", "cache-control:private|shoal-target:1", "x-ttl:none"] {
        let lab = with_entry(allowing_private());
        for body in ["first", "second"] {
            lab.origin.on("/a", Reply::new(&format!("{lines}|etag:\"{body}\""), body));
            assert_eq!(lab.get("e1", "/a").body(), body, "{lines}");
            lab.wait(3);
        }
    }
}

#[test]
fn entry_without_the_condition_leaves_the_target_s_headers() {
    let lab = with_entry(json!({ "remove_headers": ["Cache-Control", "Expires"] }));
    store(&lab, Reply::new(PRIVATE, "layer"));
    (0..2).for_each(|_| assert_eq!(pull(&lab, "e1", "ann").body(), "layer"));
    assert_eq!(downloads(&lab), 2);
}

#[test]
fn tag_of_a_target_outlasts_a_revalidation() {
    let lab = with_entry(json!({ "redirect_target": true, "tags": ["files"] }));
    let file = "cache-control:max-age=60|etag:\"1\"";
    lab.origin.on("/a", redirect("/data", "surrogate-key:release"));
    lab.origin.on("/page", Reply::new("cache-control:max-age=600", "page"));
    store(&lab, Reply::new(file, "old"));
    lab.get("e1", "/page").body();
    for _ in 0..2 {
        assert_eq!(lab.get("e1", "/a").body(), "old");
        lab.wait(100);
    }
    store(&lab, Reply::new(file, "new"));
    lab.purge_tag("files");
    assert_eq!(lab.get("e1", "/a").body(), "new");
    assert_eq!(lab.get("e1", "/page").header("x-cache"), "Hit from shoal");
}
