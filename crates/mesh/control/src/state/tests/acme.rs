//! Tests of the orders for certificates: what edges do next, and what the log accepts of it.

use std::time::Duration;

use model::{
    Certificate, CertificateAuthority, CertificateChoice, CertificateOrigin, Moment, PublicKey,
    Sealed, SignedKey, ViewerCertificate,
};

use super::*;
use crate::acme::{Account, Change, Claimant, Failure, Kind, Proof, Watch};
use crate::orders::FirstIssued;
use crate::orders::next::{self, Edge, Now, Stage, Take};
use crate::vault::{Drawn, NewVault};

mod rate_limit;

const VAULT: PublicKey = PublicKey([9; 32]);
const DATE: u64 = 1_800_000_000;
const DAY: u64 = 24 * 60 * 60;

fn sealed() -> Sealed {
    Sealed { to: VAULT, encapsulated: [0; 32], ciphertext: vec![7; 9] }
}

fn host(name: &str) -> Host {
    Host::parse(name).unwrap()
}

fn automatic(aliases: &[&str]) -> Command {
    Command::put(automatic_site(aliases))
}

fn automatic_site(aliases: &[&str]) -> Distribution {
    let certificate = Some(CertificateChoice::Auto);
    Distribution {
        viewer_certificate: Some(ViewerCertificate { certificate, ..ViewerCertificate::default() }),
        ..distribution("shop", aliases)
    }
}

fn authority(directory: &str) -> Command {
    let authority = CertificateAuthority {
        directory: directory.into(),
        contact: None,
        profile: None,
        eab_key_id: None,
        roots: None,
        certificates_per_domain_per_week: None,
    };
    Command::Acme(Change::Use { authority, eab_key: None })
}

const DIRECTORY: &str = "https://ca.example/directory";

/// A mesh that orders certificates for `aliases`, without an account yet.
fn log(aliases: &[&str]) -> Log {
    let mut log = Log::formed();
    let edges = [("x", 2), ("y", 3), ("z", 4)].map(|(name, instance)| member(name, instance));
    for edge in &edges {
        log.say(Command::Join { member: edge.clone(), replaces: None }).unwrap();
        let (node, instance) = (edge.name.clone(), edge.instance);
        let key = SignedKey { key: VAULT, certificate: Vec::new(), signature: Vec::new() };
        log.say(Command::Announce { node, instance, key }).unwrap();
    }
    let known = log.state.vault().version();
    let drawn =
        Drawn { generation: 1, key: VAULT, by: "x".parse().unwrap(), signature: Vec::new() };
    let keys = edges.map(|edge| (edge.name, sealed())).into();
    let new = NewVault { known, drawn, keys, secrets: Vec::new() };
    log.say(Command::DrawVault(new)).unwrap();
    log.say(automatic(aliases)).unwrap();
    log.say(authority(DIRECTORY)).unwrap();
    log
}

fn register(log: &mut Log) {
    let (directory, account) = (DIRECTORY.to_owned(), Account { thumbprint: "thumb".into() });
    log.say(Command::Acme(Change::Register { directory, account, key: sealed(), replaces: None }))
        .unwrap();
}

impl Log {
    fn change(&mut self, change: Change) -> Result<LogPosition, Refusal> {
        self.say(Command::Acme(change)).map(|()| self.state.applied())
    }

    fn claim(&mut self, name: &str, node: &str) -> Result<LogPosition, Refusal> {
        let replaces = self.state.acme().order(&host(name)).and_then(|order| order.claim.clone());
        self.change(Change::Claim {
            host: host(name),
            by: claimant(node),
            lasts_ms: 20_000,
            replaces: replaces.map(|claim| claim.renewed),
        })
    }

    fn place(&mut self, name: &str, claim: LogPosition) -> Result<LogPosition, Refusal> {
        let challenge = |proof, token: &str| crate::acme::Challenge { proof, token: token.into() };
        self.change(Change::Place {
            host: host(name),
            claim,
            url: "https://ca.example/order/1".into(),
            challenges: vec![challenge(Proof::Http, "h"), challenge(Proof::Tls, "t")],
            key: sealed(),
        })
    }

