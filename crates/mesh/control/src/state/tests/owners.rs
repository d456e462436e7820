//! Owners: what they keep from other sites, and what is left to the tokens that had it before.

use model::resource::{Key, Kind};
use model::rollout::{Plan, Stage};
use model::{Prefix, Right, Token, TokenSecret};
use serde_json::{Value, json};

use super::batches::{actor, document, group, public_key};
use super::*;
use crate::addresses::AddressChange;
use crate::command::{Actor, Batch};
use crate::owners::Assignment;
use crate::quota::PurgeQuota;
use crate::rollouts::{Step, Target};

/// The operator, who has a node's token file.
pub(super) const MESH: &str = "token";
const SECRET: TokenSecret = TokenSecret::new([1, 2]);

pub(super) fn token(name: &str, sites: &[&str]) -> Token {
    Token {
        name: name.parse().unwrap(),
        can: [Right::Admin].into(),
        distributions: Some(sites.iter().map(|site| site.parse().unwrap()).collect()),
        expires: None,
        digest: Some(SECRET.digest()),
        access_key_id: None,
    }
}

/// A distribution with these `keys`.
pub(super) fn site_with(name: &str, mut keys: Value) -> Change {
    keys["name"] = name.into();
    if keys.get("aliases").is_none() {
        keys["aliases"] = json!([format!("{name}.test")]);
    }
    if keys.get("origins").is_none() {
        keys["origin"] = format!("http://app-{name}.example").into();
    }
    Change::put(document(Kind::Distribution, keys))
}

pub(super) fn blocking(name: &str, sets: &[&str]) -> Change {
    let rule = |set| json!({ "when": { "address_set": set }, "block": true });
    site_with(name, json!({ "rules": sets.iter().map(rule).collect::<Vec<_>>() }))
}

pub(super) fn caching(name: &str, policy: &str) -> Change {
    site_with(name, json!({ "default_cache_behavior": { "cache_policy": policy } }))
}

pub(super) fn set(name: &str) -> Change {
    Change::put(document(Kind::AddressSet, json!({ "name": name })))
}

pub(super) fn policy(name: &str, ttl: usize) -> Change {
    Change::put(document(Kind::CachePolicy, json!({ "name": name, "default_ttl_seconds": ttl })))
}

/// Adds the addresses with these numbers to `set`.
pub(super) fn entries(set: &str, numbers: std::ops::Range<u32>) -> Command {
    let add = |it: u32| AddressChange::Add(Prefix::around(it.to_be_bytes().into(), 32), None);
    let addresses = [(set.parse().unwrap(), numbers.map(add).collect())].into();
    Command::Apply(Batch { addresses, ..Batch::default() })
}

pub(super) fn write(changes: impl IntoIterator<Item = Change>) -> Command {
    Command::Apply(Vec::from_iter(changes).into())
}

pub(super) fn start(changes: impl IntoIterator<Item = Change>) -> Command {
    let stages = vec![Stage::Viewers(5)];
    let plan =
        Plan { stages, stage_seconds: 1, requests_min: 1, tolerated: [].into(), is_manual: true };
    Command::Rollout(Step::Start { changes: Vec::from_iter(changes), plan })
}

pub(super) fn go(id: u64, to: Target) -> Command {
    let id = RolloutId(id);
    Command::Rollout(Step::Move { id, stage: None, to, reason: String::new(), time: 9 })
}

/// The sites `a` and `b`, each with a token of its name.
pub(super) fn two_sites(records_owners: bool) -> Log {
    let mut log = Log::formed();
    for name in ["a", "b"] {
        log.apply(vec![blocking(name, &[]), Change::put(token(name, &[name]))]).unwrap();
    }
    if records_owners {
        log.say(Command::Owners(Vec::new())).unwrap();
    }
    log
}

impl Log {
    /// Logs the `command` of `sender` as a leader does.
    pub(super) fn submit(&mut self, sender: &str, command: Command) -> Result<(), String> {
        let envelope = envelope(self.next, sender, command);
        let admitted = self.state.admit(std::slice::from_ref(&envelope), PurgeQuota::default());
        match &admitted[0] {
            Admission::Accept(_) => self.send(envelope).map_err(|refusal| refusal.to_string()),
            Admission::Refuse(refusal) => Err(refusal.to_string()),
        }
    }

    #[track_caller]
    pub(super) fn refuses(&mut self, sender: &str, command: Command, words: &str) {
        let refusal = self.submit(sender, command).unwrap_err();
        assert!(refusal.contains(words), "{refusal}");
    }

    fn owner(&self, key: &Key) -> Option<Vec<&str>> {
        Some(self.state.owner(key)?.iter().map(|name| name.as_str()).collect())
    }
}

pub(super) fn envelope(id: u64, sender: &str, command: Command) -> Envelope {
    let token = (sender != MESH).then(|| SECRET.digest());
    Envelope { id: CommandId(id.into()), actor: Some(Actor { token, ..actor(sender) }), command }
}

