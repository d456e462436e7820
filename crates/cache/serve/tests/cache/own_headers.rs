//! A viewer's own headers reach the origin, and select the copy.

use lab::{Ask, Gate, Lab, Reply, Seen, Viewer};

const PUBLIC: &str = "cache-control:public, max-age=60";

fn said(seen: &Seen, name: &str) -> String {
    seen.headers.get(name).map_or("none", |value| value.to_str().unwrap()).to_owned()
}

fn ask(lab: &Lab, lines: &str) -> Viewer {
    lab.ask("e1", Ask::get("/a").with(lines))
}

fn labs() -> [Lab; 2] {
    [Lab::of(&["e1 eu edge,regional,shield"]), Lab::three_tiers()]
}

#[test]
fn response_is_reused_only_for_the_same_value() {
    for lines in ["cache-control:max-age=60", PUBLIC] {
        for lab in labs() {
            lab.origin.by("/a", move |seen| Reply::new(lines, &said(seen, "x-api-key")));
            for _ in 0..2 {
                for (sent, got) in [("x-api-key:1", "1"), ("x-api-key:2", "2"), ("", "none")] {
                    let viewer = ask(&lab, sent);
                    assert_eq!(
                        (viewer.body(), viewer.header("shoal-vary")),
                        (got.into(), "".into())
                    );
                }
            }
            assert_eq!(lab.origin.count(), 3);
        }
    }
}

#[test]
fn unique_header_costs_one_more_fetch_of_a_public_object() {
    for lab in labs() {
        lab.origin.on("/a", Reply::new(PUBLIC, "hello"));
        let send = |number| lab.send("e1", Ask::get("/a").with(&format!("x-unique:{number}")));
        for wave in [0..50, 50..100] {
            let viewers: Vec<Viewer> = wave.map(send).collect();
            lab.run();
            assert!(viewers.iter().all(|viewer| viewer.body() == "hello"));
        }
        let seen: Vec<String> = lab.origin.seen().iter().map(|it| said(it, "x-unique")).collect();
        assert_eq!(seen, ["0", "none"]);
    }
}

#[test]
fn unique_header_name_costs_one_more_fetch_of_a_public_object_only() {
    for (lines, fetches) in [(PUBLIC, 2), ("cache-control:max-age=60", 20)] {
        for lab in labs() {
            lab.origin.on("/a", Reply::new(lines, "hello"));
            (0..20).for_each(|name| assert_eq!(ask(&lab, &format!("x-h{name}:1")).body(), "hello"));
            assert_eq!(lab.origin.count(), fetches, "{lines}");
        }
    }
}

#[test]
fn header_is_never_left_out_unless_the_response_is_public() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:max-age=60", "hello"));
    (0..3).for_each(|number| drop(ask(&lab, &format!("x-api-key:{number}"))));
    let seen: Vec<String> = lab.origin.seen().iter().map(|it| said(it, "x-api-key")).collect();
    assert_eq!(seen, ["0", "1", "2"]);
}

#[test]
fn error_without_a_header_is_not_served_to_a_request_with_it() {
    for lab in labs() {
        lab.origin.by("/a", |seen| match seen.headers.contains_key("x-api-key") {
            true => Reply::new("cache-control:private", "yours"),
            false => Reply::status(404, "", "nothing"),
        });
        assert_eq!([ask(&lab, "").status(), ask(&lab, "x-api-key:1").status()], [404, 200]);
        assert_eq!(ask(&lab, "").header("x-cache"), "Hit from shoal");
    }
}

#[test]
fn copy_without_origin_is_not_served_to_a_request_with_it() {
    for lab in labs() {
        lab.origin.by("/a", |seen| match seen.headers.contains_key("origin") {
            true => Reply::new(&format!("{PUBLIC}|vary:origin|access-control-allow-origin:*"), "a"),
            false => Reply::new(PUBLIC, "a"),
        });
        for _ in 0..3 {
            for (sent, allowed) in [("", ""), ("origin:https://app.example", "*")] {
                assert_eq!(ask(&lab, sent).header("access-control-allow-origin"), allowed);
            }
        }
        assert_eq!(lab.origin.count(), 3);
    }
}

#[test]
fn referer_is_sent_with_credentials_except_for_subresources() {
    for (sent, got) in [
        ("referer:r", "none"),
        ("referer:r|cookie:_ga=1", "none"),
        ("referer:r|cookie:id=1|sec-fetch-dest:image", "none"),
        ("referer:r|cookie:id=1|sec-fetch-dest:document", "r"),
        ("referer:r|authorization:Basic eDp5", "r"),
    ] {
        let lab = Lab::three_tiers();
        lab.origin.by("/a", |seen| Reply::new(PUBLIC, &said(seen, "referer")));
        assert_eq!(ask(&lab, sent).body(), got, "{sent}");
        assert_eq!(ask(&lab, "referer:r").body(), "none", "{sent}");
    }
}

#[test]
fn cold_public_object_costs_two_fetches_for_browsers_with_their_own_cookies() {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    for (target, destination) in [("/page", "document"), ("/app.js", "script")] {
        let (gate, before) = (Gate::default(), lab.origin.count());
        lab.origin.on(target, Reply::new(PUBLIC, "hello").held_at(&gate));
        let browser = |number: u16| {
            let [high, low] = number.to_be_bytes();
            let lines = format!("cookie:id={number}|referer:r|sec-fetch-dest:{destination}");
            let ask = Ask::get(target).with(&lines).with(&format!("x-request-id:{number}"));
            lab.send(["e1", "e2"][usize::from(number % 2)], ask.from([10, 0, high, low]))
        };
        let viewers: Vec<Viewer> = (0..2_000).map(browser).collect();
        lab.run();
        gate.open();
        lab.run();
        assert!(viewers.iter().all(|viewer| viewer.body() == "hello"));
        assert_eq!(lab.origin.count(), before + 2, "{target}");
    }
}
