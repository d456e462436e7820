//! Where a group stores its data: in a directory, or in memory that outlives its process.
//!
//! Memory is for the simulator, where a killed node restarts with the data it had. One process uses
//! it at a time: opening it takes it away from the previous user, whose later writes fail. All work
//! runs on the calling thread, so that simulations are reproducible.

use std::io;
use std::path::{Path, PathBuf};

use crate::fault::Fault;
use crate::memory::{Memory, MemoryDisk};
use crate::snapshot_file::SnapshotFile;

/// Where a group stores its data.
#[derive(Clone, Debug)]
pub(crate) enum Medium {
    /// Files and sled.
    Directory(PathBuf, Fault),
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
            Medium::Directory(directory, _) | Medium::Memory(directory, _) => directory,
        }
    }

    /// The first failure since it was opened.
    pub(crate) fn fault(&self) -> Fault {
        match self {
            Medium::Directory(_, fault) | Medium::Memory(_, Memory { fault, .. }) => fault.clone(),
        }
    }

    /// A file that is always replaced as a whole.
    pub(crate) fn file(&self, name: &'static str) -> SnapshotFile {
        match self {
            Medium::Directory(directory, _) => SnapshotFile::at(directory, name),
            Medium::Memory(_, memory) => SnapshotFile::in_memory(memory.clone(), name),
        }
    }

    /// Runs long work off the threads that answer heartbeats.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        match self {
            Medium::Directory(_, fault) => {
                let done = tokio::task::spawn_blocking(work).await;
                let done = done.unwrap_or_else(|panic| Err(io::Error::other(panic)));
                done.inspect_err(|error| fault.note_if_full(error))
            }
            Medium::Memory(..) => work(),
        }
    }
}

impl From<&Path> for Medium {
    fn from(directory: &Path) -> Medium {
        Medium::Directory(directory.to_owned(), Fault::default())
    }
}
