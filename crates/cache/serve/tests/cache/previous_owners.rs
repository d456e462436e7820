//! Keys change their owner, and the new one gets the copies from the nodes that have them.

use std::time::Duration;

use lab::{Ask, Granted, Lab, Large, Reply};
use model::{Effect, Scope, Tier};
use wire::transfer::{Cursor, Filter, HandOver, HandedOver, Request, Response};

const FRESH: &str = "cache-control:max-age=600|etag:\"1\"|surrogate-key:news";
pub(crate) const OWNERS: [&str; 3] = ["n1", "n2", "n3"];

/// Two edges, and three nodes that own keys.
pub(crate) fn lab() -> Lab {
    let lab = Lab::of(&[
        "e1 eu edge",
        "e2 eu edge",
        "n1 eu regional,shield",
        "n2 eu regional,shield",
        "n3 eu regional,shield",
    ]);
    lab.origin.otherwise(|seen| Reply::new(FRESH, "one").or_not_modified(seen));
    lab
}

/// Runs `before` while the owner of `/a` is away. Returns that, and its successor.
fn join_after(lab: &Lab, before: impl FnOnce()) -> [String; 2] {
    let owners = [0, 1].map(|nth| lab.owner(Tier::Shield, "/a", nth));
    lab.bury(&owners[0]);
    before();
    lab.revive(&owners[0]);
    owners
}

fn join(lab: &Lab) -> [String; 2] {
    join_after(lab, || drop(lab.get("e1", "/a")))
}

/// Whether a miss for `target` asks any previous owner.
fn searches(lab: &Lab, target: &str) -> bool {
    lab.wires.transfers.lock().clear();
    lab.get("e1", target);
    !lab.wires.transfers.lock().is_empty()
}

pub(crate) fn hand_over(lab: &Lab, name: &str, bytes_max: u64) -> Vec<HandedOver> {
    let step = |cursor| {
        let world = lab.world(name).clone();
        lab.finish(async move { serve::hand_over(&world, HandOver { cursor, bytes_max }).await })
    };
    std::iter::successors(Some(step(Cursor::default())), |last| last.next.map(step)).collect()
}

#[test]
fn moved_copy_keeps_its_position_age_proof_and_tags() {
    let lab = lab();
    let [new, old] = join(&lab);
    lab.purge("/other");
    lab.wait(40);
    let viewer = lab.get("e2", "/a");
    assert_eq!(
        (viewer.body(), viewer.header("age"), lab.origin.count()),
        ("one".into(), "40".into(), 1)
    );
    assert!(viewer.header("cache-status").contains("detail=previous-owner"));
    let [moved, original] = [&new, &old].map(|name| {
        let entry = lab.evict(name, "/a");
        let ports::CachedResponse { object, terms, born_at, .. } = entry.copy().unwrap();
        let proof = object.head.proof_age_at(lab.world(name).host.now());
        (proof, object.head.as_of, object.tags.clone(), *terms, *born_at)
    });
    assert_eq!(moved, original);
    assert_eq!(moved.0, Duration::from_secs(40));
}

#[test]
fn shield_asks_its_regional_only_for_a_copy_that_it_revalidates() {
    let lab = Lab::of(&["e1 eu edge", "r1 eu regional", "s1 eu shield"]);
    lab.origin.otherwise(|seen| Reply::new(FRESH, "one").or_not_modified(seen));
    assert!(!searches(&lab, "/a"));
    lab.evict("s1", "/a");
    lab.wait(601);
    assert!(searches(&lab, "/a"));
    assert_eq!(lab.origin.seen()[1].headers["if-none-match"], "\"1\"");
}

#[test]
fn purge_that_either_end_knows_keeps_the_copy_from_moving() {
    for (end, is_committed) in [(0, true), (1, true), (0, false), (1, false)] {
        let lab = lab();
        let end = &join(&lab)[end];
        lab.wait(2);
        lab.origin.on("/a", Reply::new(FRESH, "two"));
        lab.log_purge("/a");
        match is_committed {
            true => lab.catch_up(end),
            false => lab.hear(end, Scope::parse("/a").unwrap(), Effect::Hard),
        }
        assert_eq!(lab.get("e2", "/a").body(), "two", "{end} {is_committed}");
    }
}

#[test]
fn stale_softened_or_unproven_copy_moves_and_is_revalidated() {
    let events: [fn(&Lab, &str); 3] = [
        |lab, _| lab.wait(600),
        |lab, _| _ = lab.soften("/a"),
        |lab, new| lab.lease(new, Granted::Until(model::Moment::START)),
    ];
    for event in events {
        let lab = lab();
        event(&lab, &join(&lab)[0]);
        lab.wait(20);
        assert_eq!(lab.get("e2", "/a").body(), "one");
        assert_eq!(lab.origin.seen()[1].headers["if-none-match"], "\"1\"");
    }
}

#[test]
fn stale_time_after_a_soft_purge_does_not_begin_again() {
    let lab = lab();
    lab.origin.on("/a", Reply::new("cache-control:max-age=600, stale-while-revalidate=10", "one"));
    join(&lab);
    lab.wait(5);
    lab.soften("/a");
    lab.wait(30);
    lab.origin.on("/a", Reply::new(FRESH, "two"));
    assert_eq!(lab.get("e2", "/a").body(), "two");
}

