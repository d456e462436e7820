//! Origins that fail: the other one of the group takes over, an only one is let alone, and what was
//! found out is remembered.

use http::Method;
use lab::{Ask, Gate, Lab, Reply, Seen};
use model::origin::{HostHeader, OriginHeader, OriginPath, SecretValue};
use model::{CacheBehavior, FieldName, FieldValue, Origin, OriginGroup};
use ports::OriginError;

const FRESH: &str = "cache-control:max-age=60|etag:\"1\"";

/// One node whose content comes from `main` or, if that fails, from `backup`.
fn lab() -> Lab {
    let lab = Lab::alone();
    lab.configure(|shop| {
        let backup = Origin::at("http://backup.example").unwrap();
        shop.origins.push(Origin { id: "backup".into(), ..backup });
        shop.origin_groups = vec![OriginGroup {
            id: "both".into(),
            members: vec!["main".into(), "backup".into()],
            failover_status_codes: vec![404, 500, 503],
            always_try_primary: false,
            balance: None,
        }];
        shop.default_cache_behavior = CacheBehavior::to_origin("both");
    });
    lab
}

/// Answers `target`, and everything whose path begins with it, as `main` does; `backup` works.
fn scripted(lab: &Lab, target: &str, main: impl Fn(&Seen) -> Reply + Send + Sync + 'static) {
    lab.origin.by(target, move |seen| match seen.to.as_str() {
        "main" => main(seen),
        _ => Reply::new(FRESH, "backup"),
    });
}

fn asked(lab: &Lab) -> Vec<String> {
    lab.origin.seen().into_iter().map(|seen| seen.to).collect()
}

#[test]
fn the_other_origin_answers_for_what_counts_as_a_failure() {
    let reset = || OriginError::Unreachable("reset".into());
    for (reply, method, expect) in [
        (Reply::status(500, "", "no"), Method::GET, "backup"),
        (Reply::status(404, "", "none"), Method::GET, "backup"),
        (Reply::status(403, "", "forbidden"), Method::GET, "forbidden"),
        (Reply::failure(reset()), Method::GET, "backup"),
        (Reply::failure(OriginError::Unconnected("late".into())), Method::GET, "backup"),
        (Reply::status(500, "", "no"), Method::OPTIONS, "backup"),
        (Reply::status(500, "", "no"), Method::POST, "no"),
    ] {
        let lab = lab();
        scripted(&lab, "/a", move |_| reply.clone());
        let viewer = lab.ask("n1", Ask::with_method(method.clone(), "/a"));
        assert_eq!(viewer.body(), expect, "{method}");
    }
    let lab = lab();
    scripted(&lab, "/a", |_| Reply::failure(OriginError::TimedOut("silent".into())));
    assert_eq!(lab.get("n1", "/a").status(), 504, "504 is not in the list");
}

#[test]
fn an_origin_that_fails_again_and_again_is_asked_no_more_until_it_works() {
    let lab = lab();
    let targets: Vec<String> = (0..40).map(|at| format!("/{at}")).collect();
    for target in &targets {
        scripted(&lab, target, |_| Reply::status(500, "", "no"));
        assert_eq!(lab.get("n1", target).body(), "backup");
    }
    assert_eq!(asked(&lab).iter().filter(|to| *to == "main").count(), 5);
    lab.wait(2);
    scripted(&lab, "/back", |_| Reply::new(FRESH, "main"));
    assert_eq!(lab.get("n1", "/back").body(), "main", "one request finds out");
}

#[test]
fn a_request_that_finds_out_makes_no_viewer_wait() {
    let lab = lab();
    let gate = Gate::default();
    for target in ["/0", "/1", "/2", "/3", "/4"] {
        scripted(&lab, target, |_| Reply::status(500, "", "no"));
        lab.get("n1", target);
    }
    lab.wait(2);
    let held = gate.clone();
    scripted(&lab, "/a", move |_| Reply::new(FRESH, "main").held_at(&held));
    let viewer = lab.get("n1", "/a");
    assert!(viewer.waits());
    lab.wait(1);
    lab.run();
    assert_eq!(viewer.body(), "backup");
    let before = lab.origin.count();
    scripted(&lab, "/b", |_| panic!("it has just been too slow"));
    assert_eq!(lab.get("n1", "/b").body(), "backup");
    assert_eq!(lab.origin.count(), before + 1);
}

#[test]
fn an_origin_that_hangs_is_not_waited_for_and_soon_not_asked() {
    let (lab, gate) = (lab(), Gate::default());
    for at in 0..5 {
        let (target, held) = (format!("/{at}"), gate.clone());
        scripted(&lab, &target, move |_| Reply::new(FRESH, "main").held_at(&held));
        let viewer = lab.get("n1", &target);
        assert!(viewer.waits());
        lab.wait(4);
        lab.run();
        assert_eq!(viewer.body(), "backup");
    }
    scripted(&lab, "/a", |_| panic!("it hangs"));
    assert_eq!(lab.get("n1", "/a").body(), "backup");
}

