//! Whoever asks for a size gets it, and it is shared and kept as its original is.

use lab::{Ask, Lab, Reply, Viewer};
use serde_json::{Value, json};

const SMALL: &str = "/a.jpg?w=64";
const NEXTJS: &str = "/_next/image?url=%2Fa.jpg&w=64&q=75";
const JPEG: &str = "content-type:image/jpeg";
/// A month before the lab's clock.
const MODIFIED: &str = "Thu, 06 Oct 1994 08:49:37 GMT";

fn lab(headers: &str, content: &'static str) -> Lab {
    lab_with(json!({}), json!({}), headers, content)
}

fn lab_with(mut site: Value, behavior: Value, headers: &str, content: &'static str) -> Lab {
    site["images"] = site.get("images").cloned().unwrap_or(json!(true));
    site["nextjs_images"] = true.into();
    let lab = Lab::with_keys(site, behavior);
    let headers = format!("{JPEG}|{headers}");
    lab.origin.otherwise(move |seen| Reply::new(&headers, content).or_not_modified(seen));
    let optimized = "content-type:image/svg+xml|cache-control:public, max-age=14400";
    lab.origin.on(NEXTJS, Reply::new(optimized, "optimized"));
    lab
}

fn get(lab: &Lab, target: &str, lines: &str) -> Viewer {
    lab.ask("e1", Ask::get(target).with("accept:image/webp,*/*").with(lines))
}

fn is_resized(viewer: &Viewer) -> bool {
    viewer.body().starts_with("RIFF....WEBP 64,")
}

fn computed(lab: &Lab) -> u64 {
    let counts = ["e1", "r1", "s1"].map(|name| lab.world(name).fills.images.counts.all());
    counts.iter().flatten().map(|(_, it)| it.computed).sum()
}

fn is_hit(viewer: &Viewer) -> bool {
    viewer.header("x-cache") == "Hit from shoal"
}

#[test]
fn result_has_the_guessed_lifetime_and_the_date_of_its_original() {
    let lab = lab(&format!("last-modified:{MODIFIED}"), "one");
    get(&lab, SMALL, "");
    lab.wait(30);
    let viewer = get(&lab, SMALL, "");
    assert!(is_hit(&viewer) && viewer.header("last-modified") == MODIFIED);
    // That date may be from the other one.
    for target in [SMALL, "/a.jpg"] {
        let resumed = get(&lab, target, &format!("range:bytes=1-|if-range:{MODIFIED}"));
        assert_eq!(resumed.status(), 200);
    }
}

#[test]
fn result_has_the_lifetime_that_a_rule_gives_the_type_of_its_original() {
    let rule = json!({ "content_types": ["image/jpeg"], "default_ttl_seconds": 600 });
    let lab = lab_with(json!({ "origin_responses": [rule] }), json!({}), "etag:\"1\"", "one");
    get(&lab, SMALL, "");
    lab.wait(500);
    assert!(is_hit(&get(&lab, SMALL, "")));
    lab.wait(101);
    assert!(!is_hit(&get(&lab, SMALL, "")));
}

#[test]
fn viewer_who_has_the_original_gets_a_304_and_no_conversion() {
    let lab = lab("cache-control:max-age=60|etag:\"1\"", "one");
    get(&lab, "/a.jpg", "");
    let converted = get(&lab, "/a.jpg", "").header("etag");
    assert_ne!(converted, "\"1\"");
    for etag in ["\"1\"", &converted] {
        assert_eq!(get(&lab, "/a.jpg", &format!("if-none-match:{etag}")).status(), 304);
    }
}

#[test]
fn site_can_switch_the_conversion_off() {
    let site = json!({ "images": { "convert": false } });
    let lab = lab_with(site, json!({}), "cache-control:max-age=60", "one");
    for _ in 0..2 {
        let viewer = get(&lab, "/a.jpg", "");
        assert_eq!([viewer.body(), viewer.header("vary")], ["one", ""]);
    }
    assert!(is_resized(&get(&lab, SMALL, "")));
}

