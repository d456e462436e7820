//! Losses of disks, and forced recoveries of the mesh after them.

use std::collections::BTreeMap;
use std::sync::Arc;

use adapters::{Applied, succession};
use bytes::Bytes;
use consensus::Remains;
use follow::{Replica, Shelf};
use model::{Instance, LogPosition};
use parking_lot::Mutex;
use wire::codec;

use super::Stage;
use crate::fake_raft::Epoch;
use crate::mutants::Mutant;
use crate::raft::Witnessed;

impl Stage {
    /// Lets the log and the cache disk of `node` hang for some `time`.
    pub(crate) fn hang(&self, node: usize, time: std::time::Duration) {
        self.setting
            .note(format_args!("the disks of {} hang for {time:?}", self.setting.name(node)));
        self.disks[node].raft().hang(time);
        *self.disks[node].cache_hangs_until.lock() = self.setting.now() + time;
    }

    /// Kills the process of `node`, and deletes its disks.
    pub(crate) fn lose(&self, node: usize) {
        self.kill(node);
        self.disks[node].wipe();
        self.setting.note(format_args!("{} has lost its disks", self.setting.name(node)));
    }

    /// Removes the last log entries from the disk of `node`, which does not run.
    pub(crate) fn tear(&self, node: usize, entries: usize) {
        self.disks[node].shelf.tear(entries);
        self.setting.note(format_args!("{} lost {entries} entries", self.setting.name(node)));
    }

    /// Recovers the mesh by force from the disk of `survivor`, which does not run, without all
    /// other voters.
    pub(crate) async fn recover(&self, survivor: usize) {
        let epoch = match self.mutant {
            Some(Mutant::SameEpoch) => Epoch::Same,
            Some(_) | None => Epoch::Next,
        };
        let (at, snapshot) = match &self.fakes {
            Some(fakes) => fakes.recover(survivor, epoch),
            None => self.recover_group(survivor).await,
        };
        self.disks[survivor].shelf.replace(at, snapshot);
        let name = self.setting.name(survivor);
        self.setting.note(format_args!("the mesh goes on at {at} with what {name} has"));
    }

    /// The same for the real Raft group, as `shoal recover` does it.
    async fn recover_group(&self, survivor: usize) -> (LogPosition, Bytes) {
        const OWN: &str = "a disk holds what this build wrote";
        let (disks, replica) = (&self.disks[survivor], Arc::new(Replica::default()));
        let found: Arc<Mutex<BTreeMap<LogPosition, Bytes>>> = Arc::default();
        let noted = found.clone();
        let witness = move |first: LogPosition, entries: &[Bytes]| {
            let places = (first.packed()..).map(LogPosition::from_packed);
            let mut noted = noted.lock();
            noted.extend(places.zip(entries.iter().cloned()));
        };
        let machine = Arc::new(Witnessed { applied: Applied(replica.clone()), witness });
        let disk = disks.raft().clone();
        let remains = Remains::open_in_memory(&disk, machine).await.expect(OWN);
        disks.read_shelf(&replica);
        let me = self.setting.scenario.members[survivor].instance;
        let others = remains.voters().iter().filter(|voter| **voter != me);
        let lost: Vec<Instance> = others.copied().collect();
        let known = replica.state().clone();
        let (at, state) = succession::next_epoch(&known, &lost).expect("a run has few epochs");
        let snapshot = codec::encode(&state);
        remains.found(me, at.packed(), snapshot.clone()).await.expect(OWN);
        let found = found.lock();
        self.setting.history.write().note_recovery(at, known.applied(), &found);
        (at, snapshot)
    }

    /// Makes `node`, which lost its disks, a voter again, with the log of `sponsor`.
    pub(crate) fn admit(&self, node: usize, sponsor: usize) {
        if let Some(fakes) = &self.fakes {
            fakes.admit(node, sponsor);
            self.setting.note(format_args!("{} votes again", self.setting.name(node)));
        }
    }
}
