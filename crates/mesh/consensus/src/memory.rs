//! A disk in memory, which outlives the simulated process that uses it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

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
    /// The writes to trees since the last sync, oldest first: tree, key and former value.
    unsynced: Vec<(&'static str, Vec<u8>, Option<Bytes>)>,
    sync_time: Duration,
    /// Until then no sync returns.
    hangs_until: Option<Instant>,
}

impl Content {
    /// Sets or removes the value of `key`.
    pub(crate) fn write(&mut self, tree: &'static str, key: &[u8], value: Option<Bytes>) {
        let former = self.set(tree, key.to_vec(), value);
        self.unsynced.push((tree, key.to_vec(), former));
    }

    fn set(&mut self, tree: &'static str, key: Vec<u8>, value: Option<Bytes>) -> Option<Bytes> {
        let tree = self.trees.entry(tree).or_default();
        match value {
            Some(value) => tree.insert(key, value),
            None => tree.remove(&key),
        }
    }
}

impl From<Content> for MemoryDisk {
    fn from(content: Content) -> MemoryDisk {
        MemoryDisk { content: Arc::new(Mutex::new(content)) }
    }
}

impl MemoryDisk {
    /// Takes the disk away from the process that uses it, whose later access fails. As in sled, its
    /// unsynced writes survive up to some point: the first `kept` of them.
    pub fn crash(&self, kept: usize) {
        let mut content = self.lock();
        content.user += 1;
        let unsynced = std::mem::take(&mut content.unsynced);
        for (tree, key, former) in unsynced.into_iter().skip(kept).rev() {
            content.set(tree, key, former);
        }
    }

    /// Sets how long a sync takes.
    pub fn set_sync_time(&self, time: Duration) {
        self.lock().sync_time = time;
    }

    /// Lets no sync return for so long.
    pub fn hang(&self, time: Duration) {
        self.lock().hangs_until = Some(Instant::now() + time);
    }

    /// An independent disk with the same content.
    pub fn copy(&self) -> MemoryDisk {
        self.lock().clone().into()
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock()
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
        disk.crash(usize::MAX);
        let user = disk.lock().user;
        Memory { disk: disk.clone(), user, fault: Fault::default() }
    }

    /// Makes all earlier writes durable.
    pub(crate) async fn sync(&self) -> io::Result<()> {
        let (writes, time) = self.access(|content| (content.unsynced.len(), content.sync_time))?;
        let hangs_until = self.disk.lock().hangs_until;
        if let Some(end) = hangs_until.filter(|it| *it > Instant::now()) {
            tokio::time::sleep_until(end).await;
        }
        if !time.is_zero() {
            tokio::time::sleep(time).await;
        }
        self.access(|content| drop(content.unsynced.drain(..writes)))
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
