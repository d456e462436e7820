//! An operator retires, stops, deletes and adds machines in any order. It does not know who votes,
//! and relies only on what the commands say. The disks of a machine that could go are lost.
//!
//! Sometimes one machine is off meanwhile. If that leaves too few voters, the operator starts it
//! again.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use futures_util::future::join_all;

use crate::dice::Dice;
use crate::operators;
use crate::stage::Stage;

/// How long the operator waits for a command, and for `retire`.
const TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(250);
/// The time at the end in which the mesh gets all its machines back.
const RESTORING: Duration = Duration::from_secs(45);

/// What the operator knows of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Machine {
    Serves,
    /// It is stopped, and keeps its disks.
    Off,
    /// `retire` has said that it can go.
    Retired,
    /// It is stopped for good, and still in the roster.
    Gone,
    /// It is deleted, and no other has its name.
    Deleted,
}

struct Operator<'a> {
    stage: &'a Arc<Stage>,
    dice: &'a mut Dice,
    machines: Vec<Machine>,
    /// The machines that the one which is off has known, and which are still there.
    known: Vec<usize>,
}

/// Does so until the time `until`, when all machines serve.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let machines = vec![Machine::Serves; stage.setting.scenario.members.len()];
    let mut operator = Operator { stage, dice, machines, known: Vec::new() };
    while stage.setting.now() + RESTORING < until {
        stage.setting.clock.sleep(operator.dice.millis(0..=1_500)).await;
        operator.act().await;
    }
    operator.restore().await;
}

impl Operator<'_> {
    async fn act(&mut self) {
        let (from, step) = match self.dice.below(16) {
            0..=3 => return self.retire().await,
            4..=6 => (Machine::Retired, Machine::Gone),
            7..=9 => (Machine::Gone, Machine::Deleted),
            10..=13 => (Machine::Deleted, Machine::Serves),
            14 if self.all(Machine::Off).is_empty() && self.all(Machine::Serves).len() > 2 => {
                (Machine::Serves, Machine::Off)
            }
            _ if self.known.is_empty() || self.dice.chance(20) => (Machine::Off, Machine::Serves),
            _ => return,
        };
        for node in self.some(from, if step == Machine::Off { 1 } else { 3 }) {
            self.change(node, step).await;
        }
    }

    async fn restore(&mut self) {
        for (from, to) in [
            (Machine::Off, Machine::Serves),
            (Machine::Retired, Machine::Gone),
            (Machine::Gone, Machine::Deleted),
            (Machine::Deleted, Machine::Serves),
        ] {
            for node in self.all(from) {
                self.change(node, to).await;
            }
        }
    }

    async fn change(&mut self, node: usize, to: Machine) {
        let stage = self.stage;
        match (self.machines[node], to) {
            (_, Machine::Off) => {
                self.known = Vec::from_iter((0..self.machines.len()).filter(|it| *it != node));
                self.known.retain(|it| self.machines[*it] != Machine::Deleted);
                stage.stop(node).await;
            }
            (Machine::Off, _) => self.start_again(node).await,
            (_, Machine::Gone) => {
                if self.dice.chance(50) {
                    stage.stop(node).await;
                }
                stage.lose(node);
                self.known.retain(|it| *it != node);
            }
            (_, Machine::Deleted) if !self.delete(node).await => return,
            (_, Machine::Deleted) => stage.replace_machine(node, self.dice),
            _ => stage.start(node).await,
        }
        self.machines[node] = to;
    }

    /// Retires up to three machines at once, but never the last that serves. Those that the machine
    /// which is off has known come first.
    async fn retire(&mut self) {
        let stage = self.stage;
        let Some(asked) = self.member() else { return };
        let mut nodes = self.some(Machine::Serves, self.machines.len());
        nodes.retain(|node| *node != asked && self.is_member(*node));
        nodes.sort_by_key(|node| !self.known.contains(node));
        nodes.truncate(self.dice.within(1..=3));
        let results = join_all(nodes.iter().map(|node| retire(stage, asked, *node))).await;
        for (node, _) in nodes.into_iter().zip(results).filter(|(_, can_go)| *can_go) {
            self.machines[node] = Machine::Retired;
        }
    }

    /// Returns whether the mesh has deleted `node`.
    async fn delete(&mut self, node: usize) -> bool {
        let stage = self.stage;
        let Some(asked) = self.member() else { return false };
        let member = stage.network.member(node);
        let leave = Command::Leave { name: member.name.clone(), instance: member.instance };
        // An earlier attempt may have been committed after its timeout.
        let is_gone = || {
            let state = stage.process(asked).map(|it| it.follow.replica.state().clone());
            state.is_some_and(|it| it.member(&member.name).is_none())
        };
        let until = stage.setting.now() + TIMEOUT;
        if is_gone() || operators::commit(stage, asked, leave, until).await || is_gone() {
            stage.setting.history.write().voters.retired += 1;
            return true;
        }
        match self.all(Machine::Off).pop() {
            Some(off) => self.start_again(off).await,
            None => stage.setting.history.write().voters.lost_quorums.push((until, node)),
        }
        false
    }

    async fn start_again(&mut self, node: usize) {
        self.stage.setting.history.write().voters.strangers += usize::from(self.known.is_empty());
        self.stage.start(node).await;
        self.machines[node] = Machine::Serves;
    }

    /// A machine for commands: one that serves, and that `status` shows as ready if there is one.
    fn member(&mut self) -> Option<usize> {
        let mut nodes = self.some(Machine::Serves, self.machines.len());
        nodes.sort_by_key(|node| (!self.is_member(*node), self.known.contains(node)));
        nodes.first().copied()
    }

    fn is_member(&self, node: usize) -> bool {
        let member = self.stage.network.member(node);
        self.stage.process(node).is_some_and(|it| {
            it.is_ready() && it.follow.replica.state().member(&member.name) == Some(&member)
        })
    }

    fn all(&self, kind: Machine) -> Vec<usize> {
        (0..self.machines.len()).filter(|node| self.machines[*node] == kind).collect()
    }

    /// At most `max` machines of this `kind`, in random order.
    fn some(&mut self, kind: Machine, max: usize) -> Vec<usize> {
        let mut all = self.all(kind);
        (0..max.min(all.len())).map(|_| all.swap_remove(self.dice.below(all.len()))).collect()
    }
}

/// Runs `shoal retire` through `asked`, and returns whether `node` can go. If not, it is undrained.
async fn retire(stage: &Arc<Stage>, asked: usize, node: usize) -> bool {
    let name = stage.setting.name(node);
    let until = stage.setting.now() + TIMEOUT;
    if operators::commit(stage, asked, Command::Drain(name.clone()), until).await {
        while stage.setting.now() < until {
            if stage.can_go(asked, node).await {
                stage.setting.note(format_args!("{name} can go"));
                return true;
            }
            stage.setting.clock.sleep(POLL).await;
        }
    }
    stage.setting.note(format_args!("{name} cannot retire"));
    operators::commit(stage, asked, Command::Undrain(name.clone()), until + TIMEOUT / 3).await;
    false
}
