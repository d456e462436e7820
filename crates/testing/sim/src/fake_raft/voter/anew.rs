//! Voters with a new beginning: one that continues alone after a forced recovery, and one that
//! starts with another's snapshot.

use adapters::succession;
use bytes::Bytes;
use control::State;
use follow::Replica;
use model::Instance;
use wire::codec;

use super::Voter;
use crate::executor::Owner;
use crate::fake_raft::Epoch;
use crate::history::Recovery;

impl Voter {
    /// Continues in `epoch` with its whole log, committed or not, and without the members `lost`.
    /// Returns that log, and the new snapshot. In the same epoch nothing is invalidated, which is
    /// the error of a mutant.
    pub(in crate::fake_raft) fn recover(
        &mut self,
        epoch: Epoch,
        lost: &[Instance],
    ) -> (Recovery, Bytes) {
        let kept: Vec<Bytes> = self.log.iter().map(|(_, entry)| entry.clone()).collect();
        let mut known = self.known(&kept);
        let (at, state) = match epoch {
            Epoch::Next => succession::next_epoch(&known, lost).expect("a run has few epochs"),
            Epoch::Same => {
                let at = self.position(kept.len() as u64 + 1);
                known.skip(at);
                (at, known)
            }
        };
        let snapshot = codec::encode(&state);
        let (votes, epoch, term) = (true, at.epoch(), self.term + 1);
        self.log.push((term, Bytes::new()));
        let (log, kept_as) = (std::mem::take(&mut self.log), (at.index(), snapshot.clone()));
        *self = Voter { votes, epoch, term, log, snapshot: Some(kept_as), ..Voter::default() };
        (Recovery { at, kept }, snapshot)
    }

    /// The state after applying the log on this disk.
    fn known(&self, log: &[Bytes]) -> State {
        const OWN: &str = "a disk holds what this build wrote";
        let replica = Replica::default();
        let mut through = 0;
        if let Some((index, snapshot)) = &self.snapshot {
            replica.install(snapshot).expect(OWN);
            through = *index;
        }
        let rest = &log[usize::try_from(through).unwrap_or(usize::MAX)..];
        replica.apply(self.position(through + 1), rest).expect(OWN);
        State::clone(&replica.state())
    }

    /// The snapshot for another voter, with its entries.
    pub(in crate::fake_raft) fn base(&self) -> Voter {
        let through = self.snapshot.as_ref().map_or(0, |(index, _)| *index);
        let (log, snapshot) = (self.slice(0, through).to_vec(), self.snapshot.clone());
        let (votes, epoch, term) = (true, self.epoch, self.term);
        Voter { votes, epoch, term, log, snapshot, ..Voter::default() }
    }

    /// Becomes a voter with that snapshot. Returns its process, if one runs.
    pub(in crate::fake_raft) fn admit(&mut self, base: Voter) -> Option<Owner> {
        *self = Voter { running: self.running.take(), ..base };
        self.begin();
        self.owner()
    }
}
