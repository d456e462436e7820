//! Members, their processes, and revoked certificates.

use super::*;

#[test]
fn a_name_passes_to_another_instance_only_by_naming_the_old_one() {
    let mut log = Log::formed();
    let join = |instance, replaces| Command::Join { member: member("a", instance), replaces };
    let taken = Refusal::NameTaken { name: "a".parse().unwrap(), holder: Instance(1) };
    assert_eq!(log.say(join(2, None)), Err(taken.clone()));
    assert_eq!(log.say(join(2, Some(Instance(9)))), Err(taken));
    assert_eq!(log.say(join(2, Some(Instance(1)))), Ok(()));
    let stale = Command::Leave { name: "a".parse().unwrap(), instance: Instance(1) };
    assert!(log.say(stale).is_err());
}

#[test]
fn joining_again_unchanged_does_not_move_the_rings() {
    let mut log = Log::formed();
    let version = log.state.roster_version();
    log.say(Command::Join { member: member("a", 1), replaces: None }).unwrap();
    assert_eq!(log.state.roster_version(), version);
    log.say(Command::Join { member: member("b", 2), replaces: None }).unwrap();
    assert!(log.state.roster_version() > version);
}

#[test]
fn a_revoked_name_leaves_the_roster_and_only_a_newer_certificate_counts() {
    let mut log = Log::formed();
    let edge: NodeName = "edge".parse().unwrap();
    log.say(Command::Join { member: member("edge", 2), replaces: None }).unwrap();
    let revoke = |issued_before| Command::Revoke { name: "edge".parse().unwrap(), issued_before };
    log.say(revoke(100)).unwrap();
    assert!(log.state.member(&edge).is_none());
    assert_eq!([99, 100].map(|issued| log.state.is_revoked(&edge, issued)), [true, false]);
    assert!(!log.state.is_revoked(&"a".parse().unwrap(), 0));
    // A node that has left can still be revoked, and a wrong time corrected.
    log.say(revoke(1_000_000)).unwrap();
    log.say(revoke(200)).unwrap();
    assert_eq!([199, 200].map(|issued| log.state.is_revoked(&edge, issued)), [true, false]);
}

#[test]
fn only_a_member_s_own_directory_starts_processes_and_a_replaced_one_may_still_run() {
    let mut log = Log::formed();
    let start = |instance, incarnation| {
        let (node, instance) = ("a".parse().unwrap(), Instance(instance));
        Command::Start { node, instance, incarnation }
    };
    let node: NodeName = "a".parse().unwrap();
    assert_eq!(log.say(start(2, 5)), Err(Refusal::NoSuchNode(node.clone())));
    log.say(start(1, 6)).unwrap();
    log.say(Command::Join { member: member("a", 1), replaces: None }).unwrap();
    assert_eq!(log.state.processes().of(&node), Some(6), "the node only updates its entry");
    log.say(Command::Join { member: member("a", 2), replaces: Some(Instance(1)) }).unwrap();
    let processes = log.state.processes();
    assert_eq!((processes.of(&node), processes.doubted_at()), (None, log.state.applied()));
    assert!(log.say(start(1, 6)).is_err(), "an instance that lost its name cannot start under it");
}

#[test]
fn a_deleted_node_may_still_run_unless_it_had_stopped() {
    for (stops_first, doubted) in [(true, false), (false, true)] {
        let mut log = Log::formed();
        let (node, instance): (NodeName, _) = ("a".parse().unwrap(), Instance(1));
        log.say(Command::Start { node: node.clone(), instance, incarnation: 6 }).unwrap();
        if stops_first {
            log.say(Command::Stop { node: node.clone(), incarnation: 6 }).unwrap();
        }
        log.say(Command::Leave { name: node, instance }).unwrap();
        assert_eq!(log.state.processes().doubted_at() > LogPosition::ZERO, doubted);
    }
}