#[test]
fn site_keeps_what_it_has_created_and_no_other_site_gets_it() {
    let mut log = two_sites(true);
    let office = set("office").key();
    log.submit("a", write([blocking("a", &["office"]), set("office")])).unwrap();
    log.submit("a", write([blocking("a", &[])])).unwrap();
    log.submit("a", entries("office", 1..2)).unwrap();
    let define = || write([blocking("b", &["office"]), set("office")]);
    log.refuses("b", define(), "choose another name");
    log.refuses(MESH, define(), "cannot use the address set office, which another site owns");
    log.refuses(MESH, start([blocking("b", &["office"])]), "another site owns");
    log.submit(MESH, write([set("office")])).unwrap();
    assert_eq!(log.owner(&office), Some(vec!["a"]));
    log.submit("a", write([Change::delete(office.clone())])).unwrap();
    log.submit("b", define()).unwrap();
    assert_eq!(log.owner(&office), Some(vec!["b"]));
    assert!(log.state.address_entries("office").is_none());
}

#[test]
fn resource_of_a_site_is_not_shared_through_one_of_the_mesh() {
    let mut log = two_sites(true);
    let trusting = |name, group: &str| {
        site_with(name, json!({ "default_cache_behavior": { "trusted_key_groups": [group] } }))
    };
    log.submit(MESH, write([trusting("b", "theirs"), group("theirs", "k"), public_key("k")]))
        .unwrap();
    log.submit("a", write([trusting("a", "own"), group("own", "a"), public_key("a")])).unwrap();
    log.refuses(MESH, write([group("theirs", "a")]), "the public key a, which another site owns");
    log.submit("a", write([blocking("a", &[])])).unwrap();
    log.refuses("a", write([group("own", "k")]), "not for the public key k");
}

#[test]
fn history_and_audit_trail_of_a_reused_name_stay_with_the_former_owner() {
    for records_owners in [false, true] {
        let mut log = two_sites(records_owners);
        let key = policy("p", 1).key();
        log.submit("a", write([caching("a", "p"), policy("p", 1)])).unwrap();
        log.submit("a", write([blocking("a", &[]), Change::delete(key.clone())])).unwrap();
        log.submit("b", write([caching("b", "p"), policy("p", 2)])).unwrap();
        let state = &log.state;
        let b = token("b", &["b"]);
        let versions: Vec<_> = state.revisions_for(&b, &key).iter().map(|it| it.number).collect();
        assert_eq!((versions, state.revisions(&key).len()), (vec![3], 3));
        assert_eq!(state.is_of_former_owner(&key, 1), records_owners);
        let filter = state.audit_filter(&b);
        for entry in state.audit(LogPosition::ZERO) {
            let is_shown = entry.events.iter().any(|event| filter.shows(entry, event));
            assert!(!is_shown || entry.actor.as_ref().unwrap().name.as_str() != "a", "{entry:?}");
        }
    }
}

#[test]
fn site_changes_a_resource_of_the_mesh_while_it_alone_uses_it() {
    let mut log = two_sites(true);
    log.submit(MESH, write([blocking("a", &["s"]), set("s")])).unwrap();
    log.submit("a", entries("s", 1..2)).unwrap();
    assert_eq!(log.owner(&set("s").key()), None);
    log.submit(MESH, start([blocking("b", &["s"])])).unwrap();
    log.refuses("a", entries("s", 2..3), "not for the address set s");
}

#[test]
fn rollout_is_authorized_again_when_it_is_promoted() {
    for records_owners in [false, true] {
        for starter in ["a", MESH] {
            let mut log = two_sites(records_owners);
            log.submit(MESH, write([caching("a", "p"), policy("p", 1)])).unwrap();
            log.submit(starter, start([policy("p", 2)])).unwrap();
            let is_automatic = |log: &Log| {
                let Command::Rollout(step) = go(1, Target::Next) else { unreachable!() };
                match log.state.automatic_step(step) {
                    Command::Rollout(Step::Move { to, .. }) => to == Target::Next,
                    other => panic!("{other:?}"),
                }
            };
            assert!(is_automatic(&log));
            log.submit(MESH, write([caching("b", "p")])).unwrap();
            log.refuses("a", go(1, Target::All), "begun to use the cache policy p");
            log.submit(MESH, write([Change::delete(Change::put(token("a", &["a"])).key())]))
                .unwrap();
            assert_eq!(is_automatic(&log), starter == MESH);
            assert_eq!(log.submit(MESH, go(1, Target::Next)).is_ok(), starter == MESH);
            assert_eq!(log.submit(MESH, go(1, Target::Back)).is_ok(), starter != MESH);
        }
    }
}

#[test]
fn new_policy_of_a_candidate_is_reserved_for_its_site() {
    let mut log = two_sites(true);
    log.submit("a", start([caching("a", "p"), policy("p", 1)])).unwrap();
    log.refuses("b", write([caching("b", "p"), policy("p", 2)]), "choose another name");
    log.submit(MESH, go(1, Target::All)).unwrap();
    assert_eq!(log.owner(&policy("p", 1).key()), Some(vec!["a"]));
}

