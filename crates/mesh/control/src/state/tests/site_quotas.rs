//! A token for some distributions cannot use up what is limited in the mesh.

use model::limits::management::{AUDIT_BYTES_MAX, HISTORY_BYTES_MAX};
use model::resource::Kind;
use serde_json::json;

use super::batches::document;
use super::owners::{
    MESH, blocking, caching, entries, go, policy, set, site_with, start, token, two_sites, write,
};
use super::*;
use crate::command::Batch;
use crate::rollouts::Target;
use crate::state::site_quotas::SITE_PARTS_MAX;

/// Creates the address sets with these numbers for `site`, which then uses no others.
fn sets(site: &str, numbers: std::ops::Range<usize>) -> Command {
    let names: Vec<_> = numbers.map(|number| format!("{site}-{number}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    write(names.iter().map(|name| set(name)).chain([blocking(site, &names)]))
}

#[test]
fn resources_count_also_when_nothing_refers_to_them() {
    let mut log = two_sites(true);
    log.submit("a", sets("a", 0..60)).unwrap();
    log.submit("a", sets("a", 60..100)).unwrap();
    let refusal = "address sets: the token's sites would have 101, and their quota is 100";
    log.refuses("a", sets("a", 100..101), refusal);
    log.submit("b", sets("b", 0..100)).unwrap();
    log.submit("a", write([Change::delete(set("a-0").key())])).unwrap();
    log.submit("a", sets("a", 100..101)).unwrap();
    log.submit(MESH, sets("a", 101..110)).unwrap();
    log.submit("a", entries("a-101", 0..1)).expect("what does not grow is not refused");
}

#[test]
fn last_part_of_a_limit_is_left_for_the_mesh_also_without_owners() {
    let mut log = two_sites(false);
    for round in 0..9 {
        log.submit("a", sets("a", round * 100..(round + 1) * 100)).unwrap();
        log.submit("a", write([blocking("a", &[])])).unwrap();
    }
    log.refuses("a", sets("a", 900..901), "the rest is reserved");
    log.submit(MESH, entries("blocked", 0..1)).unwrap();
}

#[test]
fn tokens_that_a_site_creates_share_its_quota() {
    let mut log = two_sites(true);
    log.submit(MESH, write([Change::put(token("agency", &["c", "d"]))])).unwrap();
    log.submit("agency", write(["c", "d"].map(|it| Change::put(token(it, &[it]))))).unwrap();
    log.submit("c", sets("c", 0..100)).unwrap();
    log.refuses("d", sets("d", 0..1), "their quota is 100");
    let more = |count| write((0..count).map(|it| Change::put(token(&format!("t{it}"), &["d"]))));
    log.refuses("d", more(98), "tokens: the token's sites would have 101");
    log.submit("d", more(97)).unwrap();
}

#[test]
fn content_counts_also_in_a_resource_of_the_mesh_that_the_site_no_longer_uses() {
    let mut log = two_sites(true);
    log.submit(MESH, write([blocking("a", &["s", "t"]), set("s"), set("t")])).unwrap();
    log.submit("a", entries("s", 0..400_000)).unwrap();
    log.submit("a", write([blocking("a", &["t"])])).unwrap();
    log.refuses("a", entries("t", 0..1), "entries of address sets");
}

#[test]
fn certificates_count_before_they_are_ordered() {
    let mut log = two_sites(true);
    let names: Vec<_> = (0..11).map(|number| format!("s{number}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    log.submit(MESH, write([Change::put(token("many", &names))])).unwrap();
    let site = |name: &&str| {
        let aliases: Vec<_> = (0..100).map(|it| format!("{it}.{name}.example.com")).collect();
        site_with(
            name,
            json!({ "aliases": aliases, "viewer_certificate": { "certificate": "auto" } }),
        )
    };
    log.refuses("many", write(names.iter().map(site)), "certificates: ");
    log.submit("many", write(names[..10].iter().map(site))).unwrap();
}

#[test]
fn running_rollouts_and_staged_parts_have_quotas() {
    let mut log = two_sites(true);
    let names = ["c", "d", "e", "f", "g", "h", "i"];
    log.submit(MESH, write([Change::put(token("many", &names))])).unwrap();
    log.submit("many", write(names.map(|name| blocking(name, &[])))).unwrap();
    let rollout = |name| start([caching(name, name), policy(name, 1)]);
    names[..6].iter().for_each(|name| log.submit("many", rollout(name)).unwrap());
    log.refuses("many", rollout("i"), "running rollouts");
    log.submit("many", go(1, Target::Back)).unwrap();
    log.submit("many", rollout("i")).unwrap();
    let stage = |id| Command::Stage { batch: CommandId(id), part: Batch::default() };
    (0..SITE_PARTS_MAX as u128).for_each(|id| log.submit("a", stage(id)).unwrap());
    log.refuses("a", stage(99), "parts of large changes");
    log.submit("b", stage(99)).unwrap();
}

#[test]
fn history_of_a_site_stays_within_its_quota() {
    let mut log = two_sites(true);
    let redirect =
        |it| json!({ "from": format!("/{it}"), "to": format!("/{}", "x".repeat(1_000)) });
    let redirects: Vec<_> = (0..500).map(redirect).collect();
    let mut keys = Vec::new();
    for number in 0..10 {
        let name = format!("l{number}");
        let list = document(Kind::RedirectList, json!({ "name": name, "redirects": redirects }));
        let site = site_with("a", json!({ "rules": [{ "redirect_list": name }] }));
        let deletion = keys.last().cloned().map(Change::delete);
        keys.push(list.key());
        log.submit("a", write([site, Change::put(list)].into_iter().chain(deletion))).unwrap();
    }
    let revisions = keys.iter().flat_map(|key| log.state.table.history.of(key));
    let bytes: usize = revisions.filter_map(|it| Some(it.document.as_ref()?.text.len())).sum();
    assert!((HISTORY_BYTES_MAX / 20..=HISTORY_BYTES_MAX / 10).contains(&bytes), "{bytes}");
}

#[test]
fn busy_site_pushes_nothing_of_another_out_of_the_audit_trail_or_the_list_of_purges() {
    let mut log = two_sites(true);
    let purge = |site: &str| {
        let scopes = vec![Scope::parse(&format!("/{}", "x".repeat(1_000))).unwrap()];
        let distribution = site.parse().unwrap();
        Command::Invalidate(Invalidation { distribution, scopes, effect: Effect::Hard })
    };
    for site in ["b", "a"] {
        log.submit(site, write([blocking(site, &[site]), set(site)])).unwrap();
        log.submit(site, purge(site)).unwrap();
    }
    let rounds = AUDIT_BYTES_MAX / 1_000;
    (0..rounds).for_each(|_| log.submit("a", purge("a")).unwrap());
    // Each takes over 16 KB of the trail of changes.
    let names: Vec<_> = (0..90).map(|number| format!("{number:0128}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let change = write(names.iter().map(|name| set(name)).chain([blocking("a", &names)]));
    let writes = AUDIT_BYTES_MAX / 15_000;
    (0..writes).for_each(|_| log.submit("a", change.clone()).unwrap());
    let audit = log.state.audit(LogPosition::ZERO);
    let sent_by = |name: &str| {
        audit.iter().filter(|it| it.actor.as_ref().unwrap().name.as_str() == name).count()
    };
    let changes = audit.iter().filter(|entry| entry.events.len() > names.len()).count();
    assert!(changes < writes && sent_by("a") - changes < rounds, "the trail is full");
    assert_eq!(sent_by("b"), 2);
    assert_eq!(log.state.invalidations().count(), INVALIDATIONS_LISTED_MAX);
    assert!(log.state.invalidations().any(|record| record.distribution.as_str() == "b"));
    let loaded: State = codec::decode(&codec::encode(&log.state), SNAPSHOT_BYTES_MAX).unwrap();
    assert!(loaded == log.state);
}
