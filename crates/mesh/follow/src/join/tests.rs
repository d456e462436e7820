//! Which commands each kind of node may send.

use control::{Actor, CommandId, Fingerprint, Times};
use model::{Level, LogPosition, PublicKey, Right, Secret, SignedKey, Token};
use wire::codec;
use wire::log::Entry;

use super::*;
use crate::tests::quiet;

fn member(name: &str, instance: u64, tiers: &str) -> Member {
    Member {
        name: name.parse().unwrap(),
        instance: Instance(instance),
        region: "eu".parse().unwrap(),
        tiers: tiers.parse().unwrap(),
        capacity: 100,
        address: "127.0.0.1:7000".parse().unwrap(),
    }
}

#[test]
fn who_may_say_what_depends_on_the_roster_and_on_its_tiers() {
    let node = quiet();
    let founder = member("mid", 1, "regional");
    let secret = Secret::default();
    let form = Command::Form { mesh: "m".into(), founder, times: Times::default(), secret };
    let edge = Command::Join { member: member("edge", 2, "edge"), replaces: None };
    for (index, command) in [(1, form.clone()), (2, edge.clone())] {
        let command = codec::encode(&Envelope::new(CommandId(index.into()), command));
        node.replica.apply(LogPosition::new(0, index), &[Entry(vec![command]).encode()]).unwrap();
    }
    let join = |name| Command::Join { member: member(name, 9, "edge"), replaces: None };
    let delete = || Command::delete(&"shop".parse::<model::DistributionName>().unwrap());
    let leave = |name: &str, instance| Command::Leave {
        name: name.parse().unwrap(),
        instance: Instance(instance),
    };
    let stop = |name: &str| Command::Stop { node: name.parse().unwrap(), incarnation: 1 };
    let revoke = || Command::Revoke { name: "mid".parse().unwrap(), issued_before: 1 };
    let renew =
        |name: &str| Command::Renew { node: name.parse().unwrap(), instance: Instance(2), now: 1 };
    let key = SignedKey { key: PublicKey([1; 32]), certificate: vec![], signature: vec![] };
    let announce = |name: &str| Command::Announce {
        node: name.parse().unwrap(),
        instance: Instance(2),
        key: key.clone(),
    };
    for (speaker, command, expect) in [
        (member("mid", 1, "regional"), delete(), ""),
        (member("mid", 1, "regional"), leave("edge", 2), ""),
        (member("mid", 1, "regional"), revoke(), ""),
        (member("mid", 8, "regional"), delete(), "not in the roster"),
        (member("edge", 2, "edge"), delete(), ""),
        (member("edge", 2, "edge"), Command::Change(Vec::new()), ""),
        (member("edge", 2, "edge"), join("new"), ""),
        (member("edge", 2, "edge"), leave("edge", 2), ""),
        (member("edge", 2, "edge"), leave("mid", 1), "is an edge"),
        (member("edge", 2, "edge"), stop("edge"), ""),
        (member("edge", 2, "edge"), stop("mid"), "is an edge"),
        (member("edge", 2, "edge"), revoke(), "is an edge"),
        (member("edge", 2, "edge"), form, "is an edge"),
        (member("edge", 2, "edge"), renew("edge"), "is an edge"),
        (member("edge", 2, "edge"), announce("edge"), ""),
        (member("edge", 2, "edge"), announce("mid"), "is an edge"),
        (member("mid", 1, "regional"), renew("edge"), ""),
        (member("new", 9, "edge"), join("new"), ""),
        (member("new", 9, "regional"), join("new"), "is not what its certificate says"),
        (member("new", 9, "edge"), join("other"), "not in the roster"),
        (member("new", 9, "edge"), delete(), "not in the roster"),
        (member("new", 9, "edge"), Command::Change(Vec::new()), "not in the roster"),
    ] {
        let Member { name, instance, region, tiers, .. } = speaker;
        let speaker = Speaker { name, instance, region, tiers };
        let level = Level::Committed;
        let entry = Envelope::new(CommandId(7), command);
        let command = codec::encode(&entry);
        let submission = Submission { command, level, patience_ms: 1, hops: 1, token: None };
        let vetted = check_membership(&node, &speaker, &entry, submission).map(drop);
        let words = vetted.err().unwrap_or_default();
        assert_eq!(words.is_empty(), expect.is_empty(), "{speaker:?}: {words}");
        assert!(words.contains(expect), "{speaker:?}: {words}");
    }
}

