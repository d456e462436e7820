//! Tests of the replicated state. This file has those of the log and of its commands in general.

mod admission;
mod batches;
mod history;
mod staging;
mod tokens;
mod outdated;
mod owners;
mod site_quotas;
mod isolation;
mod rollouts;
mod roster;
mod shields;
mod routing;
mod dns;
mod acme;
mod certificates;
mod cloudfront;
mod definitions;
mod functions;
mod distributions;
mod policies;
mod purges;
mod snapshot;
mod vault;
mod viewer_certificates;

use std::collections::BTreeMap;

use model::limits::{
    CHANGES_TOTAL_MAX, INVALIDATIONS_LISTED_MAX, OUTCOMES_MAX, SCOPES_MAX, SNAPSHOT_BYTES_MAX,
};
use model::{Attributes, Effect, Invalidation, Path, Scope, Tags, Tiers};
use wire::codec;

use super::*;
use crate::changes::Changed;
use crate::epochs::PurgeStatus;

const SECRET: Secret = Secret::new(42);

fn at(index: u64) -> LogPosition {
    LogPosition::new(0, index)
}

fn member(name: &str, instance: u64) -> Member {
    Member {
        name: name.parse().unwrap(),
        instance: Instance(instance),
        region: "eu".parse().unwrap(),
        tiers: Tiers::ALL,
        capacity: 100,
        address: "127.0.0.1:7000".parse().unwrap(),
    }
}

fn distribution(name: &str, aliases: &[&str]) -> Distribution {
    Distribution {
        aliases: aliases.iter().map(|alias| Host::parse(alias).unwrap()).collect(),
        ..Distribution::of_origin(name.parse().unwrap(), "http://127.0.0.1").unwrap()
    }
}

/// A formed mesh that hands out positions and ids as a log would.
struct Log {
    state: State,
    next: u64,
}

impl Log {
    fn formed() -> Log {
        let mut log = Log { state: State::default(), next: 1 };
        let founder = member("a", 1);
        log.say(Command::Form {
            mesh: "test".into(),
            founder,
            times: Times::default(),
            secret: SECRET,
        })
        .unwrap();
        log
    }

    fn say(&mut self, command: Command) -> Result<(), Refusal> {
        self.send(Envelope::new(CommandId(self.next.into()), command))
    }

    fn send(&mut self, envelope: Envelope) -> Result<(), Refusal> {
        let position = at(self.next);
        self.next += 1;
        let entry = (envelope, Fingerprint::default());
        self.state.apply(position, &[entry]).remove(0).verdict
    }
}

impl Log {
    fn is_old(&self, path: &str, as_of: LogPosition) -> bool {
        self.state.purge_status(&attributes(path), &Tags::NONE, as_of) == PurgeStatus::Hard
    }
}

fn purge(scope: &str) -> Command {
    let distribution = "shop".parse().unwrap();
    Command::Invalidate(Invalidation {
        distribution,
        scopes: vec![Scope::parse(scope).unwrap()],
        effect: Effect::Hard,
    })
}

fn attributes(path: &str) -> Attributes {
    Attributes {
        distribution: "shop".parse().unwrap(),
        host: Host::parse("shop.example").unwrap(),
        path: Path::parse(path).unwrap(),
    }
}

#[test]
fn nothing_happens_before_the_mesh_is_formed_and_it_is_formed_once() {
    let mut log = Log { state: State::default(), next: 1 };
    assert_eq!(log.say(purge("/a")), Err(Refusal::NotFormed));
    let form = Command::Form {
        mesh: "test".into(),
        founder: member("a", 1),
        times: Times::default(),
        secret: SECRET,
    };
    assert_eq!(log.say(form.clone()), Ok(()));
    assert_eq!(log.say(form), Err(Refusal::AlreadyFormed));
    assert_eq!(log.state.mesh(), Some("test"));
}

#[test]
fn a_command_sent_twice_is_applied_once_with_one_outcome() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    let entry = Envelope::new(CommandId(99), purge("/a"));
    let entry = [(entry, Fingerprint::default())];
    let first = log.state.apply(at(10), &entry);
    let again = log.state.apply(at(12), &entry);
    assert_eq!((again, log.state.applied()), (first, at(12)));
    assert!(!log.is_old("/a", at(10)));
}

#[test]
fn another_command_under_a_used_id_is_refused_and_not_taken_for_the_first() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    let first = Envelope::new(CommandId(99), purge("/a"));
    log.state.apply(at(10), &[(first, Fingerprint::of(b"first"))]);
    let other = Envelope::new(CommandId(99), purge("/b"));
    let outcomes = log.state.apply(at(11), &[(other, Fingerprint::of(b"other"))]);
    assert_eq!(outcomes[0].verdict, Err(Refusal::KeyReused));
    assert!(!log.is_old("/b", at(10)));
}

