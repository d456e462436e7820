//! Viewers with a session: what the origin has made for one of them reaches no other, and static
//! files are hits all the same.

use lab::{Ask, Gate, Lab, Large, Reply, Seen, Viewer};
use model::limits::{COOKIE_COMPARISON_MEMORY, SLICE_BYTES};
use serde_json::json;

const BARE: &str = "cache-control:max-age=600";
/// As nginx and Apache send a file.
const FILE: &str = "etag:\"1\"|last-modified:Sat, 01 Jan 1994 00:00:00 GMT";

fn user(seen: &Seen) -> &str {
    seen.headers.get("cookie").map_or("nobody", |cookie| cookie.to_str().unwrap())
}

/// Whose cookies the origin has got.
fn users(lab: &Lab) -> Vec<String> {
    lab.origin.seen().iter().map(|seen| user(seen).to_owned()).collect()
}

fn ask(target: &str, user: &str) -> Ask {
    match user {
        "nobody" => Ask::get(target),
        user => Ask::get(target).with(&format!("cookie:{user}")),
    }
}

fn get(lab: &Lab, target: &str, user: &str) -> Viewer {
    lab.ask("e1", ask(target, user))
}

#[test]
fn response_to_a_cookie_is_shared_only_if_the_setting_and_the_origin_say_so() {
    let trusting = json!({ "share_if_public": true });
    let if_ttl = json!({ "share_despite_cookie": "if-ttl" });
    let if_equal = json!({ "share_despite_cookie": "if-equal", "share_if_public": true });
    for (setting, lines, is_shared) in [
        (&json!({}), "cache-control:public, s-maxage=600", false),
        (&json!({}), "cdn-cache-control:max-age=600", false),
        (&trusting, BARE, false),
        (&trusting, "expires:Sun, 01 Jan 1995 00:00:00 GMT", false),
        (&trusting, "cache-control:max-age=600, must-revalidate", false),
        (&trusting, "cache-control:public, max-age=600", true),
        (&trusting, "cache-control:s-maxage=600", true),
        (&trusting, "cdn-cache-control:max-age=600", true),
        (&if_ttl, BARE, true),
        (&if_ttl, FILE, false),
        (&if_equal, "cache-control:public, s-maxage=600", false),
    ] {
        let lab = Lab::with_keys(json!({}), json!({ "cache_policy": setting }));
        lab.origin.by("/photo", move |seen| Reply::new(lines, user(seen)));
        for name in ["ann", "bob", "cat", "nobody"] {
            let expect = if is_shared { "ann" } else { name };
            assert_eq!(get(&lab, "/photo", name).body(), expect, "{setting} {lines}");
        }
    }
}

#[test]
fn response_to_authorization_is_shared_once_a_stranger_has_got_the_same() {
    for (is_open, fetches) in [(true, 2), (false, 5)] {
        let lab = Lab::three_tiers();
        lab.origin.by("/a", move |seen| {
            match is_open || seen.headers.contains_key("authorization") {
                true => {
                    Reply::new("cache-control:s-maxage=600|content-type:application/json", "{}")
                }
                false => Reply::status(401, "", ""),
            }
        });
        for token in 1..=4 {
            let ask = Ask::get("/a").with(&format!("authorization:Bearer {token}"));
            assert_eq!(lab.ask("e1", ask).status(), 200);
        }
        assert_eq!(lab.origin.count(), fetches);
        assert_eq!(lab.get("e1", "/a").status(), if is_open { 200 } else { 401 });
    }
}

#[test]
fn public_response_that_varies_by_the_credential_is_a_hit_for_the_same_one() {
    for name in ["cookie", "authorization"] {
        let lab = Lab::three_tiers();
        lab.origin.by("/a", move |seen| {
            let lines = format!("cache-control:public, max-age=60|vary:{name}");
            Reply::new(&lines, seen.headers[name].to_str().unwrap())
        });
        for user in ["ann", "bob", "ann", "bob"] {
            assert_eq!(lab.ask("e1", Ask::get("/a").with(&format!("{name}:{user}"))).body(), user);
        }
        assert_eq!(lab.origin.count(), 2);
    }
}

