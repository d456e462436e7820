//! A reload gets the current version, unless the origin fails or is silent for five seconds.
//! Reloads of one object cause at most ten origin requests a second, or are ignored.

use std::time::Duration;

use lab::{Ask, Gate, Lab, Reply, Viewer};
use model::limits::origins::RELOADS_MAX;
use model::policy::ViewerCacheControl;
use model::{Freshness, Purging};

const FRESH: &str = "cache-control:max-age=60|age:5";
const RELOADS: [&str; 4] = [
    "cache-control:no-cache|pragma:no-cache",
    "cache-control:max-age=0",
    "cache-control:min-fresh=999",
    "cache-control:no-cache, no-store",
];

const EDGES: [&str; 3] = ["e1", "e2", "s1"];
const TICK: Duration = Duration::from_millis(50);

/// Three tiers, of which each has the version "old" of `/a`.
fn warm_mesh() -> Lab {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us edge,shield"]);
    lab.origin.on("/a", Reply::new(FRESH, "old"));
    EDGES.iter().for_each(|edge| drop(lab.get(edge, "/a").body()));
    lab
}

fn reload(lab: &Lab, edge: &str, lines: &str) -> Viewer {
    lab.ask(edge, Ask::get("/a").with(lines))
}

fn pass_ticks(lab: &Lab, ticks: usize) {
    for _ in 0..ticks {
        lab.pass(TICK);
        lab.run();
    }
}

/// Uses up the limit of every tier above `e1`, and leaves no revalidation running.
fn reach_the_limit(lab: &Lab) {
    (0..=RELOADS_MAX / 2).for_each(|_| drop(reload(lab, "e1", RELOADS[0]).body()));
}

#[test]
fn flood_of_reloads_gets_current_versions_with_ten_origin_requests_a_second() {
    let with_cookie = "cache-control:max-age=0|cookie:session=1";
    for lines in RELOADS.into_iter().chain([with_cookie]) {
        let lab = warm_mesh();
        let mut viewers = Vec::new();
        let mut counts = vec![lab.origin.count()];
        for version in 0..60 {
            lab.origin.on("/a", Reply::new(FRESH, &version.to_string()));
            viewers.extend(EDGES.map(|edge| (version, reload(&lab, edge, lines))));
            counts.push(lab.origin.count());
            pass_ticks(&lab, 1);
        }
        // Each of three tiers holds a reload for 200 ms at most.
        pass_ticks(&lab, 12);
        let most = counts.windows(21).map(|second| second[20] - second[0]).max();
        // Those with a cookie that are within the limit pass at each edge.
        let halves = if lines == with_cookie { EDGES.len() + 1 } else { 2 };
        assert!(most <= Some(halves * RELOADS_MAX / 2), "{lines}: {counts:?}");
        for (version, viewer) in viewers {
            let got = viewer.body();
            assert!(got.parse::<u32>().is_ok_and(|it| it >= version), "{lines}: {got}, {version}");
        }
    }
}

#[test]
fn crowd_of_reloads_joins_the_running_revalidation() {
    let lab = warm_mesh();
    let gate = Gate::default();
    lab.origin.on("/a", Reply::new(FRESH, "new").held_at(&gate));
    let crowd = EDGES.repeat(RELOADS_MAX).into_iter().map(|edge| reload(&lab, edge, RELOADS[1]));
    let crowd = Vec::from_iter(crowd);
    gate.open();
    lab.run();
    assert!(crowd.iter().all(|viewer| viewer.body() == "new"));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn reload_beyond_the_limit_waits_for_the_next_revalidation() {
    let lab = warm_mesh();
    reach_the_limit(&lab);
    let before = lab.origin.count();
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    let viewers = EDGES.repeat(2).into_iter().map(|edge| reload(&lab, edge, RELOADS[1]));
    let viewers = Vec::from_iter(viewers);
    assert!(viewers.iter().all(Viewer::waits));
    assert_eq!(lab.get("e1", "/a").body(), "old", "other requests do not wait");
    assert_eq!(lab.origin.count(), before);
    pass_ticks(&lab, 12);
    assert!(viewers.iter().all(|viewer| viewer.body() == "new"));
}

#[test]
fn limit_is_for_one_object_and_one_second() {
    let lab = warm_mesh();
    lab.origin.on("/b", Reply::new(FRESH, "one"));
    lab.get("e1", "/b").body();
    reach_the_limit(&lab);
    lab.origin.on("/b", Reply::new(FRESH, "two"));
    assert_eq!(lab.ask("e1", Ask::get("/b").with(RELOADS[0])).body(), "two");
    lab.wait(1);
    reach_the_limit(&lab);
}

#[test]
fn reload_beyond_the_limit_never_gets_a_purged_copy() {
    let lab = warm_mesh();
    reach_the_limit(&lab);
    lab.origin.on("/a", Reply::status(503, "", "down"));
    let viewer = reload(&lab, "e1", RELOADS[0]);
    lab.purge("/a");
    lab.catch_up_all();
    pass_ticks(&lab, 12);
    assert_eq!(viewer.status(), 503);
}

#[test]
fn reload_beyond_the_limit_gets_the_copy_if_the_origin_fails() {
    let lab = warm_mesh();
    reach_the_limit(&lab);
    lab.origin.on("/a", Reply::status(503, "", "down"));
    let viewers = [(); 100].map(|()| reload(&lab, "e1", RELOADS[0]));
    pass_ticks(&lab, 100);
    assert!(viewers.iter().all(|viewer| viewer.answer() == (200, "old".into())));
}

#[test]
fn reload_beyond_the_limit_gets_a_response_that_has_become_private() {
    let lab = warm_mesh();
    reach_the_limit(&lab);
    lab.origin.by("/a", |seen| {
        let name = if seen.headers.contains_key("cookie") { "alice" } else { "nobody" };
        Reply::new("cache-control:private", name)
    });
    let viewer = reload(&lab, "e1", "cache-control:max-age=0|cookie:session=1");
    pass_ticks(&lab, 40);
    assert_eq!(viewer.body(), "alice");
}

#[test]
fn reload_takes_no_copy_that_a_higher_tier_has_sent_for_a_plain_request() {
    let lab = warm_mesh();
    lab.evict("e2", "/a");
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    let plain = lab.send("e2", Ask::get("/a"));
    let reload = lab.send("e2", Ask::get("/a").with(RELOADS[1]));
    lab.run();
    assert_eq!([plain.body(), reload.body()], ["old", "new"]);
}

#[test]
fn limit_does_not_apply_to_what_the_origin_demands() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:no-cache|etag:\"1\"", "one"));
    (0..2 * RELOADS_MAX).for_each(|_| drop(lab.ask("e1", Ask::get("/a").with(RELOADS[0])).body()));
    assert_eq!(lab.origin.count(), 2 * RELOADS_MAX);
}