#[test]
fn an_entry_applied_before_changes_nothing() {
    let mut log = Log::formed();
    let before = log.state.clone();
    let late = Envelope {
        id: CommandId(7),
        actor: None,
        command: Command::Leave { name: "a".parse().unwrap(), instance: Instance(1) },
    };
    log.state.apply(at(1), &[(late, Fingerprint::default())]);
    assert_eq!(log.state, before);
}

#[test]
fn a_recovered_mesh_keeps_its_facts_and_no_copy_of_the_epoch_before() {
    let mut log = Log::formed();
    for (name, instance) in [("b", 2), ("c", 3)] {
        log.say(Command::Join { member: member(name, instance), replaces: None }).unwrap();
    }
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    let at = LogPosition::new(1, 7);
    log.state.begin_epoch(at, &[Instance(1), Instance(3)]);
    assert_eq!(
        log.state.processes().doubted_at(),
        at,
        "a process in the lost part of the log may still run"
    );
    assert_eq!((log.state.applied(), log.state.roster_version()), (at, at));
    let names: Vec<_> = log.state.roster().map(|member| member.name.as_str()).collect();
    assert_eq!((names, log.state.mesh()), (vec!["b"], Some("test")));
    assert!(log.state.distribution(&"shop".parse().unwrap()).is_some());

    // Purged at 0:900 by a lost node, or not at all: nobody knows.
    for index in [0, 3, 899, 900, 1_000] {
        assert!(log.is_old("/a", LogPosition::new(0, index)), "fetched as of 0:{index}");
    }
    assert!(!log.is_old("/a", at));
    let purged = log.state.last_hard_purge(&attributes("/a"), &Tags::NONE);
    assert!(purged > LogPosition::new(0, u64::MAX) && purged <= at);

    // Nor does a distribution that is created again serve copies of one that was lost.
    log.state.skip(LogPosition::new(1, 8));
    let lost = Attributes { distribution: "lost".parse().unwrap(), ..attributes("/a") };
    let status = log.state.purge_status(&lost, &Tags::NONE, LogPosition::new(0, 900));
    assert_eq!(status, PurgeStatus::Hard);
}

#[test]
fn remembered_outcomes_are_bounded() {
    let mut log = Log::formed();
    for _ in 0..OUTCOMES_MAX + 5 {
        let _ = log.say(purge("/a"));
    }
    let known = (1..log.next).filter(|id| log.state.outcome(&CommandId((*id).into())).is_some());
    assert_eq!(known.count(), OUTCOMES_MAX);
    assert!(log.state.outcome(&CommandId(1)).is_none());
    assert!(log.state.outcome(&CommandId((log.next - 1).into())).is_some());
}

#[test]
fn commands_of_one_entry_share_its_position_and_each_hears_its_own_outcome() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    let command =
        |id, scope| (Envelope::new(CommandId(id), purge(scope)), Fingerprint::of(scope.as_bytes()));
    let entry = [command(50, "/a"), command(51, "/b"), command(50, "/a"), command(50, "/c")];
    let outcomes = log.state.apply(at(10), &entry);
    let verdicts: Vec<_> = outcomes.iter().map(|outcome| outcome.verdict.clone()).collect();
    assert_eq!(verdicts, [Ok(()), Ok(()), Ok(()), Err(Refusal::KeyReused)]);
    assert!(log.is_old("/a", at(9)) && log.is_old("/b", at(9)) && !log.is_old("/b", at(10)));
    assert_eq!(log.state.invalidations().count(), 2);
    assert_eq!(
        log.state.apply(at(10), &entry)[1],
        outcomes[1],
        "a repeated entry has the same outcomes"
    );
}

#[test]
fn the_secret_of_a_mesh_stays_what_it_was_formed_with_and_is_never_printed() {
    let drawn = 0x1234_5678_9abc_def0_1122_3344_5566_7788;
    let form = |drawn| Command::Form {
        mesh: "test".into(),
        founder: member("a", 1),
        times: Times::default(),
        secret: Secret::new(drawn),
    };
    let mut log = Log { state: State::default(), next: 1 };
    log.say(form(drawn)).unwrap();
    assert!(log.say(form(9)).is_err());
    log.state.begin_epoch(LogPosition::new(1, 7), &[]);
    assert_eq!(log.state.secret(), &Secret::new(drawn));
    let printed = format!("{:?} {:?}", log.state, form(drawn));
    for part in ["1234567", "1122334", "1311768467463790320", "1234605616436508552"] {
        assert!(!printed.contains(part), "{part} in {printed}");
    }
}
