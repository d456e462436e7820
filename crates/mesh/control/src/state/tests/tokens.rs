//! What tokens may send, and what those for some distributions see.

use model::resource::{Document, Kind};
use model::{MeshSettings, Right, Token, TokenSecret};
use serde_json::{Value, json};

use super::batches::{actor, document, group, public_key, site};
use super::*;
use crate::command::{Actor, Batch};
use crate::quota::PurgeQuota;

const SHOP: TokenSecret = TokenSecret::new([1, 2]);

fn token(name: &str, right: Right, sites: Option<&[&str]>) -> Token {
    let distributions = sites.map(|all| all.iter().map(|it| it.parse().unwrap()).collect());
    let (name, digest) = (name.parse().unwrap(), Some(SHOP.digest()));
    Token {
        name,
        can: [right].into(),
        distributions,
        expires: Some(100),
        digest,
        access_key_id: None,
    }
}

fn with(name: &str, keys: Value) -> Change {
    let mut site =
        json!({ "name": name, "aliases": [format!("{name}.test")], "origin": "http://app" });
    site.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    if keys.get("origins").is_some() {
        site.as_object_mut().unwrap().remove("origin");
    }
    Change::put(document(Kind::Distribution, site))
}

fn trusting(name: &str, groups: &[&str]) -> Change {
    with(name, json!({ "default_cache_behavior": { "trusted_key_groups": groups } }))
}

/// `shop` uses the groups `own` and `shared`, `blog` uses `shared` and `foreign`.
fn two_sites() -> Log {
    let mut log = Log::formed();
    let names = ["own", "shared", "foreign", "unused"];
    let mut all: Vec<_> = names.iter().flat_map(|it| [public_key(it), group(it, it)]).collect();
    all.extend([trusting("shop", &["own", "shared"]), trusting("blog", &["shared", "foreign"])]);
    all.push(site("wild", "*.wild.test"));
    log.apply(all).unwrap();
    log
}

#[test]
fn token_for_one_site_takes_nothing_of_the_others() {
    let (mut log, shop) = (two_sites(), token("t", Right::Admin, Some(&["shop", "new"])));
    let staff = json!({ "origin": "http://staff.lan", "rules": [{ "block": true }] });
    let wiki = json!({ "origin": "http://localhost:3000", "rules": [{ "block": true }] });
    log.apply(vec![with("staff", staff), with("wiki", wiki)]).unwrap();
    let redirects = json!({ "domain_name": "app", "follow_redirects": ["127.0.0.1:9000"] });
    let auth = json!({ "forward_auth": { "url": "http://192.168.0.7/" } });
    let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
    let bucket = json!({ "origins": [{ "domain_name": "blog.s3", "access": access }] });
    let later = Token { expires: None, ..token("u", Right::Read, Some(&["shop"])) };
    let at = |name, alias| with(name, json!({ "aliases": [alias] }));
    for (changes, expect) in [
        (vec![at("shop", "other.test"), at("new", "*.new.test")], ""),
        (vec![trusting("shop", &["shared"]), public_key("own")], ""),
        (vec![trusting("shop", &["g"]), group("g", "k"), public_key("k")], ""),
        (vec![Change::put(token("u", Right::Purge, Some(&["shop"])))], ""),
        (vec![site("blog", "blog.test")], "the site blog"),
        (vec![Change::delete(site("blog", "blog.test").key())], "the site blog"),
        (vec![site("shop", "blog.test")], "the host blog.test"),
        (vec![site("shop", "a.wild.test")], "the host a.wild.test"),
        (vec![site("shop", "*.test")], "the host *.test"),
        (vec![site("shop", "*")], "the host *"),
        (vec![trusting("shop", &["foreign"])], "the key group foreign"),
        (vec![trusting("shop", &["unused"])], "the key group unused"),
        (vec![trusting("shop", &["missing"])], "the key group missing"),
        (vec![group("own", "foreign")], "the public key foreign"),
        (vec![group("shared", "own")], "the key group shared"),
        (vec![public_key("shared")], "the public key shared"),
        (vec![public_key("unrelated")], "the public key unrelated"),
        (vec![with("shop", json!({ "origin": "https://shop.example.org" }))], ""),
        (vec![with("shop", json!({ "origin": "http://localhost:3000" }))], "a private address"),
        (vec![with("shop", json!({ "origin": "http://0.0.0.0:3000" }))], "a private address"),
        (vec![with("shop", json!({ "origin": "http://10.0.0.7" }))], "a private address"),
        (vec![with("shop", json!({ "origin": "http://[fd00::7]" }))], "a private address"),
        (vec![with("shop", json!({ "origin": "http://staff.lan" }))], "another site's guarded"),
        (vec![with("shop", json!({ "origin": "http://a.example.org:3000" }))], "another site's"),
        (vec![with("shop", json!({ "origin": "http://a.example.org:3001" }))], ""),
        (vec![with("shop", json!({ "origins": [redirects] }))], "a private address"),
        (vec![with("shop", json!({ "rules": [auth] }))], "a private address"),
        (vec![with("shop", bucket)], "an origin with `access`"),
        (vec![with("shop", json!({ "logging": { "prefix": "blog/" } }))], "logging.prefix"),
        (vec![Change::put(token("u", Right::Read, None))], "whole mesh"),
        (vec![Change::put(token("u", Right::Read, Some(&["shop", "blog"])))], "whole mesh"),
        (vec![Change::put(later)], "expires later"),
        (vec![Change::put(MeshSettings::default())], "whole mesh"),
    ] {
        let verdict = log.state.authorize_batch(&shop, &changes.clone().into());
        let denial = verdict.err().map(|denial| denial.to_string()).unwrap_or_default();
        assert!(
            denial.contains(expect) && denial.is_empty() == expect.is_empty(),
            "{changes:?} {denial}"
        );
    }
}

