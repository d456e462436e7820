//! DNS providers, and what the log knows about their records.

use model::limits::routing::DNS_DOMAINS_MAX;
use model::resource::Kind;
use model::{Right, Token};
use serde_json::{Value, json};

use super::batches::document;
use super::*;
use crate::dns::{self, ManagedName};

fn provider() -> Change {
    let keys = json!({ "name": "main", "kind": "program", "name_servers": ["ns.test"] });
    Change::put(document(Kind::DnsProvider, keys))
}

fn shop(aliases: Value, dns: Value) -> Change {
    let site = json!({ "name": "shop", "aliases": aliases, "origin": "http://app", "dns": dns });
    Change::put(document(Kind::Distribution, site))
}

fn with_shop() -> Log {
    let mut log = Log::formed();
    log.apply(vec![provider(), shop(json!(["shop.test", "www.shop.test"]), "main".into())])
        .unwrap();
    log
}

fn note(host: &str, known: LogPosition) -> Command {
    let name = Some(ManagedName::new("main".parse().unwrap()));
    Command::Dns(dns::Change {
        host: Host::parse(host).unwrap(),
        known,
        name,
        is_by_operator: false,
    })
}

#[test]
fn only_a_token_for_the_whole_mesh_gives_anything_to_a_provider() {
    let log = with_shop();
    let token = Token {
        name: "t".parse().unwrap(),
        can: [Right::Admin].into(),
        distributions: Some(["shop".parse().unwrap()].into()),
        expires: None,
        digest: None,
        access_key_id: None,
    };
    let may = |change| log.state.authorize_batch(&token, &vec![change].into()).is_ok();
    assert!(may(shop(json!(["shop.test"]), "main".into())));
    assert!(!may(shop(json!(["shop.test", "mail.test"]), "main".into())));
    assert!(!may(shop(json!(["shop.test"]), Value::Null)));
    assert!(!may(provider()));
    assert!(log.state.authorize(&token, &note("shop.test", LogPosition::ZERO)).is_err());
}

#[test]
fn a_change_from_an_outdated_entry_is_refused() {
    let mut log = with_shop();
    log.say(note("shop.test", LogPosition::ZERO)).unwrap();
    assert!(log.say(note("shop.test", LogPosition::ZERO)).is_err());
    let version = log.state.dns_name(&Host::parse("shop.test").unwrap()).unwrap().version;
    log.say(note("shop.test", version)).unwrap();
}

#[test]
fn a_provider_in_use_stays_and_domains_have_a_limit() {
    let mut log = with_shop();
    assert!(log.apply(vec![Change::delete(provider().key())]).is_err());
    let site = |at: usize, domains: usize| {
        let aliases = Vec::from_iter((0..domains).map(|it| format!("d{it}.s{at}.test")));
        let site = json!({ "name": format!("s{at}"), "aliases": aliases, "origin": "http://app", "dns": "main" });
        Change::put(document(Kind::Distribution, site))
    };
    log.apply(Vec::from_iter((0..(DNS_DOMAINS_MAX - 2) / 2).map(|at| site(at, 2)))).unwrap();
    assert!(log.apply(vec![site(DNS_DOMAINS_MAX, 1)]).is_err());
}

#[test]
fn only_domains_without_a_site_are_forgotten() {
    let mut log = with_shop();
    log.say(note("shop.test", LogPosition::ZERO)).unwrap();
    for at in 0..2 * DNS_DOMAINS_MAX {
        log.say(note(&format!("old{at}.test"), LogPosition::ZERO)).unwrap();
    }
    let has = |host| log.state.dns_name(&Host::parse(host).unwrap()).is_some();
    assert_eq!(["shop.test", "old0.test", "old1.test"].map(has), [true, false, true]);
}

fn delegating(name: &str, zone: &str) -> Change {
    let keys =
        json!({ "name": name, "kind": "program", "name_servers": ["ns.test"], "delegate": zone });
    Change::put(document(Kind::DnsProvider, keys))
}

#[test]
fn a_delegation_outlasts_its_key_until_the_leader_ends_it() {
    let mut log = with_shop();
    let zone = |log: &Log| log.state.delegation().map(|it| it.zone.name.to_string());
    let end = |zone| Command::DnsUpdate(dns::Update::EndDelegation(Host::parse(zone).unwrap()));
    log.apply(vec![delegating("main", "cdn.shop.test")]).unwrap();
    log.apply(vec![delegating("main", "next.shop.test")]).unwrap();
    assert_eq!(zone(&log).unwrap(), "cdn.shop.test");
    log.say(end("cdn.shop.test")).unwrap();
    log.apply(vec![provider()]).unwrap();
    assert_eq!(zone(&log).unwrap(), "next.shop.test");
    log.say(end("next.shop.test")).unwrap();
    assert_eq!(zone(&log), None);
}

#[test]
fn a_delegation_hides_no_domain_and_keeps_its_provider() {
    let mut log = with_shop();
    assert!(log.apply(vec![delegating("main", "www.shop.test")]).is_err());
    log.apply(vec![delegating("main", "cdn.shop.test")]).unwrap();
    assert!(log.apply(vec![delegating("second", "other.shop.test")]).is_err());
    for hidden in ["img.cdn.shop.test", "ns1-cdn.shop.test"] {
        assert!(log.apply(vec![shop(json!([hidden]), "main".into())]).is_err(), "{hidden}");
    }
    assert!(log.apply(vec![shop(json!(["cdn.shop.test"]), Value::Null)]).is_err());
    log.apply(vec![provider()]).unwrap();
    let deleted = Change::delete(provider().key());
    assert!(log.apply(vec![shop(json!(["shop.test"]), Value::Null), deleted]).is_err());
}