/// Caches `/a` through `e1`, and reloads it at `edge` while the origin waits at `gate`.
fn reload_while_origin_hangs(lab: &Lab, edge: &str, gate: &Gate) -> Viewer {
    lab.origin.on("/a", Reply::new(FRESH, "old"));
    lab.get("e1", "/a").body();
    lab.origin.on("/a", Reply::new(FRESH, "new").held_at(gate));
    let viewer = lab.ask(edge, Ask::get("/a").with(RELOADS[1]));
    assert!(viewer.waits());
    viewer
}

#[test]
fn reload_waits_for_a_slow_origin() {
    for edge in ["e1", "e2"] {
        let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
        let gate = Gate::default();
        let viewer = reload_while_origin_hangs(&lab, edge, &gate);
        pass_ticks(&lab, 99);
        gate.open();
        lab.run();
        assert_eq!(viewer.body(), "new", "{edge}");
    }
}

#[test]
fn crowd_of_reloads_waits_for_a_slow_origin_whose_page_has_become_private() {
    let lab = warm_mesh();
    let gates = [(); 4].map(|()| Gate::default());
    let private = |gate| Reply::new("cache-control:private", "new").held_at(gate);
    lab.origin.on("/a", private(&gates[0]));
    let crowd = Vec::from_iter((0..2 * RELOADS_MAX).map(|_| reload(&lab, "e1", RELOADS[1])));
    // The origin answers every three seconds.
    for [gate, next] in gates.array_windows() {
        pass_ticks(&lab, 60);
        lab.origin.on("/a", private(next));
        gate.open();
        lab.run();
    }
    gates[3].open();
    lab.run();
    assert!(crowd.iter().all(|viewer| viewer.body() == "new"));
}

