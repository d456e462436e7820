//! The history of resources, and the audit trail.

use model::FunctionStages;
use model::limits::management::{AUDIT_DETAIL_BYTES_MAX, VERSIONS_MAX};
use model::resource::{Key, Kind};

use super::batches::{actor, function, publish, site};
use super::*;
use crate::command::Batch;

fn numbers(log: &Log) -> Vec<u64> {
    let revisions = log.state.revisions(&Key::new(Kind::Distribution, "shop").unwrap());
    revisions.iter().map(|revision| revision.number).collect()
}

fn events(log: &Log) -> Vec<String> {
    let events = log.state.audit(at(0)).into_iter().flat_map(|entry| &entry.events);
    events.map(|event| format!("{} {}", event.action, event.detail)).collect()
}

#[test]
fn versions_are_counted_through_a_deletion_and_only_the_last_are_kept() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["released.example"]))).unwrap();
    for _ in 0..2 {
        log.apply(vec![site("shop", "a.example")]).unwrap();
    }
    assert_eq!(numbers(&log), [1, 2], "the same content is no new version");
    log.apply(vec![Change::delete(site("shop", "a.example").key())]).unwrap();
    log.apply(vec![site("shop", "a.example")]).unwrap();
    assert_eq!(numbers(&log), [1, 2, 3, 4]);
    for number in 5..=60 {
        log.apply(vec![site("shop", &format!("v{number}.example"))]).unwrap();
    }
    assert_eq!(numbers(&log), Vec::from_iter(61 - VERSIONS_MAX as u64..=60));
}

#[test]
fn change_and_purge_share_a_position_or_are_both_refused() {
    let mut log = Log::formed();
    let Command::Invalidate(purge) = purge("/a") else { unreachable!() };
    let with_purge = |change| Batch { purges: vec![purge.clone()], ..Batch::from(vec![change]) };
    assert!(log.apply(with_purge(site("blog", "b.example"))).is_err());
    assert_eq!((log.state.distribution_count(), events(&log).len()), (0, 0));
    log.apply(with_purge(site("shop", "shop.example"))).unwrap();
    assert!(log.is_old("/a", at(2)) && !log.is_old("/a", at(3)) && !log.is_old("/b", at(2)));
    assert_eq!(events(&log), ["put version 1", "purge /a"]);
}

#[test]
fn many_purges_push_no_change_out_of_the_audit_trail() {
    let mut log = Log::formed();
    log.apply(vec![site("shop", "shop.example")]).unwrap();
    let long = purge(&format!("/{}", "a".repeat(2 * AUDIT_DETAIL_BYTES_MAX)));
    for id in 100..4_100 {
        let (actor, command) = (Some(actor("cms")), long.clone());
        log.send(Envelope { id: CommandId(id), actor, command }).unwrap();
    }
    let events = events(&log);
    assert!(events[0] == "put version 1" && events.len() < 4_000, "{}", events.len());
    assert!(events[1].len() < AUDIT_DETAIL_BYTES_MAX + 16);
}

#[test]
fn command_without_an_actor_is_in_the_audit_trail_too() {
    let mut log = Log::formed();
    log.apply(vec![site("shop", "shop.example")]).unwrap();
    log.say(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())).unwrap();
    let entry = log.state.audit(at(2))[0];
    assert_eq!((&entry.actor, entry.time, &*entry.events[0].action), (&None, 7, "delete"));
}

#[test]
fn draft_that_was_restored_beside_live_code_is_published_as_a_new_version() {
    let mut log = Log::formed();
    let live = |log: &Log| log.state.functions().next().unwrap().live.clone().unwrap();
    let older = Some(function("live", None).development);
    log.apply(vec![Change::put(FunctionStages { live: older, ..function("draft", None) })])
        .unwrap();
    let before = live(&log);
    log.apply(vec![publish(function("draft", None))]).unwrap();
    assert_eq!((&*before.code, &*live(&log).code), ("live", "draft"));
    assert_ne!(live(&log).version, before.version);
}