    fn issue(&mut self, name: &str, claim: LogPosition) -> Result<LogPosition, Refusal> {
        let certificate = certificate(CertificateOrigin::Ordered, name);
        self.change(Change::Issue { host: host(name), claim, certificate, key: sealed() })
    }

    fn take(&self, node: &str, date: u64) -> Option<Take> {
        let now = Now { date, moment: Moment::START };
        let edge = Edge {
            claimant: &claimant(node),
            changes_dns: false,
            first_issued: &FirstIssued::default(),
        };
        next::take(&self.state, &Watch::default(), now, edge)
    }
}

fn claimant(node: &str) -> Claimant {
    Claimant { node: node.parse().unwrap(), incarnation: node.as_bytes()[0].into() }
}

fn certificate(origin: CertificateOrigin, name: &str) -> Certificate {
    let (issued, expires) = (DATE, DATE + 90 * DAY);
    Certificate { origin, hosts: vec![host(name)], issued, expires, chain: vec![vec![0x30; 10]] }
}

#[test]
fn an_order_goes_from_edge_to_edge_and_ends_as_one_certificate() {
    let mut log = log(&["a.example"]);
    let a = host("a.example");
    assert_eq!(log.take("x", DATE), Some(Take { host: a.clone(), replaces: None }));
    assert_eq!(log.take("a", DATE), None, "it cannot open the vault");
    let first = log.claim("a.example", "x").unwrap();
    assert_eq!(log.take("y", DATE), None, "it is claimed");
    assert_eq!(next::stage(&log.state, &a, first), Stage::Register);
    register(&mut log);
    assert_eq!(next::stage(&log.state, &a, first), Stage::Place);
    log.place("a.example", first).unwrap();
    assert!(log.state.acme().answers(&a, Proof::Http).eq(["h.thumb"]));
    assert!(log.state.acme().answers(&a, Proof::Tls).eq(["t.thumb"]));
    assert_eq!(log.state.acme().answers(&host("b.example"), Proof::Http).count(), 0);

    // The first edge dies, and another one continues where it was.
    let second = log.claim("a.example", "y").unwrap();
    assert_eq!(next::stage(&log.state, &a, first), Stage::Over);
    let Stage::Complete(placed) = next::stage(&log.state, &a, second) else { panic!("lost") };
    assert_eq!(placed.url, "https://ca.example/order/1");
    assert_eq!(log.issue("a.example", first), Err(Refusal::OrderClaimed(a.clone())));
    log.issue("a.example", second).unwrap();
    assert_eq!(next::stage(&log.state, &a, second), Stage::Over);
    assert_eq!(log.state.acme().orders().count(), 0, "nothing is left of the order");
    assert_eq!(log.state.certificates().count(), 1);
    let names: Vec<&str> = log.state.vault().secrets().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, ["acme/account", "certificate/a.example"]);

    // After two thirds of its life it is renewed.
    assert_eq!(log.take("x", DATE + 59 * DAY), None);
    assert!(log.take("x", DATE + 60 * DAY).is_some());
}

#[test]
fn a_claim_is_kept_or_replaced_but_never_doubled() {
    let mut log = log(&["a.example"]);
    let a = host("a.example");
    let first = log.claim("a.example", "x").unwrap();
    let claim =
        |replaces| Change::Claim { host: a.clone(), by: claimant("y"), lasts_ms: 20_000, replaces };
    let refused = Err(Refusal::OrderClaimed(a.clone()));
    assert_eq!(log.change(claim(None)), refused);
    let keep = Change::Keep { host: a.clone(), claim: first, lasts_ms: 20_000 };
    let renewed = log.change(keep.clone()).unwrap();
    assert_eq!(log.change(claim(Some(first))), refused, "it was renewed in the meantime");
    log.change(claim(Some(renewed))).unwrap();
    assert_eq!(log.change(keep), refused);
}