#[test]
fn unshared_original_is_resized_for_each_viewer_alone() {
    let bypass = json!({ "bypass": { "cookies": ["session"] } });
    for (behavior, headers, sent) in [
        (json!({}), "cache-control:private, max-age=60", ""),
        (json!({}), "cache-control:max-age=60|set-cookie:a=1", ""),
        (json!({}), "cache-control:max-age=60", "cookie:session=1"),
        (json!({}), "cache-control:max-age=60", "authorization:Bearer 1"),
        (bypass, "cache-control:max-age=60", "cookie:session=1"),
        (json!({ "cache_policy": "CachingDisabled" }), "cache-control:max-age=60", ""),
    ] {
        let lab = lab_with(json!({}), behavior, headers, "one");
        for _ in 0..2 {
            let viewer = get(&lab, SMALL, sent);
            assert!(is_resized(&viewer), "{headers} {sent}: {}", viewer.body());
            assert!(headers.contains(&viewer.header("cache-control")));
        }
        assert_eq!((lab.origin.count(), computed(&lab)), (2, 2), "{headers} {sent}");
        lab.origin.otherwise(|_| Reply::new(JPEG, "another"));
        assert!(get(&lab, SMALL, "").body().ends_with("another"), "{headers} {sent}");
    }
}

#[test]
fn unshared_original_that_stands_in_is_fetched_once_and_not_stored() {
    let bypass = json!({ "bypass": { "cookies": ["session"] } });
    for behavior in [json!({}), bypass] {
        let lab =
            lab_with(json!({}), behavior, "cache-control:private, max-age=60", "image-damaged");
        let viewer = get(&lab, SMALL, "cookie:session=1");
        assert_eq!([viewer.body(), viewer.header("cache-control")], ["image-damaged", "no-store"]);
        assert!(viewer.header("cache-status").contains("detail=image-damaged"));
        assert_eq!(lab.origin.count(), 1);
    }
}

