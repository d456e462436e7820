//! The limits for one viewer address: fetches in progress, and fetches that continue without it.

use bytes::Bytes;
use lab::{Ask, Gate, Lab, Reply, Viewer};
use model::limits::{LEFTOVERS_BYTES_MAX, VIEWER_FETCHES_MAX};

const FRESH: &str = "cache-control:max-age=600";
const HOG: [u8; 4] = [198, 51, 100, 1];

#[test]
fn an_address_that_has_its_share_waits_for_itself_and_for_nobody_else() {
    for (ask, lines) in [(Ask::get as fn(&str) -> Ask, "cache-control:no-store"), (post, "")] {
        let lab = Lab::alone();
        let gate = Gate::default();
        let held = gate.clone();
        for number in 0..VIEWER_FETCHES_MAX + 9 {
            let held = held.clone();
            lab.origin.by(&format!("/{number}"), move |_| Reply::new(lines, "slow").held_at(&held));
        }
        lab.origin.on("/quick", Reply::new(FRESH, "quick"));
        let hogs: Vec<Viewer> = (0..VIEWER_FETCHES_MAX + 9)
            .map(|number| lab.ask("n1", ask(&format!("/{number}")).from(HOG)))
            .collect();
        assert_eq!(lab.origin.count(), VIEWER_FETCHES_MAX);
        assert_eq!(lab.get("n1", "/quick").answer(), (200, "quick".into()));
        gate.open();
        lab.run();
        assert!(hogs.iter().all(|viewer| viewer.answer() == (200, "slow".into())));
    }
}

fn post(target: &str) -> Ask {
    Ask::with_method(http::Method::POST, target)
}

#[test]
fn nobody_waits_with_somebody_who_waits_for_its_own_turn() {
    let lab = Lab::alone();
    let gate = Gate::default();
    let held = gate.clone();
    for number in 0..VIEWER_FETCHES_MAX {
        let held = held.clone();
        lab.origin.by(&format!("/{number}"), move |_| Reply::new(FRESH, "slow").held_at(&held));
    }
    lab.origin.on("/wanted", Reply::new(FRESH, "by all"));
    let ask = |target: &str| lab.ask("n1", Ask::get(target).from(HOG));
    let _hogs: Vec<Viewer> =
        (0..VIEWER_FETCHES_MAX).map(|number| ask(&format!("/{number}"))).collect();
    let hog = ask("/wanted");
    assert!(hog.waits());
    assert_eq!(lab.get("n1", "/wanted").answer(), (200, "by all".into()));
}

#[test]
fn of_what_an_address_gave_up_little_goes_on() {
    const CHUNK: u64 = 64 * 1024;
    const CHUNKS: u64 = 64;
    let lab = Lab::alone();
    let gate = Gate::default();
    let chunk = Bytes::from(vec![b'x'; CHUNK as usize]);
    let begun = Reply::new(FRESH, "").then_bytes(chunk.clone()).then_wait(&gate);
    let body = (1..CHUNKS).fold(begun, |reply, _| reply.then_bytes(chunk.clone()));
    for number in 0..40 {
        let target = format!("/{number}");
        lab.origin.on(&target, body.clone());
        lab.get("n1", &target).hang_up();
    }
    lab.run();
    gate.open();
    lab.run();
    let most = 40 * 2 * CHUNK + LEFTOVERS_BYTES_MAX;
    assert!(lab.origin.sent_bytes() <= most, "{} bytes", lab.origin.sent_bytes());
    assert_eq!(lab.world("n1").fills.running(), 0);
    let kept = (0..40).filter(|number| lab.is_stored_anywhere(&format!("/{number}"))).count();
    assert_eq!(kept as u64, LEFTOVERS_BYTES_MAX / (CHUNKS * CHUNK));
}