#[test]
fn large_page_is_compared_by_its_body() {
    let lab = Lab::three_tiers();
    let lines = "cache-control:s-maxage=600|content-type:text/html|etag:\"1\"";
    lab.origin.by("/a", move |seen| Reply::new(lines, &user(seen)[..3].repeat(100_000)));
    for name in ["ann", "bob", "cat"] {
        assert_eq!(&get(&lab, "/a", name).body()[..3], name);
    }
}

#[test]
fn playlist_that_has_changed_during_a_comparison_is_soon_compared_again() {
    let lab = Lab::three_tiers();
    let lines = "cache-control:public, max-age=1";
    lab.origin.by("/a.m3u8", move |seen| Reply::new(lines, &seen.earlier.min(1).to_string()));
    ["ann", "bob"].into_iter().for_each(|name| drop(get(&lab, "/a.m3u8", name)));
    lab.wait(11);
    let viewers = ["ann", "bob", "cat"].map(|name| get(&lab, "/a.m3u8", name));
    assert_eq!(viewers[2].header("x-cache"), "Hit from shoal");
}

#[test]
fn cold_file_costs_two_requests_for_2000_sessions_at_four_edges() {
    let edges = ["e1", "e2", "e3", "e4"];
    for lines in [BARE, FILE, "cache-control:max-age=600|vary:Accept-Encoding"] {
        let lab = Lab::of(&[
            "e1 eu edge",
            "e2 eu edge",
            "e3 us edge",
            "e4 us edge,regional",
            "r1 eu regional",
            "s1 us shield",
        ]);
        let gate = Gate::default();
        lab.origin.on("/a.png", Reply::new(lines, "icon").held_at(&gate));
        let send = |number: usize| {
            let address = [10, 0, (number / 250) as u8, (number % 250) as u8];
            lab.send(edges[number % 4], ask("/a.png", &format!("s={number}")).from(address))
        };
        let viewers: Vec<_> = (0..2_000).map(send).collect();
        lab.run();
        gate.open();
        lab.run();
        assert!(viewers.iter().all(|viewer| viewer.body() == "icon"));
        assert_eq!(users(&lab)[1..], ["nobody"], "{lines}");
    }
}

#[test]
fn equal_file_is_refreshed_without_a_cookie() {
    for lab in [Lab::three_tiers(), Lab::of(&["e1 eu edge,regional,shield"])] {
        lab.origin.by("/a.png", |seen| Reply::new(FILE, "icon").or_not_modified(seen));
        for round in 0..3 {
            for name in ["ann", "bob", "cat"] {
                assert_eq!(get(&lab, "/a.png", name).body(), "icon");
            }
            assert_eq!(get(&lab, "/a.png", "dan").header("x-cache"), "Hit from shoal", "{round}");
            lab.wait(200);
        }
        assert_eq!(users(&lab), ["ann", "nobody", "nobody", "nobody"]);
        assert_eq!(lab.origin.seen()[3].headers["if-none-match"], "\"1\"");
    }
}

#[test]
fn stale_copy_is_refreshed_in_the_background_without_a_cookie() {
    let lab = Lab::three_tiers();
    let lines = "cache-control:max-age=10, stale-while-revalidate=600";
    lab.origin.by("/a", move |seen| Reply::new(lines, &format!("{} {}", user(seen), seen.earlier)));
    get(&lab, "/a", "nobody");
    lab.wait(20);
    assert_eq!(["ann", "bob"].map(|name| get(&lab, "/a", name).body()), ["nobody 0", "nobody 1"]);
}