fn edge() -> Speaker {
    let Member { name, instance, region, tiers, .. } = member("edge", 2, "edge");
    Speaker { name, instance, region, tiers }
}

fn founding() -> [Command; 2] {
    let (founder, secret) = (member("mid", 1, "regional"), Secret::default());
    [
        Command::Form { mesh: "m".into(), founder, times: Times::default(), secret },
        Command::Join { member: member("edge", 2, "edge"), replaces: None },
    ]
}

#[test]
fn edge_needs_the_token_that_its_command_names() {
    let (secret, other) = (TokenSecret::new([1, 2]), TokenSecret::new([3, 4]));
    let token = |name: &str, secret: TokenSecret| {
        let (name, can, digest) = (name.parse().unwrap(), [Right::Write].into(), secret.digest());
        let token = Token {
            name,
            can,
            distributions: None,
            expires: Some(9),
            digest: Some(digest),
            access_key_id: None,
        };
        control::Change::put(token)
    };
    let tokens = Command::Apply(vec![token("ops", secret), token("other", other)].into());
    let mut state = State::default();
    for (index, command) in (1..).zip(founding().into_iter().chain([tokens])) {
        let entry = [(Envelope::new(CommandId(index.into()), command), Fingerprint::default())];
        assert_eq!(state.apply(LogPosition::new(0, index), &entry)[0].verdict, Ok(()));
    }
    let actor = |name: &str, token: Option<TokenSecret>, node: &str| {
        let (name, node) = (name.parse().unwrap(), node.parse().unwrap());
        Some(Actor { name, token: token.map(TokenSecret::digest), address: None, node, time: 0 })
    };
    let delete = || Command::delete(&"shop".parse::<model::DistributionName>().unwrap());
    let drain = |name: &str| Command::Drain(name.parse().unwrap());
    let ops = || actor("ops", Some(secret), "edge");
    for (actor, command, shown, date, expect) in [
        (ops(), delete(), Some(secret), 8, ""),
        (ops(), delete(), Some(secret), 9, "has expired"),
        (ops(), delete(), None, 0, "requires tokens"),
        (ops(), delete(), Some(other), 0, "requires tokens"),
        (ops(), delete(), Some(TokenSecret::new([0, 0])), 0, "unknown"),
        (ops(), drain("edge"), None, 0, "requires tokens"),
        (actor("token", None, "edge"), delete(), Some(secret), 0, "requires tokens"),
        (actor("token", None, "edge"), delete(), None, 0, "requires tokens"),
        (actor("token", None, "edge"), drain("edge"), None, 0, ""),
        (actor("token", None, "mid"), drain("edge"), None, 0, "other nodes"),
        (None, delete(), None, 0, "requires tokens"),
        (None, drain("mid"), None, 0, "requires tokens"),
        (None, Command::delete(model::resource::Key::acme()), None, 0, "requires tokens"),
        (None, Command::Commit { parts: 1 }, None, 0, "requires tokens"),
        (None, Command::Change(Vec::new()), None, 0, ""),
    ] {
        let entry = Envelope { id: CommandId(9), actor, command };
        let error = check_caller(&state, &edge(), &entry, shown, date).err().unwrap_or_default();
        assert!(
            error.contains(expect) && error.is_empty() == expect.is_empty(),
            "{entry:?} {error}"
        );
    }
}

#[test]
fn node_without_a_lease_leaves_the_changes_of_an_edge_to_others() {
    let node = quiet();
    for (index, command) in (1..).zip(founding()) {
        let command = codec::encode(&Envelope::new(CommandId(index.into()), command));
        node.replica.apply(LogPosition::new(0, index), &[Entry(vec![command]).encode()]).unwrap();
    }
    let send = |command| {
        let (command, level) =
            (codec::encode(&Envelope::new(CommandId(9), command)), Level::Applied);
        let submission = Submission { command, level, patience_ms: 1, hops: 1, token: None };
        vet(&node, &edge(), submission, 0).err()
    };
    assert_eq!(
        send(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())),
        Some(Rejection::AskAnother)
    );
    assert_eq!(send(Command::Change(Vec::new())), None);
}
