//! Where a group stores its data: in a directory, or in memory that outlives its process.
//!
//! Memory is for the simulator, where a killed node restarts with the data it had. One process uses
//! it at a time: opening it takes it away from the previous user, whose later writes fail. All work
//! runs on the calling thread, so that simulations are reproducible.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::fault::Fault;
use crate::snapshot_file::SnapshotFile;

/// A disk in memory. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk {
    content: Arc<Mutex<Content>>,
}

/// The content of a disk in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Content {
    /// The number of the present user. It rises when a process opens the disk, and when one is
    /// killed.
    user: u64,
    pub(crate) trees: BTreeMap<&'static str, BTreeMap<Vec<u8>, Bytes>>,
    pub(crate) files: BTreeMap<&'static str, Bytes>,
}

impl MemoryDisk {
    /// Takes the disk away from the process that uses it: later access by that process fails.
    pub fn detach(&self) {
        self.lock().user += 1;
    }

    /// An independent disk with the same content.
    pub fn copy(&self) -> MemoryDisk {
        let content = self.lock().clone();
        MemoryDisk { content: Arc::new(Mutex::new(content)) }
    }

    /// Flips a bit in the stored entry or snapshot that `choice` selects, or loses everything if
    /// there is none.
    pub fn corrupt(&self, choice: usize) {
        let Content { trees, files, .. } = &mut *self.lock();
        let entries = trees.get_mut("log").into_iter().flat_map(BTreeMap::values_mut);
        let mut values: Vec<&mut Bytes> = entries.chain(files.values_mut()).collect();
        let Some(at) = choice.checked_rem(values.len()) else { return trees.clear() };
        let mut bytes = values[at].to_vec();
        if let Some(last) = bytes.last_mut() {
            *last ^= 1;
        }
        *values[at] = bytes.into();
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A disk in memory as one process uses it.
#[derive(Clone, Debug)]
pub(crate) struct Memory {
    disk: MemoryDisk,
    user: u64,
    fault: Fault,
}

impl Memory {
    /// The content, unless another process has taken it over.
    pub(crate) fn access<T>(&self, work: impl FnOnce(&mut Content) -> T) -> io::Result<T> {
        let mut content = self.disk.lock();
        match content.user == self.user {
            true => Ok(work(&mut content)),
            false => Err(io::Error::other("another process has taken over the disk")),
        }
    }
}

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
        disk.detach();
        let user = disk.lock().user;
        Medium::Memory(
            name.to_owned(),
            Memory { disk: disk.clone(), user, fault: Fault::default() },
        )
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