#[test]
fn different_response_is_dropped_and_seldom_compared_again() {
    let lab = Lab::three_tiers();
    // The same headers and length, so only the body tells.
    lab.origin.by("/me.png", |seen| Reply::new(FILE, &user(seen)[..3]));
    let comparisons = || users(&lab).iter().filter(|user| *user == "nobody").count();
    for _ in 0..3 {
        for name in ["ann", "bob", "cat"] {
            assert_eq!(get(&lab, "/me.png", name).body(), name);
        }
        lab.wait(150);
    }
    assert!(comparisons() == 1 && !lab.is_stored_anywhere("/me.png"));
    lab.wait(COOKIE_COMPARISON_MEMORY.as_secs());
    assert_eq!(["ann", "bob"].map(|name| get(&lab, "/me.png", name).body()), ["ann", "bob"]);
    assert_eq!(comparisons(), 2);
}

#[test]
fn url_of_one_viewer_is_never_fetched_without_its_cookie() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(BARE, "mine"));
    for wait in [0, 200, 0] {
        get(&lab, "/a", "ann");
        lab.wait(wait);
    }
    assert_eq!(users(&lab), ["ann"; 3]);
}

#[test]
fn page_that_becomes_restricted_is_not_replaced_by_what_strangers_get() {
    let lab = Lab::three_tiers();
    let lines = "cache-control:s-maxage=60";
    lab.origin.on("/a", Reply::new(lines, "page"));
    assert_eq!(["ann", "bob"].map(|name| get(&lab, "/a", name).body()), ["page", "page"]);
    lab.origin.by("/a", move |seen| match user(seen) {
        "nobody" => Reply::status(307, "location:/login|cache-control:max-age=60", ""),
        _ => Reply::new(lines, "members"),
    });
    lab.wait(200);
    let statuses = ["cat", "dan", "nobody"].map(|name| get(&lab, "/a", name).status());
    assert_eq!(statuses, [200, 200, 307]);
}

#[test]
fn first_viewer_may_leave_after_the_head() {
    let lab = Lab::of(&["e1 eu edge,regional,shield"]);
    let reply = Reply::new(FILE, "one").then("two").then("three");
    lab.origin.on("/a.js", reply.announced(11));
    assert_eq!(lab.ask("e1", ask("/a.js", "ann").with("if-none-match:\"1\"")).status(), 304);
    assert_eq!(get(&lab, "/a.js", "bob").body(), "onetwothree");
    assert_eq!(users(&lab), ["ann", "nobody"]);
}

#[test]
fn large_file_is_compared_by_its_version_and_its_slices_are_fetched_without_a_cookie() {
    for range in ["", "range:bytes=5-9"] {
        let lab = Lab::three_tiers();
        let large = Large::of_slices(20);
        let origin = large.clone();
        lab.origin.by("/a.mp4", move |seen| origin.reply(seen));
        for name in ["ann", "bob"] {
            let viewer = lab.ask("e1", ask("/a.mp4", name).with(range));
            let (first, last) = if range.is_empty() { (0, large.length - 1) } else { (5, 9) };
            assert!(viewer.body() == large.content(first, last), "{name} {range}");
        }
        assert_eq!(users(&lab), ["ann", "nobody"], "{range}");
        let at = 15 * SLICE_BYTES;
        let viewer = lab.ask("e1", ask("/a.mp4", "cat").with(&format!("range:bytes={at}-{at}")));
        assert_eq!(viewer.body(), large.content(at, at));
        assert!(users(&lab)[1..].iter().all(|user| user == "nobody"), "{:?}", users(&lab));
    }
}

#[test]
fn guessed_error_or_redirect_answers_no_request_with_credentials() {
    let policy = json!({ "cache_policy": { "default_ttl_seconds": 60 } });
    for (status, lines, is_for_all) in [(404, "", false), (301, "", false), (404, BARE, true)] {
        for credentials in ["cookie:ann", "authorization:Bearer ann"] {
            let lab = Lab::with_keys(json!({}), policy.clone());
            lab.origin.by("/a", move |seen| match seen.earlier {
                0 => Reply::status(status, lines, ""),
                _ => Reply::new("cache-control:private", "mine"),
            });
            lab.get("e1", "/a");
            let found = lab.ask("e1", Ask::get("/a").with(credentials)).status();
            assert_eq!(found, if is_for_all { status } else { 200 }, "{status} {credentials}");
            assert_eq!(lab.get("e1", "/a").status(), status, "strangers still get the copy");
        }
    }
}

