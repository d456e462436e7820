//! Resized images through three tiers. The lab's result names its transform and its original.

use lab::{Ask, Gate, Lab, Reply, Viewer};
use serde_json::{Value, json};

const PHOTO: &str = "cache-control:max-age=60|content-type:image/jpeg|surrogate-key:album";
const SMALL: &str = "/a.jpg?w=64";
const NEXTJS: &str = "/_next/image?url=%2Fa.jpg&w=64&q=75";

fn lab(mut keys: Value) -> Lab {
    keys["images"] = json!({ "paths": ["/avatar/*"] });
    keys["nextjs_images"] = true.into();
    let lab = Lab::with_keys(keys, json!({}));
    publish(&lab, PHOTO, "one");
    lab
}

fn publish(lab: &Lab, headers: &str, content: &'static str) {
    let headers = format!("{headers}|etag:\"{content}\"");
    lab.origin.otherwise(move |seen| Reply::new(&headers, content).or_not_modified(seen));
}

fn browser(target: &str) -> Ask {
    Ask::get(target).with("accept:image/webp,*/*")
}

fn get(lab: &Lab, target: &str) -> Viewer {
    lab.ask("e1", browser(target))
}

fn small(original: &str) -> String {
    format!("RIFF....WEBP 64,0,contain,75,webp of {original}")
}

fn computed(lab: &Lab) -> u64 {
    let counts = ["e1", "r1", "s1"].map(|name| lab.world(name).fills.images.counts.all());
    counts.iter().flatten().map(|(_, it)| it.computed).sum()
}

#[test]
fn equal_requests_share_one_fetch_and_one_computation() {
    let lab = lab(json!({}));
    let targets = [SMALL, NEXTJS, "/a.jpg?w=30&dpr=2&auto=format"];
    let viewers = targets.map(|it| lab.send("e1", browser(it)));
    lab.run();
    for viewer in viewers {
        assert_eq!(viewer.body(), small("one"));
        assert_eq!(
            [viewer.header("content-type"), viewer.header("vary")],
            ["image/webp", "Accept"]
        );
    }
    assert_eq!(computed(&lab), 1);
    assert!(lab.get("e1", SMALL).body().contains("75,same"));
    assert_eq!(Vec::from_iter(lab.origin.seen().into_iter().map(|it| it.target)), ["/a.jpg"]);
    assert_eq!(lab.stored_as_of("e1", "/a.jpg"), None);
}

#[test]
fn random_queries_cause_no_further_computation() {
    let lab = lab(json!({}));
    for target in ["/a.jpg?w=64&x=1", "/a.jpg?x=2&w=64", "/avatar/1?w=64"] {
        assert_eq!(get(&lab, target).body(), small("one"));
    }
    assert_eq!(computed(&lab), 1);
}

#[test]
fn every_purge_of_the_original_or_the_viewers_url_ends_a_size() {
    for target in [SMALL, NEXTJS] {
        for purged in ["/a.jpg", target, "album"] {
            let lab = lab(json!({}));
            get(&lab, target);
            publish(&lab, PHOTO, "two");
            assert_eq!(get(&lab, target).body(), small("one"));
            if purged == "album" {
                lab.purge_tag(purged)
            } else {
                lab.purge(purged)
            };
            assert_eq!(get(&lab, target).body(), small("two"), "{purged}");
        }
    }
}

#[test]
fn purge_of_a_size_is_rounded_as_requests_are() {
    let sizes = ["/a.jpg?w=128", "/_next/image?url=/a.jpg&w=128&q=50", SMALL];
    for purged in ["/a.jpg?w=120", "/a.jpg?w=60&dpr=2", "/_next/image?url=/a.jpg&w=120"] {
        let lab = lab(json!({}));
        sizes.iter().for_each(|size| drop(get(&lab, size)));
        publish(&lab, PHOTO, "two");
        lab.purge_as_operator(purged);
        let is_new = sizes.map(|size| get(&lab, size).body().ends_with("two"));
        assert_eq!(is_new, [true, true, false], "{purged}");
    }
}