#[test]
fn token_for_one_site_changes_only_address_sets_that_it_alone_uses() {
    let (mut log, shop) = (two_sites(), token("t", Right::Write, Some(&["shop"])));
    let set = |name: &str| Change::put(document(Kind::AddressSet, json!({ "name": name })));
    let using = |site, sets: &[&str]| {
        with(site, json!({ "rules": [{ "when": { "address_set": sets }, "block": true }] }))
    };
    let mut all = Vec::from(["own", "shared", "blocked"].map(set));
    all.extend([using("shop", &["own", "shared", "blocked"]), using("blog", &["shared"])]);
    log.apply(all).unwrap();
    let may = |name: &str| {
        let batch =
            Batch { addresses: [(name.parse().unwrap(), vec![])].into(), ..Batch::default() };
        [batch, vec![set(name)].into()].map(|it| log.state.authorize_batch(&shop, &it).is_ok())
    };
    assert_eq!(may("own"), [true; 2]);
    assert_eq!(["shared", "blocked", "missing"].map(may), [[false; 2]; 3]);
}

#[test]
fn certificate_of_another_site_is_neither_seen_nor_used() {
    let (mut log, shop) = (two_sites(), token("t", Right::Write, Some(&["shop"])));
    let certificate = |name: &str, hosts: &[&str]| {
        let hosts = hosts.iter().map(|host| Host::parse(host).unwrap()).collect();
        let origin = model::CertificateOrigin::Imported;
        let certificate =
            model::Certificate { origin, hosts, issued: 0, expires: 9, chain: vec![] };
        Change::put(model::NamedCertificate {
            name: name.parse().unwrap(),
            certificate: certificate.into(),
        })
    };
    let both = certificate("both", &["shop.test", "blog.test", "www.blog.test"]);
    let own = certificate("own", &["shop.test"]);
    let restore = Some(crate::Restore { account: None });
    log.apply(Batch { restore, ..vec![both.clone(), own.clone()].into() }).unwrap();
    let may = |change| log.state.authorize_batch(&shop, &vec![change].into()).is_ok();
    assert!(may(own) && !may(both) && !may(certificate("both", &["shop.test"])));
    assert!(!may(site("shop", "www.blog.test")) && !may(certificate("blog.test", &["shop.test"])));
    let view = log.state.restricted_to(&shop);
    let seen = Kind::ALL.iter().flat_map(|kind| view.documents(*kind)).map(Document::name);
    assert_eq!(Vec::from_iter(seen), ["shop", "own", "shared", "own", "shared", "own"]);
    assert_eq!(view.certificates().count(), 1);
}

#[test]
fn leader_refuses_what_a_token_may_not_do_and_the_log_a_revoked_token() {
    let mut log = two_sites();
    let cms = Change::put(token("cms", Right::Purge, Some(&["shop"])));
    log.apply(vec![cms.clone()]).unwrap();
    assert_eq!(log.state.authenticate(SHOP, 99).unwrap().name.as_str(), "cms");
    assert!(matches!(log.state.authenticate(SHOP, 100), Err(TokenError::Expired(_))));
    let sender = Some(Actor { token: Some(SHOP.digest()), ..actor("cms") });
    let send = |command| Envelope { id: CommandId(900), actor: sender.clone(), command };
    let admit =
        |log: &Log, command| log.state.admit(&[send(command)], PurgeQuota::default()).remove(0);
    assert_eq!(admit(&log, purge("/a")), Admission::Accept(Vec::new()));
    for command in [
        Command::Apply(vec![site("shop", "shop.test")].into()),
        Command::delete(&"shop".parse::<model::DistributionName>().unwrap()),
        Command::Stage { batch: CommandId(1), part: Batch::default() },
    ] {
        assert!(matches!(admit(&log, command), Admission::Refuse(Refusal::Forbidden(_))));
    }
    log.apply(vec![Change::delete(cms.key())]).unwrap();
    assert_eq!(log.state.authenticate(SHOP, 0), Err(TokenError::Unknown));
    assert_eq!(admit(&log, purge("/a")), Admission::Refuse(Refusal::TokenRevoked));
    assert_eq!(log.send(send(purge("/a"))), Err(Refusal::TokenRevoked));
}