#[test]
fn only_full_aliases_are_ordered_that_no_imported_certificate_covers() {
    let aliases =
        ["a.example", "*.a.example", "b.example", "*", "localhost", "192.0.2.1", "_x.example"];
    let mut log = log(&aliases);
    let ordered = |log: &Log| {
        let mut all: Vec<_> = next::ordered_hosts(&log.state).iter().map(Host::to_string).collect();
        all.sort();
        all
    };
    assert_eq!(ordered(&log), ["*.a.example", "a.example", "b.example"]);
    for other in ["c.example", "x.a.example", "localhost", "*"] {
        assert_eq!(log.claim(other, "x"), Err(Refusal::NotOrdered(host(other))), "{other}");
    }
    let imported = certificate(CertificateOrigin::Imported, "b.example");
    let name = "mine".parse().unwrap();
    log.say(Command::PutCertificate { name, certificate: imported, key: sealed() }).unwrap();
    assert_eq!(ordered(&log), ["*.a.example", "a.example"]);
    assert_eq!(log.claim("b.example", "x"), Err(Refusal::NotOrdered(host("b.example"))));
}

#[test]
fn a_wildcard_waits_for_an_edge_that_changes_the_dns() {
    let log = log(&["*.a.example"]);
    assert_eq!(log.take("x", DATE), None);
    let now = Now { date: DATE, moment: Moment::at(Duration::from_secs(1)) };
    let edge =
        Edge { claimant: &claimant("x"), changes_dns: true, first_issued: &FirstIssued::default() };
    assert!(next::take(&log.state, &Watch::default(), now, edge).is_some());
}

#[test]
fn a_name_that_was_not_proven_is_left_to_edges_that_change_the_dns_at_first() {
    let mut log = log(&["a.example"]);
    register(&mut log);
    let claim = log.claim("a.example", "x").unwrap();
    let (kind, reason) = (Kind::Unproven, "no".to_owned());
    let failure = Failure { at: DATE, kind, reason, wait_seconds: None };
    log.change(Change::Fail { host: host("a.example"), claim, failure }).unwrap();
    let taken = |changes_dns, date| {
        let now = Now { date, moment: Moment::START };
        let edge =
            Edge { claimant: &claimant("x"), changes_dns, first_issued: &FirstIssued::default() };
        next::take(&log.state, &Watch::default(), now, edge).is_some()
    };
    assert_eq!([9, 10].map(|after| taken(true, DATE + after)), [false, true]);
    assert_eq!([14, 15].map(|after| taken(false, DATE + after)), [false, true]);
}

#[test]
fn edges_take_different_orders_once_there_is_an_account() {
    let mut log = log(&["a.example", "b.example", "c.example"]);
    let taken = |log: &Log| ["x", "y", "z"].map(|node| log.take(node, DATE).unwrap().host);
    assert_eq!(taken(&log), ["a", "a", "a"].map(|name| host(&format!("{name}.example"))));
    register(&mut log);
    let [x, y, z] = taken(&log);
    assert!(x != y && y != z && z != x);
}

#[test]
fn a_failed_order_waits_and_an_operator_may_ask_for_it_again() {
    let mut log = log(&["a.example"]);
    register(&mut log);
    let fail = |kind| Change::Fail {
        host: host("a.example"),
        claim: LogPosition::ZERO,
        failure: Failure { at: DATE, kind, reason: "no".into(), wait_seconds: None },
    };
    let with = |change, at| match change {
        Change::Fail { host, failure, .. } => Change::Fail { host, claim: at, failure },
        other => other,
    };
    let claim = log.claim("a.example", "x").unwrap();
    log.place("a.example", claim).unwrap();
    log.change(with(fail(Kind::Unready), claim)).unwrap();
    assert_eq!((log.take("x", DATE + 14), log.take("x", DATE + 15).is_some()), (None, true));
    let claim = log.claim("a.example", "y").unwrap();
    let stage = next::stage(&log.state, &host("a.example"), claim);
    assert!(matches!(stage, Stage::Complete(_)), "the order continues");
    log.change(with(fail(Kind::Refused), claim)).unwrap();
    assert_eq!(log.state.acme().answers(&host("a.example"), Proof::Http).count(), 0);
    assert_eq!(log.take("x", DATE + 60), None);
    log.change(Change::Renew { host: host("a.example") }).unwrap();
    assert!(log.take("x", DATE + 60).is_some());
}