#[test]
fn entry_with_the_url_of_an_image_covers_no_other_query() {
    let lab = lab(json!({}));
    get(&lab, "/a.jpg?w=64&crop=faces");
    publish(&lab, PHOTO, "two");
    lab.purge("/a.jpg");
    assert_eq!(get(&lab, "/a.jpg?w=64&crop=faces").body(), small("one"));
}

#[test]
fn size_of_an_original_that_was_purged_on_its_way_is_not_served() {
    let lab = lab(json!({}));
    let gate = Gate::default();
    lab.origin.on("/a.jpg", Reply::new(PHOTO, "one").then_wait(&gate).then("!").unannounced());
    let early = get(&lab, SMALL);
    lab.origin.on("/a.jpg", Reply::new(PHOTO, "two"));
    lab.purge_tag("album");
    let late = get(&lab, SMALL);
    gate.open();
    lab.run();
    for viewer in [early, late, get(&lab, SMALL)] {
        assert_eq!(viewer.body(), small("two"));
    }
}

#[test]
fn nodes_without_a_lease_check_the_original() {
    let lab = lab(json!({}));
    get(&lab, SMALL);
    ["e1", "r1", "s1"].iter().for_each(|name| lab.cut_off(name));
    for content in ["one", "two"] {
        publish(&lab, PHOTO, content);
        lab.wait(20);
        assert_eq!(get(&lab, SMALL).body(), small(content));
    }
    assert_eq!(computed(&lab), 2);
}

#[test]
fn size_on_disk_is_revalidated_with_its_original() {
    let lab = lab(json!({}));
    lab.get("e1", "/a.jpg");
    lab.wait(50);
    let etag = get(&lab, SMALL).header("etag");
    ["e1", "r1", "s1"].iter().for_each(|name| lab.leave_memory(name).disk_gate.open());
    lab.wait(11);
    let viewer = get(&lab, SMALL);
    assert_eq!(
        [viewer.header("x-cache"), viewer.header("content-type")],
        ["RefreshHit from shoal", "image/webp"]
    );
    assert_eq!(lab.ask("e1", browser(SMALL).with(&format!("if-none-match:{etag}"))).status(), 304);
    assert_eq!((lab.origin.count(), computed(&lab)), (2, 1));
    publish(&lab, PHOTO, "two");
    lab.wait(61);
    assert_eq!(get(&lab, SMALL).body(), small("two"));
}

#[test]
fn range_is_one_of_the_result() {
    let lab = lab(json!({}));
    for _ in 0..2 {
        assert_eq!(
            lab.ask("e1", browser(SMALL).with("range:bytes=8-11")).answer(),
            (206, "WEBP".into())
        );
    }
}

