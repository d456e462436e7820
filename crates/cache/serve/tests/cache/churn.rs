//! Purges that arrive faster than the origin responds. A viewer waits for two fetches at most,
//! whatever the number of tiers, and gets nothing that was purged before its request. A response
//! that it accepts although it was purged is not used for other requests.

use std::collections::VecDeque;
use std::sync::Arc;

use lab::{Gate, Lab, Reply};
use parking_lot::Mutex;

const FRESH: &str = "cache-control:max-age=600";
/// How long the origin takes, in ticks.
const FETCH: usize = 10;

/// Responses in progress: when each is due, and the gate that it waits at.
type Due = Arc<Mutex<VecDeque<(usize, Gate)>>>;

/// How many ticks a viewer who asks at `asks_at` waits while everything is purged every `every`
/// ticks. It must get nothing that was purged before its request.
fn wait(lab: &Lab, edge: &str, asks_at: usize, every: usize) -> usize {
    let (due, tick, version) = (Due::default(), Arc::new(Mutex::new(0)), Arc::new(Mutex::new(0)));
    let (queue, clock, site) = (due.clone(), tick.clone(), version.clone());
    lab.origin.by("/a", move |_| {
        let gate = Gate::default();
        queue.lock().push_back((*clock.lock() + FETCH, gate.clone()));
        Reply::new(FRESH, &site.lock().to_string()).held_at(&gate)
    });
    // There is always an earlier viewer, so that this one finds a fetch in progress.
    let mut others = vec![lab.get(edge, "/a")];
    let (mut viewer, mut least) = (None, 0);
    for now in 1..20 * FETCH {
        *tick.lock() = now;
        if now.is_multiple_of(every) {
            *version.lock() += 1;
            lab.purge("/a");
            others.push(lab.get(edge, "/a"));
        }
        if now == asks_at {
            least = *version.lock();
            viewer = Some(lab.get(edge, "/a"));
        }
        loop {
            let mut due = due.lock();
            let Some((_, gate)) = due.front().filter(|(at, _)| *at <= now) else { break };
            gate.open();
            due.pop_front();
            drop(due);
            lab.run();
        }
        if let Some(viewer) = viewer.as_ref().filter(|viewer| !viewer.waits()) {
            assert_eq!(viewer.status(), 200);
            let seen: usize = viewer.body().parse().unwrap();
            assert!(seen >= least, "purged before it was asked for: {seen} is before {least}");
            assert_eq!(others[0].status(), 200, "nobody is left behind");
            return now - asks_at;
        }
    }
    panic!("no answer")
}

#[test]
fn a_viewer_waits_for_two_fetches_at_most_however_often_and_wherever_it_is_purged() {
    let edge = "e1 eu edge";
    for (tiers, nodes) in [
        (1, &["e1 eu edge,regional,shield"][..]),
        (2, &[edge, "s1 us regional,shield"]),
        (3, &[edge, "r1 eu regional", "s1 us shield"]),
    ] {
        for every in [2, 3, 4, 6, 7, 9, 11, 19] {
            for asks_at in [2 * FETCH, 2 * FETCH + 3, 2 * FETCH + 8] {
                let took = wait(&Lab::of(nodes), "e1", asks_at, every);
                assert!(took <= 2 * FETCH, "{took} ticks: {tiers} tiers, a purge every {every}");
            }
        }
    }
}

#[test]
fn so_it_is_at_an_edge_without_a_lease() {
    for nodes in [&["e1 eu edge,regional,shield"][..], &["e1 eu edge", "s1 us regional,shield"]] {
        for every in [2, 4, 7, 9] {
            let lab = Lab::of(nodes);
            lab.cut_off("e1");
            lab.wait(20);
            let took = wait(&lab, "e1", 2 * FETCH + 3, every);
            assert!(took <= 2 * FETCH, "{took} ticks: {nodes:?}, a purge every {every}");
        }
    }
}

#[test]
fn what_somebody_settled_for_is_not_kept_for_those_after_the_purge() {
    let lab = Lab::three_tiers();
    let gates = [Gate::default(), Gate::default()];
    lab.origin.on("/a", Reply::new(FRESH, "one").held_at(&gates[0]));
    let viewer = lab.get("e1", "/a");
    lab.purge("/a");
    lab.origin.on("/a", Reply::new(FRESH, "two").held_at(&gates[1]));
    gates[0].open();
    lab.run();
    assert!(viewer.waits(), "it starts over once");
    lab.purge("/a");
    lab.origin.on("/a", Reply::new(FRESH, "three"));
    gates[1].open();
    lab.run();
    assert_eq!(viewer.answer(), (200, "two".into()));
    assert!(!lab.is_stored_anywhere("/a"));
    assert_eq!(lab.get("e1", "/a").answer(), (200, "three".into()));
}
