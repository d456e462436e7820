//! Responses that are being sent: they are cut off by a purge, or if the node has had no contact
//! with the log for too long.
//!
//! A response that was cut off never looks complete. Only responses that take long enough for a
//! purge are watched: small copies are sent at once, or watched while they wait for their viewer.

use std::task::{Context, Waker};

use bytes::Bytes;
use http::{HeaderMap, Method, Version};
use lab::{Ask, Gate, Granted, Lab, Reply, Viewer};
use model::{Purging, Viewer as Who, WhenFenced};
use ports::{Body, Scheme};
use serve::{Request, Response};

const TAGGED: &str = "cache-control:max-age=600|surrogate-key:p1";
const LARGE_BYTES: usize = 1024 * 1024;

/// A viewer who has received a part of a body.
fn under_way(lab: &Lab, target: &str, gate: &Gate) -> Viewer {
    lab.origin.on(target, Reply::new(TAGGED, "old ").then_wait(gate).then("old"));
    let viewer = lab.get("e1", target);
    assert_eq!(viewer.so_far(), "old ");
    viewer
}

/// A viewer of a large cached copy, who has not read any of it.
fn reading(lab: &Lab, gate: &Gate) -> Viewer {
    let content = Bytes::from(vec![b'x'; LARGE_BYTES]);
    lab.origin.on("/a", Reply::new(TAGGED, "").then_bytes(content));
    lab.get("e1", "/a").body();
    let viewer = lab.ask("e1", Ask::get("/a").reading_after(gate));
    assert_eq!(viewer.header("x-cache"), "Hit from shoal");
    viewer
}

#[test]
fn a_purge_by_tag_cuts_off_what_is_under_way_and_spares_the_rest() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let covered = under_way(&lab, "/a", &gate);
    lab.origin.on("/b", Reply::new("cache-control:max-age=600", "b ").then_wait(&gate).then("b"));
    let spared = lab.get("e1", "/b");
    lab.purge_tag("p1");
    assert_eq!(lab.cut(), 1);
    lab.run();
    assert!(covered.is_broken(), "at once, not with the next byte");
    gate.open();
    lab.run();
    assert_eq!(covered.so_far(), "old ");
    assert_eq!(spared.body(), "b b");
    assert_eq!(lab.world("e1").flights.running(), 0);
}

#[test]
fn a_large_copy_on_its_way_out_is_cut_off_too() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = reading(&lab, &gate);
    lab.purge("/a");
    assert_eq!(lab.cut(), 1);
    gate.open();
    lab.run();
    assert!(viewer.is_broken());
    assert_eq!(viewer.bytes_so_far(), 0);
}

#[test]
fn what_is_counted_as_cut_off_is_counted_once() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = under_way(&lab, "/a", &gate);
    lab.purge_tag("p1");
    lab.purge_tag("p1");
    lab.purge("/a");
    assert_eq!(lab.cut(), 1);
    lab.run();
    assert!(viewer.is_broken());
}

#[test]
fn a_soft_purge_cuts_nothing_off() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = under_way(&lab, "/a", &gate);
    lab.soften("/a");
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "old old");
}

#[test]
fn a_distribution_may_let_responses_under_way_go_on() {
    let lab = Lab::three_tiers();
    lab.purging(Purging { stop_in_flight: false, ..Purging::default() });
    let gate = Gate::default();
    let viewer = under_way(&lab, "/a", &gate);
    lab.purge_tag("p1");
    lab.cut_off("e1");
    lab.wait(30);
    gate.open();
    lab.run();
    assert_eq!((lab.cut(), viewer.body()), (0, "old old".into()));
}

#[test]
fn without_a_lease_what_was_proven_too_long_ago_is_cut_off() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = reading(&lab, &gate);
    lab.cut_off("e1");
    lab.wait(11);
    gate.open();
    lab.run();
    assert!(viewer.is_broken());
    assert_eq!(viewer.bytes_so_far(), 0);
}

#[test]
fn without_a_lease_a_long_response_goes_on_while_those_above_say_that_it_is_the_same() {
    for was_purged in [false, true] {
        let lab = Lab::three_tiers();
        let gate = Gate::default();
        let tagged = |etag, content| {
            let lines = format!("cache-control:max-age=600|etag:\"{etag}\"");
            Reply::new(&lines, "").then_bytes(Bytes::from(vec![content; LARGE_BYTES]))
        };
        lab.origin.on("/a", tagged("1", b'x'));
        lab.get("e1", "/a").body();
        let viewers = [(); 2].map(|()| lab.ask("e1", Ask::get("/a").reading_after(&gate)));
        lab.cut_off("e1");
        lab.wait(11);
        if was_purged {
            lab.origin.on("/a", tagged("2", b'y'));
            lab.log_purge("/a");
            ["r1", "s1"].iter().for_each(|name| lab.catch_up(name));
        }
        gate.open();
        lab.run();
        for viewer in &viewers {
            assert_eq!(viewer.is_broken(), was_purged);
            let bytes = if was_purged { 0 } else { LARGE_BYTES as u64 };
            assert_eq!(viewer.bytes_so_far(), bytes);
        }
    }
}

