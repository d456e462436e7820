//! Stale content when only a higher tier has the copy.

use lab::{Ask, Gate, Lab, Large, Reply};

const REVALIDATE: &str = "cache-control:max-age=10, stale-while-revalidate=100";
const IF_ERROR: &str = "cache-control:max-age=10, stale-if-error=100";

/// Only the shield has "old", and the origin fails.
fn shield_has(lines: &str) -> Lab {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(lines, "old"));
    lab.get("e1", "/a").body();
    lab.evict("e1", "/a");
    lab.evict("r1", "/a");
    lab.origin.on("/a", Reply::status(503, "", "down"));
    lab
}

#[test]
fn copy_is_served_with_its_true_age_until_its_time_is_over() {
    for lines in [REVALIDATE, IF_ERROR] {
        let lab = shield_has(lines);
        lab.wait(50);
        let viewer = lab.get("e1", "/a");
        assert_eq!((viewer.body(), viewer.header("age")), ("old".into(), "50".into()), "{lines}");
        lab.wait(61);
        assert_eq!(lab.get("e1", "/a").status(), 503, "{lines}");
    }
}

#[test]
fn one_refresh_reaches_all_tiers() {
    let lab = shield_has(REVALIDATE);
    let gate = Gate::default();
    lab.origin.on("/a", Reply::new(REVALIDATE, "new").held_at(&gate));
    lab.wait(50);
    (0..3).for_each(|_| assert_eq!(lab.get("e1", "/a").body(), "old"));
    gate.open();
    lab.run();
    assert_eq!((lab.get("e1", "/a").body(), lab.origin.count()), ("new".into(), 2));
}

#[test]
fn purged_copy_is_not_served_even_by_an_edge_that_has_missed_the_purge() {
    for lines in [REVALIDATE, IF_ERROR] {
        let lab = shield_has(lines);
        lab.wait(50);
        lab.purge("/a");
        assert_eq!(lab.get("e1", "/a").status(), 503, "{lines}");

        let lab = shield_has(lines);
        ["e1", "r1", "s1"].into_iter().for_each(|name| lab.cut_off(name));
        lab.log_purge("/a");
        lab.wait(50);
        assert_eq!(lab.get("e1", "/a").status(), 503, "{lines}");
    }
}

#[test]
fn time_after_a_soft_purge_does_not_begin_again_in_lower_tiers() {
    for directive in ["stale-while-revalidate", "stale-if-error"] {
        let lab = shield_has(&format!("cache-control:max-age=1000, {directive}=100"));
        lab.soften("/a");
        for expected in ["old", "old", "down"] {
            assert_eq!(lab.get("e1", "/a").body(), expected, "{directive}");
            lab.wait(60);
        }
    }
}

#[test]
fn viewers_directives_neither_extend_the_time_nor_are_ignored() {
    for (lines, directive) in [("cache-control:max-age=10", "max-stale"), (REVALIDATE, "no-cache")]
    {
        let lab = shield_has(lines);
        lab.wait(50);
        let ask = Ask::get("/a").with(&format!("cache-control:{directive}"));
        assert_eq!(lab.ask("e1", ask).status(), 503, "{directive}");
    }
}

#[test]
fn large_object_is_served_whole() {
    let lab = Lab::of(&[
        "e1 eu edge",
        "e2 eu edge",
        "r1 eu regional,shield",
        "r2 eu regional,shield",
        "r3 eu regional,shield",
    ]);
    lab.configure(|site| {
        site.default_cache_behavior.cache_policy.stale_if_error_seconds = 1_000_000
    });
    let large = Large::of_slices(20);
    let length = large.length;
    lab.origin.by("/big", move |seen| large.reply(seen));
    lab.get("e1", "/big").body();
    lab.origin.on("/big", Reply::status(503, "", ""));
    lab.wait(100_000);
    let viewer = lab.get("e2", "/big");
    assert_eq!((viewer.bytes_so_far(), viewer.end()), (length, Some(Ok(()))));
}