#[test]
fn owner_that_returns_with_a_stale_copy_takes_the_fresh_one() {
    let lab = lab();
    lab.get("e1", "/a");
    lab.wait(601);
    join(&lab);
    assert_eq!((lab.get("e2", "/a").body(), lab.origin.count()), ("one".into(), 2));
}

#[test]
fn variants_move_from_a_disk_each_for_its_viewers() {
    let lab = lab();
    lab.origin.by("/a", |seen| {
        Reply::new(
            &format!("{FRESH}|vary:accept-language"),
            seen.headers["accept-language"].to_str().unwrap(),
        )
    });
    let languages = ["de", "fr"];
    let get = |edge| {
        languages
            .map(|it| lab.ask(edge, Ask::get("/a").with(&format!("accept-language:{it}"))).body())
    };
    let [_, old] = join_after(&lab, || drop(get("e1")));
    lab.leave_memory(&old).disk_gate.open();
    assert_eq!(get("e2"), languages);
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn slices_move_for_downloads_and_for_ranges() {
    let large = Large::of_slices(12);
    for range in ["", "range:bytes=0-"] {
        let lab = lab();
        let own = large.clone();
        lab.origin.by("/a", move |seen| own.reply(seen));
        join(&lab);
        assert!(
            lab.ask("e2", Ask::get("/a").with(range)).body() == large.content(0, large.length - 1)
        );
        assert_eq!(lab.origin.count(), 1, "{range}");
    }
}

#[test]
fn node_that_does_not_answer_delays_a_miss_by_less_than_a_second() {
    let lab = lab();
    let [_, old] = join(&lab);
    lab.wires.stalled.lock().push(old);
    let viewer = lab.get("e2", "/a");
    lab.wait(1);
    lab.run();
    assert_eq!((viewer.body(), lab.origin.count()), ("one".into(), 2));
}

#[test]
fn edges_are_no_source_and_get_no_entries() {
    let lab = lab();
    let [new, old] = join(&lab);
    let has = |from: &str, to: &str| {
        let world = lab.world(to).clone();
        let request = Request::Has(world.store.page(None, 1)[0].0, Filter::Any);
        let from = from.parse().unwrap();
        lab.finish(async move { serve::transfer::answer(&world, from, request).await.0 })
            == Response::Present
    };
    assert_eq!([has(&new, &old), has("e1", &old), has(&new, "e1")], [true, false, false]);
    assert!(lab.wires.transfers.lock().iter().all(|(to, _)| to.starts_with('n')));
}

#[test]
fn far_node_is_asked_only_if_the_site_prefers_all_shields() {
    for (shield, is_asked) in [("us", false), ("*", true)] {
        let lab = Lab::of(&["e1 eu edge", "s1 us shield", "s2 ap shield"]);
        lab.configure(|shop| {
            shop.origins[0].shield = serde_json::from_value(shield.into()).unwrap()
        });
        lab.origin.on("/a", Reply::new(FRESH, "one"));
        assert_eq!(searches(&lab, "/a"), is_asked);
    }
}

#[test]
fn searches_end_without_hits_and_begin_again_when_an_owner_changes() {
    let lab = lab();
    let count = |name: &str, misses| {
        (0..misses).filter(|it| searches(&lab, &format!("/{name}/{it}"))).count()
    };
    assert_eq!(count("first", 1_000), 1_000);
    lab.wait(600);
    assert!((10..=15).contains(&count("sampled", 100)));
    lab.wait(24 * 60 * 60);
    lab.bury("e2");
    assert_eq!(count("settled", 100), 0);
    lab.bury("n1");
    assert_eq!(count("changed", 100), 100);
}

#[test]
fn drained_node_fetches_nothing_and_stays_a_source() {
    let lab = lab();
    let get = |edge, count| (0..count).for_each(|it| drop(lab.get(edge, &format!("/{it}"))));
    get("e1", 30);
    lab.drain("n1");
    get("e2", 60);
    let askers = lab.origin.askers();
    assert_eq!(
        Vec::from_iter(askers.chunks(30).map(|it| it.contains(&"n1".into()))),
        [true, false]
    );
}

#[test]
fn retired_node_hands_over_in_steps_all_that_is_not_purged() {
    let lab = lab();
    let large = Large::of_slices(12);
    lab.origin.by("/0", move |seen| large.reply(seen));
    let get = |edge| (0..30).for_each(|it| drop(lab.get(edge, &format!("/{it}")).body()));
    get("e1");
    let node = lab.owner(Tier::Shield, "/0", 0);
    let mut targets = (1..30).map(|it| format!("/{it}"));
    lab.purge(&targets.find(|it| lab.owner(Tier::Shield, it, 0) == node).unwrap());
    lab.drain(&node);
    let steps = hand_over(&lab, &node, 1 << 20);
    assert!(steps.iter().all(|it| it.failed == 0 && it.copied_bytes < 2 << 20));
    assert_eq!(steps.iter().map(|it| it.checked - it.copied).sum::<u64>(), 1);
    assert_eq!(hand_over(&lab, &node, u64::MAX)[0].copied, 0);
    lab.bury(&node);
    get("e2");
    assert_eq!(lab.origin.count(), 31);
}
