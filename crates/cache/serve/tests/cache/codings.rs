//! Origins that say `Vary: Accept-Encoding`. In the lab, every coding writes capitals.

use lab::{Ask, Gate, Lab, Reply, Viewer};

pub(crate) const CHROME: &str = "accept-encoding:gzip, deflate, br, zstd";
pub(crate) const SAFARI: &str = "accept-encoding:gzip, deflate, br";
pub(crate) const GZIP: &str = "accept-encoding:gzip";
const CLIENTS: [&str; 6] = [
    CHROME,
    SAFARI,
    GZIP,
    "accept-encoding:gzip, deflate, br, zstd, dcb, dcz",
    "accept-encoding:deflate, gzip",
    "accept-encoding:gzip;q=1.0,deflate;q=0.6,identity;q=0.3",
];
const HEADERS: &str = "cache-control:max-age=60|vary:accept-encoding|etag:\"1\"";

/// The first of `codings` that a `request` names. As from WhiteNoise, all have one `ETag`.
pub(crate) fn negotiate(request: &http::HeaderMap, codings: &[&str], body: &str) -> Reply {
    let accepted = request.get("accept-encoding").map_or("", |it| it.to_str().unwrap());
    match codings.iter().find(|it| accepted.contains(**it)) {
        Some(it) => Reply::new(&format!("{HEADERS}|content-encoding:{it}"), &body.to_uppercase()),
        None => Reply::new(HEADERS, body),
    }
}

fn lab(codings: &'static [&str]) -> Lab {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| negotiate(&seen.headers, codings, "script").or_not_modified(seen));
    lab
}

fn ask(lab: &Lab, headers: &str) -> Viewer {
    lab.ask("e1", Ask::get("/a").with(headers))
}

fn coding(lab: &Lab, headers: &str) -> String {
    ask(lab, headers).header("content-encoding")
}

#[test]
fn six_clients_cost_one_fetch_and_one_revalidation() {
    for (codings, expected) in [(&["gzip"][..], "gzip"), (&[], "")] {
        for first in CLIENTS {
            let lab = lab(codings);
            ask(&lab, first);
            for requests in [1, 2] {
                assert_eq!(CLIENTS.map(|it| coding(&lab, it)), [expected; 6]);
                assert_eq!((lab.origin.count(), lab.origin.sent_bytes()), (requests, 6));
                lab.wait(61);
            }
        }
    }
}

#[test]
fn nobody_gets_a_coding_that_it_has_not_accepted() {
    let lab = lab(&["zstd", "br", "deflate", "gzip"]);
    let clients =
        ["", CHROME, SAFARI, "accept-encoding:deflate, gzip", GZIP, "accept-encoding:identity"];
    assert_eq!(clients.map(|it| coding(&lab, it)), ["", "zstd", "br", "deflate", "gzip", ""]);
    assert_eq!(coding(&lab, "accept-encoding:br;q=0, gzip"), "gzip");
    assert_eq!(lab.origin.count(), 5);
}

#[test]
fn concurrent_clients_cost_one_fetch_for_each_coding_also_after_a_purge() {
    for codings in [&["gzip"][..], &["zstd", "br", "gzip"]] {
        let lab = Lab::three_tiers();
        for round in 1..=2 {
            let gate = Gate::default();
            let own = gate.clone();
            lab.origin.by("/a", move |seen| negotiate(&seen.headers, codings, "a").held_at(&own));
            let clients = [CHROME, SAFARI, GZIP].repeat(5);
            let viewers =
                Vec::from_iter(clients.iter().map(|it| lab.send("e1", Ask::get("/a").with(it))));
            lab.run();
            gate.open();
            lab.run();
            for (viewer, client) in viewers.iter().zip(clients) {
                assert_eq!(viewer.body(), "A");
                assert!(client.contains(&viewer.header("content-encoding")));
            }
            assert!(lab.origin.count() <= round * codings.len(), "{codings:?}");
            lab.purge("/a");
        }
    }
}

#[test]
fn copy_keeps_its_coding_and_its_vary_after_a_304() {
    let lab = lab(&["br", "gzip"]);
    ask(&lab, GZIP);
    lab.wait(61);
    lab.origin.on("/a", Reply::status(304, "etag:\"1\"|content-encoding:br|vary:x-other", ""));
    assert_eq!(coding(&lab, CHROME), "gzip");
    lab.origin.on("/a", Reply::new(HEADERS, "script"));
    assert_eq!(ask(&lab, "").body(), "script");
}

#[test]
fn stale_copy_does_not_hide_a_newer_one_in_another_coding() {
    let lab = lab(&["br"]);
    ask(&lab, CHROME);
    lab.wait(61);
    lab.origin.by("/a", |seen| negotiate(&seen.headers, &["gzip"], "new"));
    assert_eq!([GZIP, CHROME].map(|it| ask(&lab, it).body()), ["NEW"; 2]);
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn download_is_resumed_only_if_its_coding_is_certain() {
    let lab = lab(&["br", "gzip"]);
    [CHROME, GZIP, ""].iter().for_each(|it| drop(ask(&lab, it)));
    let resume = |it| ask(&lab, &format!("range:bytes=3-|if-range:\"1\"|{it}")).body();
    assert_eq!([CHROME, GZIP, "accept-encoding:identity"].map(resume), ["SCRIPT", "IPT", "ipt"]);
}

#[test]
fn copy_in_another_coding_is_found_at_the_previous_owner() {
    let lab = crate::previous_owners::lab();
    lab.origin.by("/a", |seen| negotiate(&seen.headers, &["gzip"], "a"));
    for (node, client) in crate::previous_owners::OWNERS.into_iter().zip(CLIENTS) {
        lab.drain(node);
        lab.store("e1").wipe();
        assert_eq!(coding(&lab, client), "gzip");
    }
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn ranges_of_one_client_keep_their_coding() {
    let lab = lab(&["br", "gzip"]);
    for other in [GZIP, SAFARI] {
        ask(&lab, other);
        assert_eq!(coding(&lab, &format!("range:bytes=0-1|{CHROME}")), "br");
    }
}
