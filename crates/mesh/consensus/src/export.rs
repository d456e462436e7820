//! Copies a log into a new directory while the caller changes how its commands and snapshots are
//! encoded.
//!
//! The vote, the memberships and the ids of all entries stay as they are. So to Raft the copy is
//! the same log, and voters whose logs differ settle that as they do after any restart.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload;
use wire::codec;

use crate::disk::{self, Disk, identity};
use crate::error::{ConsensusError, Distrust};
use crate::journal::{Journal, Kept};
use crate::log_store::LogStore;
use crate::machine::Saved;
use crate::raft::Entry;
use crate::records::{self, RECORD_BYTES_MAX};
use crate::snapshot_file::RAFT_SNAPSHOT;

/// The content of a directory, in memory. While this value exists, no node can use the directory.
pub struct Export {
    disk: Arc<Disk>,
    entries: Vec<Entry>,
    snapshot: Option<Saved>,
    journal: Kept,
}

impl Export {
    /// Reads the log in `directory`, which no process may be using.
    pub async fn read(directory: &Path) -> Result<Export, ConsensusError> {
        let met = |error| ConsensusError::met(directory, error);
        let disk = Disk::open(directory).await?;
        let entries = LogStore::open(disk.clone()).and_then(|log| log.read_all()).map_err(met)?;
        if disk.is_new() {
            let directory = directory.to_owned();
            return Err(ConsensusError::Distrusted { directory, why: Distrust::Missing });
        }
        let snapshot = disk.medium().file(RAFT_SNAPSHOT).read().map_err(met)?;
        let journal = Journal::open(disk.clone()).await?.load().await?;
        Ok(Export { disk, entries, snapshot, journal })
    }

    /// The states in the snapshots of the Raft log and of the journal.
    pub fn snapshots(&mut self) -> impl Iterator<Item = &mut Bytes> {
        let of_raft = self.snapshot.iter_mut().map(|saved| &mut saved.state);
        of_raft.chain(self.journal.snapshot.iter_mut().map(|(_, state)| state))
    }

    /// The entries of both that hold commands, committed or not.
    pub fn entries(&mut self) -> impl Iterator<Item = &mut Bytes> {
        let of_raft = self.entries.iter_mut().filter_map(|entry| match &mut entry.payload {
            EntryPayload::Normal(commands) => Some(&mut commands.0),
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        });
        let of_journal = self.journal.entries.iter_mut().map(|(_, commands)| commands);
        of_raft.chain(of_journal).filter(|commands| !commands.is_empty())
    }

    /// Writes everything to `directory`, which must not exist. It is durable and closed on return.
    pub async fn write(&self, directory: &Path) -> Result<(), ConsensusError> {
        let copy = Disk::open(directory).await?;
        self.write_raft(&copy).map_err(|error| ConsensusError::met(directory, error))?;
        let in_use = copy.occupancy();
        let journal = Journal::open(copy).await?;
        if let Some((index, state)) = self.journal.snapshot.clone() {
            journal.replace(index, state).await?;
        }
        journal.append(&self.journal.entries)?;
        // The journal and the Raft log share their syncs.
        journal.flush().await?;
        drop(journal);
        disk::released(&in_use).await;
        Ok(())
    }

    /// Closes the directory that was read.
    pub async fn close(self) {
        let in_use = self.disk.occupancy();
        drop(self);
        disk::released(&in_use).await;
    }

    fn write_raft(&self, copy: &Arc<Disk>) -> io::Result<()> {
        for fact in self.disk.facts.range::<&[u8]>(..) {
            let (key, value) = fact?;
            // The copy gets a stamp of its own when it is first used.
            if *key != *identity::KEY {
                copy.facts.insert(&key, &value)?;
            }
        }
        for entry in &self.entries {
            let record = codec::encode(entry);
            if record.len() > RECORD_BYTES_MAX {
                return Err(io::Error::other(format!("entry {} is too large", entry.log_id)));
            }
            records::put(&copy.entries, entry.log_id.index, &record)?;
        }
        if let Some(snapshot) = &self.snapshot {
            copy.medium().file(RAFT_SNAPSHOT).replace(snapshot)?;
        }
        // Opening sets the mark to what was written.
        LogStore::open(copy.clone()).map(drop)
    }
}
