//! The Raft group and gossip of a process, real or simulated.
//!
//! The simulated ones are shared by all nodes of a run, so they also replace the messages between
//! them.

use std::sync::Arc;

use bytes::Bytes;
use model::LogPosition;

use super::disks::Disks;
use crate::dice::Dice;
use crate::executor::Owner;
use crate::fake_gossip::FakeGossip;
use crate::fake_raft::{Epoch, FakeGroup, FakeRaft};
use crate::network::{Network, Real};
use crate::operators;
use crate::raft::Station;
use crate::scenario::VOTERS;
use crate::setting::Setting;

/// The simulated Raft group and gossip.
pub(super) struct Fakes {
    raft: Arc<FakeRaft>,
    gossip: Arc<FakeGossip>,
}

/// The Raft group and gossip of one process.
pub(super) struct Under {
    /// The Raft group.
    pub(super) group: Arc<dyn follow::Group>,
    /// Both, if they are real.
    pub(super) real: Option<Real>,
    /// The members, for `serve`.
    pub(super) placing: Arc<dyn ports::Members>,
    /// The members, for `follow`.
    pub(super) following: Arc<dyn follow::Members>,
}

impl Fakes {
    /// Creates them for a formed mesh.
    pub(super) fn begin(setting: &Arc<Setting>, network: &Arc<Network>, dice: &mut Dice) -> Fakes {
        let founding = operators::founding(&setting.scenario);
        let under = (setting.clone(), network.clone());
        let raft = FakeRaft::new(under.0, under.1, (VOTERS, &founding), dice.fork());
        let gossip = FakeGossip::new(setting.clone(), network.clone());
        setting.clock.spawn(Owner::WORLD, gossip.clone().look_around(dice.fork()));
        Fakes { raft, gossip }
    }

    /// Returns the group and gossip of a new process, whose replica gets what `disks` hold.
    pub(super) fn open(&self, station: &Station, disks: &Disks) -> Under {
        let Station { node, owner, replica, .. } = station;
        let group = Arc::new(FakeGroup { raft: self.raft.clone(), node: *node });
        self.raft.open(*node, *owner, replica);
        disks.read_shelf(replica);
        let neighbours = self.gossip.join(*node, *owner, (group.clone(), replica.clone()));
        Under { group, real: None, placing: neighbours.clone(), following: neighbours }
    }

    /// Ends all errors in gossip.
    pub(super) fn settle(&self) {
        self.gossip.settle();
    }

    /// Recovers the mesh from the log of `survivor`, without all other voters.
    pub(super) fn recover(&self, survivor: usize, epoch: Epoch) -> (LogPosition, Bytes) {
        self.raft.recover(survivor, epoch)
    }

    /// Adds `node` as a voter that begins with the log of `sponsor`.
    pub(super) fn admit(&self, node: usize, sponsor: usize) {
        self.raft.admit(node, sponsor);
    }

    /// Removes the killed process of `node`.
    pub(super) fn leave(&self, node: usize) {
        self.raft.leave(node);
        self.gossip.leave(node);
    }
}
