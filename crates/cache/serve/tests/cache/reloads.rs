//! Viewers' `Cache-Control` is obeyed at most ten times a second for one object, or not at all. A
//! reload waits for the origin for one second.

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

#[test]
fn reloads_of_one_object_are_limited_for_the_whole_mesh() {
    for lines in RELOADS {
        let lab = Lab::of(&["e1 eu edge", "e2 us edge", "r1 eu regional", "s1 us edge,shield"]);
        ["/a", "/b"].iter().for_each(|target| lab.origin.on(target, Reply::new(FRESH, "one")));
        ["/a", "/b"].iter().for_each(|target| drop(lab.get("e1", target).body()));
        let reload = |edge, target| lab.ask(edge, Ask::get(target).with(lines));
        for edge in ["e1", "e2", "s1"].repeat(RELOADS_MAX) {
            assert_eq!(reload(edge, "/a").answer(), (200, "one".into()), "{lines}");
        }
        assert_eq!(lab.origin.count(), 2 + RELOADS_MAX, "{lines}");
        assert!(reload("e1", "/a").header("cache-status").ends_with("detail=reload-limit"));
        reload("e1", "/b").body();
        assert_eq!(lab.origin.count(), 3 + RELOADS_MAX, "{lines}: another object");
        lab.wait(1);
        reload("e1", "/a").body();
        assert_eq!(lab.origin.count(), 4 + RELOADS_MAX, "{lines}: the next second");
    }
}

#[test]
fn reload_beyond_the_limit_never_gets_a_purged_copy() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:max-age=60", "old"));
    let reload = || lab.ask("e1", Ask::get("/a").with(RELOADS[0])).body();
    (0..2 * RELOADS_MAX).for_each(|_| drop(reload()));
    lab.origin.on("/a", Reply::new("cache-control:max-age=60", "new"));
    assert_eq!(reload(), "old");
    lab.purge("/a");
    lab.catch_up_all();
    assert_eq!(reload(), "new");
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
fn reload_gets_the_fresh_copy_after_a_second_and_the_fetch_goes_on() {
    let (lab, gate) = (Lab::three_tiers(), Gate::default());
    let leader = reload_while_origin_hangs(&lab, "e1", &gate);
    let joiner = lab.ask("e1", Ask::get("/a").with(RELOADS[0]));
    lab.wait(1);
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
    lab.wait(2);
    assert!(viewer.waits());
}

#[test]
fn reload_at_an_edge_without_a_copy_gets_that_of_a_higher_tier() {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    let viewer = reload_while_origin_hangs(&lab, "e2", &Gate::default());
    lab.wait(1);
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
        lab.wait(1);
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
        lab.wait(1);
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
