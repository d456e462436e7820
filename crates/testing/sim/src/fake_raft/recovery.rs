//! Forced recovery: all voters but one lose their disks, and the mesh continues from the log of the
//! remaining one, in a new mesh epoch. Lost voters can join again later as new ones.

use std::sync::Arc;

use bytes::Bytes;
use model::{Instance, LogPosition};

use super::FakeRaft;
use super::voter::Voter;

/// The mesh epoch after a recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Epoch {
    /// The next one, as required.
    Next,
    /// The same one, as if nothing had been lost. Only a mutant does this.
    Same,
}

impl FakeRaft {
    /// Recovers the mesh from the log of `survivor`, while no voter runs; the others lose
    /// everything. Returns the first position of the new epoch, and its state.
    pub(crate) fn recover(&self, survivor: usize, epoch: Epoch) -> (LogPosition, Bytes) {
        let members = &self.setting.scenario.members;
        let others: Vec<usize> = self.others(survivor).collect();
        let lost: Vec<Instance> = others.iter().map(|lost| members[*lost].instance).collect();
        let mut all = self.lock();
        for other in others {
            all[other] = Voter::default();
        }
        let (recovery, snapshot) = all[survivor].recover(epoch, &lost);
        let at = recovery.at;
        self.setting.history.write().recoveries.push(recovery);
        (at, snapshot)
    }

    /// Adds `node` as a voter that begins with the snapshot of `sponsor`.
    pub(crate) fn admit(self: &Arc<Self>, node: usize, sponsor: usize) {
        let mut all = self.lock();
        let base = all[sponsor].base();
        let owner = all[node].admit(base);
        drop(all);
        if let Some(owner) = owner {
            self.attend(node, owner);
        }
    }
}
