//! A node ejects a peer that is much slower than its neighbours, and lets it return gradually.

use std::time::Duration;

use lab::{Gate, Lab, Reply};
use model::Tier;
use wire::gossip::Slowness;

use crate::previous_owners::{self, OWNERS};

const FRAME: usize = 64 << 10;

fn lab() -> Lab {
    let lab = previous_owners::lab();
    lab.spawn(serve::upkeep(lab.world("e1").clone()));
    lab.run();
    pass(&lab, 1, &[]);
    lab
}

/// Lets `seconds` pass, in each of which `e1` gets a frame from every owner.
fn pass(lab: &Lab, seconds: u64, slow: &[&str]) {
    measure(lab, seconds, |name, meter| {
        meter.note_frame(FRAME, Duration::from_millis(if slow.contains(&name) { 504 } else { 2 }));
    });
}

fn measure(lab: &Lab, seconds: u64, note: impl Fn(&str, &serve::PeerMeter)) {
    for _ in 0..seconds {
        OWNERS
            .iter()
            .for_each(|it| note(it, &lab.world("e1").outliers.meter(&it.parse().unwrap())));
        lab.wait(1);
        lab.run();
    }
}

fn ejected(lab: &Lab) -> Vec<(String, Slowness)> {
    lab.world("e1")
        .outliers
        .ejected()
        .into_iter()
        .map(|(name, why)| (name.to_string(), why))
        .collect()
}

/// For how many of the same 90 keys `e1` asks `n1`.
fn share(lab: &Lab) -> usize {
    lab.store("e1").wipe();
    (0..90).for_each(|it| drop(lab.get("e1", &format!("/{it}"))));
    lab.wires.asked_by("e1").iter().rev().take(90).filter(|it| *it == "n1").count()
}

#[test]
fn outlier_gets_only_probes_with_back_off_and_then_returns_gradually() {
    let lab = lab();
    let whole = share(&lab);
    pass(&lab, 2, &["n1"]);
    assert_eq!(ejected(&lab), []);
    pass(&lab, 1, &["n1"]);
    assert_eq!(ejected(&lab), [("n1".into(), Slowness::Throughput(1_048))]);
    assert_eq!(share(&lab), 0);
    lab.wires.stalled.lock().push("n1".into());
    lab.wires.transfers.lock().clear();
    pass(&lab, 5 + 10 + 20, &[]);
    assert_eq!((lab.wires.transfers.lock().len(), ejected(&lab).len()), (3, 1));
    lab.wires.stalled.lock().clear();
    pass(&lab, 40 + 10, &[]);
    assert!((1..whole).contains(&share(&lab)));
    pass(&lab, 10, &[]);
    assert_eq!(share(&lab), whole);
}

#[test]
fn late_admission_counts_and_one_that_has_waited_for_the_origin_does_not() {
    for (ms, expected) in [(55, vec![]), (253, vec![("n1".to_owned(), Slowness::Latency(200))])] {
        let lab = lab();
        measure(&lab, 4, |name, meter| {
            meter.note_admission(Duration::from_millis(if name == "n1" { ms } else { 1 }))
        });
        assert_eq!(ejected(&lab), expected);
    }
}

#[test]
fn own_slow_link_and_many_parallel_bodies_eject_nobody() {
    let lab = lab();
    pass(&lab, 5, &OWNERS);
    assert_eq!(ejected(&lab), []);
    let lab = self::lab();
    measure(&lab, 5, |name, meter| {
        (0..100)
            .filter(|_| name == "n1")
            .for_each(|_| meter.note_frame(FRAME, Duration::from_secs(1)));
    });
    assert_eq!(ejected(&lab), []);
}

#[test]
fn at_most_half_of_a_tier_is_out_also_after_deaths() {
    let lab = lab();
    pass(&lab, 4, &["n1", "n2"]);
    assert_eq!(ejected(&lab).len(), 1);
    lab.bury("n2");
    lab.bury("n3");
    pass(&lab, 1, &[]);
    assert_eq!((ejected(&lab), share(&lab)), (vec![], 90));
}

#[test]
fn running_body_continues_elsewhere_or_else_with_the_slow_peer() {
    for etag in ["same", "other"] {
        let lab = lab();
        let [slow, next] = [0, 1].map(|nth| lab.owner(Tier::Shield, "/a", nth));
        let [second, third] = [Gate::default(), Gate::default()];
        let reply = |etag| Reply::new(&format!("cache-control:max-age=60|etag:\"{etag}\""), "one ");
        lab.origin.on(
            "/a",
            reply("same").then_wait(&second).then("two ").then_wait(&third).then("three"),
        );
        let viewer = lab.get("e1", "/a");
        lab.origin.on("/a", reply(etag).then("two three"));
        lab.world(&next).members.doubt(&slow.parse().unwrap());
        pass(&lab, 3, &[&slow]);
        second.open();
        lab.run();
        assert_eq!(viewer.end().is_some(), etag == "same");
        third.open();
        lab.run();
        assert_eq!(viewer.body(), "one two three");
    }
}