#[test]
fn demand_for_webp_fetches_an_unshared_original_once() {
    let lab = lab("cache-control:private", "smaller");
    assert_eq!(get(&lab, SMALL, "").body(), "smaller");
    assert!(get(&lab, "/a.jpg?w=64&fm=webp", "").body().starts_with("RIFF"));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn demand_for_webp_has_the_etag_of_the_negotiated_result_and_ignores_a_stale_one() {
    let lab = lab("cache-control:max-age=0|etag:\"1\"", "one");
    let etags = ["/a.jpg?w=64&fm=webp", SMALL].map(|target| get(&lab, target, "").header("etag"));
    assert_eq!(etags[0], etags[1]);

    lab.origin.otherwise(|_| Reply::new(&format!("{JPEG}|cache-control:private"), "smaller"));
    let before = lab.origin.count();
    assert!(get(&lab, "/a.jpg?w=64&fm=webp", "").body().starts_with("RIFF"));
    assert_eq!(lab.origin.count(), before + 1);
}

#[test]
fn cache_status_names_what_is_done_in_place_of_a_value() {
    let lab = lab("cache-control:max-age=60", "one");
    for _ in 0..2 {
        let viewer = get(&lab, "/a.jpg?w=64&fm=avif", "");
        assert!(
            is_resized(&viewer) && viewer.header("cache-status").ends_with("image-as-auto-format")
        );
    }
}

#[test]
fn nextjs_result_lives_four_hours_until_it_is_purged() {
    for headers in ["cache-control:public, max-age=0|etag:\"1\"", "x-route:1"] {
        let lab = lab(headers, "one");
        assert!(get(&lab, NEXTJS, "").header("cache-control").ends_with("max-age=14400"));
        lab.wait(14_000);
        let viewer = get(&lab, NEXTJS, "");
        assert!(is_hit(&viewer) && is_resized(&viewer), "{headers}");
        lab.purge("/a.jpg");
        assert!(!is_hit(&get(&lab, NEXTJS, "")));
        assert!(!get(&lab, SMALL, "").header("cache-control").contains("14400"));
    }
}

#[test]
fn nextjs_result_lives_four_hours_whatever_the_age_of_its_source() {
    let lab = lab("cache-control:public, max-age=20000|age:19990", "one");
    get(&lab, NEXTJS, "");
    lab.wait(14_000);
    assert!(is_hit(&get(&lab, NEXTJS, "")));
}

#[test]
fn nextjs_result_keeps_the_limits_of_its_source() {
    let users = json!({ "a": "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=" });
    let guarded = json!({ "rules": [{ "basic_auth": { "users": users, "shared": true } }] });
    let short = json!({ "cache_policy": { "max_ttl_seconds": 5 } });
    for (site, behavior, control, sent) in [
        (json!({}), json!({}), "no-cache", ""),
        (json!({}), json!({}), "max-age=1, must-revalidate", ""),
        (json!({}), json!({}), "private", ""),
        (json!({}), short, "max-age=0", ""),
        (guarded, json!({}), "max-age=0", "authorization:Basic YTpnb29k"),
    ] {
        let lab = lab_with(site, behavior, &format!("etag:\"1\"|cache-control:{control}"), "one");
        get(&lab, NEXTJS, sent);
        lab.wait(6);
        let viewer = get(&lab, NEXTJS, sent);
        assert!(is_resized(&viewer), "{control}: {}", viewer.body());
        assert_eq!(lab.origin.count(), 2, "{control} {sent}");
        assert!(!viewer.header("cache-control").contains("14400"), "{control}");
    }
}

#[test]
fn nextjs_result_does_not_outlive_the_origins_check_of_a_token() {
    for content in ["one", "image-unchanged"] {
        let lab = lab("etag:\"1\"|cache-control:public, max-age=0", content);
        assert!(
            !get(&lab, NEXTJS, "authorization:Bearer a").header("cache-control").contains("14400")
        );
        lab.origin.otherwise(|_| Reply::status(401, "", "who?"));
        lab.wait(5);
        assert_eq!(get(&lab, NEXTJS, "").body(), "who?", "{content}");
    }
}

#[test]
fn route_without_a_lifetime_is_not_shared_if_the_origin_got_a_viewers_key() {
    let lab = lab("x-route:1", "one");
    (0..2).for_each(|_| assert!(is_resized(&get(&lab, NEXTJS, "x-api-key:1"))));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn optimizer_gets_what_cannot_be_resized_and_is_shared_only_if_the_source_is() {
    for failure in ["image-unchanged", "image-damaged", "image-overload"] {
        for (control, is_shared) in [("max-age=0", true), ("private", false), ("no-cache", false)] {
            let lab = lab(&format!("etag:\"1\"|cache-control:{control}"), failure);
            let viewers = [(); 2].map(|()| get(&lab, NEXTJS, ""));
            assert!(viewers.iter().all(|it| it.body() == "optimized"), "{failure} {control}");
            assert_eq!(is_hit(&viewers[1]), is_shared);
            assert_eq!(viewers[1].header("cache-control").starts_with("public"), is_shared);
            lab.purge("/a.jpg");
            assert!(!is_hit(&get(&lab, NEXTJS, "")));
        }
    }
}

#[test]
fn optimizers_result_has_the_tags_of_its_source() {
    for (tags, purged) in [
        ("surrogate-key:a pictures", "pictures"),
        ("cache-tag:a, pictures", "pictures"),
        ("cache-groups:\"a b\"", "cache-group:shop.example:a%20b"),
    ] {
        let lab = lab(&format!("etag:\"1\"|cache-control:max-age=0|{tags}"), "image-unchanged");
        // The origin answers this one, and its copy has no tags.
        get(&lab, NEXTJS, "via:1.1 proxy");
        get(&lab, NEXTJS, "");
        lab.purge_tag("another");
        lab.wait(14_000);
        let viewer = get(&lab, NEXTJS, "");
        assert!(is_hit(&viewer) && viewer.body() == "optimized", "{tags}");
        assert_eq!(viewer.header("surrogate-key"), "");

        lab.purge_tag(purged);
        lab.origin.on(NEXTJS, Reply::new(JPEG, "again"));
        assert_eq!(get(&lab, NEXTJS, "").body(), "again", "{tags}");
    }
}

#[test]
fn optimizer_is_not_asked_past_a_guard_or_for_a_rewritten_source() {
    let blocked = json!({ "path_pattern": "/_next/*", "target_origin_id": "main", "fixed_response": { "response_code": 403 } });
    for site in [
        json!({ "cache_behaviors": [blocked] }),
        json!({ "rules": [{ "when": { "path": "/a.jpg" }, "rewrite": "/placeholder.jpg" }] }),
    ] {
        let lab = lab_with(site, json!({}), "cache-control:max-age=60", "image-damaged");
        assert_eq!(get(&lab, NEXTJS, "").body(), "image-damaged");
    }
}