#[test]
fn dynamic_page_that_is_kept_for_failures_answers_no_concurrent_viewer() {
    let lab = Lab::three_tiers();
    lab.configure(|site| site.default_cache_behavior.cache_policy.stale_if_error_seconds = 600);
    // First without a copy, then with one.
    for round in 0..2 {
        let gate = Gate::default();
        let held = gate.clone();
        lab.origin.by("/a", move |seen| Reply::new("", &seen.earlier.to_string()).held_at(&held));
        let viewers = [(); 3].map(|()| lab.get("e1", "/a"));
        assert_eq!(lab.origin.count(), [1, 6][round], "nobody waits once the page is known");
        gate.open();
        lab.run();
        let mut pages = viewers.map(|it| it.body().parse::<usize>().unwrap());
        pages.sort_unstable();
        assert_eq!(pages, [0, 1, 2].map(|it| it + 3 * round));
    }
    lab.origin.on("/a", Reply::status(503, "", "down"));
    assert_eq!(lab.get("e1", "/a").status(), 200);
}

#[test]
fn serve_stale_on_error_lasts_a_day_or_until_a_purge() {
    let lab = Lab::three_tiers();
    lab.configure(|site| site.default_cache_behavior.serve_stale_on_error = true);
    lab.origin.otherwise(|_| Reply::new("cache-control:max-age=10", "old"));
    lab.origin.on("/health", Reply::new("", "up"));
    let statuses = || ["/a", "/b", "/health"].map(|path| lab.get("e1", path).status());
    assert_eq!(statuses(), [200; 3]);
    lab.origin.otherwise(|_| Reply::status(503, "", "down"));
    lab.origin.on("/health", Reply::status(503, "", "down"));
    lab.purge("/b");
    lab.wait(86_000);
    assert_eq!(statuses(), [200, 503, 503]);
    lab.wait(500);
    assert_eq!(statuses(), [503; 3]);
}

#[test]
fn failure_brings_no_withdrawn_page_back() {
    for (status, lines, cookie, expect) in [
        (403, "", "", 503),
        (302, "location:/login", "", 503),
        (200, "cache-control:private", "", 503),
        (429, "", "", 200),
        (200, "cache-control:max-age=10|set-cookie:a=b", "", 200),
        (200, "cache-control:private", "cookie:session=1", 200),
    ] {
        let lab = Lab::three_tiers();
        lab.origin.on("/a", Reply::new(IF_ERROR, "old"));
        lab.get("e1", "/a").body();
        lab.wait(11);
        lab.origin.on("/a", Reply::status(status, lines, "new"));
        assert_eq!(lab.ask("e1", Ask::get("/a").with(cookie)).answer(), (status, "new".into()));
        lab.origin.on("/a", Reply::status(503, "", "down"));
        assert_eq!(lab.get("e1", "/a").status(), expect, "{status} {lines} {cookie}");
    }
}

#[test]
fn time_of_a_copy_on_disk_runs_from_the_soft_purge() {
    let lab = shield_has("cache-control:max-age=9000, stale-if-error=100");
    lab.store("s1").disk_gate.open();
    lab.wait(1_000);
    lab.soften("/a");
    for expected in ["old", "old", "down"] {
        lab.store("s1").outlive();
        assert_eq!(lab.get("e1", "/a").body(), expected);
        lab.wait(60);
    }
}

#[test]
fn warming_after_a_soft_purge_stores_the_new_content() {
    let lab = shield_has(REVALIDATE);
    lab.origin.on("/a", Reply::new(REVALIDATE, "new"));
    lab.soften("/a");
    let edge = lab.edge("e1").clone();
    let warmed = lab.finish(async move {
        edge::warm(&edge, &model::Url::parse("http://shop.example/a").unwrap(), &Default::default())
            .await
    });
    assert!(warmed.problem.is_empty() && !warmed.was_cached);
}
