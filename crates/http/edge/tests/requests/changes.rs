//! Requests that change something: what the origin's response invalidates is purged everywhere.
//!
//! The lab's log only takes purges when the test says so: the test checks which were requested, and
//! then applies them.

use control::{Changed, Command};
use http::Method;
use lab::{Ask, Gate, Lab, Reply, SECRET, Viewer};
use model::{CacheBehavior, Effect, Invalidation, Purging, UnsafeMethods, WhenFenced};
use ports::{Noted, OriginError};

const FRESH: &str = "cache-control:max-age=60";

fn change(lab: &Lab, method: &str, target: &str) -> Viewer {
    let method = Method::from_bytes(method.as_bytes()).unwrap();
    lab.ask("e1", Ask::with_method(method, target))
}

fn scopes(lab: &Lab) -> Vec<String> {
    let purged = lab.purged("e1");
    assert!(purged.iter().all(|purge| purge.effect == Effect::Hard));
    purged.iter().flat_map(|purge| &purge.scopes).map(ToString::to_string).collect()
}

#[test]
fn a_change_purges_its_url_and_what_its_answer_names() {
    // RFC 9111 §4.4.
    for method in ["POST", "PUT", "DELETE", "PATCH", "M-SEARCH"] {
        let lab = Lab::three_tiers();
        let named = "location:/new|content-location:https://shop.example/a/1";
        lab.origin.on("/a?b", Reply::status(201, named, "made"));
        assert_eq!(change(&lab, method, "/a?b").answer(), (201, "made".into()));
        let expect = ["/a/1", "/a?b", "/new"].map(|path| format!("https://shop.example{path}"));
        assert_eq!(scopes(&lab), expect, "{method}");
    }
}

#[test]
fn who_has_the_answer_finds_nothing_old_through_the_same_node() {
    // RFC 9111 §4.4: in the whole mesh, although the other tiers have not heard of it yet.
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(FRESH, "old"));
    assert_eq!(lab.get("e1", "/a").body(), "old");
    lab.origin.on("/a", Reply::status(204, "", ""));
    assert_eq!(change(&lab, "DELETE", "/a").status(), 204);
    lab.commit_changes("e1");
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    let next = lab.get("e1", "/a");
    assert_eq!((next.body(), next.header("x-cache")), ("new".into(), "Miss from shoal".into()));
    lab.catch_up_all();
    for name in ["r1", "s1"] {
        let tier = if name == "r1" { model::Tier::Regional } else { model::Tier::Shield };
        let answer = lab.inquire(name, tier, lab::attributes("/a"));
        let wire::exchange::Answer::Response(head) = answer else { panic!("{answer:?}") };
        assert_eq!(head.body_bytes, Some(3));
    }
    assert_eq!(lab.get("e1", "/a").body(), "new");
}

#[test]
fn a_change_counts_even_if_its_viewer_left_before_the_answer() {
    // RFC 9111 §4.4.
    for method in ["POST", "PUT", "DELETE", "M-SEARCH"] {
        let lab = Lab::three_tiers();
        let gate = Gate::default();
        let answer = Reply::status(201, "location:/new", "made").then_wait(&Gate::default());
        lab.origin.on("/a", answer.held_at(&gate));
        let viewer = change(&lab, method, "/a");
        assert_eq!((viewer.waits(), lab.edge("e1").changes.running()), (true, 1), "{method}");
        viewer.hang_up();
        lab.run();
        assert_eq!((lab.origin.count(), scopes(&lab).len()), (1, 0), "{method}");
        gate.open();
        lab.run();
        let expect = ["/a", "/new"].map(|path| format!("https://shop.example{path}"));
        assert_eq!(scopes(&lab), expect, "{method}");
        assert_eq!(lab.edge("e1").changes.running(), 0, "{method}");
    }
}

#[test]
fn what_changes_nothing_ends_with_its_viewer() {
    for (method, unsafe_methods) in
        [("OPTIONS", UnsafeMethods::Invalidate), ("POST", UnsafeMethods::Ignore)]
    {
        let lab = Lab::three_tiers();
        lab.purging(Purging { unsafe_methods, ..Purging::default() });
        let gate = Gate::default();
        lab.origin.on("/a", Reply::new("", "fine").held_at(&gate));
        change(&lab, method, "/a").hang_up();
        gate.open();
        lab.run();
        assert_eq!(scopes(&lab), [""; 0], "{method}");
        assert_eq!(lab.edge("e1").changes.running(), 0, "{method}");
    }
}

#[test]
fn what_fails_or_changes_nothing_purges_nothing() {
    // RFC 9111 §4.4.
    let lab = Lab::three_tiers();
    for status in [400, 404, 500, 503] {
        lab.origin.on("/a", Reply::status(status, "location:/x", "no"));
        assert_eq!(change(&lab, "POST", "/a").status(), status);
    }
    lab.origin.on("/a", Reply::failure(OriginError::Unreachable("reset".into())));
    assert_eq!(change(&lab, "POST", "/a").status(), 502);
    lab.origin.on("/a", Reply::new("cache-group-invalidation:\"g\"|location:/x", "fine"));
    for method in ["GET", "HEAD", "OPTIONS", "PROPFIND"] {
        assert_eq!(change(&lab, method, "/a").status(), 200);
    }
    assert_eq!(scopes(&lab), [""; 0]);
}

