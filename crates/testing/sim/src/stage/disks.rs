//! The data of a node that survives its process: its disks, and state that only mutants use.
//!
//! A process that is killed leaves it unchanged, unless the run damages it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use consensus::MemoryDisk;
use control::State;
use follow::Replica;
use lab::MemoryStore;
use parking_lot::{Mutex, MutexGuard};

use crate::disk::Disk;

/// The data of a node that survives its process.
pub(super) struct Disks {
    /// The disk of the Raft group.
    raft: Mutex<MemoryDisk>,
    /// What a mutant replaces that disk with when the process dies.
    relapse: Mutex<Option<MemoryDisk>>,
    /// The log of a node outside the Raft group.
    pub(super) shelf: Arc<Disk>,
    /// The end of the last process's lease, which only a mutant uses.
    last_lease: Mutex<Option<Duration>>,
    /// The cache, if it survives its process.
    pub(super) cache: Arc<MemoryStore>,
    /// Until when reads of the cache disk time out.
    pub(super) cache_hangs_until: Arc<Mutex<Duration>>,
    /// What the last process had applied when it ended.
    last_state: Mutex<Option<Arc<State>>>,
    /// Whether they came in place of lost ones, after the mesh was formed.
    pub(super) are_new: AtomicBool,
    /// Whether the node's instance has been used with a log.
    pub(super) is_instance_used: AtomicBool,
}

impl Disks {
    /// Empty disks, and a cache with room for `entries_max` entries.
    pub(super) fn new(entries_max: usize) -> Disks {
        Disks {
            raft: Mutex::default(),
            relapse: Mutex::default(),
            shelf: Arc::default(),
            last_lease: Mutex::default(),
            last_state: Mutex::default(),
            cache: Arc::new(MemoryStore::bounded(entries_max)),
            cache_hangs_until: Arc::default(),
            are_new: AtomicBool::new(false),
            is_instance_used: AtomicBool::new(false),
        }
    }

    /// Applies what the shelf holds to the `replica` of a new process, before that starts its gossip.
    pub(super) fn read_shelf(&self, replica: &Replica) {
        self.shelf.recover(replica).expect("a disk holds what this build wrote");
    }

    /// Deletes everything.
    pub(super) fn wipe(&self) {
        self.give_up_log();
        *self.last_lease() = None;
        self.cache.wipe();
        self.are_new.store(true, Ordering::Relaxed);
    }

    /// Deletes the log, and forgets that it had an instance.
    pub(super) fn give_up_log(&self) {
        *self.raft() = MemoryDisk::default();
        *self.relapse() = None;
        *self.last_state() = None;
        self.shelf.wipe();
        self.is_instance_used.store(false, Ordering::Relaxed);
    }

    pub(super) fn last_lease(&self) -> MutexGuard<'_, Option<Duration>> {
        self.last_lease.lock()
    }

    pub(super) fn last_state(&self) -> MutexGuard<'_, Option<Arc<State>>> {
        self.last_state.lock()
    }

    pub(super) fn raft(&self) -> MutexGuard<'_, MemoryDisk> {
        self.raft.lock()
    }

    pub(super) fn relapse(&self) -> MutexGuard<'_, Option<MemoryDisk>> {
        self.relapse.lock()
    }
}
