//! Which shields ask an origin, how many requests it gets at once, and who checks it.

use control::Command;
use control::shields::DEFAULT_KEY;
use http::Method;
use lab::{Ask, Gate, Lab, Reply};
use model::Path;
use model::origin::{HealthCheck, ShieldChoice};

const FRESH: &str = "cache-control:max-age=60";

/// An edge and a regional in `eu`, and shields in three regions.
fn lab(shield: ShieldChoice) -> Lab {
    let lab = Lab::of(&[
        "e1 eu edge",
        "r1 eu regional",
        "s-ap ap shield",
        "s-eu eu shield",
        "s-us us shield",
    ]);
    lab.configure(|shop| shop.origins[0].shield = Some(shield));
    lab
}

/// Who asks the origin for 20 objects.
fn askers(lab: &Lab) -> String {
    let before = lab.origin.count();
    for at in 0..20 {
        let target = format!("/{before}-{at}");
        lab.origin.on(&target, Reply::new(FRESH, "hello"));
        assert_eq!(lab.get("e1", &target).body(), "hello");
    }
    let mut askers = lab.origin.askers().split_off(before);
    askers.sort();
    askers.dedup();
    askers.join(" ")
}

#[test]
fn an_origin_is_asked_by_the_shields_of_its_region_or_by_the_next_ones() {
    let region = |name: &str| ShieldChoice::In(name.parse().unwrap());
    for (choice, expect) in
        [(region("us"), "s-us"), (region("eu"), "s-eu"), (ShieldChoice::Off, "r1")]
    {
        assert_eq!(askers(&lab(choice.clone())), expect, "{choice:?}");
    }
    let lab = lab(region("us"));
    lab.bury("s-us");
    assert_eq!(askers(&lab), "s-ap");
}

#[test]
fn an_automatic_choice_is_one_region_and_then_what_the_log_says() {
    let lab = lab(ShieldChoice::Auto);
    let first = askers(&lab);
    assert!(["s-ap", "s-eu", "s-us"].contains(&first.as_str()), "{first}");
    let server = "origin.example:80".to_owned();
    for (region, expect) in [("ap", "s-ap"), ("us", "s-us")] {
        let region = region.parse().unwrap();
        lab.log(Command::PlaceShields { server: server.clone(), region });
        lab.catch_up_all();
        assert_eq!(askers(&lab), expect);
    }
}

const ALL: &str = "s-ap s-eu s-us";

fn place(lab: &Lab, key: &str, region: &str) {
    lab.log(Command::PlaceShields { server: key.into(), region: region.parse().unwrap() });
    lab.catch_up_all();
}

#[test]
fn origin_without_shield_uses_the_logged_regions_once_all_members_do() {
    let lab = lab(ShieldChoice::All);
    place(&lab, DEFAULT_KEY, "eu");
    assert_eq!(askers(&lab), ALL);
    lab.configure(|shop| shop.origins[0].shield = None);
    assert_eq!(askers(&lab), "s-eu");
    place(&lab, "origin.example:80 nearest", "us");
    place(&lab, "origin.example:80 standby", "eu");
    assert_eq!(askers(&lab), "s-us");
    lab.bury("s-us");
    assert_eq!(askers(&lab), "s-eu", "the standby, not the next by name");
    lab.revive("s-us");
    place(&lab, DEFAULT_KEY, "ap");
    assert_eq!(askers(&lab), "s-ap", "a new default discards what was measured");
}

#[test]
fn origin_with_via_uses_the_shields_there_without_a_measurement() {
    for (via, expect) in [("e1", "s-eu"), ("us", "s-us"), ("s-ap", "s-ap")] {
        let lab = lab(ShieldChoice::All);
        lab.configure(|shop| {
            shop.origins[0].shield = None;
            shop.origins[0].via = vec![via.parse().unwrap()];
        });
        assert_eq!(askers(&lab), expect, "{via}");
    }
}

#[test]
fn origin_with_a_limit_keeps_all_shields() {
    let lab = lab(ShieldChoice::All);
    place(&lab, DEFAULT_KEY, "eu");
    lab.configure(|shop| {
        shop.origins[0].shield = None;
        shop.origins[0].requests_max = Some(30);
    });
    assert_eq!(askers(&lab), ALL);
}

#[test]
fn far_shield_passes_directly_and_once() {
    for requests_max in [None, Some(10)] {
        let lab = Lab::of(&["near eu edge,regional,shield", "far us edge,regional,shield"]);
        place(&lab, DEFAULT_KEY, "eu");
        lab.configure(|shop| {
            shop.default_cache_behavior.cache_policy.max_ttl_seconds = 0;
            shop.origins[0].requests_max = requests_max;
        });
        lab.origin.on("/a", Reply::failure(ports::OriginError::Unreachable("down".into())));
        assert_eq!(lab.get("far", "/a").status(), 502);
        assert_eq!(lab.origin.askers(), ["far"]);
    }
}

/// One node whose origin takes `requests_max` requests, and a reply that waits.
fn limited(requests_max: u32) -> (Lab, Gate) {
    let lab = Lab::alone();
    lab.configure(|shop| shop.origins[0].requests_max = Some(requests_max));
    (lab, Gate::default())
}