#[test]
fn a_group_goes_with_everything_in_it() {
    // RFC 9875 §2 and §3.
    let lab = Lab::three_tiers();
    for (target, groups) in [("/1", "\"a\", \"b c\""), ("/2", "\"b c\""), ("/3", "\"c\"")] {
        lab.origin.on(target, Reply::new(&format!("{FRESH}|cache-groups:{groups}"), "old"));
        assert_eq!(lab.get("e1", target).header("cache-groups"), groups, "viewers see it too");
        lab.origin.on(target, Reply::new(FRESH, "new"));
    }
    lab.origin.on("/form", Reply::new("cache-group-invalidation:\"b c\"", "done"));
    change(&lab, "POST", "/form").body();
    assert_eq!(scopes(&lab)[1], "tag cache-group:shop.example:b%20c");
    lab.commit_changes("e1");
    for (target, expect) in [("/1", "new"), ("/2", "new"), ("/3", "old")] {
        assert_eq!(lab.get("e1", target).body(), expect, "{target}");
    }
}

/// A POST whose response is the content of its own URL, on a distribution that never waits for
/// purges.
fn posted(lab: &Lab, reply: Reply) {
    let unsafe_methods = UnsafeMethods::Ignore;
    lab.purging(Purging { unsafe_methods, ..Purging::default() });
    lab.origin.on("/a", reply);
    assert_eq!(change(lab, "POST", "/a").status(), 200);
    lab.origin.on("/a", Reply::new(FRESH, "gotten"));
}

#[test]
fn what_a_post_brings_answers_later_gets_when_it_says_so() {
    // RFC 9110 §9.3.3.
    let lab = Lab::three_tiers();
    let fresh = format!("{FRESH}|content-location:/a|etag:\"1\"");
    posted(&lab, Reply::new(&fresh, "pos").then("ted"));
    let again = lab.get("e1", "/a");
    assert_eq!((again.body(), again.header("x-cache")), ("posted".into(), "Hit from shoal".into()));
    assert_eq!(again.header("etag"), "\"1\"");
    lab.wait(60);
    assert_eq!(lab.get("e1", "/a").body(), "gotten");
    for reply in [
        Reply::new(FRESH, "posted"),
        Reply::new("content-location:/a", "posted"),
        Reply::new(&format!("{fresh}|age:5"), "posted"),
        Reply::new(&fresh, "posted").then_break().announced(9),
    ] {
        let lab = Lab::three_tiers();
        posted(&lab, reply);
        assert_eq!(lab.get("e1", "/a").body(), "gotten");
    }
}

#[test]
fn what_a_post_brings_is_purged_like_anything_else() {
    let lab = Lab::three_tiers();
    posted(&lab, Reply::new(&format!("{FRESH}|content-location:/a"), "posted"));
    lab.purge("/a");
    assert_eq!(lab.get("e1", "/a").body(), "gotten");
}

#[test]
fn a_response_reflects_its_own_purge_when_nothing_else_came_between() {
    // Rule R1: it is stored as of the entry that invalidates what it replaces, or not at all.
    let lab = Lab::alone();
    let change = || {
        let shop = "shop".parse().unwrap();
        let scopes = vec![model::Scope::parse("https://shop.example/a").unwrap()];
        let purge = Invalidation { distribution: shop, scopes, effect: Effect::Hard };
        lab.log(Command::Change(vec![Changed::of(&SECRET, &purge)]))
    };
    let before = lab.world("n1").ledger.state().applied();
    let (first, second) = (change(), change());
    let after_all = |as_of, position, is_alone| {
        let (state, shop) = (lab.world("n1").ledger.state(), "shop".parse().unwrap());
        serve::post::after(&state, &shop, as_of, Noted { position, is_alone })
    };
    let after = |as_of, position| after_all(as_of, position, true);
    assert_eq!(after(before, first), None, "it is not applied here");
    lab.catch_up("n1");
    assert_eq!(after(first, second), Some(second));
    assert_eq!(after_all(first, second, false), None, "another viewer changed something with it");
    assert_eq!(after(before, second), None, "another one came between");
    assert_eq!(after(before, first), None, "another one came after");
    assert_eq!(after(second, second), None, "it was there before");
    lab.purge("/b");
    assert_eq!(after(first, second), None, "an operator's purge came after");
}

#[test]
fn only_a_response_that_may_be_stored_waits_for_the_log() {
    // RFC 9110 §9.3.3, rule R26.
    let lab = Lab::three_tiers();
    let storable = format!("{FRESH}|content-location:/a");
    lab.hold_changes("e1");
    lab.origin.on("/a", Reply::new(FRESH, "done"));
    assert_eq!(change(&lab, "POST", "/a").body(), "done");
    lab.origin.on("/a", Reply::new(&storable, "posted"));
    assert_eq!(change(&lab, "PUT", "/a").body(), "posted");
    lab.commit_changes("e1");

    lab.hold_changes("e1");
    let viewer = change(&lab, "POST", "/a");
    assert!(viewer.waits());
    lab.commit_changes("e1");
    assert_eq!(viewer.body(), "posted");
    assert_eq!(lab.get("e1", "/a").header("x-cache"), "Hit from shoal");
}