#[test]
fn reload_gets_the_fresh_copy_after_five_seconds_and_the_fetch_goes_on() {
    let (lab, gate) = (Lab::three_tiers(), Gate::default());
    let leader = reload_while_origin_hangs(&lab, "e1", &gate);
    let joiner = lab.ask("e1", Ask::get("/a").with(RELOADS[0]));
    lab.wait(5);
    lab.run();
    for viewer in [leader, joiner] {
        assert_eq!(viewer.answer(), (200, "old".into()));
        assert!(viewer.header("cache-status").ends_with("detail=reload-timeout"));
    }
    gate.open();
    lab.run();
    assert_eq!(lab.get("e1", "/a").body(), "new");
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn reload_of_a_file_in_slices_waits_for_the_origin() {
    let (lab, gate) = (Lab::three_tiers(), Gate::default());
    let file = lab::Large::of_slices(9);
    lab.origin.by("/a", move |seen| file.reply(seen));
    assert_eq!(lab.ask("e1", Ask::get("/a").with("range:bytes=0-9")).status(), 206);
    lab.origin.on("/a", Reply::new(FRESH, "new").held_at(&gate));
    let viewer = lab.ask("e1", Ask::get("/a").with(RELOADS[1]));
    lab.wait(6);
    assert!(viewer.waits());
}

#[test]
fn reload_at_an_edge_without_a_copy_gets_that_of_a_higher_tier() {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    let viewer = reload_while_origin_hangs(&lab, "e2", &Gate::default());
    lab.wait(5);
    lab.run();
    assert_eq!(viewer.answer(), (200, "old".into()));
}

#[test]
fn reload_keeps_waiting_if_a_plain_request_would_not_get_the_copy() {
    type Event = fn(&Lab);
    let events: [(&str, Event); 4] = [
        ("purge", |lab| _ = lab.purge("/a")),
        ("soft purge", |lab| _ = lab.soften("/a")),
        ("expiry", |lab| lab.wait(60)),
        ("lost lease", |lab| {
            lab.cut_off("e1");
            lab.wait(20);
        }),
    ];
    for (name, event) in events {
        let (lab, gate) = (Lab::three_tiers(), Gate::default());
        let viewer = reload_while_origin_hangs(&lab, "e1", &gate);
        event(&lab);
        lab.wait(5);
        lab.run();
        assert!(viewer.waits(), "{name}");
        gate.open();
        lab.run();
        assert_eq!(viewer.answer(), (200, "new".into()), "{name}");
    }
}

#[test]
fn reload_asks_the_voters_again_before_it_takes_the_copy() {
    for is_confirmed in [true, false] {
        let (lab, voters) = (Lab::three_tiers(), Gate::default());
        lab.purging(Purging { freshness: Freshness::Confirm, ..Purging::default() });
        let viewer = reload_while_origin_hangs(&lab, "e1", &Gate::default());
        lab.voters("e1", is_confirmed, &voters);
        lab.wait(5);
        lab.run();
        assert!(viewer.waits());
        voters.open();
        lab.run();
        assert_eq!(viewer.waits(), !is_confirmed);
    }
}

fn ignoring() -> Lab {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.cache_policy.viewer_cache_control = ViewerCacheControl::Ignore;
    });
    lab
}

#[test]
fn ignored_directives_reach_neither_cache_nor_origin() {
    let lab = ignoring();
    lab.origin.on("/a", Reply::new(FRESH, "one"));
    assert_eq!(lab.ask("e1", Ask::get("/a").with("cache-control:only-if-cached")).status(), 504);
    for lines in ["cache-control:no-store|pragma:no-cache"].iter().chain(&RELOADS) {
        assert_eq!(lab.ask("e1", Ask::get("/a").with(lines)).body(), "one");
    }
    let [seen] = &lab.origin.seen()[..] else { panic!("one request") };
    assert!(!seen.headers.contains_key("cache-control") && !seen.headers.contains_key("pragma"));
}

#[test]
fn passed_request_keeps_ignored_directives() {
    let lab = ignoring();
    lab.origin.on("/a", Reply::new("cache-control:private", "own"));
    (0..2).for_each(|_| drop(lab.ask("e1", Ask::get("/a").with(RELOADS[0])).body()));
    let passed = &lab.origin.seen()[1].headers;
    assert_eq!([&passed["cache-control"], &passed["pragma"]], ["no-cache"; 2]);
}

#[test]
fn reloads_with_credentials_get_the_current_version_of_a_slow_origin() {
    for lines in [FRESH, "cache-control:public, max-age=600|etag:\"2\"|content-type:image/png"] {
        let lab = warm_mesh();
        let gate = Gate::default();
        lab.origin.on("/a", Reply::new(lines, "new").held_at(&gate));
        let crowd =
            ["ann", "bob"].map(|it| reload(&lab, "e1", &format!("{}|cookie:{it}", RELOADS[1])));
        pass_ticks(&lab, 60);
        lab.origin.on("/a", Reply::new(lines, "new").held_at(&Gate::default()));
        gate.open();
        pass_ticks(&lab, 60);
        assert_eq!(crowd.map(|viewer| viewer.body()), ["new", "new"], "{lines}");
    }
}

#[test]
fn reload_with_credentials_updates_the_shared_copy() {
    let lab = warm_mesh();
    for version in ["second", "third"] {
        lab.origin.on("/a", Reply::new(FRESH, version));
        assert_eq!(reload(&lab, "e1", &format!("{}|cookie:ann", RELOADS[0])).body(), version);
        pass_ticks(&lab, 20);
        assert_eq!(lab.ask("e1", Ask::get("/a").with("cookie:ann")).body(), version);
    }
}

#[test]
fn reloads_of_a_page_that_now_needs_a_login_cost_the_viewer_one_refusal() {
    let lab = warm_mesh();
    lab.origin.by("/a", |seen| match seen.headers.contains_key("authorization") {
        true => Reply::new(FRESH, "new"),
        false => Reply::status(401, "", ""),
    });
    let before = lab.origin.count();
    for _ in 0..10 {
        let lines = format!("{}|authorization:Basic YTpi", RELOADS[0]);
        assert_eq!(reload(&lab, "e1", &lines).body(), "new");
        pass_ticks(&lab, 20);
    }
    assert_eq!(lab.origin.count() - before, 10 + 1);
}
