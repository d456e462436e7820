use model::Zone;

use super::*;
use crate::orders::next;

fn host(name: &str) -> Host {
    Host::parse(name).unwrap()
}

#[test]
fn a_distribution_has_a_name_in_the_zone_which_others_may_take() {
    let mut log = Log::formed();
    let shop = distribution("shop", &["shop.example", "blog.cdn.example"]);
    log.say(Command::put(shop)).unwrap();
    log.say(Command::put(distribution("blog", &["*.example"]))).unwrap();
    let found = |log: &Log, name: &str| {
        log.state.distribution_for(&host(name)).map(|found| found.name.to_string())
    };
    assert_eq!(found(&log, "shop.cdn.example").as_deref(), Some("blog"));
    let zone = Zone { name: host("cdn.example"), ttl_seconds: 20 };
    log.say(Command::ServeZone(zone)).unwrap();
    for (name, expect) in [
        ("shop.cdn.example", "shop"),
        ("blog.cdn.example", "shop"),
        ("other.cdn.example", "blog"),
        ("shop.example", "shop"),
    ] {
        assert_eq!(found(&log, name).as_deref(), Some(expect), "{name}");
    }
}

#[test]
fn a_name_has_aliases_below_it_until_the_last_one_goes() {
    let mut log = Log::formed();
    let put = |name, aliases: &[&str]| Command::put(distribution(name, aliases));
    log.say(put("shop", &["img.eu.cdn.example", "*.users.cdn.example"])).unwrap();
    log.say(put("blog", &["a.b.eu.cdn.example"])).unwrap();
    let names = ["eu.cdn.example", "users.cdn.example", "img.eu.cdn.example", "u.cdn.example"];
    let below = |log: &Log| names.map(|name| log.state.has_alias_below(name));
    assert_eq!(below(&log), [true, true, false, false]);
    log.say(put("shop", &["shop.example"])).unwrap();
    assert_eq!(below(&log), [true, false, false, false]);
    log.say(put("blog", &["blog.example"])).unwrap();
    assert_eq!(below(&log), [false; 4]);
}

#[test]
fn its_certificate_is_ordered_like_those_of_aliases() {
    let mut log = Log::formed();
    let mut shop = distribution("shop", &["shop.example"]);
    shop.viewer_certificate =
        Some(serde_json::from_value(serde_json::json!({ "certificate": "auto" })).unwrap());
    log.say(Command::put(shop)).unwrap();
    log.say(Command::ServeZone(Zone { name: host("cdn.example"), ttl_seconds: 20 })).unwrap();
    let ordered = next::ordered_hosts(&log.state);
    assert_eq!(ordered, [host("shop.example"), host("shop.cdn.example")]);
}

#[test]
fn a_node_drains_until_it_is_told_otherwise_or_leaves() {
    let mut log = Log::formed();
    let name = || "a".parse().unwrap();
    let since = |log: &Log| log.state.draining_since(&name());
    assert!(log.say(Command::Drain("nobody".parse().unwrap())).is_err());
    log.say(Command::Drain(name())).unwrap();
    log.say(Command::Drain(name())).unwrap();
    assert_eq!(since(&log), Some(at(3)), "the first one counts");
    log.say(Command::Undrain(name())).unwrap();
    assert_eq!(since(&log), None);
    log.say(Command::Drain(name())).unwrap();
    log.say(Command::Leave { name: name(), instance: Instance(1) }).unwrap();
    assert_eq!(since(&log), None);
}