#[test]
fn the_authority_says_when_to_renew_and_an_operator_overrules_it() {
    let mut log = log(&["a.example"]);
    register(&mut log);
    let claim = log.claim("a.example", "x").unwrap();
    log.issue("a.example", claim).unwrap();
    let a = host("a.example");
    let plan = |expires, renew_at| Change::Plan { host: a.clone(), expires, renew_at };
    assert!(log.change(plan(DATE, DATE + DAY)).is_err(), "another certificate");
    log.change(plan(DATE + 90 * DAY, DATE + DAY)).unwrap();
    assert_eq!(next::renewal_at(&log.state, &a), Some(DATE + DAY));
    log.change(plan(DATE + 90 * DAY, DATE + 900 * DAY)).unwrap();
    assert_eq!(next::renewal_at(&log.state, &a), Some(DATE + 81 * DAY), "never too late");
    log.change(Change::Renew { host: a.clone() }).unwrap();
    log.change(plan(DATE + 90 * DAY, DATE + DAY)).unwrap();
    assert_eq!(next::renewal_at(&log.state, &a), Some(0));
}

#[test]
fn certificates_whose_keys_a_revoked_edge_could_read_are_ordered_again_and_then_revoked() {
    let mut log = log(&["a.example", "b.example"]);
    register(&mut log);
    let claim = log.claim("a.example", "x").unwrap();
    log.issue("a.example", claim).unwrap();
    let a = host("a.example");
    let revoke = |name: &str| Command::Revoke { name: name.parse().unwrap(), issued_before: 1 };
    log.say(revoke("a")).unwrap();
    assert_eq!(next::renewal_at(&log.state, &a), Some(DATE + 60 * DAY), "it could read nothing");
    assert_eq!(log.state.distrusted().count(), 0);
    log.say(revoke("z")).unwrap();
    assert_eq!(next::renewal_at(&log.state, &a), Some(0));
    assert_eq!(log.state.distrusted().count(), 1);
    assert_eq!(next::revocable(&log.state).count(), 0, "edges still serve it");
    log.say(Command::delete(&"a.example".parse::<model::CertificateName>().unwrap())).unwrap();
    let revocable: Vec<_> = next::revocable(&log.state).map(|(digest, _)| *digest).collect();
    assert_eq!(revocable, [Digest::of(&[0x30; 10])]);
    log.change(Change::Revoked { certificate: revocable[0] }).unwrap();
    assert_eq!(log.state.distrusted().count(), 0);
}

#[test]
fn another_authority_needs_another_account_and_frees_no_claim() {
    let mut log = log(&["a.example"]);
    register(&mut log);
    let claim = log.claim("a.example", "x").unwrap();
    log.place("a.example", claim).unwrap();
    log.say(authority(DIRECTORY)).unwrap();
    assert!(log.state.acme().account().is_some());
    log.say(authority("https://other.example/directory")).unwrap();
    assert!(log.state.acme().account().is_none());
    assert_eq!(next::stage(&log.state, &host("a.example"), claim), Stage::Register);
    assert_eq!(log.take("y", DATE), None);
    log.change(Change::Stop).unwrap();
    assert_eq!(next::stage(&log.state, &host("a.example"), claim), Stage::Over);
}

#[test]
fn a_time_in_the_suggested_window_is_drawn_once() {
    let drawn = next::planned([100, 200], None, 1_234).unwrap();
    assert!((100..200).contains(&drawn));
    assert_eq!(next::planned([100, 200], Some(drawn), 99), None);
    assert!(next::planned([300, 400], Some(drawn), 99).is_some(), "it moved");
    assert_eq!(next::planned([300, 400], Some(0), 99), None, "an operator wants it now");
    assert!(next::planned([0, 0], None, 7).is_some_and(|at| at > 0));
}
