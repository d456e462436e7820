//! Runs: the slices of one object are spread over both rings, and leave the origin once.
//!
//! The last tests count the round trips that read-ahead leaves between regions.

use std::time::Duration;

use lab::{Ask, Fault, Gate, Lab, Large, Reply, Viewer};
use model::limits::{SLICE_BYTES, SLICES_AHEAD_MAX};
use placement::RUN_SLICES;
use ports::Entry;

const REGIONALS: [&str; 3] = ["r1", "r2", "r3"];
const SHIELDS: [&str; 3] = ["s1", "s2", "s3"];
const MESH: [&str; 9] = [
    "e1 eu edge",
    "e2 eu edge",
    "e3 eu edge",
    "r1 eu regional",
    "r2 eu regional",
    "r3 eu regional",
    "s1 us shield",
    "s2 us shield",
    "s3 us shield",
];
const EQUAL_NODES: [&str; 4] = [
    "e1 eu edge,regional,shield",
    "e2 eu edge,regional,shield",
    "e3 us edge,regional,shield",
    "e4 us edge,regional,shield",
];
const ALL: &str = "range:bytes=0-";

fn serving(lab: Lab) -> (Lab, Large) {
    let large = Large::of_slices(47);
    serve(&lab, &large);
    (lab, large)
}

fn serve(lab: &Lab, large: &Large) {
    let large = large.clone();
    lab.origin.by("/big", move |seen| large.reply(seen).or_not_modified(seen));
}

fn ask(lab: &Lab, node: &str, lines: &str) -> Viewer {
    lab.ask(node, Ask::get("/big").with(lines))
}

/// Stores the manifest, so that the rest is fetched slice by slice.
fn prime(lab: &Lab, node: &str) {
    ask(lab, node, "range:bytes=0-9").body();
}

#[track_caller]
fn assert_whole(viewer: &Viewer, large: &Large) {
    assert_eq!((viewer.bytes_so_far(), viewer.end()), (large.length, Some(Ok(()))));
    let body = viewer.body();
    for first in (0..large.length).step_by(SLICE_BYTES as usize) {
        assert_eq!(body[first as usize..][..50], large.content(first, first + 49), "at {first}");
    }
}

fn stored_slices(lab: &Lab, name: &str) -> usize {
    let entries = lab.world(name).store.page(None, 10_000);
    entries.iter().filter(|(_, entry)| matches!(**entry, Entry::Slice(_))).count()
}

#[test]
fn slices_are_spread_over_both_rings_with_one_origin_request_each() {
    let (lab, large) = serving(Lab::of(&MESH));
    prime(&lab, "e1");
    assert_whole(&ask(&lab, "e1", ALL), &large);
    assert_whole(&ask(&lab, "e2", ""), &large);
    assert_eq!((lab.origin.count(), lab.origin.sent_bytes()), (48, large.length));
    for tier in [REGIONALS, SHIELDS] {
        let stored = tier.map(|name| stored_slices(&lab, name));
        assert_eq!(stored.iter().sum::<usize>(), 48, "{stored:?}");
        assert!(stored.iter().all(|slices| (1..36).contains(slices)), "{stored:?}");
    }
}

#[test]
fn downloaded_object_is_spread_without_the_origin() {
    let (lab, large) = serving(Lab::of(&MESH));
    assert_whole(&ask(&lab, "e1", ""), &large);
    assert_whole(&ask(&lab, "e2", ""), &large);
    let before = lab.wires.asked().len();
    assert_whole(&ask(&lab, "e3", ""), &large);
    assert_eq!(lab.origin.count(), 1);
    let asked = lab.wires.asked().split_off(before);
    let served = REGIONALS.map(|name| asked.iter().filter(|it| it.to == name).count());
    assert!(served.iter().all(|slices| (1..36).contains(slices)), "{served:?}");
    assert_eq!(asked.len(), 48, "each slice is a hit at the owner of its run");
}

#[test]
fn viewers_who_start_at_once_share_one_origin_response() {
    for (nodes, lines) in [(&MESH[..], ""), (&MESH, ALL), (&EQUAL_NODES, ""), (&EQUAL_NODES, ALL)] {
        let (lab, large) = serving(Lab::of(nodes));
        let viewers = ["e1", "e2", "e3"].map(|edge| lab.send(edge, Ask::get("/big").with(lines)));
        lab.run();
        viewers.iter().for_each(|viewer| assert_whole(viewer, &large));
        assert_eq!((lab.origin.count(), lab.origin.sent_bytes()), (1, large.length), "{lines}");
    }
}

