//! WebSockets: they go from the edge directly to the origin, which decides whether there is one.

use futures_util::{StreamExt, stream};
use http::Version;
use lab::{Ask, Gate, Lab, Reply, Viewer};
use ports::account::{BrokenBy, Outcome};
use ports::{BodyStream, Chunk};

const VERSIONS: [Version; 3] = [Version::HTTP_11, Version::HTTP_2, Version::HTTP_3];

fn sent(words: &'static [&'static str]) -> BodyStream {
    stream::iter(words).map(|word| Ok(Chunk::Data((*word).into()))).boxed()
}

/// A viewer who has sent `hello`, and has got `hi ` so far.
fn connected(lab: &Lab, gate: &Gate, version: Version) -> Viewer {
    let reply = Reply::status(101, "sec-websocket-protocol:chat|cache-control:max-age=9", "hi ");
    lab.origin.on("/chat", reply.then_wait(gate).then("you").unannounced());
    let ask = Ask::websocket(version, "/chat", sent(&["hel", "lo"]));
    lab.ask("e1", ask.with("sec-websocket-protocol:chat|origin:https://shop.example"))
}

#[test]
fn a_websocket_goes_straight_to_the_origin_and_is_accounted_for() {
    for version in VERSIONS {
        let (lab, gate) = (Lab::three_tiers(), Gate::default());
        let viewer = connected(&lab, &gate, version);
        assert_eq!((viewer.status(), viewer.so_far()), (101, "hi ".into()));
        assert_eq!(viewer.header("sec-websocket-protocol"), "chat");
        lab.wait(700);
        gate.open();
        lab.run();
        assert_eq!(viewer.body(), "hi you");
        let [seen] = &lab.origin.seen()[..] else { panic!("one request") };
        assert_eq!((seen.from.as_str(), seen.body.as_slice()), ("e1", &b"hello"[..]));
        assert_eq!(seen.headers["via"], "1.1 e1.shoal");
        assert!(seen.headers.contains_key("cdn-loop") && seen.headers.contains_key("origin"));
        assert_eq!(lab.wires.asked(), []);
        assert!(!lab.is_stored_anywhere("/chat"));
        let [account] = &lab.accounts("e1")[..] else { panic!("one account") };
        assert_eq!((account.sent_bytes, account.received_bytes), (6, Some(5)));
        assert_eq!((account.took.as_secs(), account.outcome()), (700, Outcome::Pass));
        assert_eq!(account.detail, Some("ended-by-viewer"));
    }
}

#[test]
fn a_viewer_who_breaks_off_ends_it() {
    let (lab, gate) = (Lab::three_tiers(), Gate::default());
    connected(&lab, &gate, Version::HTTP_2).hang_up();
    lab.run();
    let [account] = &lab.accounts("e1")[..] else { panic!("one account") };
    assert_eq!(account.broken_by, Some(BrokenBy::Asker));
}

#[test]
fn an_origin_that_opens_none_has_its_answer_passed_on() {
    let lab = Lab::three_tiers();
    lab.origin.on("/chat", Reply::status(403, "x:y", "no"));
    for version in VERSIONS {
        let viewer = lab.ask("e1", Ask::websocket(version, "/chat", sent(&[])));
        assert_eq!((viewer.status(), viewer.body()), (403, "no".into()));
        assert_eq!(lab.accounts("e1").pop().unwrap().received_bytes, None);
    }
}

#[test]
fn no_other_success_looks_like_a_websocket() {
    // RFC 8441 §4: a 200 would open one.
    let lab = Lab::three_tiers();
    lab.origin.on("/chat", Reply::new("cache-control:max-age=9", "page"));
    for (version, expect) in VERSIONS.into_iter().zip([200, 502, 502]) {
        let viewer = lab.ask("e1", Ask::websocket(version, "/chat", sent(&[])));
        assert_eq!(viewer.status(), expect, "{version:?}");
    }
    assert!(!lab.is_stored_anywhere("/chat"));
}

#[test]
fn policies_and_loops_are_checked_first() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.viewer_protocol_policy =
            model::behavior::ViewerProtocolPolicy::HttpsOnly;
    });
    let viewer = lab.ask("e1", Ask::websocket(Version::HTTP_11, "/chat", sent(&[])));
    assert_eq!((viewer.status(), lab.origin.count()), (403, 0));
}

#[test]
fn one_viewer_address_has_its_share_of_websockets_and_still_gets_pages() {
    let (lab, gate) = (Lab::three_tiers(), Gate::default());
    let open: Vec<Viewer> = (0..100).map(|_| connected(&lab, &gate, Version::HTTP_2)).collect();
    assert!(open.iter().all(|viewer| viewer.status() == 101));
    assert_eq!(lab.edge("e1").websockets.open(), 100);
    let ask = || Ask::websocket(Version::HTTP_2, "/chat", sent(&[]));
    assert_eq!(lab.ask("e1", ask()).status(), 503);
    assert_eq!(lab.ask("e1", ask().from([192, 0, 2, 9])).status(), 101);
    lab.origin.on("/a", Reply::new("", "page"));
    assert_eq!(lab.get("e1", "/a").body(), "page");
    gate.open();
    lab.run();
    assert_eq!(lab.ask("e1", ask()).status(), 101);
}