#[test]
fn without_a_lease_a_confirmation_that_took_longer_than_a_recheck_continues_nothing() {
    for (seconds, goes_on) in [(3, true), (4, false)] {
        let lab = Lab::alone();
        let [reading, origin] = [(); 2].map(|()| Gate::default());
        let lines = "cache-control:max-age=600|etag:\"1\"";
        let reply = move || Reply::new(lines, "").then_bytes(Bytes::from(vec![b'x'; LARGE_BYTES]));
        lab.origin.on("/a", reply());
        lab.get("n1", "/a").body();
        let viewer = lab.ask("n1", Ask::get("/a").reading_after(&reading));
        let held = origin.clone();
        lab.origin.by("/a", move |seen| reply().or_not_modified(seen).held_at(&held));
        lab.cut_off("n1");
        lab.voters("n1", false, &reading);
        lab.wait(11);
        reading.open();
        lab.run();
        lab.wait(seconds);
        origin.open();
        lab.run();
        let bytes = if goes_on { LARGE_BYTES as u64 } else { 0 };
        assert_eq!((viewer.is_broken(), viewer.bytes_so_far()), (!goes_on, bytes), "{seconds}");
    }
}

#[test]
fn with_a_lease_a_response_may_take_as_long_as_it_takes() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = under_way(&lab, "/a", &gate);
    lab.cut_off("e1");
    lab.wait(11);
    lab.lease("e1", Granted::Always);
    lab.wait(3_600);
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "old old");
}

#[test]
fn where_stale_answers_are_preferred_to_none_nothing_is_cut_off_for_silence() {
    let lab = Lab::three_tiers();
    lab.purging(Purging { when_fenced: WhenFenced::StaleOk, ..Purging::default() });
    let gate = Gate::default();
    let viewer = under_way(&lab, "/a", &gate);
    lab.cut_off("e1");
    lab.wait(60);
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "old old");
}

#[test]
fn a_part_of_a_large_copy_is_cut_off_like_the_whole() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    reading(&lab, &gate);
    let asks = Ask::get("/a").with("range:bytes=10-900000").reading_after(&gate);
    let viewer = lab.ask("e1", asks);
    assert_eq!(viewer.status(), 206);
    lab.purge("/a");
    gate.open();
    lab.run();
    assert!(viewer.is_broken());
}

#[test]
fn small_copies_go_out_at_once_and_are_not_counted() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(TAGGED, "small"));
    lab.get("e1", "/a").body();
    let gate = Gate::default();
    let viewer = lab.ask("e1", Ask::get("/a").reading_after(&gate));
    assert_eq!(lab.world("e1").flights.running(), 0);
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "small");
}

#[test]
fn a_large_body_goes_out_in_pieces_of_at_most_one_check() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    let viewer = reading(&lab, &gate);
    gate.open();
    lab.run();
    assert_eq!(viewer.bytes_so_far(), LARGE_BYTES as u64);
    assert!(viewer.largest_chunk() <= model::limits::CHUNK_BYTES_MAX);
}

/// The response of `e1`, held by whoever sends it.
fn handed_over(lab: &Lab, target: &str) -> Response {
    let edge = lab.edge("e1").clone();
    let request = Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: "shop.example".into(),
        target: target.into(),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: Who::at([192, 0, 2, 1].into()),
        interim: None,
    };
    lab.finish(async move { edge::handle(&edge, request).await })
}

#[test]
fn what_waits_for_its_viewer_is_called_back_however_small_it_is() {
    let lab = Lab::three_tiers();
    let mut context = Context::from_waker(Waker::noop());
    for bytes in [5, LARGE_BYTES] {
        lab.origin.on("/a", Reply::new(TAGGED, "").then_bytes(vec![b'x'; bytes].into()));
        lab.get("e1", "/a").body();
        let [mut covered, mut silenced] = [(), ()].map(|()| handed_over(&lab, "/a"));
        assert!(covered.delivery.poll_recall(&mut context).is_pending());
        assert!(silenced.delivery.poll_recall(&mut context).is_pending());
        // All of it may have been taken from the body, and wait in a buffer.
        (covered.body, silenced.body) = (Body::Empty, Body::Empty);
        assert_eq!(lab.world("e1").flights.running(), 2);
        lab.purge("/b");
        assert!(covered.delivery.poll_recall(&mut context).is_pending());
        lab.purge("/a");
        assert!(covered.delivery.poll_recall(&mut context).is_ready());
        drop((covered, silenced));
        assert_eq!(lab.world("e1").flights.running(), 0);
    }
}

#[test]
fn viewer_whom_purges_overtake_three_times_gets_the_origins_response() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:max-age=600", "page"));
    for _ in 0..model::limits::RESTARTS_MAX {
        let overtaken = wire::exchange::Answer::Failed(wire::exchange::Failure::Overtaken);
        lab.wires.spoil("r1", lab::Fault::Says(overtaken, ""));
    }
    assert_eq!(lab.get("e1", "/a").answer(), (200, "page".into()));
    assert_eq!(lab.wires.asked_by("e1"), ["r1"; 3]);
    assert_eq!(lab.origin.askers(), ["e1"]);
}
