//! A `GET` that no shared copy can answer reaches the origin once, as it was sent.

use http::Method;
use lab::{Ask, Gate, Lab, Reply, Viewer, fields};
use model::limits::{VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::origin::ShieldChoice;
use ports::OriginError;

const NO_STORE: &str = "cache-control:no-store";

#[test]
fn known_uncacheable_request_keeps_its_method_and_headers() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(NO_STORE, "hello"));
    lab.get("e1", "/a").body();
    let lines = "range:bytes=1-2|if-none-match:x|referer:r|cookie:_ga=1|x-http-method-override:PUT";
    let viewer = lab.ask("e1", Ask::head("/a").with(lines));
    assert_eq!(viewer.header("cache-status"), "\"e1\"; fwd=bypass; detail=no-store");
    let seen = lab.origin.seen().pop().unwrap();
    assert_eq!(seen.method, Method::HEAD);
    assert!(fields(lines).iter().all(|(name, value)| seen.headers.get(name) == Some(value)));
}

#[test]
fn mark_is_separate_for_credentials_and_never_set_by_a_5xx() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| match seen.headers.contains_key("cookie") {
        true => Reply::new(NO_STORE, "own"),
        false => Reply::status(503, NO_STORE, "busy"),
    });
    for lines in ["cookie:id=1", "", "", "cookie:id=2"] {
        lab.ask("e1", Ask::get("/a").with(lines)).body();
    }
    assert_eq!(lab.origin.askers(), ["s1", "s1", "s1", "e1"]);
    lab.origin.on("/a", Reply::new("cache-control:max-age=60", "shared"));
    lab.get("e1", "/a").body();
    let marked = lab.ask("e1", Ask::get("/a").with("cookie:id=3"));
    assert_eq!(marked.header("x-cache"), "Hit from shoal", "the mark hides no copy");
}

#[test]
fn first_uncacheable_response_is_neither_repeated_nor_cut() {
    let lab = Lab::three_tiers();
    let [head, rest] = [(); 2].map(|()| Gate::default());
    let reply = Reply::new("cache-control:no-cache|vary:referer", "one").then_wait(&rest);
    lab.origin.on("/a", reply.then("two").held_at(&head));
    let viewer = lab.ask("e1", Ask::get("/a").with("referer:r"));
    for gate in [head, rest] {
        lab.purge("/a");
        gate.open();
        lab.run();
    }
    assert_eq!((viewer.body(), lab.origin.count()), ("onetwo".into(), 1));
}

#[test]
fn viewer_with_credentials_waits_a_second_for_another_ones_long_poll() {
    for (target, edge, waits) in [("/a", "e1", false), ("/a", "e2", false), ("/a.js", "e1", true)] {
        let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
        let gate = Gate::default();
        lab.origin.by(target, move |seen| match seen.earlier {
            0 => Reply::new(NO_STORE, "late").held_at(&gate),
            _ => Reply::new(NO_STORE, "own"),
        });
        let _poll = lab.ask("e1", Ask::get(target).with("cookie:id=1"));
        let other = lab.ask(edge, Ask::get(target).with("cookie:id=2"));
        assert!(other.waits());
        lab.wait(1);
        lab.run();
        assert_eq!(other.waits(), waits, "{target} at {edge}");
    }
}

#[test]
fn named_shield_counts_the_limit_and_is_the_only_node_that_connects() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.cache_policy.max_ttl_seconds = 0;
        shop.origins[0].shield = Some(ShieldChoice::In("us".parse().unwrap()));
        shop.origins[0].requests_max = Some(10);
    });
    let gate = Gate::default();
    lab.origin.on("/a", Reply::new("", "hello").held_at(&gate));
    let viewers = [(); 10].map(|()| lab.get("e1", "/a"));
    assert_eq!(lab.origin.askers(), ["s1"; 8], "the shield has four fifths");
    gate.open();
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.body() == "hello"));
    lab.origin.on("/a", Reply::failure(OriginError::Unconnected("dropped".into())));
    assert_eq!(lab.get("e1", "/a").status(), 504);
    assert_eq!(lab.origin.askers(), ["s1"; 11]);
}

#[test]
fn edge_without_a_share_of_the_limit_reads_through_a_shield() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.cache_policy.max_ttl_seconds = 0;
        shop.origins[0].requests_max = Some(1);
    });
    lab.origin.on("/a", Reply::status(206, "content-range:bytes 1-2/5", "el"));
    let viewer = lab.ask("e1", Ask::get("/a").with("range:bytes=1-2"));
    assert_eq!(viewer.answer(), (206, "el".into()));
    let [seen] = &lab.origin.seen()[..] else { panic!("one request") };
    assert_eq!((&*seen.from, &seen.headers["range"]), ("s1", &"bytes=1-2".parse().unwrap()));
}

#[test]
fn read_goes_direct_while_the_named_shield_is_gone() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.cache_policy.max_ttl_seconds = 0;
        shop.origins[0].shield = Some(ShieldChoice::In("us".parse().unwrap()));
    });
    lab.origin.on("/a", Reply::new("", "hello"));
    lab.wires.spoil("s1", lab::Fault::Unreachable);
    assert_eq!(lab.get("e1", "/a").body(), "hello");
    assert_eq!(lab.origin.askers(), ["e1"]);
}

#[test]
fn origin_with_a_shield_region_is_asked_from_there() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.cache_policy.max_ttl_seconds = 0;
        shop.origins[0].shield = Some(ShieldChoice::In("us".parse().unwrap()));
    });
    lab.origin.on("/a", Reply::new("", "hello"));
    assert_eq!(lab.ask("e1", Ask::head("/a")).header("content-length"), "5");
    let [seen] = &lab.origin.seen()[..] else { panic!("one request") };
    assert_eq!((&*seen.from, &seen.method), ("s1", &Method::HEAD));
}

#[test]
fn open_streams_have_their_own_limit_and_block_no_page() {
    let (lab, gate) = (Lab::alone(), Gate::default());
    lab.origin.on("/events", Reply::new(NO_STORE, ":").then_wait(&gate).then(":"));
    lab.origin.on("/page", Reply::new(NO_STORE, "page"));
    let open = |lines| lab.ask("n1", Ask::get("/events").with(lines));
    let _polls: Vec<Viewer> = (0..VIEWER_FETCHES_MAX).map(|_| open("")).collect();
    let page = lab.get("n1", "/page");
    assert!(page.waits());
    lab.wait(1);
    lab.run();
    assert_eq!(page.body(), "page");
    let streams: Vec<Viewer> = (VIEWER_FETCHES_MAX..=VIEWER_STREAMS_OPEN_MAX)
        .map(|_| open("accept:text/event-stream"))
        .collect();
    let (refused, accepted) = streams.split_last().unwrap();
    assert!(accepted.iter().all(|viewer| viewer.status() == 200));
    assert_eq!((refused.status(), lab.get("n1", "/page").body()), (429, "page".into()));
}

#[test]
fn what_is_too_large_is_not_called_stored() {
    let lab = Lab::with_room(&["n1 eu edge,regional,shield"], 4);
    let reply = Reply::new("cache-control:max-age=60", "123").then("45");
    lab.origin.on("/sized", reply.clone());
    lab.origin.on("/chunked", reply.unannounced());
    lab.get("n1", "/chunked").body();
    for target in ["/sized", "/chunked"] {
        assert!(!lab.get("n1", target).header("cache-status").contains("stored"), "{target}");
    }
}