#[test]
fn an_only_origin_is_let_alone_while_connections_take_their_time_to_fail() {
    let lab = Lab::alone();
    for at in 0..9 {
        let target = format!("/{at}");
        lab.origin.on(&target, Reply::failure(OriginError::Unconnected("dropped".into())));
        assert_eq!(lab.get("n1", &target).status(), if at < 5 { 504 } else { 502 });
    }
    assert_eq!(lab.origin.count(), 5);
    lab.wait(2);
    lab.origin.on("/a", Reply::new(FRESH, "here again"));
    assert_eq!(lab.get("n1", "/a").body(), "here again");
}

#[test]
fn an_only_origin_with_broken_pages_is_still_asked() {
    let lab = Lab::alone();
    lab.origin.on("/broken", Reply::status(500, "", "no"));
    (0..20).for_each(|_| assert_eq!(lab.get("n1", "/broken").status(), 500));
    lab.origin.on("/a", Reply::new(FRESH, "fine"));
    assert_eq!(lab.get("n1", "/a").body(), "fine");
}

#[test]
fn a_response_that_is_unusually_late_is_requested_twice_if_the_origin_allows_it() {
    let lab = Lab::alone();
    lab.configure(|shop| shop.origins[0].hedge = true);
    for at in 0..30 {
        lab.origin.on(&format!("/{at}"), Reply::new(FRESH, "fast"));
        lab.get("n1", &format!("/{at}"));
    }
    let (gate, before) = (Gate::default(), lab.origin.count());
    lab.origin.by("/late", move |seen| match seen.earlier == before {
        true => Reply::new(FRESH, "slow").held_at(&gate),
        false => Reply::new(FRESH, "fast"),
    });
    let viewer = lab.get("n1", "/late");
    assert!(viewer.waits());
    lab.wait(2);
    lab.run();
    assert_eq!((viewer.body(), lab.origin.count()), ("fast".into(), before + 2));
}

#[test]
fn long_poll_is_not_sent_to_the_other_origin_for_being_slow() {
    let (lab, gate) = (lab(), Gate::default());
    lab.configure(|shop| shop.origins[0].long_poll_timeout_seconds = Some(600));
    let held = gate.clone();
    scripted(&lab, "/poll", move |_| Reply::new("cache-control:no-store", "news").held_at(&held));
    let viewer = lab.get("n1", "/poll");
    lab.wait(599);
    lab.run();
    assert!(viewer.waits());
    assert_eq!(asked(&lab), ["main"]);
}

#[test]
fn lower_tiers_wait_longer_than_the_origin_may_take() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| shop.origins[0].long_poll_timeout_seconds = Some(86_400));
    lab.origin.on("/poll", Reply::new(FRESH, "news"));
    lab.get("e1", "/poll");
    let timeouts = lab.wires.timeouts.lock();
    assert_eq!(timeouts.iter().map(|it| it.as_secs()).collect::<Vec<_>>(), [86_405; 2]);
}

#[test]
fn a_copy_is_revalidated_only_by_a_tag_that_two_origins_cannot_share() {
    for (tag, condition) in [("\"1\"", Some("\"1\"")), ("W/\"1\"", None)] {
        let lab = lab();
        let lines = format!("cache-control:max-age=0|etag:{tag}");
        lab.origin.on("/a", Reply::new(&lines, "one"));
        lab.get("n1", "/a");
        lab.get("n1", "/a");
        let [_, again] = &lab.origin.seen()[..] else { panic!("two requests") };
        let sent = again.headers.get("if-none-match").map(|sent| sent.to_str().unwrap());
        assert_eq!(sent, condition);
    }
}

#[test]
fn every_origin_gets_its_own_path_host_and_fields() {
    let lab = Lab::alone();
    lab.configure(|shop| {
        let origin = &mut shop.origins[0];
        origin.origin_path = OriginPath::parse("/production").ok();
        origin.host = Some(HostHeader::Origin);
        origin.custom_headers = vec![OriginHeader {
            name: FieldName::parse("x-shop").unwrap(),
            value: SecretValue::new(FieldValue::parse("1").unwrap()),
        }];
    });
    lab.origin.on("/production/a?b", Reply::new(FRESH, "one"));
    assert_eq!(lab.ask("n1", Ask::get("/a?b").with("x-shop:evil")).body(), "one");
    let seen = &lab.origin.seen()[0];
    assert_eq!(seen.hosts, ["origin.example", "shop.example"]);
    assert_eq!(seen.headers.get_all("x-shop").iter().collect::<Vec<_>>(), ["1"]);
}
