//! Nodes that have lost contact with the log: what they knew of purges is not enough to serve
//! copies.
//!
//! A lease in the lab lasts ten seconds. Without one, a copy must be checked again within three.

use std::time::Duration;

use lab::{Ask, Gate, Granted, Lab, Reply, Viewer, attributes};
use model::{Moment, Purging, Tier, WhenFenced};
use ports::OriginError;
use wire::exchange::Answer;

const FRESH: &str = "cache-control:max-age=600|etag:\"1\"";

fn down() -> Reply {
    Reply::failure(OriginError::Unreachable("down".into()))
}

/// One node whose lease has expired, and which has an older copy.
fn fenced(when_fenced: WhenFenced, lines: &str) -> Lab {
    let lab = Lab::alone();
    lab.purging(Purging { when_fenced, ..Purging::default() });
    lab.origin.on("/a", Reply::new(lines, "old"));
    lab.get("n1", "/a").body();
    lab.cut_off("n1");
    lab.wait(11);
    lab
}

#[test]
fn without_a_lease_a_copy_is_asked_about_once_per_recheck_and_by_one_for_all() {
    let lab = fenced(WhenFenced::Revalidate, FRESH);
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.by("/a", move |seen| Reply::new(FRESH, "old").or_not_modified(seen).held_at(&held));
    let viewers: Vec<Viewer> = (0..100).map(|_| lab.send("n1", Ask::get("/a"))).collect();
    lab.run();
    gate.open();
    lab.run();
    for viewer in &viewers {
        assert_eq!(viewer.answer(), (200, "old".into()));
    }
    assert_eq!(lab.origin.count(), 2, "one fetch for a hundred");
    assert!(viewers[0].header("cache-status").contains("detail=unproven"));
    for _ in 0..2 {
        lab.wait(1);
        assert_eq!(lab.get("n1", "/a").header("x-cache"), "Hit from shoal");
    }
    lab.wait(2);
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "RefreshHit from shoal");
    assert_eq!(lab.origin.count(), 3);
}

#[test]
fn without_a_lease_what_was_purged_elsewhere_is_not_served() {
    for lines in
        [FRESH, "cache-control:max-age=600, stale-while-revalidate=600, stale-if-error=600"]
    {
        let lab = fenced(WhenFenced::Revalidate, lines);
        lab.log_purge("/a");
        lab.origin.on("/a", Reply::new("cache-control:max-age=600|etag:\"2\"", "new"));
        assert_eq!(lab.get("n1", "/a").answer(), (200, "new".into()), "{lines}");
    }
}

#[test]
fn without_a_lease_a_softened_copy_is_renewed_by_the_304_of_a_peer() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| Reply::new(FRESH, "old").or_not_modified(seen));
    lab.get("e1", "/a").body();
    lab.soften("/a");
    lab.cut_off("r1");
    lab.wait(11);
    assert_eq!(lab.get("e1", "/a").answer(), (200, "old".into()));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn without_a_lease_nothing_weaker_than_a_strong_etag_confirms_a_copy() {
    let lab = fenced(WhenFenced::Revalidate, "cache-control:max-age=600|etag:W/\"1\"");
    lab.origin.by("/a", |seen| {
        Reply::new("cache-control:max-age=600|etag:W/\"1\"", "new").or_not_modified(seen)
    });
    assert_eq!(lab.get("n1", "/a").body(), "new");
}

#[test]
fn nothing_weaker_than_a_strong_etag_proves_a_copy_anew() {
    let weak = ["etag:W/\"1\"", "last-modified:Sun, 06 Nov 1994 08:00:00 GMT"];
    for validator in weak {
        let lab = Lab::alone();
        let lines = format!("cache-control:max-age=5|{validator}");
        lab.origin.on("/a", Reply::new(&lines, "old"));
        lab.get("n1", "/a").body();
        lab.cut_off("n1");
        lab.log_purge("/a");
        lab.origin.by("/a", move |seen| {
            let asks = ["if-none-match", "if-modified-since"];
            match asks.iter().any(|field| seen.headers.contains_key(*field)) {
                true => Reply::status(304, validator, ""),
                false => Reply::new(&lines, "new"),
            }
        });
        lab.wait(7);
        assert_eq!(lab.get("n1", "/a").body(), "old", "{validator}: within a lease that may be");
        lab.wait(4);
        assert_eq!(lab.get("n1", "/a").body(), "new", "{validator}: after it may not");
    }
}

