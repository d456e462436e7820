//! The origin of one site hangs. Whatever limit its requests reach, another site is served.

use futures_util::{StreamExt, stream};
use http::Version;
use lab::{Ask, Gate, Lab, Reply, Viewer};
use model::limits::VIEWER_FETCHES_MAX;
use model::limits::origins::PEER_WAITERS_MAX;
use model::{Distribution, Host};

const FRESH: &str = "cache-control:max-age=600";
const BLOG: &str = "blog.example";

/// The same lab with a second site, whose page `/well` is answered at once.
fn with_blog(lab: Lab) -> Lab {
    let blog = Distribution::of_origin("blog".parse().unwrap(), "http://other.example").unwrap();
    let aliases = vec![Host::parse(BLOG).unwrap()];
    lab.log(control::Command::put(Distribution { aliases, ..blog }));
    lab.catch_up_all();
    lab.origin.on("/well", Reply::new(FRESH, "well"));
    lab
}

/// Sends `count` requests for pages that get `reply`, each from the address that `from` gives it.
fn hang(lab: &Lab, count: usize, reply: &Reply, from: fn(usize) -> [u8; 4]) -> Vec<Viewer> {
    let send = |number| {
        let target = format!("/{number}");
        lab.origin.on(&target, reply.clone());
        lab.send("e1", Ask::get(&target).from(from(number)))
    };
    let viewers = (0..count).map(send).collect();
    lab.run();
    viewers
}

#[test]
fn address_at_its_fetch_limit_is_served_by_another_site() {
    const OFFICE: [u8; 4] = [198, 51, 100, 1];
    let lab = with_blog(Lab::three_tiers());
    let reply = Reply::new(FRESH, "late").held_at(&Gate::default());
    let _hung = hang(&lab, VIEWER_FETCHES_MAX + 1, &reply, |_| OFFICE);
    assert_eq!(lab.origin.count(), VIEWER_FETCHES_MAX);
    assert_eq!(lab.ask("e1", Ask::get("/well").at_host(BLOG).from(OFFICE)).body(), "well");
}

#[test]
fn waiters_leave_streams_to_a_peer_for_another_site() {
    let (lab, gate) = (with_blog(Lab::of(&["e1 eu edge", "s1 eu shield"])), Gate::default());
    let (limit, reply) = (PEER_WAITERS_MAX as usize, Reply::new(FRESH, "late").held_at(&gate));
    let hung = hang(&lab, limit + 1, &reply, |number| [198, 51, 100, number as u8]);
    assert_eq!(lab.wires.asked().len(), limit);
    assert_eq!(lab.ask("e1", Ask::get("/well").at_host(BLOG)).body(), "well");
    gate.open();
    lab.run();
    lab.wait(1);
    lab.run();
    assert!(hung.iter().all(|viewer| viewer.body() == "late"));
}

#[test]
fn stalled_bodies_leave_memory_for_another_site() {
    let lab = with_blog(Lab::with_room(&["e1 eu edge,regional,shield"], 800));
    let reply = Reply::new(FRESH, "").then_wait(&Gate::default()).announced(100);
    let _hung = hang(&lab, 12, &reply, |_| [198, 51, 100, 1]);
    let well = || lab.ask("e1", Ask::get("/well").at_host(BLOG));
    assert_eq!(well().body(), "well");
    assert_eq!(well().header("x-cache"), "Hit from shoal");
}

#[test]
fn unanswered_handshakes_leave_websockets_for_another_site() {
    let lab = with_blog(Lab::three_tiers());
    let ask = |target| Ask::websocket(Version::HTTP_2, target, stream::empty().boxed());
    lab.origin.on("/hung", Reply::status(101, "", "").held_at(&Gate::default()));
    lab.origin.on("/chat", Reply::status(101, "", "hi").unannounced());
    let hung: Vec<Viewer> = (0..100).map(|_| lab.ask("e1", ask("/hung"))).collect();
    assert!(hung.iter().all(Viewer::waits));
    assert_eq!(lab.ask("e1", ask("/hung")).status(), 503);
    assert_eq!(lab.ask("e1", ask("/chat").at_host(BLOG)).status(), 101);
}