#[test]
fn an_origin_gets_no_more_requests_at_once_than_it_takes() {
    let (lab, gate) = limited(2);
    let viewers: Vec<_> = (0..5)
        .map(|at| {
            let target = format!("/{at}");
            lab.origin.on(&target, Reply::new(FRESH, "part").then_wait(&gate).then("rest"));
            lab.get("n1", &target)
        })
        .collect();
    assert_eq!(lab.origin.count(), 2, "the bodies of these have not ended");
    gate.open();
    lab.run();
    assert_eq!(lab.origin.count(), 5);
    viewers.iter().for_each(|viewer| assert_eq!(viewer.body(), "partrest"));
}

#[test]
fn who_waits_too_long_is_told_to_come_back() {
    let (lab, gate) = limited(1);
    lab.origin.on("/slow", Reply::new(FRESH, "").held_at(&gate));
    lab.origin.on("/a", Reply::new(FRESH, "hello"));
    let slow = lab.get("n1", "/slow");
    let late = lab.get("n1", "/a");
    lab.wait(3);
    lab.run();
    assert!(late.waits());
    lab.wait(2);
    lab.run();
    assert_eq!((late.status(), late.header("retry-after")), (503, "1".into()));
    gate.open();
    lab.run();
    assert_eq!(slow.status(), 200);
    assert_eq!(lab.get("n1", "/a").body(), "hello", "no place was lost");
}

#[test]
fn a_viewer_with_many_requests_waits_for_itself() {
    let (lab, gate) = limited(1);
    let get = |address: [u8; 4], target: &str| {
        lab.origin.on(target, Reply::new(FRESH, "").held_at(&gate));
        lab.ask("n1", Ask::get(target).from(address))
    };
    let greedy: Vec<_> = (0..4).map(|at| get([192, 0, 2, 1], &format!("/{at}"))).collect();
    let modest = get([192, 0, 2, 2], "/modest");
    gate.open();
    lab.run();
    let order: Vec<String> = lab.origin.seen().into_iter().map(|seen| seen.target).collect();
    assert_eq!(order.iter().position(|target| target == "/modest"), Some(2), "{order:?}");
    assert!(greedy.iter().chain([&modest]).all(|viewer| viewer.status() == 200));
}

#[test]
fn shields_without_a_share_leave_their_keys_to_others() {
    let lab = Lab::of(&["e1 eu edge", "s1 us shield", "s2 us shield", "s3 us shield"]);
    lab.configure(|shop| shop.origins[0].requests_max = Some(1));
    let one = askers(&lab);
    assert!(["s1", "s2", "s3"].contains(&one.as_str()), "{one}");
    let post = lab.ask("e1", Ask::with_method(Method::POST, "/a"));
    assert_eq!(post.status(), 503, "edges have no share of one request");
}

#[test]
fn two_shields_check_an_origin_and_gossip_tells_the_others() {
    let names = ["e1 eu edge", "s1 us shield", "s2 us shield", "s3 us shield", "s4 us shield"];
    let lab = Lab::of(&names);
    lab.configure(|shop| {
        let path = Path::parse("/up").unwrap();
        shop.origins[0].health_check =
            Some(HealthCheck { path, interval_seconds: 5, timeout_seconds: None });
    });
    lab.origin.on("/up", Reply::status(404, "", "none"));
    for name in names.map(|line| line.split(' ').next().unwrap()) {
        lab.spawn(Box::pin(serve::tend(lab.world(name).clone())));
    }
    for _ in 0..30 {
        lab.wait(1);
        lab.run();
    }
    let mut askers = lab.origin.askers();
    askers.sort();
    assert!((10..=14).contains(&askers.len()), "{askers:?}");
    askers.dedup();
    assert_eq!(askers.len(), 2, "{askers:?}");
    let now = ports::Host::now(&*lab.world("e1").host);
    let failing = lab.world(&askers[0]).health.failing(now);
    assert_eq!(failing.len(), 2, "the breaker and the checks: 404 is a failure for a check");
    let other = lab.world("e1");
    other.health.hear(now, failing.into_iter().collect());
    lab.origin.on("/a", Reply::failure(ports::OriginError::Unreachable("gone".into())));
    let post = || lab.ask("e1", Ask::with_method(Method::POST, "/a"));
    assert_eq!(post().status(), 502);
    assert_eq!(other.health.failing(now).len(), 1, "one failure confirms the hint");
}

#[test]
fn failed_health_check_of_one_site_does_not_concern_another_with_the_same_server() {
    let lab = Lab::of(&["s1 eu shield"]);
    let world = lab.world("s1");
    let shop = world.ledger.state().distributions().next().unwrap().clone();
    let mut blog = model::Distribution::clone(&shop);
    blog.name = "blog".parse().unwrap();
    blog.aliases = vec![model::Host::parse("blog.example").unwrap()];
    let path = Path::parse("/up").unwrap();
    blog.origins[0].health_check =
        Some(HealthCheck { path, interval_seconds: 1, timeout_seconds: None });
    lab.log(control::Command::put(blog.clone()));
    lab.catch_up("s1");
    lab.origin.on("/up", Reply::status(404, "", "none"));
    lab.spawn(Box::pin(serve::tend(world.clone())));
    for _ in 0..10 {
        lab.wait(1);
        lab.run();
    }
    let now = ports::Host::now(&*world.host);
    let is_closed = |site: &model::Distribution| {
        world.health.sight(&site.name, &site.origins[0], now).light == flow::Light::Closed
    };
    assert_eq!([is_closed(&blog), is_closed(&shop)], [false, true]);
}