#[test]
fn without_a_lease_and_without_the_origin_there_is_no_answer() {
    let windows = "cache-control:max-age=10, stale-while-revalidate=600, stale-if-error=600";
    for lines in [FRESH, windows] {
        let lab = fenced(WhenFenced::Revalidate, lines);
        lab.origin.on("/a", down());
        assert_eq!(lab.get("n1", "/a").status(), 502, "{lines}");
        assert_eq!(lab.ask("n1", Ask::get("/a").with("cache-control:max-stale")).status(), 502);
    }
}

#[test]
fn a_distribution_may_prefer_stale_answers_to_none() {
    let lab = fenced(WhenFenced::StaleOk, FRESH);
    lab.origin.on("/a", down());
    let viewer = lab.get("n1", "/a");
    assert_eq!(viewer.answer(), (200, "old".into()));
    assert!(viewer.header("cache-status").ends_with("detail=fenced"));
}

#[test]
fn a_distribution_may_prefer_no_answers_to_slow_ones() {
    let lab = fenced(WhenFenced::Refuse, FRESH);
    for ask in [Ask::get("/a"), Ask::head("/a"), Ask::get("/never-seen")] {
        let viewer = lab.ask("n1", ask);
        assert_eq!((viewer.status(), viewer.header("retry-after")), (503, "1".into()));
        assert!(viewer.header("cache-status").ends_with("detail=fenced"));
    }
    assert_eq!(lab.origin.count(), 1);
    lab.lease("n1", Granted::Always);
    assert_eq!(lab.get("n1", "/a").answer(), (200, "old".into()));
}

#[test]
fn what_took_longer_than_a_recheck_to_come_is_held_against_what_the_voters_know() {
    for (voters_answer, told) in [(true, "new"), (false, "old")] {
        let lab = Lab::alone();
        let [origin, voters] = [(); 2].map(|()| Gate::default());
        lab.voters("n1", voters_answer, &voters);
        lab.origin.on("/a", Reply::new(FRESH, "old").held_at(&origin));
        let viewer = lab.send("n1", Ask::get("/a"));
        lab.run();
        lab.cut_off("n1");
        lab.wait(11);
        lab.log_purge("/a");
        lab.origin.on("/a", Reply::new(FRESH, "new"));
        origin.open();
        lab.run();
        assert!(viewer.waits(), "for the voters");
        if voters_answer {
            lab.catch_up_all();
        }
        voters.open();
        lab.run();
        assert_eq!(viewer.answer(), (200, told.into()));
    }
}

#[test]
fn a_new_lease_makes_the_copies_good_again_that_no_purge_covers() {
    let lab = fenced(WhenFenced::Revalidate, FRESH);
    lab.lease("n1", Granted::Always);
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "Hit from shoal");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn a_pause_between_two_requests_uses_the_lease_up() {
    let lab = Lab::alone();
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    lab.get("n1", "/a").body();
    lab.cut_off("n1");
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "Hit from shoal");
    lab.wait(3_600 / 10);
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "RefreshHit from shoal");
}

#[test]
fn a_process_that_the_log_does_not_list_gives_nobody_what_was_asked_for_before_he_came() {
    let lab = Lab::alone();
    lab.lease("n1", Granted::Never);
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.by("/b", move |_| Reply::new(FRESH, "slow").held_at(&held));
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "Miss from shoal");
    let together: Vec<Viewer> = (0..3).map(|_| lab.send("n1", Ask::get("/b"))).collect();
    lab.run();
    lab.wait(1);
    assert_eq!(lab.get("n1", "/a").header("x-cache"), "RefreshHit from shoal");
    let later = [(); 3].map(|()| lab.get("n1", "/b"));
    assert_eq!(lab.origin.count(), 3, "once for those who came together");
    gate.open();
    lab.run();
    assert!(together.iter().chain(&later).all(|viewer| viewer.body() == "slow"));
    assert_eq!(lab.origin.count(), 4, "and once for all who came later");

    let run_out = lab.world("n1").host.now();
    lab.lease("n1", Granted::Until(run_out));
    lab.wait(1);
    assert_eq!(lab.get("n1", "/b").header("x-cache"), "Hit from shoal", "listed by now");
}

#[test]
fn a_day_without_the_log_ends_what_being_listed_is_good_for() {
    let lab = fenced(WhenFenced::Revalidate, FRESH);
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    for (seconds, verdict) in [(86_000, "Hit"), (1_000, "RefreshHit")] {
        lab.wait(seconds);
        lab.get("n1", "/a").body();
        lab.wait(1);
        assert_eq!(lab.get("n1", "/a").header("x-cache"), format!("{verdict} from shoal"));
    }
}

