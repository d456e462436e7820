//! A disk in memory, which outlives the simulated process that uses it.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::fault::Fault;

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

impl From<Content> for MemoryDisk {
    fn from(content: Content) -> MemoryDisk {
        MemoryDisk { content: Arc::new(Mutex::new(content)) }
    }
}

impl MemoryDisk {
    /// Takes the disk away from the process that uses it: later access by that process fails.
    pub fn detach(&self) {
        self.lock().user += 1;
    }

    /// An independent disk with the same content.
    pub fn copy(&self) -> MemoryDisk {
        self.lock().clone().into()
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
    pub(crate) fault: Fault,
}

impl Memory {
    /// Takes `disk` away from its previous user.
    pub(crate) fn open(disk: &MemoryDisk) -> Memory {
        disk.detach();
        let user = disk.lock().user;
        Memory { disk: disk.clone(), user, fault: Fault::default() }
    }

    /// The content, unless another process has taken it over.
    pub(crate) fn access<T>(&self, work: impl FnOnce(&mut Content) -> T) -> io::Result<T> {
        let mut content = self.disk.lock();
        match content.user == self.user {
            true => Ok(work(&mut content)),
            false => Err(io::Error::other("another process has taken over the disk")),
        }
    }
}