#[test]
fn viewers_who_join_a_range_download_read_it_through_the_owners_of_runs() {
    let ((lab, large), gate) = (serving(Lab::of(&MESH)), Gate::default());
    let slow = lab.ask("e1", Ask::get("/big").with(ALL).reading_after(&gate));
    lab.origin.on("/big", Reply::status(410, "", ""));
    assert_whole(&ask(&lab, "e2", ALL), &large);
    let asked = lab.wires.asked_by("e2");
    assert!(REGIONALS.iter().all(|name| asked.iter().any(|to| to == name)), "{asked:?}");
    gate.open();
    lab.run();
    assert_whole(&slow, &large);
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn first_request_of_a_node_finds_a_slice_at_the_owner_of_its_run() {
    let (lab, large) = serving(Lab::of(&EQUAL_NODES));
    prime(&lab, "e1");
    assert_whole(&ask(&lab, "e1", ALL), &large);
    for (node, number) in [("e2", 9), ("e3", 21), ("e4", 42)] {
        let first = number * SLICE_BYTES;
        let viewer = ask(&lab, node, &format!("range:bytes={first}-{}", first + 9));
        assert_eq!(viewer.answer(), (206, large.content(first, first + 9)));
        assert_whole(&ask(&lab, node, ""), &large);
    }
    assert_eq!(lab.origin.sent_bytes(), large.length);
}

#[test]
fn unreachable_owner_costs_no_error() {
    for name in REGIONALS.into_iter().chain(SHIELDS) {
        let (lab, large) = serving(Lab::of(&MESH));
        prime(&lab, "e1");
        (0..200).for_each(|_| lab.wires.spoil(name, Fault::Unreachable));
        assert_whole(&ask(&lab, "e1", ALL), &large);
        assert!(lab.origin.sent_bytes() <= large.length + SLICE_BYTES, "{name}");
    }
}

#[test]
fn purge_covers_slices_at_the_owners_of_runs_and_of_the_object() {
    let (lab, large) = serving(Lab::of(&MESH));
    for edge in ["e1", "e2"] {
        assert_whole(&ask(&lab, edge, ""), &large);
    }
    lab.purge("/big");
    // With the same `ETag`, the new slices have the keys of the old ones.
    let new = Large { version: 1, ..large };
    serve(&lab, &new);
    prime(&lab, "e3");
    assert_whole(&ask(&lab, "e3", ALL), &new);
    assert_eq!(lab.origin.sent_bytes(), 2 * new.length);
}

/// The round trips between regions until `edge` has sent the whole object.
fn round_trips(lab: &Lab, edge: &str, large: &Large) -> u64 {
    *lab.wires.rtt.lock() = Duration::from_secs(1);
    let (viewer, mut round_trips) = (ask(lab, edge, ALL), 0);
    while viewer.end().is_none() && round_trips < 50 {
        lab.wait(1);
        lab.run();
        round_trips += 1;
    }
    assert_whole(&viewer, large);
    round_trips
}

#[test]
fn far_viewer_gets_five_slices_in_each_round_trip_from_the_start() {
    let (lab, large) = serving(Lab::of(&MESH));
    assert_eq!(round_trips(&lab, "e1", &large), 1, "a download is one response");
    let (lab, large) = serving(Lab::of(&MESH));
    prime(&lab, "e1");
    let round_trips = round_trips(&lab, "e1", &large);
    assert!(round_trips <= 48 / 5, "{round_trips}");
}

#[test]
fn viewer_who_leaves_costs_at_most_the_read_ahead() {
    let (lab, _) = serving(Lab::of(&MESH));
    prime(&lab, "e1");
    *lab.wires.rtt.lock() = Duration::from_secs(1);
    let viewer = ask(&lab, "e1", "range:bytes=1048576-");
    lab.wait(1);
    lab.run();
    viewer.hang_up();
    for _ in 0..5 {
        lab.wait(1);
        lab.run();
    }
    let fetched = lab.origin.sent_bytes() / SLICE_BYTES;
    assert!((2 + RUN_SLICES..=3 + SLICES_AHEAD_MAX).contains(&fetched), "{fetched}");
}

#[test]
fn read_ahead_stays_within_the_memory_budget() {
    let (lab, large) = serving(Lab::with_room(&["e1 eu edge", "s1 us shield"], 4 * SLICE_BYTES));
    prime(&lab, "e1");
    *lab.wires.rtt.lock() = Duration::from_secs(1);
    let viewer = ask(&lab, "e1", ALL);
    assert_eq!(lab.world("e1").fills.running(), 3, "a quarter is left");
    for _ in 0..48 {
        lab.wait(1);
        lab.run();
    }
    assert_whole(&viewer, &large);
}
