//! Passes and writes of a far edge go through a shield beside the origin, if that is faster.

use futures_util::{StreamExt, stream};
use http::Method;
use lab::{Ask, Fault, Gate, Lab, Reply, Viewer};
use ports::{Body, Chunk, OriginError};
use serde_json::{Value, json};

const PRIVATE: &str = "cache-control:private";

/// `e1` is 90 ms from the origin and from `s1`, and has measured that. The origin has these keys.
fn lab(mut origin: Value) -> Lab {
    origin["id"] = json!("main");
    origin["protocol_policy"] = json!("https-only");
    origin["domain_name"] = json!("origin.example");
    let behavior = json!({ "bypass": { "paths": ["/account"] } });
    let lab = Lab::with_keys(json!({ "origins": [origin] }), behavior);
    for (from, to, ms) in
        [("e1", "s1", 90), ("e1", "origin.example", 90), ("s1", "origin.example", 1)]
    {
        lab.wires.set_distance(from, to, ms);
    }
    lab.origin.otherwise(|seen| Reply::new(PRIVATE, &seen.from));
    assert_eq!(lab.ask("e1", post(b"first")).body(), "e1");
    lab
}

fn post(content: &[u8]) -> Ask {
    let stream = stream::iter([Ok(Chunk::Data(content.to_vec().into()))]).boxed();
    let body = Body::Stream { stream, bytes: Some(content.len() as u64) };
    Ask::with_method(Method::POST, "/cart?id=1").with("cookie:session=1").body(body)
}

fn read(lab: &Lab) -> Viewer {
    lab.get("e1", "/account")
}

#[test]
fn origin_gets_the_same_request_from_the_relay() {
    let lab = lab(json!({ "custom_headers": [{ "name": "x-key", "value": "1" }] }));
    assert_eq!(lab.ask("e1", post(b"first")).body(), "s1");
    let [direct, relayed] = <[_; 2]>::try_from(lab.origin.seen()).ok().unwrap();
    assert_eq!(relayed.headers, direct.headers);
    assert_eq!(relayed.hosts, direct.hosts);
    assert_eq!((relayed.method, relayed.target), (direct.method, direct.target));
    assert_eq!(relayed.body, b"first");
    assert_eq!(read(&lab).body(), "s1");
    assert!(!lab.is_stored_anywhere("/account"));
}

#[test]
fn hints_trailers_and_a_broken_body_reach_the_viewer() {
    let lab = lab(json!({}));
    let gate = Gate::default();
    let reply = Reply::new(PRIVATE, "a").after_hint("link:</a.css>").held_at(&gate);
    lab.origin.on("/account", reply.then_trailers("x-sum:1"));
    let viewer = read(&lab);
    assert_eq!(viewer.hints().len(), 1);
    gate.open();
    lab.run();
    assert_eq!(viewer.trailers().unwrap()["x-sum"], "1");
    lab.origin.on("/account", Reply::new(PRIVATE, "a").then_break().unannounced());
    assert!(read(&lab).is_broken());
    assert_eq!(lab.origin.askers(), ["e1", "s1", "s1"]);
}

#[test]
fn write_that_may_have_arrived_takes_no_second_way() {
    let lab = lab(json!({}));
    lab.wires.spoil("s1", Fault::Broken);
    assert_eq!(lab.ask("e1", post(b"order")).status(), 502);
    assert_eq!(lab.origin.askers(), ["e1", "s1"]);
    assert_eq!(lab.ask("e1", post(b"next")).body(), "e1");
}

#[test]
fn write_that_begins_after_its_relay_has_died_goes_direct() {
    let lab = lab(json!({}));
    lab.wires.crashed.lock().push("s1".into());
    let write = lab.ask("e1", post(b"order"));
    assert!(write.waits());
    lab.wires.stalled.lock().push("s1".into());
    lab.wait(1);
    lab.run();
    assert_eq!(write.body(), "e1");
    assert_eq!(lab.origin.askers(), ["e1", "e1"]);
}

#[test]
fn write_that_the_relay_has_not_sent_goes_direct() {
    let refused = lab(json!({}));
    refused.wires.spoil("s1", Fault::Unreachable);
    let unconnected = lab(json!({}));
    unconnected.origin.otherwise(|seen| match seen.from.as_str() {
        "s1" => Reply::failure(OriginError::Unreachable("refused".into())),
        from => Reply::new(PRIVATE, from),
    });
    for lab in [refused, unconnected] {
        assert_eq!(lab.ask("e1", post(b"order")).body(), "e1");
        assert_eq!(lab.origin.seen().last().unwrap().body, b"order");
    }
}

#[test]
fn silent_relay_keeps_a_write_waiting_but_no_read() {
    let lab = lab(json!({}));
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.otherwise(move |seen| match seen.from.as_str() {
        "s1" => Reply::new(PRIVATE, "s1").held_at(&held),
        from => Reply::new(PRIVATE, from),
    });
    let write = lab.ask("e1", post(b"order"));
    let read = read(&lab);
    lab.wires.stalled.lock().push("s1".into());
    lab.wait(5);
    lab.run();
    assert_eq!(read.body(), "e1");
    assert!(write.waits());
    gate.open();
    lab.run();
    assert_eq!(write.body(), "s1");
}

#[test]
fn full_relay_is_left_and_used_again_later() {
    let lab = lab(json!({ "connections_max": 4 }));
    let gate = Gate::default();
    lab.origin.on("/account", Reply::new(PRIVATE, "").held_at(&gate));
    let _viewers = [(); 3].map(|()| read(&lab));
    assert_eq!(lab.origin.askers(), ["e1", "s1", "s1", "e1"]);
    gate.open();
    lab.wait(6);
    lab.ask("e1", post(b"measures"));
    lab.wait(6);
    assert_eq!(lab.ask("e1", post(b"order")).body(), "s1");
}

#[test]
fn long_requests_and_logins_stay_direct() {
    let lab = lab(json!({}));
    let events = Ask::get("/account").with("accept:text/event-stream");
    for ask in [post(&[0; 64 * 1024 + 1]), events] {
        lab.wait(6);
        assert_eq!(lab.ask("e1", ask).body(), "e1");
    }
    lab.wait(6);
    assert_eq!(lab.ask("e1", post(&[0; 64 * 1024])).body(), "s1");
    let login = Ask::get("/account").with("authorization:NTLM TlRMTVNTUAAB").on_connection(1);
    assert_eq!(lab.ask("e1", login).body(), "e1");
    assert_eq!(read(&lab).body(), "e1");
}

#[test]
fn paths_that_have_answered_with_a_stream_or_a_large_body_stay_direct() {
    let stream = Reply::new(&format!("{PRIVATE}|content-type:text/event-stream"), "data: 1");
    for long in [stream, Reply::new(PRIVATE, &"x".repeat(1 << 20)).unannounced()] {
        let lab = lab(json!({}));
        lab.origin.on("/chat/1", long);
        for target in ["/chat/1", "/chat/2", "/cart"] {
            lab.ask("e1", Ask::with_method(Method::POST, target)).body();
        }
        assert_eq!(lab.origin.askers(), ["e1", "s1", "e1", "s1"]);
    }
}

#[test]
fn site_keeps_requests_direct() {
    for keys in [json!({ "direct": true }), json!({ "direct": true, "shield": "us" })] {
        assert_eq!(read(&lab(keys)).body(), "e1");
    }
}