/// Has all tiers store `/a` and `/b`, and then changes `/a` with a response that has these fields.
fn change_stored(lab: &Lab, fields: &str) {
    for (target, group) in [("/a", "g"), ("/b", "h")] {
        lab.origin.on(target, Reply::new(&format!("{FRESH}|cache-groups:\"{group}\""), "old"));
        assert_eq!(lab.get("e1", target).body(), "old");
        lab.origin.on(target, Reply::new(FRESH, "new"));
    }
    lab.origin.on("/form", Reply::new(fields, "done"));
    assert_eq!(change(lab, "POST", "/form").body(), "done");
}

const NAMING_A: [&str; 2] = ["location:/a", "cache-group-invalidation:\"g\""];

#[test]
fn covered_request_waits_for_a_pending_change_and_other_hits_do_not() {
    // Rule R26.
    for (fields, is_evicted) in NAMING_A.into_iter().flat_map(|one| [(one, false), (one, true)]) {
        let lab = Lab::three_tiers();
        lab.hold_changes("e1");
        change_stored(&lab, fields);
        if is_evicted {
            lab.evict("e1", "/a");
        }
        let covered = lab.get("e1", "/a");
        assert!(covered.waits(), "{fields}");
        assert_eq!(lab.get("e1", "/b").body(), "old", "{fields}");
        lab.commit_changes("e1");
        assert_eq!(covered.body(), "new", "{fields}");
    }
}

#[test]
fn covered_request_goes_to_the_origin_if_the_log_is_late() {
    // Rule R26, whatever the distribution wants of a node without a lease.
    for when_fenced in [WhenFenced::Revalidate, WhenFenced::Refuse, WhenFenced::StaleOk] {
        for fields in NAMING_A {
            let lab = Lab::three_tiers();
            lab.purging(Purging { when_fenced, ..Purging::default() });
            change_stored(&lab, fields);
            assert_eq!(lab.get("e1", "/a").body(), "new", "{when_fenced:?}, {fields}");
            assert_eq!(lab.origin.askers().last().unwrap(), "e1");
            assert_eq!(lab.get("e1", "/b").body(), "old", "{when_fenced:?}, {fields}");
        }
    }
}

#[test]
fn old_copy_does_not_replace_an_error_while_a_change_is_pending() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:max-age=60, stale-if-error=600", "old"));
    lab.get("e1", "/a").body();
    change(&lab, "POST", "/a").body();
    lab.origin.on("/a", Reply::status(503, "", "down"));
    assert_eq!(lab.get("e1", "/a").status(), 503);
}

#[test]
fn fetch_from_before_a_change_answers_no_request_after_it() {
    // Rules R4 and R26.
    for is_logged in [true, false] {
        let lab = Lab::three_tiers();
        let gate = Gate::default();
        lab.origin.on("/a", Reply::new(FRESH, "old").held_at(&gate));
        let _before = lab.get("e1", "/a");
        lab.wait(1);
        if is_logged {
            lab.hold_changes("e1");
        }
        lab.origin.on("/a", Reply::new(FRESH, "new"));
        change(&lab, "PUT", "/a").body();
        let after = lab.get("e1", "/a");
        if is_logged {
            lab.commit_changes("e1");
        }
        gate.open();
        lab.run();
        assert_eq!(after.body(), "new", "{is_logged}");
        assert_eq!(lab.get("e1", "/a").body(), "new", "{is_logged}");
    }
}

#[test]
fn behavior_without_caching_logs_only_what_other_behaviors_may_have_cached() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        let api = serde_json::json!({
            "path_pattern": "/api/*", "target_origin_id": "main", "cache_policy": "CachingDisabled",
        });
        shop.cache_behaviors = vec![serde_json::from_value::<CacheBehavior>(api).unwrap()];
    });
    lab.origin.on("/api/a", Reply::status(201, "location:/api/b", "made"));
    assert_eq!(change(&lab, "POST", "/api/a").status(), 201);
    assert_eq!(lab.purged("e1"), []);
    let named = "location:/a|content-location:/b|cache-group-invalidation:\"g\"";
    lab.origin.on("/api/a", Reply::status(201, named, "made"));
    change(&lab, "POST", "/api/a").body();
    let [a, b] = ["/a", "/b"].map(|path| format!("https://shop.example{path}"));
    assert_eq!(scopes(&lab), [&a, &b, "tag cache-group:shop.example:g"]);
}

#[test]
fn a_distribution_may_have_changes_purge_nothing() {
    let lab = Lab::three_tiers();
    let unsafe_methods = UnsafeMethods::Ignore;
    lab.purging(Purging { unsafe_methods, ..Purging::default() });
    lab.origin.on("/a", Reply::new("cache-group-invalidation:\"g\"", "done"));
    change(&lab, "POST", "/a").body();
    assert_eq!(scopes(&lab), [""; 0]);
}
