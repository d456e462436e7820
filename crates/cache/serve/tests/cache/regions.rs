//! Several regions with shields: the standby takes over, and a pool has shields beside each member.

use std::time::Duration;

use control::Command;
use control::shields::DEFAULT_KEY;
use http::Method;
use lab::{Ask, Gate, Lab, Reply};
use model::origin::{Balance, Prefer};
use model::{CacheBehavior, Origin, OriginGroup};
use ports::OriginError;

const FRESH: &str = "cache-control:max-age=600";

/// One node in each of three regions, whose shields are placed under these keys.
fn lab(places: &[(&str, &str)]) -> Lab {
    let nodes = ["eu", "us", "ap"].map(|it| format!("{it}1 {it} edge,regional,shield"));
    let lab = Lab::of(&nodes.each_ref().map(String::as_str));
    place(&lab, &[(DEFAULT_KEY, "eu")]);
    place(&lab, places);
    lab.origin.otherwise(|seen| Reply::new(FRESH, &format!("{} {}", seen.from, seen.to)));
    lab
}

fn place(lab: &Lab, places: &[(&str, &str)]) {
    for (key, region) in places {
        lab.log(Command::PlaceShields { server: (*key).into(), region: region.parse().unwrap() });
    }
    lab.catch_up_all();
}

const STANDBY: [(&str, &str); 1] = [("origin.example:80 standby", "us")];

/// Lets `ap1` measure for some seconds that these peers send 1 Mbit/s.
fn slow_down(lab: &Lab, peers: &[&str]) {
    lab.spawn(serve::upkeep(lab.world("ap1").clone()));
    lab.run();
    for _ in 0..5 {
        for peer in peers {
            lab.wires.set_distance("ap1", peer, 10);
            let meter = lab.world("ap1").outliers.meter(&peer.parse().unwrap());
            meter.note_frame(64 << 10, Duration::from_millis(504));
        }
        lab.wait(1);
        lab.run();
    }
}

#[test]
fn standby_takes_over_from_a_slow_only_shield_if_it_reaches_the_origin_and_is_faster() {
    for (places, slow, fetcher, ejected) in [
        (&STANDBY[..], &["eu1"][..], "us1 main", 1),
        (&[], &["eu1"], "eu1 main", 0),
        (&STANDBY, &["eu1", "us1"], "eu1 main", 2),
    ] {
        let lab = lab(places);
        slow_down(&lab, slow);
        assert_eq!(lab.get("ap1", "/a").body(), fetcher, "{places:?} {slow:?}");
        assert_eq!(lab.world("ap1").outliers.ejected().len(), ejected);
    }
}

#[test]
fn standby_takes_over_from_a_drained_only_shield() {
    for (places, fetcher) in [(&STANDBY[..], "us1 main"), (&[], "eu1 main")] {
        let lab = lab(places);
        lab.drain("eu1");
        assert_eq!(lab.get("ap1", "/a").body(), fetcher);
    }
}

/// Members `a` in Europe and `b` in the USA, which is nearer to `ap1`. All have measured that.
fn pool(prefer: Option<Prefer>) -> Lab {
    let lab = lab(&[]);
    lab.configure(|shop| {
        let member = |id: &str| Origin {
            id: id.into(),
            ..Origin::at(&format!("http://{id}.example")).unwrap()
        };
        shop.origins = vec![member("a"), member("b")];
        shop.origin_groups = vec![OriginGroup {
            id: "pool".into(),
            members: vec!["a".into(), "b".into()],
            balance: Some(Balance::LeastRequests),
            failover_status_codes: vec![503],
            always_try_primary: false,
        }];
        shop.default_cache_behavior = CacheBehavior::to_origin("pool");
        shop.prefer = prefer;
    });
    place(&lab, &[("a.example:80 nearest", "eu"), ("b.example:80 nearest", "us")]);
    for (node, [a, b]) in [("eu1", [1, 90]), ("us1", [90, 1]), ("ap1", [280, 200])] {
        lab.wires.set_distance(node, "a.example", a);
        lab.wires.set_distance(node, "b.example", b);
        post(&lab, node, 0);
    }
    lab
}

fn post(lab: &Lab, node: &str, seed: u128) -> String {
    lab.set_dice(seed);
    lab.ask(node, Ask::with_method(Method::POST, "/cart")).body()
}

#[test]
fn each_node_uses_its_nearest_member_and_the_shield_beside_it() {
    let lab = pool(Some(Prefer::Nearest));
    for seed in 0..20 {
        assert_eq!([post(&lab, "eu1", seed), post(&lab, "us1", seed)], ["eu1 a", "us1 b"]);
    }
    let before = lab.origin.count();
    let bodies = ["ap1", "us1", "eu1"].map(|node| lab.get(node, "/a").body());
    assert_eq!(bodies, ["us1 b", "us1 b", "eu1 a"]);
    assert_eq!(lab.origin.count() - before, 2);
}

#[test]
fn pool_without_the_key_ignores_distance() {
    let lab = pool(None);
    assert!((0..20).any(|seed| post(&lab, "us1", seed) == "us1 a"));
    assert!(lab.get("us1", "/a").body().starts_with("eu1"));
}

#[test]
fn far_member_gets_what_the_near_one_refuses_or_queues() {
    let lab = pool(Some(Prefer::Nearest));
    let gate = Gate::default();
    lab.origin.on("/slow", Reply::new(FRESH, "").held_at(&gate));
    let stays = Gate::default();
    lab.origin.on("/long", Reply::new(FRESH, "").held_at(&stays));
    let targets = ["/slow"].into_iter().chain(["/long"; 9]);
    let _viewers =
        Vec::from_iter(targets.map(|it| lab.ask("us1", Ask::with_method(Method::POST, it))));
    assert!(lab.origin.seen().iter().rev().take(10).all(|seen| seen.to == "b"));
    lab.wait(1);
    gate.open();
    lab.run();
    assert_eq!(post(&lab, "us1", 0), "us1 a");

    lab.origin.otherwise(|seen| match seen.to.as_str() {
        "a" => Reply::failure(OriginError::Unreachable("refused".into())),
        member => Reply::new(FRESH, member),
    });
    assert_eq!(post(&lab, "eu1", 0), "b");
}
