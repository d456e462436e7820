//! A public file that was fetched with credentials is shared once the origin has confirmed it for a
//! request without them, which costs no second body.

use http::Method;
use lab::{Ask, Gate, Lab, Large, Reply, Seen};
use model::limits::SLICE_BYTES;

const PUBLIC: &str = "cache-control:public, max-age=600|etag:\"1\"|content-type:image/png";
const CREDENTIALS: [&str; 2] = ["cookie:s=", "authorization:Bearer "];

fn is_signed_in(seen: &Seen) -> bool {
    seen.headers.contains_key("cookie") || seen.headers.contains_key("authorization")
}

/// For each request at the origin, whether it had credentials.
fn signed_in(lab: &Lab) -> Vec<bool> {
    lab.origin.seen().iter().map(is_signed_in).collect()
}

#[test]
fn crowd_with_credentials_costs_one_body_and_one_conditional_request() {
    for credential in CREDENTIALS {
        let lab = Lab::three_tiers();
        let gate = Gate::default();
        let held = gate.clone();
        lab.origin.by("/a.png", move |seen| {
            Reply::new(PUBLIC, "icon").or_not_modified(seen).held_at(&held)
        });
        let ask = |number| Ask::get("/a.png").with(&format!("{credential}{number}"));
        let viewers = Vec::from_iter((0..20).map(|number| lab.ask("e1", ask(number))));
        gate.open();
        lab.run();
        assert!(viewers.iter().all(|viewer| viewer.body() == "icon"));
        assert_eq!(lab.get("e1", "/a.png").header("x-cache"), "Hit from shoal");
        assert_eq!((signed_in(&lab), lab.origin.sent_bytes()), (vec![true, false], 4));
        lab.wait(700);
        assert_eq!(lab.ask("e1", ask(1)).body(), "icon");
        assert_eq!(lab.ask("e1", ask(2)).header("x-cache"), "Hit from shoal");
        assert_eq!((signed_in(&lab), lab.origin.sent_bytes()), (vec![true, false, true, false], 4));
    }
}

#[test]
fn file_without_a_lifetime_costs_each_viewer_one_conditional_request() {
    let lab = Lab::three_tiers();
    let lines = "cache-control:public, max-age=0|etag:\"1\"";
    lab.origin.by("/a.png", move |seen| Reply::new(lines, "icon").or_not_modified(seen));
    for user in 0..3 {
        let viewer = lab.ask("e1", Ask::get("/a.png").with(&format!("cookie:s={user}")));
        assert_eq!(viewer.body(), "icon");
    }
    assert_eq!((signed_in(&lab), lab.origin.sent_bytes()), (vec![true, false, true, true], 4));
    lab.origin.on("/a.png", Reply::status(401, "", ""));
    assert_eq!(lab.get("e1", "/a.png").status(), 401);
}

#[test]
fn protected_file_reaches_no_stranger_and_is_not_asked_for_again_without_credentials() {
    for status in [302, 401, 404] {
        let lab = Lab::three_tiers();
        lab.origin.by("/a.png", move |seen| match is_signed_in(seen) {
            true => Reply::new(PUBLIC, "photo"),
            false => Reply::status(status, "", ""),
        });
        for user in 0..3 {
            let viewer = lab.ask("e1", Ask::get("/a.png").with(&format!("cookie:s={user}")));
            assert_eq!(viewer.body(), "photo");
        }
        assert_eq!(signed_in(&lab), [true, false, true, true]);
        assert_eq!(lab.get("e1", "/a.png").status(), status);
    }
}

#[test]
fn header_that_the_304_lacks_is_taken_from_a_head_request() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a.png", |seen| match (is_signed_in(seen), &seen.method) {
        (true, _) => Reply::new(&format!("{PUBLIC}|x-user:ann|x-checksum:7"), "icon"),
        (false, &Method::GET) => Reply::status(304, "set-cookie:s=new", ""),
        (false, _) => Reply::new(&format!("{PUBLIC}|set-cookie:s=new|x-checksum:7"), "icon"),
    });
    for viewer in [lab.ask("e1", Ask::get("/a.png").with("cookie:s=1")), lab.get("e1", "/a.png")] {
        let headers = ["x-user", "set-cookie", "x-checksum"].map(|name| viewer.header(name));
        assert_eq!((viewer.body(), headers), ("icon".into(), ["", "", "7"].map(String::from)));
    }
    assert_eq!(lab.origin.count(), 3);
}