#[test]
fn default_ttl_by_status_holds_only_if_the_origin_says_nothing() {
    let entries = json!([
        { "status_codes": [302, 404], "default_ttl_seconds": 60 },
        { "default_ttl_seconds": 600 },
    ]);
    for (status, lines, ttl) in [
        (200, "", 600),
        (302, "", 60),
        (404, "", 60),
        (200, "cache-control:max-age=20", 20),
        (200, "cache-control:private", 0),
        (403, "", 0),
    ] {
        let lab = Lab::with_keys(json!({ "origin_responses": entries }), json!({}));
        lab.origin.on("/a", Reply::status(status, lines, ""));
        let fetches = [0, ttl.max(2) - 2, 2].map(|seconds| {
            lab.wait(seconds);
            lab.get("e1", "/a");
            lab.origin.count()
        });
        assert_eq!(fetches, if ttl == 0 { [1, 2, 3] } else { [1, 1, 2] }, "{status} {lines}");
    }
}

#[test]
fn thirty_protected_pictures_at_once_cost_an_address_two_refusals_over_all_shields() {
    let shields = ["s1", "s2", "s3", "s4"].map(|name| format!("{name} eu regional,shield"));
    let lab = Lab::of(&[&["e1 eu edge"], &shields.each_ref().map(String::as_str)[..]].concat());
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.otherwise(move |seen| match user(seen) {
        "nobody" => Reply::status(401, "", "").held_at(&held),
        _ => Reply::new(FILE, "photo"),
    });
    let refusals_after = |album: &str| {
        let pictures = (0..30).map(|number| format!("/{album}/{number}/photo.png"));
        pictures.clone().for_each(|target| drop(get(&lab, &target, "ann")));
        let viewers: Vec<_> = pictures.map(|target| get(&lab, &target, "bob")).collect();
        gate.open();
        lab.run();
        lab.wait(1);
        lab.run();
        assert!(viewers.iter().all(|viewer| viewer.body() == "photo"));
        users(&lab).iter().filter(|user| *user == "nobody").count()
    };
    assert_eq!([refusals_after("one"), refusals_after("two")], [2, 2]);
    lab.wait(60 * 60);
    assert_eq!(refusals_after("three"), 3);
}

#[test]
fn refusal_ends_the_comparisons_in_its_directory_for_other_addresses() {
    let lab = Lab::alone();
    lab.origin.otherwise(|seen| match user(seen) {
        "nobody" if seen.target.starts_with("/album/") => Reply::status(403, "", ""),
        _ => Reply::new(FILE, "photo"),
    });
    for (address, target) in (1..).zip(["/album/1.png", "/album/2.png", "/static/logo.png"]) {
        for name in ["ann", "bob"] {
            lab.ask("n1", ask(target, name).from([198, 51, 100, address]));
        }
    }
    assert_eq!(users(&lab), ["ann", "nobody", "bob", "ann", "bob", "ann", "nobody"]);
}

#[test]
fn comparisons_that_wait_for_their_turn_go_on_without_the_viewer() {
    let lab = Lab::alone();
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.otherwise(move |seen| match user(seen) {
        "nobody" => Reply::new(FILE, "photo").held_at(&held),
        _ => Reply::new(FILE, "photo"),
    });
    let load = |name| -> Vec<_> {
        (0..30).map(|number| lab.ask("n1", ask(&format!("/{number}.png"), name))).collect()
    };
    let wait = |seconds| {
        for _ in 0..seconds {
            lab.wait(1);
            lab.run();
        }
    };
    load("ann");
    let viewers = load("bob");
    wait(1);
    assert!(viewers[2..].iter().all(|viewer| viewer.body() == "photo"));
    gate.open();
    wait(20);
    load("cy");
    assert!(users(&lab).iter().all(|user| user != "cy"));
}