#[test]
fn command_is_authorized_after_the_earlier_ones_of_its_entry() {
    let mut log = two_sites(false);
    log.submit(MESH, write([caching("a", "p"), policy("p", 1)])).unwrap();
    let share = envelope(100, MESH, write([caching("b", "p")]));
    let change = envelope(101, "a", write([policy("p", 2)]));
    let accepted = |entry: &[Envelope]| -> Vec<bool> {
        let admitted = log.state.admit(entry, PurgeQuota::default());
        admitted.iter().map(|it| matches!(it, Admission::Accept(_))).collect()
    };
    assert_eq!(accepted(&[share.clone(), change.clone()]), [true, false]);
    assert_eq!(accepted(&[change.clone(), share, change]), [true; 3], "the last is a retry");
}

#[test]
fn restore_creates_resources_for_the_owners_that_it_has_named() {
    let mut log = two_sites(true);
    log.submit(MESH, write([set("kept")])).unwrap();
    let keys = vec![set("new").key(), set("kept").key()];
    let owner = token("a", &["a"]).distributions.map(Arc::new);
    log.submit(MESH, Command::Owners(vec![Assignment { owner, keys: keys.clone() }])).unwrap();
    let restore = Some(crate::Restore { account: None });
    log.apply(Batch { restore, ..vec![set("new"), set("kept")].into() }).unwrap();
    assert_eq!([log.owner(&keys[0]), log.owner(&keys[1])], [Some(vec!["a"]), None]);
    log.refuses("a", Command::Owners(Vec::new()), "whole mesh");
}

#[test]
fn nothing_of_owners_is_stored_until_the_log_says_so() {
    let mut log = two_sites(false);
    log.submit("a", write([blocking("a", &["s"]), set("s")])).unwrap();
    log.submit("a", entries("s", 1..2)).unwrap();
    log.submit("a", start([caching("a", "p"), policy("p", 1)])).unwrap();
    assert!(log.state.table.owners.is_empty() && log.state.rollout_starters.is_empty());
}

#[test]
fn site_token_cannot_widen_what_the_aws_key_signs() {
    let bucket = |aliases: &[&str], host: Value, headers: &[(&str, &str)]| {
        let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let headers = headers.iter().map(|(name, value)| json!({ "name": name, "value": value }));
        let headers: Vec<_> = headers.collect();
        let origin = json!({
            "domain_name": "s3", "host": host, "access": access, "custom_headers": headers,
        });
        write([site_with("a", json!({ "aliases": aliases, "origins": [origin] }))])
    };
    let payer = ("x-amz-request-payer", "requester");
    for host in [json!("mine.s3"), json!(null)] {
        let mut log = two_sites(true);
        log.submit(MESH, bucket(&["a.test"], host.clone(), &[payer])).unwrap();
        let Command::Apply(hidden) = bucket(&["a.test"], host.clone(), &[(payer.0, "(not shown)")])
        else {
            unreachable!()
        };
        assert_eq!(log.state.authorize_batch(&token("a", &["a"]), &hidden), Ok(()));
        log.submit("a", bucket(&["a.test"], host.clone(), &[payer, ("x-own", "1")])).unwrap();
        for headers in [&[payer, ("x-amz-acl", "public-read")][..], &[(payer.0, "other")], &[]] {
            log.refuses("a", bucket(&["a.test"], host.clone(), headers), "an x-amz-* header");
        }
        let verdict = log.submit("a", bucket(&["theirs.s3"], host.clone(), &[payer]));
        assert_eq!(verdict.is_ok(), !host.is_null(), "{verdict:?}");
    }
}

#[test]
fn only_the_operator_lets_a_site_share_the_limit_of_another() {
    for key in ["requests_max", "connections_max"] {
        let mut log = two_sites(true);
        let limited = |name, max: u32| {
            let origins = json!([{ "id": "origin", "domain_name": "app.example", key: max }]);
            write([site_with(name, json!({ "origins": origins }))])
        };
        log.submit("a", limited("a", 8)).unwrap();
        log.refuses("b", limited("b", 8), "shared with another site");
        log.submit("b", limited("b", 1)).unwrap();
        log.submit(MESH, limited("b", 8)).unwrap();
        log.submit("b", limited("b", 8)).unwrap();
    }
}

#[test]
fn only_purges_of_the_site_with_stale_if_error_wait_for_all_members() {
    let mut log = two_sites(true);
    let keys = json!({ "purging": { "when_fenced": "stale-if-error" } });
    log.submit("a", write([site_with("a", keys)])).unwrap();
    let waits = ["a", "b"].map(|name| {
        let distribution = name.parse().unwrap();
        let purge = Invalidation { distribution, scopes: vec![Scope::All], effect: Effect::Hard };
        log.state.waits_for_all_members(&envelope(0, name, Command::Invalidate(purge)))
    });
    assert_eq!(waits, [true, false]);
}