#[test]
fn first_viewer_does_not_wait_for_a_better_format() {
    let lab = lab(json!({}));
    let first = get(&lab, "/a.jpg");
    assert_eq!([first.body(), first.header("vary")], ["one", "Accept"]);
    assert!(get(&lab, "/a.jpg").body().ends_with("original,85,webp of one"));
    assert_eq!(lab.get("e1", "/a.jpg").body(), "one");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn original_with_no_store_replaces_what_cannot_be_computed() {
    for reason in ["image-damaged", "image-too-large", "image-overload"] {
        let lab = lab(json!({}));
        publish(&lab, PHOTO, reason);
        for _ in 0..4 {
            let viewer = get(&lab, SMALL);
            assert_eq!([viewer.body(), viewer.header("cache-control")], [reason, "no-store"]);
            assert!(viewer.header("cache-status").ends_with(reason));
            assert_eq!(get(&lab, "/a.jpg").header("cache-control"), "max-age=60");
            lab.wait(2);
        }
        assert_eq!(lab.origin.count(), 1);
    }
}

#[test]
fn other_responses_pass_unchanged() {
    for (control, media_type) in
        [("max-age=60, no-transform", "jpeg"), ("private", "gif"), ("max-age=60", "svg+xml")]
    {
        let lab = lab(json!({}));
        publish(&lab, &format!("cache-control:{control}|content-type:image/{media_type}"), "one");
        for target in [SMALL, SMALL, "/a.jpg", "/a.jpg"] {
            let viewer = get(&lab, target);
            assert_eq!([viewer.body(), viewer.header("cache-control")], ["one", control]);
        }
        assert_eq!(lab.origin.count(), if control == "private" { 4 } else { 1 });
    }
}

#[test]
fn other_requests_reach_the_origin_as_they_are() {
    let lab = lab(json!({}));
    for target in [
        "/search?q=a.jpg",
        "/a.jpg?w=64&sig=1",
        "/a.jpg?h=a1b2&itok=x",
        "/_next/image?url=http%3A%2F%2Fb.example&w=64",
    ] {
        assert_eq!(get(&lab, target).body(), "one");
        assert_eq!(lab.origin.seen().pop().unwrap().target, target);
    }
    assert_eq!(get(&lab, "/a.jpg?q=best").status(), 400);
}

#[test]
fn nextjs_url_yields_only_raster_images() {
    for (media_type, status) in [
        ("text/html", 400),
        ("image/svg+xml", 400),
        ("image/gif;a, text/html", 400),
        ("image/gif", 200),
    ] {
        for control in ["max-age=60", "private"] {
            let lab = lab(json!({}));
            publish(&lab, &format!("cache-control:{control}|content-type:{media_type}"), "one");
            lab.origin.on(NEXTJS, Reply::status(404, "", ""));
            assert_eq!(get(&lab, NEXTJS).status(), status);
        }
    }
}

#[test]
fn rules_of_both_urls_hold_and_count_once() {
    let allow = json!({ "when": { "path": "/_next/*" }, "allow": true });
    for rules in [
        json!([allow, { "block": true }]),
        json!([{ "when": { "path": "/_next/*" }, "block": true }]),
    ] {
        assert_eq!(get(&lab(json!({ "rules": rules })), NEXTJS).status(), 403);
    }
    let lab = lab(json!({ "rules": [{ "rate_limit": { "requests": 2, "per": "1m" } }] }));
    assert_eq!([NEXTJS; 3].map(|it| get(&lab, it).status()), [200, 200, 429]);
}

#[test]
fn redirect_to_another_image_of_the_site_keeps_the_size() {
    for (location, added) in [
        ("/b.jpg", "?w=64&q=75"),
        ("https://shop.example/b.png?v=1", "&w=64&q=75"),
        ("//cdn.example/b.jpg", ""),
        ("/b.jpg?w=32", ""),
        ("/login", ""),
    ] {
        let lab = lab(json!({}));
        lab.origin.on("/a.jpg", Reply::status(301, &format!("location:{location}"), ""));
        for target in [SMALL, NEXTJS] {
            assert_eq!(get(&lab, target).header("location"), [location, added].concat());
        }
    }
}

#[test]
fn stale_size_is_refreshed_in_the_background() {
    let lab = lab(json!({}));
    let headers = "cache-control:max-age=60, stale-while-revalidate=600|content-type:image/png";
    publish(&lab, headers, "one");
    get(&lab, SMALL);
    publish(&lab, headers, "two");
    lab.wait(61);
    assert_eq!([SMALL; 2].map(|it| get(&lab, it).body()), [small("one"), small("two")]);
}

#[test]
fn nextjs_url_is_resized_for_viewers_with_a_session_and_after_a_redirect_rule() {
    let rules = json!([{ "when": { "path": "/old.jpg" }, "redirect": { "to": "/a.jpg" } }]);
    let lab = Lab::with_keys(
        json!({ "images": true, "nextjs_images": true, "rules": rules }),
        json!({ "bypass": { "cookies": ["session"] } }),
    );
    publish(&lab, PHOTO, "one");
    assert_eq!(lab.ask("e1", browser(NEXTJS).with("cookie:session=1")).body(), small("one"));
    assert!(!lab.origin.seen()[0].headers.contains_key("cookie"));
    assert!(
        get(&lab, "/_next/image?url=/old.jpg&w=64")
            .header("location")
            .ends_with("/a.jpg?w=64&q=75")
    );
}
