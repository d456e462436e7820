//! An edge stays one segment ahead of a player.

use lab::{Ask, Gate, Lab, Reply};
use serde_json::json;

/// A mesh with prefetching, whose origin has the segments `/0.ts` to `/2.ts`.
fn title(headers: &str) -> Lab {
    let lab = Lab::with_keys(json!({}), json!({ "prefetch_segments": true }));
    for number in 0..3 {
        lab.origin.on(&format!("/{number}.ts"), Reply::new(headers, &number.to_string()));
    }
    for number in 3..5 {
        lab.origin.on(&format!("/{number}.ts"), Reply::status(404, "", ""));
    }
    lab
}

fn fetched(lab: &Lab) -> Vec<String> {
    let mut targets: Vec<_> = lab.origin.seen().into_iter().map(|seen| seen.target).collect();
    targets.sort();
    targets
}

#[test]
fn all_segments_but_the_first_are_hits_for_one_extra_request() {
    for headers in ["", "range:bytes=0-", "cookie:user=ann"] {
        let lab = title("cache-control:public, max-age=60|etag:\"1\"");
        for (number, result) in [(0, "Miss"), (1, "Hit"), (2, "Hit"), (1, "Hit"), (2, "Hit")] {
            let viewer = lab.ask("e1", Ask::get(&format!("/{number}.ts")).with(headers));
            assert_eq!(viewer.body(), number.to_string());
            assert!(viewer.header("x-cache").starts_with(result), "{headers} {number}");
        }
        // With a cookie, the first segment is confirmed without it.
        let confirmations = usize::from(headers.starts_with("cookie"));
        assert_eq!(
            fetched(&lab)[confirmations..],
            ["/0.ts", "/1.ts", "/2.ts", "/3.ts"],
            "{headers}"
        );
        assert!(lab.origin.seen().iter().all(|it| !it.headers.contains_key("shoal-prefetch")));
    }
}

#[test]
fn segments_that_are_the_same_without_a_cookie_are_prefetched_without_it() {
    let lab = title("cache-control:max-age=60");
    let get = |target, user| lab.ask("e1", Ask::get(target).with(user)).header("x-cache");
    get("/0.ts", "cookie:ann");
    get("/0.ts", "cookie:bob");
    assert_eq!(["/1.ts", "/2.ts"].map(|target| get(target, "cookie:bob")), ["Hit from shoal"; 2]);
    assert!(lab.origin.seen()[1..].iter().all(|seen| !seen.headers.contains_key("cookie")));
}

#[test]
fn prefetch_starts_no_other() {
    let lab = title("cache-control:max-age=60");
    lab.get("e1", "/0.ts");
    assert_eq!(fetched(&lab), ["/0.ts", "/1.ts"]);
}

#[test]
fn no_tier_remembers_the_404_of_a_prefetch() {
    let lab = title("cache-control:max-age=60");
    lab.get("e1", "/2.ts");
    lab.origin.on("/3.ts", Reply::new("cache-control:max-age=60", "live"));
    let viewer = lab.get("e1", "/3.ts");
    assert_eq!(viewer.answer(), (200, "live".into()));
    assert!(viewer.header("cache-status").contains("stored"), "{}", viewer.header("cache-status"));
}

#[test]
fn viewer_who_joined_a_failing_prefetch_asks_again() {
    let lab = title("cache-control:max-age=60");
    let gate = Gate::default();
    lab.origin.on("/3.ts", Reply::status(404, "", "").held_at(&gate));
    lab.get("e1", "/2.ts");
    let viewer = lab.get("e1", "/3.ts");
    lab.origin.on("/3.ts", Reply::new("cache-control:max-age=60", "live"));
    gate.open();
    lab.run();
    assert_eq!(viewer.answer(), (200, "live".into()));
}

#[test]
fn viewer_cannot_pose_as_a_prefetch() {
    let lab = title("cache-control:max-age=60");
    (0..3).for_each(|_| drop(lab.ask("e1", Ask::get("/3.ts").with("shoal-prefetch:1"))));
    assert_eq!(fetched(&lab), ["/3.ts", "/4.ts"]);
}

#[test]
fn nothing_is_prefetched_for_private_segments_seeks_or_heads() {
    for (headers, ask) in [
        ("cache-control:private", Ask::get("/0.ts").with("cookie:user=ann")),
        ("cache-control:max-age=60", Ask::get("/0.ts").with("range:bytes=0-0")),
        ("cache-control:max-age=60", Ask::head("/0.ts")),
    ] {
        let lab = title(headers);
        lab.ask("e1", ask);
        assert_eq!(fetched(&lab), ["/0.ts"]);
    }
}

#[test]
fn viewer_never_gets_a_prefetched_segment_that_may_be_incomplete() {
    let just_now = "cache-control:max-age=60|last-modified:Sun, 06 Nov 1994 08:49:30 GMT";
    let long_ago = "last-modified:Sun, 06 Nov 1994 08:00:00 GMT";
    for (headers, expect) in [(just_now, "finished"), (long_ago, "1")] {
        let lab = title(headers);
        let gate = Gate::default();
        lab.origin.on("/2.ts", Reply::new(headers, "1").held_at(&gate));
        lab.get("e1", "/0.ts");
        lab.origin.on("/1.ts", Reply::new(headers, "finished"));
        assert_eq!(lab.get("e1", "/1.ts").body(), expect, "{headers}");
        let joined = lab.get("e1", "/2.ts");
        lab.origin.on("/2.ts", Reply::new(headers, "finished"));
        gate.open();
        lab.run();
        assert_eq!(joined.body(), expect, "{headers}");
    }
}

#[test]
fn a_new_segment_of_a_bucket_is_complete() {
    let lab = title("cache-control:max-age=60|last-modified:Sun, 06 Nov 1994 08:49:30 GMT");
    let access = model::origin::OriginAccess::by_node("eu");
    lab.configure(|site| {
        site.origins[0].access = Some(access);
        site.default_cache_behavior.prefetch_segments = true;
    });
    lab.get("e1", "/0.ts");
    lab.get("e1", "/1.ts");
    assert_eq!(fetched(&lab), ["/0.ts", "/1.ts", "/2.ts"]);
}
