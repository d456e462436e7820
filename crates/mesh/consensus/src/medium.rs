//! Where a group stores its data: in a directory, or in memory that outlives its process.
//!
//! Memory is for the simulator, where a killed node restarts with the data it had. One process uses
//! it at a time: opening it takes it away from the previous user, whose later writes fail. All work
//! runs on the calling thread, so that simulations are reproducible.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use offload::Pool;

use crate::fault::Fault;
use crate::memory::{Memory, MemoryDisk};
use crate::snapshot_file::SnapshotFile;

/// One each for a sync, the state machine, a snapshot, the journal and a truncation, and some more.
const THREADS_MAX: usize = 8;

/// Where a group stores its data.
#[derive(Clone, Debug)]
pub(crate) enum Medium {
    /// Files and sled, with the threads that use them.
    Directory(PathBuf, Fault, Arc<Pool>),
    /// Memory, with a name that stands for a directory in messages.
    Memory(PathBuf, Memory),
}

impl Medium {
    /// Opens `disk` under the name `name`, and takes it away from its previous user.
    pub(crate) fn memory(name: &Path, disk: &MemoryDisk) -> Medium {
        Medium::Memory(name.to_owned(), Memory::open(disk))
    }

    /// The directory, for messages.
    pub(crate) fn directory(&self) -> &Path {
        match self {
            Medium::Directory(directory, ..) | Medium::Memory(directory, _) => directory,
        }
    }

    /// The first failure since it was opened.
    pub(crate) fn fault(&self) -> Fault {
        match self {
            Medium::Directory(_, fault, _) | Medium::Memory(_, Memory { fault, .. }) => {
                fault.clone()
            }
        }
    }

    /// A file that is always replaced as a whole.
    pub(crate) fn file(&self, name: &'static str) -> SnapshotFile {
        match self {
            Medium::Directory(directory, ..) => SnapshotFile::at(directory, name),
            Medium::Memory(_, memory) => SnapshotFile::in_memory(memory.clone(), name),
        }
    }

    /// Runs long work off the threads that answer heartbeats.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        match self {
            Medium::Directory(_, fault, threads) => {
                let done = threads.call(work).await.flatten();
                done.inspect_err(|error| fault.note_if_full(error))
            }
            Medium::Memory(..) => work(),
        }
    }
}

impl From<&Path> for Medium {
    fn from(directory: &Path) -> Medium {
        let threads = Arc::new(Pool::new("log", THREADS_MAX).keeping_one());
        Medium::Directory(directory.to_owned(), Fault::default(), threads)
    }
}
