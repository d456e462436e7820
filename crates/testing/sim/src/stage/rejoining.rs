//! Nodes that lose their log or get a new address, and how they come back, as in the program.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use consensus::{Claim, Group, MemoryDisk};
use control::{Command, CommandId};
use follow::Follow;
use model::{Instance, Level};

use super::Stage;
use crate::dice::Dice;
use crate::mutants::Mutant;
use crate::network::Way;
use crate::raft::{self, Station};
use crate::scenario::Profile;

/// The pause between two attempts to join, or to reach the seed.
const RETRY: Duration = Duration::from_millis(500);
/// So many of them pass between two while only other members are missing.
const RETRIES_WHILE_DEAD: u32 = 20;
/// The timeout of one attempt to join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);

impl Stage {
    /// Deletes the log of `node`, which does not run, or corrupts one of its records.
    pub(crate) fn damage(&self, node: usize, dice: &mut Dice) {
        let mut disk = self.disks[node].raft();
        match dice.chance(50) {
            true => *disk = MemoryDisk::default(),
            false => disk.corrupt(dice.below(1 << 16)),
        }
        self.setting.history.write().lost_logs.push(self.network.instance(node));
        self.setting.note(format_args!("the log of {} is damaged", self.setting.name(node)));
    }

    /// Gives `node`, which does not run, an address that no node ever had.
    pub(crate) fn relocate(&self, node: usize) {
        self.network.change(node, |member| member.address.set_port(member.address.port() + 100));
        let address = self.network.address(node);
        self.setting.note(format_args!("{} moves to {address}", self.setting.name(node)));
    }

    /// Replaces the machine of `node` by an empty one, which does not run yet.
    pub(crate) fn replace_machine(&self, node: usize, dice: &mut Dice) {
        self.lose(node);
        self.has_secret[node].store(false, Ordering::Relaxed);
        self.network.change(node, |member| member.instance = Instance(dice.roll()));
    }

    /// Opens the log of a new process. If the log is lost, the node gives it up and continues as a
    /// new instance, with a new replica.
    pub(super) async fn open_log(&self, station: &mut Station) -> Group {
        let disks = &self.disks[station.node];
        loop {
            let is_used = disks.is_instance_used.swap(true, Ordering::Relaxed);
            let (disk, claim) =
                (disks.raft().clone(), if is_used { Claim::Used } else { Claim::New });
            let error = match raft::open(station, &disk, claim).await {
                Ok(group) => return group,
                Err(error) => error,
            };
            assert!(is_used && error.is_loss(), "a new disk in memory opens: {error}");
            self.setting.note(format_args!("{}: {error}", self.setting.name(station.node)));
            disks.give_up_log();
            station.replica = Arc::default();
            if self.mutant != Some(Mutant::KeptInstance) {
                let drawn = self.dice.lock().roll();
                self.network.change(station.node, |member| member.instance = Instance(drawn));
            }
        }
    }
}

/// Keeps the roster entry of a process up to date. Its seed is a DNS name of the first node;
/// without a log it also remembers the others.
pub(super) async fn stay_listed(station: Station, follow: Arc<Follow>) {
    let Station { setting, network, node, replica, .. } = station;
    let me = network.member(node);
    if setting.history.write().opened.is_zero() {
        // The operators form the mesh.
        return;
    }
    if replica.state().mesh().is_none() {
        setting.scenario.members.iter().for_each(|other| follow.add_seed(other.name.clone()));
    }
    let mut has_joined = false;
    for round in (0..RETRIES_WHILE_DEAD).cycle() {
        let lacks_lease = follow.valid_until().is_none_or(|until| until < follow.host.now());
        let lacks_peer = round == 0 && follow.members.peers().iter().any(|peer| !peer.alive);
        if node != 0 && (lacks_lease || lacks_peer) {
            network.introduce(Way { from: node, to: 0 });
        }
        let listed = replica.state().member(&me.name).cloned();
        has_joined |= follow.is_caught_up() && listed.as_ref() == Some(&me);
        let is_new = setting.scenario.profile == Profile::Replacements && !has_joined;
        if listed.as_ref().map_or(is_new, |listed| *listed != me) {
            let replaces = listed.map(|it| it.instance).filter(|listed| *listed != me.instance);
            let (id, join) =
                (CommandId(follow.host.dice()), Command::Join { member: me.clone(), replaces });
            drop(follow::submit(&follow, id, join, Level::Committed, JOIN_TIMEOUT).await);
        }
        follow.host.sleep(RETRY).await;
    }
}