#[test]
fn viewer_gets_its_file_if_the_confirmation_hangs() {
    let lab = Lab::three_tiers();
    let gate = Gate::default();
    lab.origin.by("/a.png", move |seen| match is_signed_in(seen) {
        true => Reply::new(PUBLIC, "icon"),
        false => Reply::status(304, "", "").held_at(&gate),
    });
    let viewer = lab.ask("e1", Ask::get("/a.png").with("cookie:s=1"));
    lab.wait(1);
    lab.run();
    assert_eq!(viewer.body(), "icon");
    assert!(!lab.is_stored_anywhere("/a.png"));
}

#[test]
fn small_file_is_confirmed_at_an_origin_that_takes_one_request_at_a_time() {
    let lab = Lab::alone();
    lab.configure(|shop| shop.origins[0].requests_max = Some(1));
    lab.origin.by("/a.png", |seen| Reply::new(PUBLIC, "icon").or_not_modified(seen));
    assert_eq!(lab.ask("n1", Ask::get("/a.png").with("cookie:s=1")).body(), "icon");
    assert!(lab.is_stored_anywhere("/a.png"));
}

#[test]
fn video_is_confirmed_once_and_no_byte_is_fetched_twice() {
    for range in ["", "range:bytes=5-9"] {
        let lab = Lab::three_tiers();
        let large =
            Large { lines: format!("{PUBLIC}|accept-ranges:bytes"), ..Large::of_slices(10) };
        let origin = large.clone();
        lab.origin.by("/a.mp4", move |seen| origin.reply(seen).or_not_modified(seen));
        for user in 0..3 {
            let ask = Ask::get("/a.mp4").with(&format!("cookie:s={user}")).with(range);
            let (first, last) = if range.is_empty() { (0, large.length - 1) } else { (5, 9) };
            assert!(lab.ask("e1", ask).body() == large.content(first, last));
        }
        assert_eq!(signed_in(&lab), [true, false]);
        let bytes = if range.is_empty() { large.length } else { SLICE_BYTES };
        assert_eq!(lab.origin.sent_bytes(), bytes);
    }
}

#[test]
fn protected_album_costs_an_address_two_refusals() {
    let lab = Lab::alone();
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.otherwise(move |seen| match is_signed_in(seen) {
        true => Reply::new(PUBLIC, "photo"),
        false => Reply::status(401, "", "").held_at(&held),
    });
    lab.origin.by("/logo.png", |seen| Reply::new(PUBLIC, "icon").or_not_modified(seen));
    lab.ask("n1", Ask::get("/logo.png").with("cookie:s=1")).body();
    let ask = |number| lab.ask("n1", Ask::get(&format!("/{number}/a.png")).with("cookie:s=1"));
    let viewers = Vec::from_iter((0..30).map(ask));
    gate.open();
    lab.run();
    lab.wait(1);
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.body() == "photo"));
    assert_eq!(signed_in(&lab).iter().filter(|it| !**it).count(), 1 + 2);
}

#[test]
fn files_in_many_directories_are_confirmed_at_once_and_beside_a_protected_one() {
    let lab = Lab::alone();
    let gate = Gate::default();
    let held = gate.clone();
    lab.origin.by("/img/0/private.png", |seen| match is_signed_in(seen) {
        true => Reply::new(PUBLIC, "photo"),
        false => Reply::status(401, "", ""),
    });
    lab.origin.by("/img/logo.png", |seen| Reply::new(PUBLIC, "icon").or_not_modified(seen));
    lab.origin.otherwise(move |seen| match is_signed_in(seen) {
        true => Reply::new(PUBLIC, "icon"),
        false => Reply::status(304, "", "").held_at(&held),
    });
    let ask = |path: &str| Ask::get(path).with("cookie:s=1");
    lab.ask("n1", ask("/img/0/private.png").from([198, 51, 100, 7])).body();
    lab.ask("n1", ask("/img/logo.png")).body();
    let paths = Vec::from_iter((0..30).map(|number| format!("/img/{number}/a.png")));
    let viewers = Vec::from_iter(paths.iter().map(|path| lab.ask("n1", ask(path))));
    lab.pass(std::time::Duration::from_millis(500));
    lab.run();
    gate.open();
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.body() == "icon"));
    assert!(paths.iter().all(|path| lab.is_stored_anywhere(path)));
}