#[test]
fn an_edge_without_a_lease_trusts_the_tier_above_that_has_one() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(FRESH, "hello"));
    lab.get("e1", "/a").body();
    lab.cut_off("e1");
    lab.wait(11);
    assert_eq!(lab.get("e1", "/a").header("x-cache"), "RefreshHit from shoal");
    assert_eq!(lab.get("e1", "/a").header("x-cache"), "Hit from shoal");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn a_mesh_that_has_lost_its_leases_asks_the_origin_once_per_recheck() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    lab.get("e1", "/a").body();
    ["e1", "r1", "s1"].iter().for_each(|name| lab.cut_off(name));
    lab.wait(11);
    for round in 2..6 {
        lab.wait(4);
        for _ in 0..3 {
            assert_eq!(lab.get("e1", "/a").answer(), (200, "hello".into()));
        }
        assert_eq!(lab.origin.count(), round);
    }
}

#[test]
fn a_proof_does_not_grow_younger_on_its_way_down() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    lab.get("e1", "/a").body();
    ["e1", "r1", "s1"].iter().for_each(|name| lab.cut_off(name));
    lab.wait(11);
    lab.get("r1", "/a");
    lab.inquire("r1", Tier::Regional, attributes("/a"));
    lab.wait(2);
    assert_eq!(lab.get("e1", "/a").header("x-cache"), "RefreshHit from shoal");
    lab.wait(2);
    lab.origin.on("/a", down());
    assert_eq!(lab.get("e1", "/a").status(), 502, "the regional's proof is four seconds old");
}

#[test]
fn an_answer_that_came_in_time_with_a_spent_proof_is_asked_for_again() {
    for (seconds, told) in [(1, "old"), (2, "new")] {
        let lab = Lab::of(&["e1 eu edge", "s1 us regional,shield"]);
        ["e1", "s1"].iter().for_each(|name| lab.cut_off(name));
        lab.wait(11);
        let gate = Gate::default();
        lab.voters("e1", false, &gate);
        lab.origin.on("/a", Reply::new(FRESH, "old").held_at(&gate));
        let viewer = lab.get("e1", "/a");
        // It counts twice: in the age that the shield states, and in the time that the edge waits.
        lab.wait(seconds);
        lab.origin.on("/a", Reply::new(FRESH, "new"));
        gate.open();
        lab.run();
        assert_eq!(viewer.answer(), (200, told.into()));
    }
}

#[test]
fn a_peer_is_told_how_long_ago_an_answer_was_proven() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(FRESH, "hello"));
    lab.get("e1", "/a").body();
    let proven = |seconds: u64, granted: Granted| {
        lab.lease("r1", granted);
        let answer = lab.inquire("r1", Tier::Regional, attributes("/a"));
        let Answer::Response(head) = answer else { panic!("it has a copy: {answer:?}") };
        assert_eq!(head.proof_age, Duration::from_secs(seconds));
    };
    let at = |seconds| Granted::Until(Moment::at(Duration::from_secs(seconds)));
    lab.wait(20);
    proven(0, Granted::Always);
    proven(4, at(26));
    proven(10, at(20));
    lab.origin.by("/a", |seen| Reply::new(FRESH, "hello").or_not_modified(seen));
    lab.lease("s1", Granted::Never);
    proven(0, at(19));
    lab.wait(2);
    proven(2, at(19));
    proven(1, at(31));
}

#[test]
fn a_fetch_that_began_more_than_a_recheck_ago_is_not_joined_without_a_lease() {
    let lab = fenced(WhenFenced::Revalidate, FRESH);
    let gate = Gate::default();
    lab.origin.on("/a", Reply::new(FRESH, "slow").held_at(&gate));
    let first = lab.get("n1", "/a");
    lab.wait(4);
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    assert_eq!(lab.get("n1", "/a").answer(), (200, "new".into()));
    gate.open();
    lab.run();
    assert_eq!(first.answer(), (200, "slow".into()), "the origin was asked after it came");
}

/// A cache in front of the origin still responds with content from before a purge, and neither node
/// has heard of that purge when the viewer's request arrives.
#[test]
fn who_was_cut_off_when_the_viewer_came_settles_for_nothing_from_before() {
    let lab = Lab::of(&["e1 eu edge", "s1 us regional,shield"]);
    ["e1", "s1"].iter().for_each(|name| lab.cut_off(name));
    lab.log_purge("/a");
    lab.wait(20);
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.by("/a", move |seen| {
        let passes_by = seen.headers.get("cache-control").is_some_and(|said| said == "no-cache");
        match passes_by {
            true => Reply::new(FRESH, "new"),
            false => Reply::new("cache-control:max-age=600|age:5", "old").held_at(&held),
        }
    });
    let viewer = lab.get("e1", "/a");
    for name in ["s1", "e1"] {
        lab.lease(name, Granted::Always);
        lab.catch_up(name);
    }
    gate.open();
    lab.run();
    assert_eq!(viewer.answer(), (200, "new".into()));
}
