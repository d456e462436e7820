use std::sync::Arc;

use bytes::Bytes;
use control::{Envelope, Times};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, ready};
use model::{Member, Secret, Tiers};
use parking_lot::Mutex;
use wire::codec;
use wire::log::Entry;

use super::*;
use crate::tests::{NOW, in_group};
use crate::{Group, Host, ProposeError, Replica, Role, batch};

/// A host on which pauses end at once, and timeouts never.
struct NoPauses;

impl Host for NoPauses {
    fn now(&self) -> Moment {
        Moment::at(NOW)
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        if time < PATIENCE { ready(()).boxed() } else { pending().boxed() }
    }

    fn dice(&self) -> u128 {
        0
    }
}

/// A group that the node leads, and that commits at once.
#[derive(Clone, Default)]
struct Log {
    replica: Arc<Replica>,
    entries: Arc<Mutex<Vec<Bytes>>>,
}

impl Log {
    /// Commits `command` under an id that no other entry has.
    fn commit(&self, command: Command) -> (LogPosition, Bytes) {
        let mut entries = self.entries.lock();
        let position = LogPosition::new(0, entries.len() as u64 + 1);
        let envelope = Envelope::new(CommandId(position.index().into()), command);
        let leader = "leader".parse().unwrap();
        let first = self.replica.state().end_of_old_modes(|| 0, &leader);
        let entry = Entry(first.iter().chain([&envelope]).map(codec::encode).collect()).encode();
        entries.push(entry.clone());
        (position, self.replica.apply(position, &[entry]).unwrap().remove(0))
    }
}

impl Group for Log {
    fn role(&self) -> Role {
        Role { leads: true, ..Role::default() }
    }

    fn propose(
        &self,
        entry: Bytes,
        _: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        let Entry(commands) = Entry::decode(&entry).unwrap();
        let envelope: Envelope = codec::decode(&commands[0], entry.len()).unwrap();
        ready(Ok(self.commit(envelope.command))).boxed()
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
        pending().boxed()
    }
}

/// A process that keeps itself listed.
struct Process {
    node: Arc<Follow>,
    log: Log,
    tasks: BoxFuture<'static, ()>,
}

impl Process {
    /// Starts it in a mesh whose list names an earlier process of its node.
    fn start() -> Process {
        let log = Log::default();
        let node = in_group(NoPauses, log.clone());
        let founder = Member {
            name: node.name.clone(),
            instance: node.instance,
            region: "eu".parse().unwrap(),
            tiers: Tiers::ALL,
            capacity: 100,
            address: "127.0.0.1:1".parse().unwrap(),
        };
        let times = Times::default();
        log.commit(Command::Form { mesh: "m".into(), founder, times, secret: Secret::default() });
        let running = node.clone();
        let tasks = async move { join(enter(&running), batch::clerk(&running)).await.0 }.boxed();
        let mut process = Process { node, log, tasks };
        process.commit_other_start();
        process.run();
        assert!(process.is_listed());
        process
    }

    fn commit_other_start(&self) {
        let Follow { name, instance, incarnation, .. } = &*self.node;
        let incarnation = incarnation + 1;
        self.log.commit(Command::Start { node: name.clone(), instance: *instance, incarnation });
    }

    /// Lets the node apply the log and act on it, a few times. It applies its own entries late.
    fn run(&mut self) {
        for _ in 0..3 {
            let entries = self.log.entries.lock().clone();
            self.node.replica.apply(LogPosition::new(0, 1), &entries).unwrap();
            for _ in 0..5 {
                assert!((&mut self.tasks).now_or_never().is_none());
            }
        }
    }

    fn is_listed(&self) -> bool {
        self.node.replica.state().processes().of(&self.node.name) == Some(self.node.incarnation)
    }
}

#[test]
fn process_enters_again_after_a_late_start_of_its_predecessor() {
    let mut process = Process::start();
    process.commit_other_start();
    process.run();
    assert!(process.is_listed());
    assert_eq!(process.log.replica.applied().index(), 5, "it sends one Start for each");
}

#[test]
fn process_yields_to_a_running_copy_at_the_limit_of_replacements() {
    let mut process = Process::start();
    for replacement in 2..=REPLACEMENTS_MAX + 1 {
        process.commit_other_start();
        process.run();
        assert_eq!(process.is_listed(), replacement <= REPLACEMENTS_MAX, "{replacement}");
    }
}

#[test]
fn process_that_is_not_listed_sends_no_stop() {
    for is_listed in [true, false] {
        let mut process = Process::start();
        let node = process.node.clone();
        node.retire();
        if !is_listed {
            process.commit_other_start();
        }
        process.run();
        let before = process.log.replica.applied().index();
        let mut leaving = leave(&node, PATIENCE).boxed();
        _ = (&mut leaving).now_or_never();
        process.run();
        assert_eq!(process.log.replica.applied().index() - before, u64::from(is_listed));
    }
}
